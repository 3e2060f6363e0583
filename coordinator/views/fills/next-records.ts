// The steps in the life of a filled table's record (data/fills.ts). The functions are pure.
import { bucketsOf } from "../../../cql/fills/time-buckets.ts"
import type { FillRecord } from "../../../data/fill-descriptors.ts"
import { CLOSING_LEAD_MS, type FillingView, NO_FLOOR_MS, fillVersion, safeAgeSeconds } from "../../../data/fills.ts"
import { type ListedInterval, clippedIntervals, mergedIntervals } from "../../../data/listed-intervals.ts"
import type { Schema } from "../../../data/schema.ts"
import { rootsOf } from "../../../data/stages.ts"
import { closedBeforeMs, firstYoungerMs, undecidedFromMs } from "../stages/closing-times.ts"

/** A row that a client wrote just before the view was created may have a timestamp this far ahead. */
const KEPT_SKEW_MS = 1000

/** Returns the record under which the view may begin to write. `before` is that of any earlier view or version. */
export function attachedRecord(
  before: FillRecord | undefined,
  view: FillingView,
  schema: Schema,
  nowMs: number,
): FillRecord {
  const { untilSeconds, bucket } = view.view.fills
  const buckets = bucketsOf(view)
  const own = { version: fillVersion(view), bucket: bucket.start.text }
  const sinceMicros = 1000 * (nowMs + KEPT_SKEW_MS)
  // The first build reaches back as far as no row of a source has expired.
  const reaches = rootsOf(view, schema).map(({ options }) => safeAgeSeconds(options.defaultTimeToLive))
  const reach = reaches.reduce((a, b) => Math.min(a, b))
  const build = { reachSeconds: reach === Infinity ? null : reach }
  const reachMs = Math.max(NO_FLOOR_MS, firstYoungerMs(buckets, build.reachSeconds, nowMs))
  if (before === undefined) {
    const kept = { beforeMs: buckets.startOf(nowMs), sinceMicros }
    const listed = interval(reachMs, kept.beforeMs, "unverified")
    return { ...own, untilSeconds, build, floorMs: reachMs, kept, listed }
  }
  // What has closed under the earlier version stays closed, and so does what has expired in the sources of this one.
  const closedMs = Math.max(reachMs, closedBeforeMs(buckets, before, nowMs))
  const floorMs = Math.max(before.floorMs, before.build === undefined ? closedMs : reachMs)
  const { longer: _, ...closed } = closedRecord(before, floorMs, null)
  // A shorter `until` takes effect after a wait, so that the buckets in between are complete.
  const earlierSeconds = Math.min(closed.untilSeconds, reach)
  const next = {
    ...closed,
    ...own,
    untilSeconds: earlierSeconds,
    ...(untilSeconds > earlierSeconds && { longer: { fromMs: buckets.endOf(nowMs), untilSeconds } }),
    ...(before.build && { build }),
  }
  if (before.bucket === own.bucket) return next
  // The open rows have other buckets, so no row of the view stands for them.
  const kept = { beforeMs: buckets.endOf(nowMs), sinceMicros }
  const mixed = interval(buckets.startOf(floorMs), kept.beforeMs, "unverified")
  return { ...next, kept, listed: mergedIntervals([...next.listed, ...mixed]) }
}

/** Returns the floor that a wait for the view can establish if it begins now. */
export function dueFloorMs(view: FillingView, record: FillRecord, nowMs: number): number {
  return closedBeforeMs(bucketsOf(view), withUntilOf(view, record), nowMs + CLOSING_LEAD_MS)
}

/** Applies the view's `until` if it is shorter. */
export function withUntilOf({ view }: FillingView, record: FillRecord): FillRecord {
  return { ...record, untilSeconds: Math.min(record.untilSeconds, view.fills.untilSeconds) }
}

/** Raises the floor, and lists what the replicas have `missed` below it. Null means that the wait has failed. */
export function closedRecord(
  before: FillRecord,
  floorMs: number,
  missed: readonly ListedInterval[] | null,
): FillRecord {
  const { build: _, longer, ...rest } = before
  const fromMs = undecidedFromMs(before)
  const behind = clippedIntervals(missed ?? interval(fromMs, floorMs, "behind"), fromMs, floorMs)
  const closed = {
    ...rest,
    floorMs: Math.max(before.floorMs, floorMs),
    listed: mergedIntervals([...before.listed, ...behind]),
  }
  if (longer === undefined) return closed
  return closed.floorMs < longer.fromMs ? { ...closed, longer } : { ...closed, untilSeconds: longer.untilSeconds }
}

/**
 * Returns the record of a table into which the rows of a backup are loaded. Unless they are merged with its own, it lacks
 * the buckets that have closed since.
 */
export function restoredRecord(own: FillRecord | undefined, backup: FillRecord, isMerge: boolean): FillRecord {
  if (own === undefined) return backup
  const lacking = isMerge ? [] : interval(backup.floorMs, own.floorMs, "behind")
  const listed = mergedIntervals([...own.listed, ...backup.listed, ...lacking])
  return { ...closedRecord({ ...own, listed }, backup.floorMs, []), ...(own.build && { build: own.build }) }
}

function interval(fromMs: number, toMs: number, cause: ListedInterval["cause"]): ListedInterval[] {
  return fromMs < toMs ? [{ fromMs, toMs, cause }] : []
}
