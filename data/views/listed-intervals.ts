// The intervals in which the rows of a filled table (fills.ts) may be wrong or missing.

/** It covers the buckets that start from `fromMs` to just before `toMs`. Serialized as JSON. */
export interface ListedInterval {
  readonly fromMs: number
  readonly toMs: number
  readonly cause: (typeof CAUSES)[number]
}

/**
 * "lost": readings were truncated, or came after a restored backup. "behind": the buckets closed
 * while the view was behind. "unverified": they were computed when readings may have been gone, or a refresh has left a
 * row different. The first takes precedence.
 */
const CAUSES = ["lost", "behind", "unverified"] as const

/** Beyond this many, the closest intervals are joined, which lists more buckets and never fewer. */
const MAX_INTERVALS = 100

/** Returns no interval unless `fromMs` is the earlier time. */
export function interval(fromMs: number, toMs: number, cause: ListedInterval["cause"]): ListedInterval[] {
  return fromMs < toMs ? [{ fromMs, toMs, cause }] : []
}

/** Returns sorted, disjoint intervals that cover the given ones. */
export function mergedIntervals(intervals: readonly ListedInterval[]): ListedInterval[] {
  const bounds = [...new Set(intervals.flatMap(({ fromMs, toMs }) => [fromMs, toMs]))].sort((a, b) => a - b)
  const merged: ListedInterval[] = []
  for (const [at, toMs] of bounds.slice(1).entries()) {
    const fromMs = bounds[at] as number
    const covering = intervals.filter((each) => each.fromMs <= fromMs && toMs <= each.toMs)
    if (covering.length === 0) continue
    const [cause, last] = [causeOf(covering), merged.at(-1)]
    if (last?.toMs === fromMs && last.cause === cause) merged[merged.length - 1] = { ...last, toMs }
    else merged.push({ fromMs, toMs, cause })
  }
  while (merged.length > MAX_INTERVALS) {
    const distances = merged.slice(1).map(({ fromMs }, at) => fromMs - (merged[at] as ListedInterval).toMs)
    const at = distances.indexOf(distances.reduce((a, b) => Math.min(a, b)))
    const pair = merged.slice(at, at + 2) as [ListedInterval, ListedInterval]
    merged.splice(at, 2, { fromMs: pair[0].fromMs, toMs: pair[1].toMs, cause: causeOf(pair) })
  }
  return merged
}

/** Returns the parts of the intervals that lie between the two times. */
export function clippedIntervals(intervals: readonly ListedInterval[], fromMs: number, toMs: number): ListedInterval[] {
  return intervals
    .map((each) => ({ ...each, fromMs: Math.max(each.fromMs, fromMs), toMs: Math.min(each.toMs, toMs) }))
    .filter((each) => each.fromMs < each.toMs)
}

/** Returns the parts of the intervals that no hole covers. */
export function intervalsWithout(
  intervals: readonly ListedInterval[],
  holes: readonly Pick<ListedInterval, "fromMs" | "toMs">[],
): readonly ListedInterval[] {
  return holes.reduce(
    (left, { fromMs, toMs }) => [
      ...clippedIntervals(left, -Infinity, fromMs),
      ...clippedIntervals(left, toMs, Infinity),
    ],
    intervals,
  )
}

function causeOf(intervals: readonly ListedInterval[]): ListedInterval["cause"] {
  return CAUSES.find((cause) => intervals.some((each) => each.cause === cause)) ?? "unverified"
}
