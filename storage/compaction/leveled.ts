// LeveledCompactionStrategy. Flushes go to level 0. In each higher level, the SSTables have disjoint token ranges and
// about sstable_size_in_mb each, and a level may hold fanout_size times as much as the previous one. Most partitions
// are in one SSTable per level and little space is wasted, but every row is rewritten about fanout_size times per
// level.
//
// 1. The level that is furthest over its target size promotes one SSTable, merging it with those that it overlaps in
//    the next level. It picks the SSTable that causes the least rewriting. One that overlaps nothing is simply moved.
// 2. When level 0 has enough SSTables, they are merged with those that they overlap in level 1. If together they are
//    smaller than one SSTable, they are merged within level 0. If there are far too many, size-tiered compaction of
//    level 0 comes first, because every read consults all of level 0.
//
// INVARIANT: the SSTables of a level above 0 are disjoint, even while several compactions run. An output may span the
// gap between two inputs, so a choice includes every SSTable of the next level between its first and last token, and
// overlaps no busy SSTable. SSTables that do overlap, for example because an operator copied files in, are treated as
// level 0.
import type { LeveledOptions, SizeTieredOptions } from "./compaction-options.ts"
import { type Choice, type SSTableInfo, compareBigInt, merge, overlap, totalBytes } from "./choice.ts"
import { chooseSizeTiered } from "./size-tiered.ts"

/** Level 0 has fallen behind if it has more SSTables than this. */
export const LEVEL_0_LIMIT = 32
const TOP_LEVEL = 8
const MIN_PROMOTION_SCORE = 1.001

export function maxLevelBytes(level: number, options: LeveledOptions): number {
  return options.sstableBytes * options.fanout ** level
}

/** Groups the SSTables by level. One that overlaps another in its level is assigned to level 0. */
export function levelsOf(sstables: readonly SSTableInfo[]): SSTableInfo[][] {
  const levels: SSTableInfo[][] = Array.from({ length: TOP_LEVEL + 2 }, () => [])
  const zero = levels[0] as SSTableInfo[]
  for (const sstable of sstables.toSorted((a, b) => compareBigInt(a.firstToken, b.firstToken) || a.number - b.number)) {
    const level = levels[Math.min(sstable.level, TOP_LEVEL)] as SSTableInfo[]
    const before = level.at(-1)
    if (level !== zero && before !== undefined && overlap(before, sstable)) zero.push(sstable)
    else level.push(sstable)
  }
  return levels
}

export function chooseLeveled(
  sstables: readonly SSTableInfo[],
  options: LeveledOptions,
  tiers: SizeTieredOptions,
): Choice | null {
  const levels = levelsOf(sstables)
  const zero = (levels[0] as SSTableInfo[]).filter(({ busy }) => !busy)
  if (zero.length > LEVEL_0_LIMIT) {
    const sizeTiered = chooseSizeTiered(zero, tiers)
    if (sizeTiered !== null) return { ...sizeTiered, reason: "level 0 is behind" }
  }
  const scores = levels.map((level, index) => ({
    index,
    score: totalBytes(level.filter(({ busy }) => !busy)) / maxLevelBytes(index, options),
  }))
  for (const { index, score } of scores.slice(1, TOP_LEVEL).toSorted((a, b) => b.score - a.score)) {
    if (score <= MIN_PROMOTION_SCORE) break
    const choice = promote(levels, index, options)
    if (choice !== null) return choice
  }
  return compactZero(levels, zero, options, tiers)
}

/**
 * Returns the level for a merge of any SSTables: the highest of their levels, or 0 if the output could overlap another
 * SSTable there. REQUIRES: no SSTable is busy.
 */
export function levelOfMerge(inputs: readonly SSTableInfo[], all: readonly SSTableInfo[]): number {
  const level = inputs.reduce((highest, input) => Math.max(highest, input.level), 0)
  const { firstToken, lastToken } = spanOf(inputs)
  const spanned = all.filter(
    (other) => other.level === level && other.firstToken <= lastToken && other.lastToken >= firstToken,
  )
  return spanned.every((other) => inputs.includes(other)) ? level : 0
}

/** A token range that includes both ends. */
interface Span {
  readonly firstToken: bigint
  readonly lastToken: bigint
}

/** Chooses the SSTable of level `from` that overlaps the least data in the next level, relative to its own size. */
function promote(levels: readonly SSTableInfo[][], from: number, options: LeveledOptions): Choice | null {
  const next = levels[from + 1] as SSTableInfo[]
  let best: { readonly table: SSTableInfo; readonly below: SSTableInfo[]; readonly cost: number } | null = null
  for (const sstable of levels[from] as SSTableInfo[]) {
    if (sstable.busy) continue
    const below = within(next, sstable)
    if (overlapsRunningCompaction([sstable, ...below], levels, from + 1)) continue
    const cost = totalBytes(below) / sstable.bytes
    if (best === null || cost < best.cost) best = { table: sstable, below, cost }
  }
  if (best === null) return null
  const choice = merge(`level ${from} to ${from + 1}`, [best.table, ...best.below], {
    level: from + 1,
    maxOutputBytes: options.sstableBytes,
  })
  return best.below.length === 0 && options.singleUplevel ? { ...choice, kind: "move" } : choice
}

function compactZero(
  levels: readonly SSTableInfo[][],
  zero: readonly SSTableInfo[],
  options: LeveledOptions,
  tiers: SizeTieredOptions,
): Choice | null {
  if (zero.length < tiers.minThreshold) return null
  const inputs = zero.toSorted((a, b) => a.number - b.number).slice(0, LEVEL_0_LIMIT)
  if (totalBytes(inputs) < options.sstableBytes) return merge("level 0", inputs)
  const below = within(levels[1] as SSTableInfo[], spanOf(inputs))
  if (overlapsRunningCompaction([...inputs, ...below], levels, 1)) return null
  return merge("level 0 to 1", [...inputs, ...below], { level: 1, maxOutputBytes: options.sstableBytes })
}

/** Returns the SSTables of a level that overlap the span. REQUIRES: they are disjoint and sorted, as above level 0. */
function within(level: readonly SSTableInfo[], { firstToken, lastToken }: Span): SSTableInfo[] {
  let low = 0
  let high = level.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((level[middle] as SSTableInfo).lastToken < firstToken) low = middle + 1
    else high = middle
  }
  let end = low
  while (end < level.length && (level[end] as SSTableInfo).firstToken <= lastToken) end++
  return level.slice(low, end)
}

/**
 * Whether a busy SSTable in any level up to `level` overlaps the inputs' token span. If so, the outputs of the two
 * compactions could overlap.
 */
function overlapsRunningCompaction(
  inputs: readonly SSTableInfo[],
  levels: readonly SSTableInfo[][],
  level: number,
): boolean {
  if (inputs.some(({ busy }) => busy)) return true
  const { firstToken, lastToken } = spanOf(inputs)
  for (let index = 0; index <= level; index++) {
    for (const other of levels[index] as SSTableInfo[])
      if (other.busy && other.firstToken <= lastToken && other.lastToken >= firstToken) return true
  }
  return false
}

function spanOf(sstables: readonly SSTableInfo[]): Span {
  let { firstToken, lastToken } = sstables[0] as SSTableInfo
  for (const sstable of sstables) {
    if (sstable.firstToken < firstToken) firstToken = sstable.firstToken
    if (sstable.lastToken > lastToken) lastToken = sstable.lastToken
  }
  return { firstToken, lastToken }
}
