// When the clock closes the buckets of a filled table, according to its record (data/schema/fill-descriptors.ts).
import type { TimeBuckets } from "../../../cql/fills/time-buckets.ts"
import type { FillRecord } from "../../../data/schema/fill-descriptors.ts"

type Ages = Pick<FillRecord, "untilSeconds" | "longer">

export function closesAtMs({ untilSeconds, longer, build, kept }: FillRecord, startMs: number): number {
  if (build !== undefined && startMs < kept.beforeMs) return startMs + 1000 * (build.reachSeconds ?? Infinity)
  return startMs + 1000 * (longer !== undefined && startMs >= longer.fromMs ? longer.untilSeconds : untilSeconds)
}

/** Returns the start of the first bucket that is open by `nowMs`, not counting those of the first build. */
export function closedBeforeMs(buckets: TimeBuckets, { untilSeconds, longer }: Ages, nowMs: number): number {
  const firstMs = firstYoungerMs(buckets, untilSeconds, nowMs)
  if (longer === undefined || firstMs <= longer.fromMs) return firstMs
  return Math.max(longer.fromMs, firstYoungerMs(buckets, longer.untilSeconds, nowMs))
}

/** Returns the start of the first bucket whose age is below `seconds`, where null stands for any age. */
export function firstYoungerMs(buckets: TimeBuckets, seconds: number | null, nowMs: number): number {
  return seconds === null ? -Infinity : buckets.endOf(nowMs - 1000 * seconds)
}

/** Returns the start of the first bucket that a closing can list. The first build has listed the earlier ones. */
export function undecidedFromMs({ floorMs, build, kept }: FillRecord): number {
  return build === undefined ? floorMs : Math.max(floorMs, kept.beforeMs)
}
