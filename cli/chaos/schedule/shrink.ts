// Removes faults from a failing schedule for as long as it still fails, first in large groups and then one by one.
// The remaining faults keep their place in time.
import type { Step } from "./schedule.ts"

/** Resolves with the smallest schedule for which `stillFails` was true, or with `steps` if there was none. */
export async function shrinkSteps(
  steps: readonly Step[],
  stillFails: (candidate: readonly Step[]) => Promise<boolean>,
): Promise<readonly Step[]> {
  let best = steps
  const tried = new Set<string>()
  for (let size = faultCount(best); size > 0; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let from = 0; from < faultCount(best);) {
      const candidate = withoutFaults(best, from, from + size)
      const key = JSON.stringify(candidate)
      if (!tried.has(key) && (await stillFails(candidate))) best = candidate
      else from += size
      tried.add(key)
    }
  }
  return best
}

export function faultCount(steps: readonly Step[]): number {
  return steps.reduce((sum, { faults }) => sum + faults.length, 0)
}

/** Faults are numbered across all steps. The time of a step that becomes empty is added to the next step's wait. */
function withoutFaults(steps: readonly Step[], from: number, to: number): Step[] {
  const kept: Step[] = []
  let first = 0
  let skippedMs = 0
  for (const step of steps) {
    const faults = step.faults.filter((_, index) => first + index < from || first + index >= to)
    first += step.faults.length
    if (faults.length > 0) kept.push({ ...step, waitMs: step.waitMs + skippedMs, faults })
    skippedMs = faults.length > 0 ? 0 : skippedMs + step.waitMs + step.durationMs
  }
  return kept
}
