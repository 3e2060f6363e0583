// Warns about keyspaces that keep several replicas of a range on one machine, so that one failure takes them all.
import type { Snapshot } from "./cluster-metadata.ts"
import { machineOf } from "./machines.ts"

const RING = 2 ** 64

/** A cluster on a single machine gets no warnings, because no placement could help it. */
export function sharedMachineWarnings(snapshot: Snapshot, keyspaces: readonly string[]): string[] {
  const owners = [...snapshot.nodes.values()].filter(({ tokens }) => tokens.length > 0)
  const machines = new Map(owners.map((node) => [node.node, machineOf(node)]))
  const { size } = new Set(machines.values())
  if (size === 1 || size === owners.length) return []
  return keyspaces.flatMap((keyspace) => {
    const fraction = sharedFraction(snapshot, keyspace, machines)
    if (fraction === 0) return []
    return (
      `Keyspace ${keyspace} keeps several replicas of ${Math.max(1, Math.round(100 * fraction))}% of its data on one machine. ` +
      "To avoid that, use NetworkTopologyStrategy with at least as many racks as replicas, and keep each machine within one rack"
    )
  })
}

/** During a range movement, this judges the future owners. */
function sharedFraction(snapshot: Snapshot, keyspace: string, machines: ReadonlyMap<number, string>): number {
  let shared = 0
  for (const { startHigh, startLow, endHigh, endLow, placement } of snapshot.ranges(keyspace)) {
    const replicas = snapshot.move?.step === "copy" ? placement.next : placement.read
    if (new Set(replicas.map((node) => machines.get(node))).size === replicas.length) continue
    const size = (endHigh - startHigh) * 2 ** 32 + (endLow - startLow)
    shared += size > 0 ? size : size + RING
  }
  return shared / RING
}
