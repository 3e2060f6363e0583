// Counts the rows that a view omits in one ring bucket of this node's base data.
import type { LocalStore } from "../../../data/store/local-store.ts"
import { isLiveCell, isLiveMarker } from "../../../data/rows/reconcile.ts"
import type { TableId } from "../../../data/schema/schema.ts"
import type { Clock } from "../../../runtime/clock.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import { bucketRange } from "../../cluster/ring-buckets.ts"
import { isOmitted } from "../entries/omission.ts"
import { KeyedRowSink, walkRows } from "../entries/row-walk.ts"
import { baseTableOf } from "../state/view-state.ts"
import { missingRowOf } from "../entries/missing-keys.ts"
import { type MissingRow, withRow } from "../entries/missing-rows.ts"

/** Rows by their replicas, whose ids are sorted and joined by commas. All of those replicas count the same rows. */
export type ReplicaCounts = Record<string, number>

export interface BucketCount {
  readonly rows: ReplicaCounts
  missing: readonly MissingRow[]
  /** The first expiry in those rows, in seconds since 1970. */
  expiresAt?: number
}

export interface CountDeps {
  readonly self: number
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  readonly store: LocalStore
}

/** The result is incomplete if `isStopped` has returned true. */
export async function countBucket(
  { self, metadata, clock, store }: CountDeps,
  id: TableId,
  bucket: number,
  isStopped: () => boolean,
): Promise<BucketCount> {
  const snapshot = metadata.current()
  const count: BucketCount = { rows: {}, missing: [] }
  const view = snapshot.schema.tableById(id)
  const base = view && baseTableOf(snapshot, view)
  if (view === null || base === null) return count
  const nowSeconds = Math.floor(clock.nowMicros() / 1e6)
  const sink = new KeyedRowSink(base, ({ row, key, token }) => {
    const { read } = snapshot.placement(view.keyspace, token.high, token.low)
    const cells = row.cells.filter((cell) => isLiveCell(cell, nowSeconds))
    const marker = isLiveMarker(row.marker, nowSeconds) ? row.marker : null
    if (!read.includes(self) || (marker === null && cells.length === 0)) return
    const live = { row: { ...row, marker, cells }, key, token }
    if (!isOmitted(snapshot.schema, base, view, live)) return
    count.missing = withRow(count.missing, missingRowOf(snapshot.schema, base, view, live))
    const replicas = read.toSorted((a, b) => a - b).join()
    count.rows[replicas] = (count.rows[replicas] ?? 0) + 1
    for (const { expiresAt } of marker === null ? cells : [marker, ...cells])
      if (expiresAt > nowSeconds) count.expiresAt = Math.min(expiresAt, count.expiresAt ?? Infinity)
  })
  await walkRows(store, base, bucketRange(bucket, bucket), sink, async () => {
    await clock.nextSlice()
    return !isStopped()
  })
  return count
}
