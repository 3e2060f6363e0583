// The steps in the life of a filled table's record (data/views/fills.ts). The functions are pure.
import { bucketsOf } from "../../../cql/fills/time-buckets.ts"
import { canonicalJson } from "../../../data/support/canonical-json.ts"
import type { FillRecord } from "../../../data/schema/fill-descriptors.ts"
import {
  CLOSING_LEAD_MS,
  type FillingView,
  NO_FLOOR_MS,
  fillVersion,
  reachSecondsOf,
} from "../../../data/views/fills.ts"
import {
  type ListedInterval,
  clippedIntervals,
  interval,
  mergedIntervals,
} from "../../../data/views/listed-intervals.ts"
import { type Expiries, NO_EXPIRIES, expiriesFrom, mergedExpiries } from "../../../data/views/bucket-lifetimes.ts"
import type { Schema } from "../../../data/schema/schema.ts"
import { closedBeforeMs, firstYoungerMs, undecidedFromMs } from "./closing-times.ts"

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
  // The first build reaches back as far as no row of a source has expired.
  const build = { reachSeconds: reachSecondsOf(view, schema) }
  const reachMs = Math.max(NO_FLOOR_MS, firstYoungerMs(buckets, build.reachSeconds, nowMs))
  if (before === undefined) {
    const kept = keptAt(buckets.startOf(nowMs), nowMs)
    const listed = interval(reachMs, kept.beforeMs, "unverified")
    return { ...own, untilSeconds, build, floorMs: reachMs, kept, listed }
  }
  // What has closed under the earlier version stays closed, and so does what has expired in the sources of this one. The
  // first scan compares the other closed buckets, unless the buckets themselves have changed.
  const isSame = before.bucket === own.bucket
  const closedMs = isSame || before.build !== undefined ? -Infinity : closedBeforeMs(buckets, before, nowMs)
  const floorMs = Math.max(before.floorMs, reachMs, closedMs)
  const unchecked = interval(before.floorMs, floorMs, "behind")
  const { longer: _, backupMs = undecidedFromMs(before), ...closed } = closedRecord(before, floorMs, unchecked)
  const endMs = buckets.endOf(nowMs)
  const lost = before.version === "" ? interval(buckets.startOf(backupMs), endMs, "lost") : []
  // A shorter `until` takes effect after a wait, so that the buckets in between are complete.
  const earlierSeconds = Math.min(closed.untilSeconds, build.reachSeconds ?? Infinity)
  // The open rows of other buckets stand for no row of the view.
  const mixed = isSame ? [] : interval(buckets.startOf(floorMs), endMs, "unverified")
  return {
    ...closed,
    ...own,
    untilSeconds: earlierSeconds,
    ...(untilSeconds > earlierSeconds && { longer: { fromMs: endMs, untilSeconds } }),
    ...(before.build && { build }),
    ...(!isSame && { kept: keptAt(endMs, nowMs) }),
    listed: mergedIntervals([...closed.listed, ...lost, ...mixed]),
  }
}

/** Keeps the rows that the buckets before `beforeMs` have by now. */
export function keptAt(beforeMs: number, nowMs: number): FillRecord["kept"] {
  return { beforeMs, sinceMicros: 1000 * (nowMs + KEPT_SKEW_MS) }
}

/** Returns the floor that a wait for the view can establish if it begins now. */
export function dueFloorMs(view: FillingView, record: FillRecord, nowMs: number): number {
  return closedBeforeMs(bucketsOf(view), withUntilOf(view, record), nowMs + CLOSING_LEAD_MS)
}

/** Applies the view's `until` if it is shorter. */
export function withUntilOf({ view }: FillingView, record: FillRecord): FillRecord {
  return { ...record, untilSeconds: Math.min(record.untilSeconds, view.fills.untilSeconds) }
}

/** Raises the floor, and lists what the replicas have `missed` below it. */
export function closedRecord(before: FillRecord, floorMs: number, missed: readonly ListedInterval[]): FillRecord {
  const { build: _, longer, ...rest } = before
  const behind = clippedIntervals(missed, undecidedFromMs(before), floorMs)
  const closed = {
    ...rest,
    floorMs: Math.max(before.floorMs, floorMs),
    listed: mergedIntervals([...before.listed, ...behind]),
  }
  if (longer === undefined) return closed
  return closed.floorMs < longer.fromMs ? { ...closed, longer } : { ...closed, untilSeconds: longer.untilSeconds }
}

/** Adds the expiries that a replica has found. Returns the same record if it lacks none of them. */
export function withExpiries(record: FillRecord, found: Expiries): FillRecord {
  const { expiries, sources, floorMs } = record
  if (expiries === undefined || sources === undefined) return record
  // Earlier buckets are never intact again.
  const fromMs = Math.max(sources.intactFromMs, floorMs - 1000 * (sources.reachSeconds ?? Infinity))
  const known = expiriesFrom(expiries, fromMs)
  const merged = mergedExpiries(known, expiriesFrom(found, fromMs))
  return canonicalJson(merged) === canonicalJson(known) ? record : { ...record, expiries: merged }
}

/** Lets the replicas record expiries from now on. The buckets before `fromMs` may have lost inputs unnoticed. */
export function withRecording(record: FillRecord, fromMs: number): FillRecord {
  return record.expiries === undefined ? { ...intactOnlyFrom(record, fromMs), expiries: NO_EXPIRIES } : record
}

function intactOnlyFrom(record: FillRecord, fromMs: number): FillRecord {
  const { sources } = record
  return sources === undefined
    ? record
    : { ...record, sources: { ...sources, intactFromMs: Math.max(sources.intactFromMs, fromMs) } }
}

/**
 * Returns the record of a table into which the rows of a backup are loaded. Unless they are merged with its own, it lacks
 * the buckets that have closed since.
 */
export function restoredRecord(own: FillRecord | undefined, backup: FillRecord, isMerge: boolean): FillRecord {
  if (own === undefined) return backup
  const lacking = isMerge ? [] : interval(backup.floorMs, own.floorMs, "behind")
  const listed = mergedIntervals([...own.listed, ...backup.listed, ...lacking])
  const merged = { ...closedRecord({ ...own, listed }, backup.floorMs, []), ...(own.build && { build: own.build }) }
  // The backup's rows may have inputs that have expired before this table's replicas could see them.
  return backup.expiries === undefined
    ? intactOnlyFrom(merged, backup.floorMs)
    : withExpiries(intactOnlyFrom(merged, backup.sources?.intactFromMs ?? backup.floorMs), backup.expiries)
}
