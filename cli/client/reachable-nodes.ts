// Finds the admin ports that a backup, a restore or an import can reach.
import { type Target, UnreachableError, askNode } from "../../node/admin/admin-client.ts"
import type { ListedMember } from "./listed-member.ts"
import { formatEndpoint, parseEndpoint } from "../../runtime/endpoint.ts"
import { findSiblings, machineReportOf } from "./machine-nodes.ts"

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
 * Returns the nodes that respond on the machines of `targets`. A member may be left out only if it is down. A live
 * member that was left out would keep serving clients while the others pause, and more likely points to a wrong port
 * than to a failure. Throws an Error whose message is meant for the user.
 */
export async function reachableNodes(targets: readonly Target[], flag = "--hosts"): Promise<ReachableNodes> {
  const failures: string[] = []
  const answers = await Promise.all(
    targets.map((target) =>
      checkedStatusOf(target).catch((error: unknown) => {
        if (!(error instanceof UnreachableError)) throw error
        failures.push(error.message)
        return null
      }),
    ),
  )
  // With --addresses, all addresses of a machine may lead to the same admin port.
  const hostIds = answers.map((answer) => answer?.self)
  const isNew = (_: unknown, at: number): boolean => answers[at] !== null && hostIds.indexOf(hostIds[at]) === at
  const named = targets.filter(isNew)
  if (named.length === 0) throw new Error(failures.join("; "))
  const first = answers.filter(isNew) as NodeStatus[]
  const sought = absentFrom(first).map(({ hostId }) => hostId)
  const reached = [...named, ...(await findSiblings(named, sought)).values()]
  // Fetch the statuses again: while we waited for an unreachable node, the others have had time to mark it as down.
  const statuses = sought.length > 0 ? await Promise.all(reached.map(statusOf)) : first
  const absent = absentFrom(statuses)
  const up = absent.find(({ isUp }) => isUp)
  if (up !== undefined) {
    const advice = `${flag} must name each of the ${statuses[0]?.members.length} nodes of one cluster once, or one node of each machine`
    const fault = `${formatEndpoint(up.address, up.port)} is up, but its admin port was not reached`
    throw new Error([fault, advice, ...failures].join("; "))
  }
  return { targets: reached, hostIds: statuses.map(({ self }) => self), isPartial: absent.length > 0 }
}

/** A guessed endpoint that answers as another node counts as unreachable. With --addresses, a sibling may relay instead. */
async function checkedStatusOf(target: Target): Promise<NodeStatus> {
  const status = await statusOf(target)
  if (target.guessedFor?.includes(status.self) === false)
    throw new UnreachableError(
      `'${formatEndpoint(target.host, target.port)}' answers as a node that is not a member at that address`,
    )
  return status
}

function absentFrom(statuses: readonly NodeStatus[]): ListedMember[] {
  const present = new Set(statuses.map(({ self }) => self))
  return statuses.flatMap(({ members }) => members).filter(({ hostId }) => !present.has(hostId))
}

export function parseHosts(hosts: string, defaultPort: string, flag = "--hosts"): Target[] {
  return hosts.split(",").map((text) => {
    if (text.trim() === "") throw new Error(`${flag} has an empty address`)
    const { address, port } = parseEndpoint(text.trim(), Number(defaultPort))
    return { host: address, port: String(port) }
  })
}

/** Returns `first`, and the address of every other machine with the same port. */
export async function guessMachines(first: Target): Promise<Target[]> {
  const { members, self } = await statusOf(first)
  const local = (await machineReportOf(first))?.members ?? []
  const own = members.find(({ hostId }) => hostId === self)?.address
  const isLocal = ({ address, port }: ListedMember): boolean =>
    address === own || local.includes(formatEndpoint(address, port))
  const machines = Map.groupBy(members, (member) => (isLocal(member) ? first.host : member.address))
  return Array.from(machines, ([host, nodes]) =>
    host === first.host ? first : { host, port: first.port, guessedFor: nodes.map(({ hostId }) => hostId) },
  )
}
