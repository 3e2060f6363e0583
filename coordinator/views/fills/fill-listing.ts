// Lists the intervals in which the history of a filled table may be wrong.
import { bucketsOf } from "../../../cql/fills/time-buckets.ts"
import { type FillingView, fillingViewOf } from "../../../data/views/fills.ts"
import { type ListedInterval, clippedIntervals, mergedIntervals } from "../../../data/views/listed-intervals.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { rootsOf } from "../../../data/views/stages.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { closedBeforeMs, undecidedFromMs } from "./closing-times.ts"

/** The year 1, which every driver can represent. */
const EARLIEST_MS = -62_135_596_800_000

/** The buckets that the clock has closed are listed until they are decided. Without a view, nothing will fill them. */
export function listedIntervals(
  snapshot: Pick<Snapshot, "schema" | "fills">,
  table: TableSchema,
  nowMs: number,
  isFinalOnly = false,
): ListedInterval[] {
  const [record, view] = [snapshot.fills[table.id], fillingViewOf(snapshot.schema, table)]
  if (record === undefined) return []
  const withBehind = (toMs: number, more: readonly ListedInterval[]): ListedInterval[] => {
    const behind = clippedIntervals([{ fromMs: undecidedFromMs(record), toMs, cause: "behind" }], -Infinity, Infinity)
    return mergedIntervals([...record.listed, ...behind, ...more])
  }
  if (view === null) return withBehind(nowMs - 1000 * record.untilSeconds, [])
  const closedMs = isFinalOnly ? -Infinity : closedBeforeMs(bucketsOf(view), record, nowMs)
  return withBehind(closedMs, inheritedIntervals(snapshot, view, nowMs, isFinalOnly))
}

/** Returns the buckets of the view that contain a listed interval of one of its tables. */
export function inheritedIntervals(
  snapshot: Pick<Snapshot, "schema" | "fills">,
  view: FillingView,
  nowMs: number,
  isFinalOnly: boolean,
): ListedInterval[] {
  const buckets = bucketsOf(view)
  return rootsOf(view, snapshot.schema)
    .flatMap((source) => listedIntervals(snapshot, source, nowMs, isFinalOnly))
    .map(({ fromMs, toMs, cause }) => ({ fromMs: buckets.startOf(fromMs), toMs: buckets.endOf(toMs - 1), cause }))
}

/** Returns the rows of system_views.listed_intervals. */
export function listedRows(snapshot: Snapshot, nowMs: number): Record<string, string | number>[] {
  return Object.keys(snapshot.fills)
    .flatMap((id) => snapshot.schema.tableById(Number(id)) ?? [])
    .flatMap((table) =>
      clippedIntervals(listedIntervals(snapshot, table, nowMs), EARLIEST_MS, Infinity).map((interval) => ({
        keyspace_name: table.keyspace,
        table_name: table.name,
        starts_at: interval.fromMs,
        ends_at: interval.toMs,
        cause: interval.cause,
      })),
    )
}

export function shownFloorMs({ fills }: Snapshot, table: TableSchema): number | null {
  const floorMs = fills[table.id]?.floorMs ?? -Infinity
  return floorMs < EARLIEST_MS ? null : floorMs
}
