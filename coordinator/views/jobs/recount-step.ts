// The step of a view job for one range of a view with totals. It counts the whole range, even if the job was resumed in it.
import type { TokenRange } from "../../../data/ring/topology.ts"
import { MAX_FINDINGS, type WalkParams } from "../scrub/scrub-walk.ts"
import { differenceText } from "../totals/totals-differences.ts"
import type { AfterStep, ViewCounting } from "../totals/view-counting.ts"

/** Resolves with false if it was interrupted. */
export async function recountStep(
  view: ViewCounting,
  range: TokenRange,
  replica: string,
  { counts, shouldRepair, onPageDone }: WalkParams,
): Promise<boolean> {
  let isInterrupted = false as boolean
  const afterStep: AfterStep = async (rows, reached) => {
    counts.checked += rows
    isInterrupted = !(await onPageDone(reached, rows))
    return !isInterrupted
  }
  const found = await view.recount(range, afterStep, !shouldRepair)
  if (isInterrupted) return false
  // After an overflow, no totals are left that could be wrong.
  if (found === null && !view.hasOverflowed) counts.unsure++
  for (const difference of found ?? []) {
    counts.mismatches[difference.mismatch]++
    if (counts.findings.length < MAX_FINDINGS)
      counts.findings.push(differenceText(view.ranges.counter.view, difference, range, replica))
  }
  return onPageDone(range.end, 0)
}
