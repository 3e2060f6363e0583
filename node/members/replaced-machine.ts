// Finds out how many nodes a dead machine had, for `--nodes auto --replace`. The new machine must know that before it
// starts any node, so it fetches the metadata state as a non-member does (member-request.ts). Like a joining node
// (find-cluster.ts), it asks the seeds and the members that dial its address, until a member responds.
import { nodesOnMachine } from "../../coordinator/cluster/machines.ts"
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import { dialectNamed } from "../../data/schema/dialect.ts"
import type { Clock } from "../../runtime/clock.ts"
import { confirmedDialectIn } from "../../runtime/dialect-claim.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import { LACKS_SECRET, type NodeNetwork } from "../../runtime/network.ts"
import { encodeControl } from "../metadata/control-message.ts"
import { secretRefusal } from "../security/node-secret.ts"
import type { NodeConfig } from "../settings/config.ts"
import type { Log } from "../support/log.ts"
import { askByAddress } from "./ask-by-address.ts"
import { dialectMismatch } from "./dialect-agreement.ts"
import { namedNodes, noSuchNode } from "./join-matches.ts"
import { isOwnAddress } from "./membership.ts"

const RETRY_MS = 1000
const PROGRESS_LOG_INTERVAL_MS = 30_000
/** Limits the addresses that are asked, because any unauthenticated connection can add one. */
const MAX_ADDRESSES = 100

/** Rejects if `config.replace` names no node, because a guess would create node directories, which later starts count. */
export async function countReplacedNodes(
  config: NodeConfig,
  network: NodeNetwork,
  clock: Clock,
  log: Log,
): Promise<number> {
  const targets = new Set(config.seeds.filter((seed) => !isOwnAddress(config, seed)))
  network.onDialled(
    (address, port) => void (targets.size < MAX_ADDRESSES && targets.add(formatEndpoint(address, port))),
  )
  const question = encodeControl(["member?", "", null, true])
  for (let loggedMs = -Infinity; ; await clock.sleep(RETRY_MS)) {
    const failures: string[] = []
    for (const target of targets) {
      const answer = await askByAddress(network, target, config.listenPort, question)
      const dialect = typeof answer === "string" ? confirmedDialectIn(answer) : null
      if (dialect !== null) throw new Error(dialectMismatch(dialectNamed(config.dialect).name, target, dialect))
      if (typeof answer === "string" && answer.endsWith(LACKS_SECRET)) throw new Error(secretRefusal(target))
      if (typeof answer !== "string" && typeof answer[7] === "string")
        return countIn(answer[7], config.replace ?? "", log)
      failures.push(typeof answer === "string" ? answer : `${target} did not send the metadata`)
    }
    if (clock.monotonicMs() - loggedMs < PROGRESS_LOG_INTERVAL_MS) continue
    loggedMs = clock.monotonicMs()
    const reasons = failures.join("; ") || "name a surviving member in --seeds"
    log.info(`JOINING: waiting for a member that knows the number of nodes to replace (${reasons})`)
  }
}

function countIn(stateText: string, replaced: string, log: Log): number {
  const { nodes } = JSON.parse(stateText) as MetadataState
  const [named] = namedNodes(nodes, replaced)
  if (named === undefined) throw new Error(noSuchNode(replaced))
  const { length } = nodesOnMachine(nodes, named)
  log.info(`JOINING: replacing the machine of ${replaced} with --nodes ${length}`)
  return length
}
