// A bucket is intact if its sources still have every row that was written for it and not deleted. Only then does a
// comparison with the sources prove that the rows of a filled table are right or wrong (docs/internals/fills.md).
import { bucketsOf } from "../../../cql/fills/time-buckets.ts"
import { type FillingView, filledTableOf, reachSecondsOf } from "../../../data/views/fills.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import type { LeftCause } from "../../cluster/range-refreshes.ts"
import { firstYoungerMs } from "./closing-times.ts"

/** The buckets that start from `fromMs` to just before `toMs` may have lost inputs. */
export interface Loss {
  readonly fromMs: number
  readonly toMs: number
  readonly cause: Extract<LeftCause, "old" | "changed" | "expired" | "joined" | "unrecorded">
}

/** Returns the buckets that are not known to be intact. The intervals may overlap, and the most telling cause is first. */
export function lossesOf({ schema, fills }: Snapshot, view: FillingView, nowMs: number): Loss[] {
  const { sources, expiries } = fills[filledTableOf(schema, view).id] ?? {}
  const youngerMs = (seconds: number | null): number => firstYoungerMs(bucketsOf(view), seconds, nowMs)
  const before = (toMs: number, cause: Loss["cause"]): Loss => ({ fromMs: -Infinity, toMs, cause })
  const losses: Loss[] = [
    // The record follows a changed TTL with a delay.
    before(Math.max(youngerMs(reachSecondsOf(view, schema)), youngerMs(sources?.reachSeconds ?? null)), "old"),
    before(sources?.intactFromMs ?? -Infinity, "changed"),
    ...(expiries?.readings ?? []).map(({ fromMs, toMs, ageSeconds }): Loss => ({
      fromMs,
      toMs: Math.min(toMs, youngerMs(ageSeconds)),
      cause: "expired",
    })),
    before(expiries?.joined.findLast(({ fromMs }) => fromMs <= nowMs)?.toMs ?? -Infinity, "joined"),
    before(expiries === undefined ? Infinity : -Infinity, "unrecorded"),
  ]
  return losses.filter(({ fromMs, toMs }) => fromMs < toMs)
}

/** Whether the schema says how long the rows with the times live. If not, clients may give each write its own TTL. */
export function hasKnownLifetime({ schema, fills }: Snapshot, { view }: FillingView): boolean {
  const { source } = view.fills.bucket
  return fills[source] !== undefined || (schema.tableById(source)?.options.defaultTimeToLive ?? 0) > 0
}
