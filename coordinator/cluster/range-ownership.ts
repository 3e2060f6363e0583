import { memoized } from "../../data/schema/schema-changes.ts"
import { int64Text } from "../../data/support/timestamp.ts"
import type { Snapshot } from "./cluster-metadata.ts"
import type { PlacedRange } from "./placement.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import type { TableSchema } from "../../data/schema/schema.ts"

/** Maps the end token of each range, in decimal, to the addresses of its replicas. Used by DESCRIBE CLUSTER. */
export function rangeOwnership(snapshot: Snapshot, keyspace: string): Map<string, readonly string[]> {
  const ownership = new Map<string, readonly string[]>()
  for (const { endHigh, endLow, placement } of snapshot.ranges(keyspace)) {
    const addresses = placement.read.map((number) => {
      const node = snapshot.nodes.get(number)
      return node === undefined ? "" : `/${formatEndpoint(node.listenAddress, node.listenPort)}`
    })
    ownership.set(int64Text(endHigh, endLow), addresses)
  }
  return ownership
}

const ownersIn = memoized(
  (ranges: readonly PlacedRange[]) => new Set(ranges.flatMap(({ placement }) => placement.write)),
)

/** The nodes that receive writes for at least one range of the keyspace. */
export function ownersOf(snapshot: Snapshot, keyspace: string): number[] {
  return [...ownersIn(snapshot.ranges(keyspace))]
}

/** The owners that maintain this node's copy of a view or result table (`Snapshot.scopeOf`). */
export function scopeOwnersOf(snapshot: Snapshot, table: TableSchema): number[] {
  return ownersOf(snapshot.scopeOf(table), table.keyspace)
}
