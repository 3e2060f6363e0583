// Writes a random history to real Cassandra, and keeps its data directories, with a snapshot, and its answers.
import { cpSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { CONSISTENCY } from "../../cql/errors.ts"
import { CASSANDRA_MAJOR, Cassandra } from "../oracle/cassandra.ts"
import { KEYSPACE, connect, readAnswers } from "./answers.ts"
import type { History } from "./random-history.ts"

export const SNAPSHOT = "moved"
const FIRST_JMX_PORT = 7301
const SETTINGS = [
  "hinted_handoff_enabled: false",
  "auto_bootstrap: false",
  ...["read_", "range_", "write_", "counter_write_", ""].map((kind) => `${kind}request_timeout_in_ms: 60000`),
  // Flushes would otherwise replace slow codecs with LZ4.
  ...(CASSANDRA_MAJOR < 4 ? [] : ["flush_compression: table"]),
]

/** Creates `directory` with answers.json and node1, node2 and so on. */
export async function record(history: History, count: number, format: string, directory: string): Promise<void> {
  const nodes: Cassandra[] = []
  try {
    for (let at = 0; at < count; at++) {
      const java = [
        `-Dcassandra.jmx.local.port=${FIRST_JMX_PORT + at}`,
        `-Dcassandra.initial_token=${Array.from({ length: 16 }, (_, part) => BigInt((part - 8) * 8 + 2 * at + 1) << 57n).join()}`,
      ]
      nodes.push(
        await Cassandra.startWith(`127.0.0.${77 + at}`, { settings: SETTINGS, java, format, seed: "127.0.0.77" }),
      )
    }
    await play(history, nodes, directory)
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
  }
}

async function play({ rounds, queries }: History, nodes: readonly Cassandra[], directory: string): Promise<void> {
  const nodetool = (at: number, ...args: string[]): Promise<string> | undefined =>
    nodes[at]?.nodetool(FIRST_JMX_PORT + at, args)
  const connection = await connect((nodes[0] as Cassandra).address)
  try {
    const replication = `{'class': 'SimpleStrategy', 'replication_factor': ${Math.min(2, nodes.length)}}`
    await connection.query(`CREATE KEYSPACE ${KEYSPACE} WITH replication = ${replication}`)
    await connection.query(`USE ${KEYSPACE}`)
    for (const [round, statements] of rounds.entries()) {
      // The second node misses the second round, so that replicas differ.
      if (round === 1) await nodetool(1, "disablegossip")
      for (const text of statements) {
        const { kind } = await connection.query(text, { consistency: round === 0 ? CONSISTENCY.all : CONSISTENCY.one })
        if (kind === "schema" && nodes.length > 1) await schemaAgreement(nodes)
      }
      if (round === 1) await nodetool(1, "enablegossip")
      const command = round === rounds.length - 1 ? ["snapshot", "-t", SNAPSHOT] : ["flush", KEYSPACE]
      await Promise.all(nodes.map(async (_, at) => nodetool(at, ...command)))
    }
    // The shortest TTLs run out.
    await sleep(2000)
    for (const [at, { dataDirectory }] of nodes.entries())
      for (const keyspace of [KEYSPACE, "system", "system_schema"])
        cpSync(join(dataDirectory, keyspace), join(directory, `node${at + 1}`, keyspace), { recursive: true })
    writeFileSync(join(directory, "answers.json"), JSON.stringify(await readAnswers(connection, queries)))
  } finally {
    connection.close()
  }
}

async function schemaAgreement(nodes: readonly Cassandra[]): Promise<void> {
  for (let attempt = 0; attempt < 600; attempt++) {
    const versions = new Set<string | undefined>()
    for (const { address } of nodes) {
      const connection = await connect(address)
      const { rows } = await connection
        .query("SELECT schema_version FROM system.local")
        .finally(() => connection.close())
      versions.add(rows[0]?.[0]?.toString("hex"))
    }
    if (versions.size === 1) return
    await sleep(200)
  }
  throw new Error("Cassandra's nodes do not agree on the schema")
}
