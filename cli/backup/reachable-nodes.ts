// Finds the nodes that a backup can reach, before any client is paused.
import { type Target, UnreachableError, askNode } from "../../node/admin/admin-client.ts"
import type { ListedMember } from "../nodetool/member-verbs.ts"

/** A host that is switched off, or a process that is frozen, neither answers nor refuses. */
const STATUS_TIMEOUT_MS = 10_000

export interface NodeStatus {
  readonly self: string
  readonly members: readonly ListedMember[]
}

export interface ReachableNodes {
  readonly targets: readonly Target[]
  /** Some member of the cluster is not among them. */
  readonly isPartial: boolean
}

/** Throws UnreachableError when the node does not answer in time. */
export async function statusOf(target: Target): Promise<NodeStatus> {
  const signal = AbortSignal.timeout(STATUS_TIMEOUT_MS)
  return (await askNode(target, "status", [], undefined, signal)) as unknown as NodeStatus
}

/**
 * Only members that are down may be left out. One that is up would go on serving clients while the others pause, and
 * more likely means a wrong port than a failure. Throws an Error for the user.
 */
export async function reachableNodes(targets: readonly Target[]): Promise<ReachableNodes> {
  const failures: string[] = []
  const answers = await Promise.all(
    targets.map((target) =>
      statusOf(target).catch((error: unknown) => {
        if (!(error instanceof UnreachableError)) throw error
        failures.push(error.message)
        return null
      }),
    ),
  )
  const reached = targets.filter((_, index) => answers[index] !== null)
  if (reached.length === 0) throw new Error(failures.join("; "))
  // Waiting for a silent node has given the others time to mark it as down.
  const statuses = failures.length > 0 ? await Promise.all(reached.map(statusOf)) : (answers as NodeStatus[])
  const absent = statuses
    .flatMap(({ members }) => members)
    .filter(({ hostId }) => !statuses.some(({ self }) => self === hostId))
  const up = absent.find(({ isUp }) => isUp)
  if (up !== undefined) {
    const advice = `--hosts must name each of the ${statuses[0]?.members.length} nodes of one cluster once`
    const fault = `${up.address}:${up.port} is up, but its admin port was not reached`
    throw new Error([fault, advice, ...failures].join("; "))
  }
  return { targets: reached, isPartial: absent.length > 0 }
}
