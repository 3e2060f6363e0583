// Finds the nodes of a machine through the admin port of one of them, which relays to the others.
import { type Target, UnreachableError, askRoute } from "../../node/admin/admin-client.ts"
import type { MachineReport } from "../../node/admin/machine-report.ts"

const TIMEOUT_MS = 10_000

export interface MachineNode {
  /** For example "node2 (-p 7200)". The first word is also the name of its directory, and its tag in the log. */
  readonly name: string
  readonly adminPort: number
  readonly target: Target
}

/** Resolves with null for a simulated target, which has no routes. */
export async function machineReportOf(
  target: Target,
  query = "",
  timeoutMs = TIMEOUT_MS,
): Promise<MachineReport | null> {
  if (target.send !== undefined) return null
  return (await askRoute(
    target,
    `/machine${query}`,
    undefined,
    AbortSignal.timeout(timeoutMs),
  )) as unknown as MachineReport
}

/** Lists the nodes that were started with the node at `target`, including that node. */
export function machineNodes({ host, port, guessedFor }: Target, { adminPorts, index }: MachineReport): MachineNode[] {
  return adminPorts.map((adminPort, at) => ({
    name: `node${at + 1} (-p ${adminPort})`,
    adminPort,
    target: { host, port, guessedFor, ...(at !== index && { sibling: at + 1 }) },
  }))
}

/** Looks for the nodes with these host ids on the machines of `targets`. Leaves out those that do not respond. */
export async function findSiblings(
  targets: readonly Target[],
  hostIds: readonly string[],
): Promise<Map<string, Target>> {
  if (hostIds.length === 0) return new Map()
  const machines = await Promise.all(
    targets.map(async (target) => {
      const report = await machineReportOf(target).catch(nullIfUnreachable)
      if (report === null) return []
      const { index, left } = report
      return machineNodes(target, report).filter((_, at) => at !== index && !left.includes(at))
    }),
  )
  const found = await Promise.all(
    machines.flat().map(async ({ target }) => {
      const report = await machineReportOf(target).catch(nullIfUnreachable)
      return report !== null && hostIds.includes(report.hostId) ? [[report.hostId, target] as const] : []
    }),
  )
  return new Map(found.flat())
}

export function nullIfUnreachable(error: unknown): null {
  if (error instanceof UnreachableError) return null
  throw error
}
