// Finds the admin ports that a backup, a restore or an import can reach.
import { type Target, UnreachableError, adminToken, askNode } from "../../node/admin/admin-client.ts"
import type { ListedMember } from "./listed-member.ts"
import { formatEndpoint, parseEndpoint } from "../../runtime/endpoint.ts"

/** Without a timeout, a request to a powered-off host or a frozen process would hang instead of failing. */
const STATUS_TIMEOUT_MS = 10_000

/** The response to the `status` operation. Serialized as JSON; property names are part of the format. */
export interface NodeStatus {
  readonly self: string
  readonly members: readonly ListedMember[]
}

export interface ReachableNodes {
  readonly targets: readonly Target[]
  /** The host id of each of `targets`. */
  readonly hostIds: readonly string[]
  /** True if at least one member of the cluster is missing from `targets`. */
  readonly isPartial: boolean
}

/** Fetches a node's view of the cluster. Throws UnreachableError if the node does not respond in time. */
export async function statusOf(target: Target): Promise<NodeStatus> {
  const signal = AbortSignal.timeout(STATUS_TIMEOUT_MS)
  const ask = (): Promise<unknown> => askNode(target, "status", [], undefined, signal)
  // The node may have closed the pooled connection while this thread was busy, for example loading the S3 client.
  return (await ask().catch((error: unknown) => {
    if (!(error instanceof UnreachableError) || signal.aborted) throw error
    return ask()
  })) as NodeStatus
}

/**
 * Returns the targets that respond. A member may be left out only if it is down. A live member that was left out would
 * keep serving clients while the others pause, and more likely points to a wrong port than to a failure. Throws an
 * Error whose message is meant for the user.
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
  // Fetch the statuses again after a failure: while we waited for the unreachable node, the others have had time to
  // mark it as down.
  const statuses = failures.length > 0 ? await Promise.all(reached.map(statusOf)) : (answers as NodeStatus[])
  const absent = statuses
    .flatMap(({ members }) => members)
    .filter(({ hostId }) => !statuses.some(({ self }) => self === hostId))
  const up = absent.find(({ isUp }) => isUp)
  if (up !== undefined) {
    const advice = `--hosts must name each of the ${statuses[0]?.members.length} nodes of one cluster once`
    const fault = `${formatEndpoint(up.address, up.port)} is up, but its admin port was not reached`
    throw new Error([fault, advice, ...failures].join("; "))
  }
  return { targets: reached, hostIds: statuses.map(({ self }) => self), isPartial: absent.length > 0 }
}

export function parseHosts(hosts: string, defaultPort: string, flag = "--hosts"): Target[] {
  return hosts.split(",").map((text) => {
    if (text.trim() === "") throw new Error(`${flag} has an empty address`)
    const { address, port } = parseEndpoint(text.trim(), Number(defaultPort))
    return { host: address, port: String(port) }
  })
}

/** Throws if there is an admin token, which whatever listens at a guessed endpoint would receive in clear text. */
export function checkGuessable(targets: readonly Target[], option: string): void {
  if (adminToken() === undefined) return
  const guessed = targets.map(({ host, port }) => formatEndpoint(host, port)).join(",")
  throw new Error(
    `The admin token is sent only to endpoints that you name. If these are the nodes' admin ports, pass ${option} ${guessed}`,
  )
}
