// Chooses a table's next compaction. In order of priority:
//
// 1. Fully expired SSTables are dropped without being read.
// 2. Levels with too many overlapping SSTables are merged (unified.ts).
// 3. SSTables with much dead data are compacted (garbage.ts).
//
// A merge that is too large is only begun (steps.ts), and one that does not fit on the disk is skipped.
//
// This is a pure function. Called again with the chosen SSTables marked `busy`, it returns another compaction that can
// run concurrently.
import { type Choice, type ChoiceContext, type SSTableInfo, merge } from "./choice.ts"
import type { CompactionOptions } from "./compaction-options.ts"
import { expiredSSTables, garbageGoals } from "./garbage.ts"
import { nextStep } from "./steps.ts"
import { windowsOf } from "./time-window.ts"
import { levelGoals } from "./unified.ts"

export function chooseCompaction(
  sstables: readonly SSTableInfo[],
  options: CompactionOptions,
  context: ChoiceContext,
): Choice | null {
  if (!options.enabled) return null
  const expired = context.checkExpired ? expiredSSTables(sstables, options, context) : []
  if (expired.length > 0) return { ...merge("expired", expired), kind: "drop" }
  const { roomBytes } = context
  const usable = sstables.map((sstable) => (sstable.bytes > roomBytes ? { ...sstable, busy: true } : sstable))
  for (const goals of [levelGoals(usable, options), garbageGoals(usable, options, context)])
    for (const goal of goals) {
      const step = nextStep(goal, options, roomBytes)
      if (step.bytes <= roomBytes) return step
    }
  return null
}

/** Returns the groups that a major compaction merges: the windows, oldest first. */
export function majorGroups(
  sstables: readonly SSTableInfo[],
  options: CompactionOptions,
  retractionsBefore: number | null = null,
): SSTableInfo[][] {
  // A retraction can only be purged together with the entry that it hides, which may be in an earlier window.
  const isOld = (window: readonly SSTableInfo[]): boolean =>
    retractionsBefore !== null && window.every(({ arrivedBy }) => arrivedBy < retractionsBefore)
  const windows = windowsOf(sstables, options).reverse()
  return [windows.filter(isOld).flat(), ...windows.filter((window) => !isOld(window))].filter(
    ({ length }) => length > 0,
  )
}
