// Chooses the copies from which each range of a table is recovered (docs/internals/damage.md). A copy is one replica's
// data: in its store, in a snapshot or in a backup.
//
// 1. If the complete copies are enough, the others are left out.
// 2. Otherwise an incomplete copy is read too. If it shares its last repair with a complete copy, its data below that
//    repair's baseline is left out: the complete copy has that data, or has deleted it.
// 3. If everything that it has lost lies below that baseline too, it counts as if it were complete.
// 4. If that is still not enough, the range is lossy, and needs the operator's consent.
//
// The records describe only what a copy has. They never allow anything to be purged.
import { partitionPoint } from "./arrays.ts"
import { type StoredRange, overlaps, parseRanges, splitBy } from "./range-set.ts"
import { toBigInt } from "./timestamp.ts"
import type { TokenRange } from "./topology.ts"

/**
 * Tokens and the timestamp are in decimal. See Baseline in repair-baseline.ts. The replica also has the data of the
 * `earlier` repairs, one of which may be another replica's last: concurrent repairs end in any order.
 */
export type StoredBaseline = readonly [
  start: string,
  end: string,
  repair: number,
  unchangedBelow: string,
  ...earlier: number[],
]

/** What a copy says about itself. Serialized as JSON; property names are part of the format. */
export interface CopyRecord {
  readonly incomplete: readonly LostRanges[]
  /** Disjoint, and in token order. */
  readonly repaired: readonly StoredBaseline[]
}

export interface LostRanges {
  readonly ranges: readonly StoredRange[]
  /** The highest timestamp of what is lost, in decimal, if that is known. */
  readonly upTo?: string | undefined
}

/** An incomplete copy that is read. */
export interface SuspectSource<Id> {
  readonly id: Id
  /** The timestamp below which its data is left out, or null if all of it is used. */
  readonly from: bigint | null
}

export interface SourceChoice<Id> {
  readonly range: TokenRange
  readonly complete: readonly Id[]
  readonly suspects: readonly SuspectSource<Id>[]
  /** Whether writes and deletions may be missing although a quorum has acknowledged them. */
  readonly isLossy: boolean
}

/**
 * Cuts the range into pieces and chooses their sources. `copies` are those of the range's replicas that can be read.
 * `areEnough` says whether some of them intersect every quorum.
 */
export function chooseSources<Id>(
  range: TokenRange,
  copies: ReadonlyMap<Id, CopyRecord>,
  areEnough: (witnesses: readonly Id[]) => boolean,
): SourceChoice<Id>[] {
  const losses = [...copies].flatMap(([id, { incomplete }]) =>
    incomplete.map(({ ranges, upTo }) => ({ id, ranges: parseRanges(ranges), upTo })),
  )
  return splitBy(
    range,
    losses.flatMap(({ ranges }) => ranges),
  ).flatMap((marked): SourceChoice<Id>[] => {
    const lost = Map.groupBy(
      losses.filter(({ ranges }) => overlaps(ranges, marked)),
      ({ id }) => id,
    )
    const complete = [...copies.keys()].filter((id) => !lost.has(id))
    if (areEnough(complete)) return [{ range: marked, complete, suspects: [], isLossy: false }]
    const bounds = [...copies.values()].flatMap((record) => baselinesIn(record, marked))
    return splitBy(marked, parseRanges(bounds.map(([start, end]) => [start, end]))).map((piece) => {
      const baselineOf = (id: Id): StoredBaseline | undefined => baselinesIn(copies.get(id) as CopyRecord, piece)[0]
      const shared = complete.flatMap((id) => repairsOf(baselineOf(id)))
      const suspects = [...lost.keys()].map((id) => {
        const own = baselineOf(id)
        return { id, from: own !== undefined && shared.includes(own[2]) ? BigInt(own[3]) : null }
      })
      const whole = suspects.filter(({ id, from }) =>
        lost.get(id)?.every(({ upTo }) => from !== null && upTo !== undefined && BigInt(upTo) < from),
      )
      const isLossy = !areEnough([...complete, ...whole.map(({ id }) => id)])
      return { range: piece, complete, suspects: isLossy ? suspects : whole, isLossy }
    })
  })
}

/** REQUIRES: the range does not wrap around. */
function baselinesIn({ repaired }: CopyRecord, range: TokenRange): StoredBaseline[] {
  const [from, to] = [toBigInt(range.start.high, range.start.low), toBigInt(range.end.high, range.end.low)]
  return repaired.slice(
    partitionPoint(repaired, ([, end]) => BigInt(end) <= from),
    partitionPoint(repaired, ([start]) => BigInt(start) < to),
  )
}

function repairsOf(baseline: StoredBaseline | undefined): number[] {
  if (baseline === undefined) return []
  const [, , last, , ...earlier] = baseline
  return [last, ...earlier]
}
