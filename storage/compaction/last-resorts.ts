// Chooses compactions for a disk on which none fits. An ordinary compaction claims as much space as its inputs take,
// although it writes far less if they are mostly dead. A *last resort* starts without that claim, and gives up if its
// output does not fit. Until the disk is full, it leaves the room for purging alone, so that it stops no writes.
//
// Dead data is tried first. On a full disk, each file with deletions is then merged with the files in which it may hide rows, and last the
// overlapping files of each window, because nothing estimates deleted and overwritten rows. No merge is tried twice within an hour.
import type { Choice, ChoiceContext, SSTableInfo } from "./choice.ts"
import type { CompactionOptions } from "./compaction-options.ts"
import { garbageGoals } from "./garbage.ts"
import { connectedSets, overlapSearch } from "./overlaps.ts"
import { type Goal, nextStep } from "./steps.ts"
import { windowsOf } from "./time-window.ts"

const RETRY_SECONDS = 3600
/** Replaces tombstone_compaction_interval. It keeps the output of one last resort from being the input of the next. */
const MIN_AGE_SECONDS = 120

/** The last resorts of one table. */
export class LastResorts {
  /** The inputs of the merges since `#sinceSeconds`. */
  readonly #tried = new Set<string>()
  #sinceSeconds = 0

  next(
    sstables: readonly SSTableInfo[],
    options: CompactionOptions,
    context: ChoiceContext,
    isFull: boolean,
  ): Choice | null {
    for (const goal of goals(sstables, options, context, isFull)) {
      const step = nextStep(goal, options, Infinity)
      const name = `${isFull} ${step.inputs.toSorted((a, b) => a - b).join()}`
      if (this.#tried.has(name)) continue
      if (this.#tried.size === 0) this.#sinceSeconds = context.nowSeconds
      this.#tried.add(name)
      return { ...step, leavesPurgeRoom: !isFull }
    }
    if (Math.abs(context.nowSeconds - this.#sinceSeconds) >= RETRY_SECONDS) this.#tried.clear()
    return null
  }
}

function* goals(
  sstables: readonly SSTableInfo[],
  options: CompactionOptions,
  context: ChoiceContext,
  isFull: boolean,
): Generator<Goal> {
  const tombstoneIntervalSeconds = Math.min(options.tombstoneIntervalSeconds, MIN_AGE_SECONDS)
  // The estimate of what overlapping files hold back is cautious, and a file by itself is the most likely to fit.
  const eager = { ...options, tombstoneIntervalSeconds, windowSeconds: 0, uncheckedTombstoneCompaction: true }
  yield* garbageGoals(sstables, eager, context)
  if (!isFull) return
  const overlapping = overlapSearch(sstables)
  for (const sstable of sstables) {
    if (sstable.tombstones === 0) continue
    const hidden = overlapping(sstable).filter(({ minTimestamp }) => minTimestamp <= sstable.maxTimestamp)
    if (hidden.length > 1) yield { reason: "tombstones", sstables: hidden }
  }
  for (const set of windowsOf(sstables, options).flatMap(connectedSets))
    if (set.length > 1) yield { reason: "tombstones", sstables: set }
}
