// Follows the sources of a filled table in its record (data/schema/fill-descriptors.ts), so that no loss of their rows is taken
// for a change of history. The functions are pure.
import { bucketsOf } from "../../../cql/fills/time-buckets.ts"
import { canonicalJson } from "../../../data/support/canonical-json.ts"
import type { FillRecord, FillSources } from "../../../data/schema/fill-descriptors.ts"
import {
  type FillingView,
  NO_FLOOR_MS,
  filledTableOf,
  hasLostSource,
  reachSecondsOf,
} from "../../../data/views/fills.ts"
import { interval, mergedIntervals } from "../../../data/views/listed-intervals.ts"
import type { Schema } from "../../../data/schema/schema.ts"
import { rootsOf } from "../../../data/views/stages.ts"
import { undecidedFromMs } from "./closing-times.ts"
import { keptAt } from "./next-records.ts"

export function hasCurrentSources({ sources }: FillRecord, view: FillingView, schema: Schema): boolean {
  if (sources === undefined) return false
  return canonicalJson(sources) === canonicalJson(sourcesOf(view, schema, sources.intactFromMs))
}

/** `next` is attached to the view, and was derived from `before`. */
export function withCurrentSources(
  next: FillRecord,
  before: FillRecord | undefined,
  view: FillingView,
  schema: Schema,
  nowMs: number,
): FillRecord {
  if (before === undefined) return { ...next, sources: sourcesOf(view, schema, NO_FLOOR_MS) }
  const endMs = bucketsOf(view).endOf(nowMs)
  const isOther = readsOtherRows(before, view, schema)
  const isLost = hasLostSource(before, schema) || (before.version === "" && isOther)
  // The rows that exist keep the TTL with which they were written. A record without `sources` does not tell it.
  const isLonger =
    before.sources === undefined ||
    (reachSecondsOf(view, schema) ?? Infinity) > (before.sources.reachSeconds ?? Infinity)
  const isIntact = !isLost && !isOther && !isLonger && before.bucket === next.bucket
  const intactFromMs = Math.max(before.sources?.intactFromMs ?? NO_FLOOR_MS, isIntact ? NO_FLOOR_MS : endMs)
  const sources = sourcesOf(view, schema, intactFromMs)
  if (!isLost) return { ...next, sources }
  const listed = mergedIntervals([...next.listed, ...interval(undecidedFromMs(before), endMs, "lost")])
  return { ...next, sources, listed, kept: keptAt(endMs, nowMs) }
}

/** Returns the sources as a backup has them. A loss that the record has yet to follow stays one, by an epoch of 0. */
export function portableSources(record: FillRecord, schema: Schema): Pick<FillRecord, "sources"> {
  if (record.sources === undefined) return {}
  const ids = hasLostSource(record, schema) ? Object.keys(record.sources.truncations) : []
  return { sources: { ...record.sources, truncations: Object.fromEntries(ids.map((id) => [id, 0])) } }
}

function sourcesOf(view: FillingView, schema: Schema, intactFromMs: number): FillSources {
  const truncations = rootsOf(view, schema).map(({ id, descriptor }) => [id, descriptor.truncationEpoch] as const)
  return { truncations: Object.fromEntries(truncations), reachSeconds: reachSecondsOf(view, schema), intactFromMs }
}

/** Whether the table's rows may have been computed from rows that the view's sources never had, or no longer have. */
function readsOtherRows({ sources, version }: FillRecord, view: FillingView, schema: Schema): boolean {
  const known = sources?.truncations ?? {}
  if (Object.keys(known).length > 0) return known[view.view.fills.bucket.source] === undefined
  if (version !== "") return false
  // The record is from a backup. A table's creation counts as its first truncation, so equal epochs mean one restore.
  const { truncationEpoch } = filledTableOf(schema, view).descriptor
  return rootsOf(view, schema).some(({ descriptor }) => descriptor.truncationEpoch !== truncationEpoch)
}
