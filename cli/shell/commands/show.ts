import { parseUuid } from "../../../data/types/uuids.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { Connection } from "../../client/connection.ts"
import { COLOR, paint } from "../display/colors.ts"
import { addressOf } from "../error-text.ts"
import type { Session } from "../session.ts"
import { CQLSH_VERSION } from "../settings/arguments.ts"
import { type Command, NAME, unquoteName } from "./command.ts"
import { DESCRIBE, rangeOwnership } from "./describe.ts"
import { printTrace } from "./trace.ts"

export const SHOW: Command = {
  syntax: new RegExp(
    String.raw`^(?:(version)|(host)|session\s+(\S+)|replicas\s+(-?\d+)(?:\s+(${NAME}))?|(keyspaces|tables|(?:materialized\s+)?views))$`,
    "i",
  ),
  usage: "SHOW VERSION | HOST | SESSION <id> | REPLICAS <token> [<keyspace>] | KEYSPACES | TABLES | VIEWS",
  help: "Prints the versions, the connected node, a stored trace, the replicas of a token, or a list as DESCRIBE does.",
  async run(context, [version, host, traceId, token = "", keyspace, list]) {
    const { session } = context
    if (list !== undefined)
      return DESCRIBE.run({ ...context, statement: `DESCRIBE ${list.replace(/^views/i, "MATERIALIZED VIEWS")}` }, [
        list,
      ])
    if (version !== undefined) return session.say(versionText(session))
    if (host !== undefined) return session.say(hostText(session))
    if (traceId === undefined)
      return printReplicas(session, BigInt(token), keyspace === undefined ? session.keyspace : unquoteName(keyspace))
    const id = parseUuid(traceId)
    if (id === null) throw new Error(`Improper SHOW command: ${traceId} is not a UUID`)
    await printTrace(context, id, false)
  },
}

export function hostText(session: Session): string {
  const name = paint(session.node.clusterName, COLOR.blue, session.settings.display)
  return `Connected to ${name} at ${addressOf(session.options)}`
}

export function versionText({ node, endpoint }: Session): string {
  return `[cqlsh ${CQLSH_VERSION} | Cassandra ${node.releaseVersion} | CQL spec ${node.cqlVersion} | Native protocol v${endpoint.protocolVersion}]`
}

async function printReplicas(session: Session, token: bigint, keyspace: string | null): Promise<void> {
  if (keyspace === null) throw new Error("SHOW REPLICAS needs a keyspace: name one after the token, or USE one")
  // DESCRIBE CLUSTER reports on the connection's keyspace, and USE cannot be undone.
  const connection = await Connection.open(session.options)
  try {
    await connection.query(`USE ${quoteIdentifier(keyspace)}`)
    const ranges = rangeOwnership(await connection.query("DESCRIBE CLUSTER"))
    ranges.sort(([a], [b]) => (BigInt(a) < BigInt(b) ? -1 : 1))
    const [, replicas = []] = ranges.find(([end]) => BigInt(end) >= token) ?? ranges[0] ?? []
    const addresses = replicas.map((replica) => replica.replace(/^.*\/\[?(.*?)\]?:\d+$/, "$1"))
    session.say(`[${addresses.map((address) => `'${address}'`).join(", ")}]`)
  } finally {
    connection.close()
  }
}
