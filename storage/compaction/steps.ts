// Divides a merge of any size into steps that each read a few files' worth of data, and fit on the disk.
//
// A step replaces whole SSTables, so it is an ordinary compaction: it may purge, frees its inputs at once, and leaves
// nothing to resume after a crash. The widest files go first. Their output is denser and is cut into narrower shards,
// until all data of a shard fits in one step. Drawback: the data of wide files, a small part of a table, is written
// several times.
//
// INVARIANT: a step takes all that is left of its tokens, or merges files that overlap, or splits a file that no split
// has produced. Repeating it therefore ends.
import { type Choice, type SSTableInfo, compareBigInt, merge, totalBytes } from "./choice.ts"
import { type CompactionOptions, FILES_PER_STEP, type ShardOptions } from "./compaction-options.ts"
import { connectedSets, overlap, spanOf } from "./overlaps.ts"
import { cutsOf, widthOf } from "./shards.ts"

/** The smallest files on a nearly full disk, relative to the target size. */
const MIN_SCALE = 1 / 16

/** SSTables that should be merged, whatever their size. */
export interface Goal {
  readonly reason: string
  readonly sstables: readonly SSTableInfo[]
  readonly maxInputs?: number
  /** Set for small files that become one. Merging fewer of them might only copy a file. */
  readonly isIndivisible?: boolean
}

/** Returns the first step towards the goal. It exceeds `roomBytes` only if no smaller step makes progress. */
export function nextStep(goal: Goal, options: CompactionOptions, roomBytes: number): Choice {
  if (goal.isIndivisible === true) return merge(goal.reason, goal.sstables)
  // The other half of the room is for the flushes and the small compactions that run meanwhile.
  const maxBytes = Math.min(options.stepBytes, roomBytes / 2)
  const fits = (bytes: number, count: number): boolean => bytes <= maxBytes && count <= (goal.maxInputs ?? Infinity)
  const shards = shardsFor(options.shards, roomBytes / 2)
  const step = (inputs: readonly SSTableInfo[], more: Partial<Choice>): Choice =>
    merge(goal.reason, inputs, { cuts: cutsOf(inputs, shards), ...more })

  const sets = connectedSets(goal.sstables)
  let [bytes, count] = [0, 0]
  const whole = sets.filter((set) => fits((bytes += totalBytes(set)), (count += set.length)))
  const first = sets[0] as SSTableInfo[]
  if (whole.length > 0 || first.length === 1) return step(whole.length > 0 ? whole.flat() : first, {})

  const inputs = widestOf(first, fits)
  const divisible = inputs.find((one) => !one.wasSplit && one.partitions > 1 && one.bytes > 2 * shards.targetBytes)
  if (totalBytes(inputs) > roomBytes / 2 && divisible !== undefined && divisible.bytes <= roomBytes)
    return step([divisible], { isPartial: true })
  return step(inputs, { isPartial: inputs.length < first.length })
}

/** Files get smaller on a nearly full disk, so that the next step fits too. */
function shardsFor(shards: ShardOptions, roomBytes: number): ShardOptions {
  const scale = Math.min(1, Math.max(roomBytes / FILES_PER_STEP / shards.targetBytes, MIN_SCALE))
  const targetBytes = Math.max(scale * shards.targetBytes, 2 * shards.smallBytes)
  return { ...shards, targetBytes, minBytes: (shards.minBytes * targetBytes) / shards.targetBytes }
}

/** Takes the widest file and the widest that overlap it, at least one. REQUIRES: the set is connected. */
function widestOf(set: readonly SSTableInfo[], fits: (bytes: number, count: number) => boolean): SSTableInfo[] {
  // Files of one shard are taken together, and oldest first, which keeps data that expires together in one file.
  const [widest, ...others] = set
    .map((sstable) => {
      const shards = 2 ** Math.min(64, Math.round(-Math.log2(widthOf(sstable))))
      const middle = Number(sstable.firstToken + sstable.lastToken) / 2 ** 65 + 0.5
      return { sstable, shards, shard: Math.floor(middle * shards) }
    })
    .sort(
      (a, b) =>
        a.shards - b.shards || a.shard - b.shard || compareBigInt(a.sstable.maxTimestamp, b.sstable.maxTimestamp),
    )
    .map(({ sstable }) => sstable) as [SSTableInfo, ...SSTableInfo[]]
  const inputs = [widest]
  let [bytes, span] = [widest.bytes, spanOf(inputs)]
  for (const other of others) {
    if (!overlap(span, other)) continue
    if (!fits((bytes += other.bytes), inputs.length + 1) && inputs.length > 1) break
    inputs.push(other)
    span = spanOf([span, other])
  }
  return inputs
}
