// Estimates how a table's partitions are spread over token ranges, without reading the disk or visiting a partition.
//
// Tokens are hashes, so the partitions of a memtable are spread evenly over the ranges that the node replicates, and
// those of an SSTable over the part of these ranges between its first and last token. A range's count is the difference
// of two rounded running totals, so the counts of adjacent ranges add up even if most of them are below one.
//
// Drawback: as in Cassandra, a partition counts once for each SSTable that holds a part of it. The product of count and
// mean size, by which connectors size their splits, is not affected.
import type { TableStore } from "./table-store.ts"

/** The tokens in (start, end], as floating-point numbers. It does not wrap around. */
export interface TokenInterval {
  readonly start: number
  readonly end: number
}

export interface SizeEstimate {
  readonly partitions: number
  /** The mean size before compression. */
  readonly meanPartitionBytes: number
}

/** The contents of one SSTable or memtable. The token bounds of a memtable are infinite. */
interface Extent {
  readonly first: number
  readonly last: number
  readonly partitions: number
  readonly bytes: number
}

/** Returns an estimate for each of `ranges`. REQUIRES: `replicated` is sorted and disjoint. */
export function estimateSizes(
  table: TableStore | undefined,
  replicated: readonly TokenInterval[],
  ranges: readonly TokenInterval[],
): SizeEstimate[] {
  const extents = table === undefined ? [] : extentsOf(table)
  if (extents.length === 0) return ranges.map(() => ({ partitions: 0, meanPartitionBytes: 0 }))
  const positionOf = positionsIn(replicated)
  const placed = extents.map((extent) => ({ extent, from: positionOf(extent.first), to: positionOf(extent.last) }))
  const totalsUpTo = (token: number): { partitions: number; bytes: number } => {
    const position = positionOf(token)
    const totals = { partitions: 0, bytes: 0 }
    for (const { extent, from, to } of placed) {
      const partitions = partitionsUpTo(extent, token, to > from ? (position - from) / (to - from) : 0)
      totals.partitions += partitions
      totals.bytes += (extent.bytes * partitions) / extent.partitions
    }
    return totals
  }
  return ranges.map(({ start, end }) => {
    const [before, after] = [totalsUpTo(start), totalsUpTo(end)]
    const partitions = after.partitions - before.partitions
    return {
      partitions: Math.round(after.partitions) - Math.round(before.partitions),
      meanPartitionBytes: partitions > 0 ? Math.round((after.bytes - before.bytes) / partitions) : 0,
    }
  })
}

function extentsOf({ active, flushing, sstables }: TableStore): Extent[] {
  return [
    ...[active, ...flushing].map(({ partitionCount, arena }) => ({
      first: Number.NEGATIVE_INFINITY,
      last: Number.POSITIVE_INFINITY,
      partitions: partitionCount,
      bytes: arena.usedBytes,
    })),
    ...sstables.map(({ statistics }) => ({
      first: Number(statistics.firstToken),
      last: Number(statistics.lastToken),
      partitions: statistics.partitions,
      bytes: statistics.plainBytes,
    })),
  ].filter(({ partitions }) => partitions > 0)
}

/** `fraction` is the share of the extent's replicated tokens that are not above `token`. */
function partitionsUpTo({ first, last, partitions }: Extent, token: number, fraction: number): number {
  if (token < first) return 0
  if (token >= last) return partitions
  // An SSTable has one partition at each of its bounds.
  return Number.isFinite(first) ? 1 + (partitions - 2) * fraction : partitions * fraction
}

/** Returns a function that counts the tokens of `intervals` up to a given token. */
function positionsIn(intervals: readonly TokenInterval[]): (token: number) => number {
  const widthsBefore = [0]
  for (const { start, end } of intervals) widthsBefore.push((widthsBefore.at(-1) as number) + (end - start))
  return (token) => {
    let [low, high] = [0, intervals.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((intervals[middle] as TokenInterval).end <= token) low = middle + 1
      else high = middle
    }
    const interval = intervals[low]
    return (widthsBefore[low] as number) + (interval === undefined ? 0 : Math.max(token - interval.start, 0))
  }
}
