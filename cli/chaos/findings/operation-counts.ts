// Infers retries by counting, for a write that many clients send with the same values, such as adding 1 to a total.
//
// Such a request looks the same whether or not it is a retry. But if every operation first sends another statement,
// that statement counts the operations. A write that succeeds once for each of them, although some of its requests
// fail, must have been retried. The other statement must come first: one that follows each success has the same count
// without any retry.
import { shapeOf } from "../../../node/faults/statement-shape.ts"
import { type Request, isAnswered } from "./history.ts"

/** With fewer failures or successes, the counts of unrelated statements agree too easily. */
const MIN_SAMPLES = 6
/** How far the counts may differ for each failure: applications give up, and repeat successes whose response was lost. */
const TOLERANCE = 0.1

export class OperationCounts {
  /** Lists that may have one request for each operation, in the order of arrival. */
  readonly #candidates: readonly (readonly Request[])[]

  constructor(requests: readonly Request[]) {
    const steps = requests.filter(({ response }) => response !== "not applied")
    this.#candidates = [...Map.groupBy(steps, ({ statement }) => shapeOf(statement)).values()].flatMap((group) => [
      group,
      // The other statement may be retried as well.
      [...Map.groupBy(group, ({ fingerprint }) => fingerprint).values()].flatMap((equal) => equal.slice(0, 1)),
    ])
  }

  /** REQUIRES: `group` is one of `writesByShape`. */
  succeedsOnceEach(group: readonly Request[]): boolean {
    const successes = group.filter(isAnswered)
    const failures = group.filter((request) => !isAnswered(request) && request.effect === "applied").length
    if (Math.min(failures, successes.length) < MIN_SAMPLES) return false
    return this.#candidates.some(
      (steps) => Math.abs(steps.length - successes.length) <= TOLERANCE * failures && leads(steps, successes),
    )
  }
}

/** Whether each success has an earlier step of its own, and the steps are not a separate phase, such as loading data. */
function leads(steps: readonly Request[], successes: readonly Request[]): boolean {
  const ends = steps.map(({ endMicros }) => endMicros).toSorted((a, b) => a - b)
  const maxLead = Math.ceil(ends.length / 2)
  const repeated = Math.max(0, successes.length - steps.length)
  return successes.every(
    ({ startMicros }, index) =>
      (ends[Math.max(0, index - repeated)] as number) < startMicros &&
      startMicros < (ends[index + maxLead] ?? Infinity),
  )
}
