// Which buckets a refresh of a time range (range-refresh.ts) covers in each table, and what it changes in their listings.
// The functions are pure.
import { bucketsOf } from "../../../cql/fills/time-buckets.ts"
import type { FillRecord } from "../../../data/schema/fill-descriptors.ts"
import { type FillingView, filledTableOf, fillingViewOf } from "../../../data/views/fills.ts"
import {
  type ListedInterval,
  clippedIntervals,
  interval,
  intervalsWithout,
  mergedIntervals,
} from "../../../data/views/listed-intervals.ts"
import type { Schema } from "../../../data/schema/schema.ts"
import { rootsOf } from "../../../data/views/stages.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import type { FillChange, FillRecords } from "../../cluster/fill-records.ts"
import type { RefreshLevel, RefreshRange } from "../../cluster/range-refreshes.ts"
import { hasKnownLifetime, lossesOf } from "./intact-buckets.ts"
import { inheritedIntervals } from "./fill-listing.ts"
import { dueFloorMs } from "./next-records.ts"

/** Returns the views that fill the range's tables now, as far as each still takes its times from an earlier one. */
export function viewsOf({ tables }: RefreshRange, schema: Schema): FillingView[] {
  const views: FillingView[] = []
  for (const id of tables) {
    const table = schema.tableById(id)
    const view = table && fillingViewOf(schema, table)
    const isAbove = views.some((below) => filledTableOf(schema, below).id === view?.view.fills.bucket.source)
    if (view !== null && (id === tables[0] || isAbove)) views.push(view)
  }
  return views
}

/** What has been compared stays valid for as long as this stays the same. */
export function basisOf(views: readonly FillingView[], schema: Schema): string {
  const tables = views.flatMap((view) => [view, filledTableOf(schema, view), ...rootsOf(view, schema)])
  return tables.map(({ id, descriptor }) => `${id}@${descriptor.truncationEpoch}`).join()
}

/** `levels` are the finished ones. REQUIRES: the view's table has a record. */
export function nextLevel(
  range: RefreshRange,
  levels: readonly RefreshLevel[],
  view: FillingView,
  { schema, fills }: Snapshot,
  nowMs: number,
): RefreshLevel {
  const [buckets, { id }] = [bucketsOf(view), filledTableOf(schema, view)]
  const below = levels.find(({ table }) => table === view.view.fills.bucket.source)
  const fromMs = below === undefined ? buckets.endOf(range.fromMs - 1) : buckets.startOf(below.fromMs)
  const isEmpty = below !== undefined && below.fromMs === below.toMs
  const toMs = isEmpty ? fromMs : Math.max(fromMs, buckets.endOf(Math.min((below ?? range).toMs - 1, nowMs)))
  const record = fills[id] as FillRecord
  const closedMs = Math.min(toMs, Math.max(record.floorMs, dueFloorMs(view, record, nowMs)))
  return { table: id, fromMs, closedMs, toMs, doubted: [], oldestMs: null }
}

/** Returns the intervals with these buckets added as unverified, or the same array if it has them all. */
export function withUnverified(
  intervals: readonly ListedInterval[],
  view: FillingView,
  timesMs: Iterable<number>,
): readonly ListedInterval[] {
  const buckets = bucketsOf(view)
  const added = [...timesMs]
    .filter((timeMs) => !intervals.some(({ fromMs, toMs }) => fromMs <= timeMs && timeMs < toMs))
    .flatMap((timeMs) => interval(buckets.startOf(timeMs), buckets.endOf(timeMs), "unverified"))
  return added.length === 0 ? intervals : mergedIntervals([...intervals, ...added])
}

/**
 * Returns the changes that list the doubted buckets, and end the listing of the verified ones. They must take effect
 * together, because a level is listed for the levels beneath it until it has been recomputed from them.
 */
export function clearedListings(
  levels: readonly RefreshLevel[],
  views: readonly FillingView[],
  snapshot: Snapshot,
  nowMs: number,
): FillChange[] {
  let { fills } = snapshot
  return levels.map((level, at) => {
    const view = views[at] as FillingView
    const { epoch, ...before } = fills[level.table] as FillRecords[number]
    const own = intervalsWithout(before.listed, verifiedIntervals(level, view, snapshot, nowMs))
    const lost = before.listed.filter(({ cause }) => cause === "lost")
    const inherited = inheritedIntervals({ schema: snapshot.schema, fills }, view, nowMs, true)
    const record = { ...before, listed: mergedIntervals([...own, ...level.doubted, ...lost, ...inherited]) }
    fills = { ...fills, [level.table]: { ...record, epoch } }
    return { kind: "fill", table: level.table, expected: epoch, record }
  })
}

function verifiedIntervals(
  { table, fromMs, closedMs, toMs, doubted, oldestMs }: RefreshLevel,
  view: FillingView,
  snapshot: Snapshot,
  nowMs: number,
): readonly ListedInterval[] {
  // An open bucket is listed only for the levels beneath it, unless it keeps rows that the view would otherwise change.
  const { floorMs, kept } = snapshot.fills[table] as FillRecord
  const openMs = Math.max(fromMs, floorMs, kept.beforeMs)
  const covered = [...interval(fromMs, closedMs, "unverified"), ...interval(openMs, toMs, "unverified")]
  // Rows with a TTL of their own expire oldest first, so an empty bucket before all others proves nothing.
  const knownMs = hasKnownLifetime(snapshot, view) ? -Infinity : (oldestMs ?? Infinity)
  return intervalsWithout(clippedIntervals(covered, knownMs, Infinity), [
    ...lossesOf(snapshot, view, nowMs),
    ...doubted,
  ])
}
