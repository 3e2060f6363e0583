// UnifiedCompactionStrategy. scaling_parameters sets each level anywhere between tiered and leveled. Outputs are
// sharded at fixed tokens, so a large data set consists of many SSTables of about target_sstable_size that are
// compacted independently.
//
// An SSTable's level follows from its density: its size divided by the fraction of the token ring that it covers. Each
// level is denser than the previous one by the fanout factor. With a scaling parameter W >= 0 (Tn, where n = W + 2), a
// level is merged when n SSTables overlap at one token. With W < 0 (Ln, where n = 2 - W), it is merged as soon as two
// do.
//
// 1. In each level, find the sets of SSTables that overlap at one token. A set that reaches the level's threshold is
//    merged, together with neighbouring sets as overlap_inclusion_method specifies.
// 2. If several sets qualify, the one with the most SSTables at one token goes first.
// 3. The number of output shards grows with the density, in powers of two.
import type { UnifiedOptions } from "./compaction-options.ts"
import { type Choice, type SSTableInfo, compareBigInt, merge, overlap, totalBytes } from "./choice.ts"

const RING = 2 ** 64
const FIRST_TOKEN = -(2n ** 63n)
/**
 * An SSTable that covers less of the ring has too few partitions for a meaningful density, and is treated as covering
 * the whole ring.
 */
const MIN_COVERED = 2 ** -48
const MAX_LEVELS = 32
const MAX_SHARDS = 1 << 16

/** Returns the combined size of the SSTables divided by the fraction of the ring that they span. */
export function densityOf(sstables: readonly SSTableInfo[]): number {
  const first = sstables.reduce(
    (min, { firstToken }) => (firstToken < min ? firstToken : min),
    (sstables[0] as SSTableInfo).firstToken,
  )
  const last = sstables.reduce((max, { lastToken }) => (lastToken > max ? lastToken : max), first)
  const covered = Number(last - first) / RING
  return totalBytes(sstables) / (covered < MIN_COVERED ? 1 : covered)
}

function fanOut(scaling: number): number {
  return scaling < 0 ? 2 - scaling : 2 + scaling
}
/** The number of overlapping SSTables that triggers a compaction. */
export function threshold(scaling: number): number {
  return scaling <= 0 ? 2 : 2 + scaling
}
export function scalingOfLevel(level: number, options: UnifiedOptions): number {
  return options.scaling[Math.min(level, options.scaling.length - 1)] as number
}

export function levelOfDensity(density: number, options: UnifiedOptions, flushBytes: number): number {
  let max = options.flushBytes ?? flushBytes
  for (let level = 0; level < MAX_LEVELS; level++) {
    max *= fanOut(scalingOfLevel(level, options))
    if (density < max) return level
  }
  return MAX_LEVELS
}

/**
 * Returns the number of shards for outputs of this density: base_shard_count times a power of two, or fewer if there is
 * little data.
 */
export function shardsOf(density: number, options: UnifiedOptions): number {
  const { baseShards, minBytes, targetBytes, growth } = options
  if (minBytes > 0) {
    const max = density / minBytes
    if (max < baseShards) return Math.max(1, Math.min(powerOfTwo(max), baseShards & -baseShards))
  }
  // Aim for 0.7 to 1.4 times the target size.
  const wanted = density / (targetBytes * Math.SQRT1_2 * baseShards)
  return Math.min(baseShards * powerOfTwo(wanted ** (1 - growth)), MAX_SHARDS)
}

function powerOfTwo(value: number): number {
  return value < 2 ? 1 : 2 ** Math.floor(Math.log2(value))
}

/** Returns the first token of every shard except the first. */
export function shardBoundaries(shards: number): bigint[] {
  return Array.from({ length: shards - 1 }, (_, index) => FIRST_TOKEN + (BigInt(index + 1) << 64n) / BigInt(shards))
}

/** Returns the maximal sets of SSTables that overlap at a common token, in token order. */
export function overlapSets(sstables: readonly SSTableInfo[]): SSTableInfo[][] {
  const sets: SSTableInfo[][] = []
  let open: SSTableInfo[] = []
  let grew = false
  for (const sstable of sstables.toSorted((a, b) => compareBigInt(a.firstToken, b.firstToken) || a.number - b.number)) {
    const left = open.filter(({ lastToken }) => lastToken >= sstable.firstToken)
    if (left.length < open.length && grew) {
      sets.push(open)
      grew = false
    }
    open = [...left, sstable]
    grew = true
  }
  if (grew) sets.push(open)
  return sets
}

interface Group {
  /** The largest number of SSTables that overlap at one token. */
  readonly depth: number
  readonly tables: readonly SSTableInfo[]
  readonly level: number
}

export function chooseUnified(
  sstables: readonly SSTableInfo[],
  options: UnifiedOptions,
  flushBytes: number,
): Choice | null {
  const levels = new Map<number, SSTableInfo[]>()
  for (const sstable of sstables) {
    if (sstable.busy) continue
    const level = levelOfDensity(densityOf([sstable]), options, flushBytes)
    levels.set(level, [...(levels.get(level) ?? []), sstable])
  }
  let best: Group | null = null
  for (const [level, members] of [...levels].toSorted(([a], [b]) => a - b)) {
    for (const group of groupsOf(members, level, options)) if (best === null || group.depth > best.depth) best = group
  }
  if (best === null) return null
  const chosen = limited(best, options)
  return merge(`unified level ${best.level}`, chosen, {
    boundaries: shardBoundaries(shardsOf(densityOf(chosen), options)),
  })
}

function groupsOf(members: readonly SSTableInfo[], level: number, options: UnifiedOptions): Group[] {
  const min = threshold(scalingOfLevel(level, options))
  const sets = overlapSets(members)
  return sets
    .filter((set) => set.length >= min)
    .map((set) => ({ depth: set.length, level, tables: included(set, sets, options) }))
}

/**
 * Extends the set with the sets that have an SSTable in common with it: not at all (NONE), once (SINGLE), or repeatedly
 * (TRANSITIVE).
 */
function included(set: readonly SSTableInfo[], sets: readonly SSTableInfo[][], options: UnifiedOptions): SSTableInfo[] {
  const taken = new Set(set)
  if (options.overlapInclusion === "NONE") return [...taken]
  for (;;) {
    const before = taken.size
    const base = [...taken]
    for (const other of sets)
      if (other.some((sstable) => base.includes(sstable))) for (const sstable of other) taken.add(sstable)
    if (taken.size === before || options.overlapInclusion === "SINGLE") return [...taken]
  }
}

/** Applies max_sstables_to_compact, keeping the oldest SSTables. Ignores the limit if it would prevent progress. */
function limited(group: Group, options: UnifiedOptions): SSTableInfo[] {
  const byAge = group.tables.toSorted((a, b) => compareBigInt(a.maxTimestamp, b.maxTimestamp) || a.number - b.number)
  if (options.maxTables === 0 || byAge.length <= options.maxTables) return byAge
  const max = Math.max(options.maxTables, 2)
  const chosen = byAge.slice(0, max)
  // SSTables that do not overlap each other would merely be copied.
  return chosen.some((a) => chosen.some((b) => a !== b && overlap(a, b))) ? chosen : byAge
}
