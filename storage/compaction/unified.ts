// The levels of the compaction engine, which every strategy configures (compaction-options.ts).
//
// An SSTable's level is not stored, but follows from its density (shards.ts). Each level is denser than the previous one
// by its fanout, and is merged where `threshold` of its SSTables overlap at one token. A threshold of 2 gives leveled
// compaction, and one equal to the fanout gives tiers. The limits of the levels are fixed: if they followed the size of
// flushes, a change of load would move the largest files to other levels, and rewrite them.
//
// The density of a small file says little, as it may have only a few partitions. Small files are in level 0, and
// neighbouring ones are merged even if they do not overlap.
import type { LevelOptions } from "../../data/schema/compaction-values.ts"
import type { SSTableInfo } from "./choice.ts"
import type { CompactionOptions } from "./compaction-options.ts"
import { connectedSets, deepestSet, inTokenOrder, overlap, spanOf } from "./overlaps.ts"
import { densityOf } from "./shards.ts"
import type { Goal } from "./steps.ts"
import { windowsOf } from "./time-window.ts"

/** Yields the merges that the levels need. Lower levels come first: they remove as many overlaps for less work. */
export function* levelGoals(sstables: readonly SSTableInfo[], options: CompactionOptions): Generator<Goal> {
  const [newest = [], ...older] = windowsOf(sstables, options).map((window) => window.filter(({ busy }) => !busy))
  for (const [level, members] of levelsOf(newest, options))
    yield* goalsOf(options.reasonOf(level), members, optionsOfLevel(level, options).threshold, options)
  // An old window gets no more data, so it is merged completely.
  for (const window of older) yield* goalsOf("old window", window, 2, options)
}

/**
 * Returns the backlog: the SSTables that overlap at one token, beyond what each level would leave there. This is the
 * extra cost of a read, so the inputs of running compactions count.
 */
export function sstablesBehind(sstables: readonly SSTableInfo[], options: CompactionOptions): number {
  let behind = 0
  for (const window of options.enabled ? windowsOf(sstables, options) : [])
    for (const [level, members] of levelsOf(window, options))
      behind += Math.max(
        0,
        deepestSet(members).length + 1 - thresholdOf(members, optionsOfLevel(level, options).threshold, options),
      )
  return behind
}

function* goalsOf(
  reason: string,
  members: readonly SSTableInfo[],
  threshold: number,
  options: CompactionOptions,
): Generator<Goal> {
  if (members.length < threshold) return
  const { maxInputs, overlapInclusion } = options
  for (const sstables of smallNeighbours(members, options))
    if (sstables.length >= threshold) yield { reason, sstables, isIndivisible: true }
  const due = connectedSets(members)
    .filter(({ length }) => length >= threshold)
    .map((set) => ({ set, deepest: deepestSet(set) }))
    .filter(({ set, deepest }) => deepest.length >= thresholdOf(set, threshold, options))
  for (const { set, deepest } of due.sort((a, b) => b.deepest.length - a.deepest.length)) {
    const span = spanOf(deepest)
    const included = { NONE: deepest, SINGLE: set.filter((one) => overlap(span, one)), TRANSITIVE: set }
    yield { reason, sstables: included[overlapInclusion], maxInputs }
  }
}

/**
 * Files with a stored level were grouped by other rules, so a level may have more of them than it should. So that an
 * upgrade does not rewrite them, they are merged when new data reaches their level, or at twice the threshold.
 */
function thresholdOf(sstables: readonly SSTableInfo[], threshold: number, { stepBytes }: CompactionOptions): number {
  const areOld = sstables.every(({ hasStoredLevel, bytes }) => hasStoredLevel || bytes > stepBytes / 2)
  return areOld ? 2 * threshold : threshold
}

/** Groups consecutive small files, up to the size of one output. */
function smallNeighbours(members: readonly SSTableInfo[], { shards, maxInputs }: CompactionOptions): SSTableInfo[][] {
  const groups: SSTableInfo[][] = [[]]
  let bytes = 0
  for (const sstable of inTokenOrder(members)) {
    const group = groups.at(-1) as SSTableInfo[]
    const isSmall = sstable.bytes < shards.smallBytes
    if (isSmall) group.push(sstable)
    bytes += sstable.bytes
    if (group.length > 0 && (!isSmall || group.length >= maxInputs || bytes >= shards.targetBytes)) groups.push([])
    if (groups.at(-1)?.length === 0) bytes = 0
  }
  return groups
}

function levelsOf(sstables: readonly SSTableInfo[], options: CompactionOptions): [number, SSTableInfo[]][] {
  const isSmall = ({ bytes }: SSTableInfo): boolean => bytes < options.shards.smallBytes
  // A file with one large partition has no width. Such partitions are taken to divide the ring among themselves.
  const isPoint = (one: SSTableInfo): boolean => one.firstToken === one.lastToken && !isSmall(one)
  const points = new Set(sstables.filter(isPoint).map(({ firstToken }) => firstToken)).size
  const levels = Map.groupBy(sstables, (one) =>
    isSmall(one) ? 0 : levelOf(isPoint(one) ? one.bytes * points : densityOf(one.bytes, one), options),
  )
  return [...levels].sort(([a], [b]) => a - b)
}

function levelOf(density: number, options: CompactionOptions): number {
  let level = 0
  for (let limit = Math.max(1, options.firstLevelBytes); density >= limit;)
    limit *= optionsOfLevel(++level, options).fanout
  return level
}

function optionsOfLevel(level: number, { levels }: CompactionOptions): LevelOptions {
  return levels[Math.min(level, levels.length - 1)] as LevelOptions
}
