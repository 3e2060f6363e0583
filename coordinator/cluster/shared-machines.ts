// Warns about keyspaces that keep several replicas of a range on one machine, so that one failure takes them all. It judges
// by the machines on which the nodes run now, which may differ from those on which they are placed (machines.ts).
import { replicationText } from "../../cql/describe/create-text-keyspaces.ts"
import { ringFraction } from "../../data/ring/range-set.ts"
import type { NodeDescriptor } from "../../data/ring/topology.ts"
import { isBuiltInKeyspace } from "../../data/schema/built-in-keyspaces.ts"
import type { KeyspaceDescriptor } from "../../data/schema/schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import type { Snapshot } from "./cluster-metadata.ts"
import { machineOf } from "./machines.ts"
import { nodeName } from "./node-names.ts"
import { rangeOfPlaced } from "./placement.ts"
import { isUpgradedTo } from "./release.ts"

/** Whether the placement could matter: there are several machines, and one of them has several nodes with tokens. */
export function hasSharedMachines(snapshot: Snapshot): boolean {
  const machines = ownersByMachine(snapshot)
  return machines.length > 1 && machines.some(({ length }) => length > 1)
}

/** The warnings for one keyspace, or with null for all. The built-in keyspaces hold only logs, and get none. */
export function sharedMachineWarnings(snapshot: Snapshot, only: string | null): string[] {
  if (!hasSharedMachines(snapshot)) return []
  return snapshot.schemaDescriptor.keyspaces.flatMap((keyspace) => {
    const { name } = keyspace
    const fraction = name !== (only ?? name) || isBuiltInKeyspace(name) ? 0 : sharedFraction(snapshot, name)
    if (fraction === 0) return []
    const percent = Math.max(1, Math.round(100 * fraction))
    return `Keyspace ${name} keeps several replicas of ${percent}% of its data on one machine. ${cureOf(snapshot, keyspace)}`
  })
}

/** During a range movement, this judges the future owners. */
function sharedFraction(snapshot: Snapshot, keyspace: string): number {
  const machines = new Map([...snapshot.nodes].map(([id, node]) => [id, machineOf(node)]))
  const shared = snapshot.ranges(keyspace).filter(({ placement }) => {
    const replicas = snapshot.move?.step === "copy" ? placement.next : placement.read
    return new Set(replicas.map((node) => machines.get(node))).size < replicas.length
  })
  return ringFraction(shared.map(rangeOfPlaced))
}

function cureOf(snapshot: Snapshot, { name, replication }: KeyspaceDescriptor): string {
  const { spreadKeyspaces, nodes } = snapshot
  if (spreadKeyspaces?.includes(name) !== true) {
    const statement = `ALTER KEYSPACE ${quoteIdentifier(name)} WITH replication = ${replicationText(replication)};`
    // A coordinator of 0.9.0 could lose data with this statement (replication-changes.ts).
    return `${isUpgradedTo("0.10.0", snapshot) ? "To spread them over the machines" : "Once all nodes are upgraded"}, run: ${statement}`
  }
  const misplaced = ownersByMachine(snapshot).flatMap((own) =>
    own.filter(({ placedOn }) => placedOn !== own[0]?.placedOn).map(({ node }) => nodeName(nodes, node)),
  )
  return misplaced.length === 0
    ? "To avoid that, give each data centre as many machines as replicas, and keep each machine within one rack"
    : `Some nodes share a machine with nodes that joined on another one: decommission ${misplaced.join(", ")}, and add ${misplaced.length === 1 ? "it" : "them"} again`
}

function ownersByMachine({ nodes }: Snapshot): NodeDescriptor[][] {
  const owners = [...nodes.values()].filter(({ tokens }) => tokens.length > 0)
  return [...Map.groupBy(owners, machineOf).values()]
}
