// Divides time into the periods within which a clock term changes at most once. They end at midnight in UTC, and
// wherever one of the term's phases changes (clock-phases.ts).
import type { Buffer } from "../../../runtime/pure.ts"
import { DAY_MS, type Phase } from "./clock-phases.ts"

/** No zone changes its offset twice within this time. */
const STEP_MS = 3_600_000
/** The most periods that one search for a change examines. */
export const MAX_PERIODS = 32

export class ClockPeriods {
  readonly #ofRows: readonly Phase[]
  readonly #sharedAt: (ms: number) => string
  /** The latest periods found for the phases that all rows share. */
  #known: readonly { readonly fromMs: number; readonly untilMs: number }[] = []

  constructor(phases: readonly Phase[]) {
    const shared = phases.flatMap(({ readsRow, of }) => (readsRow ? [] : of([])))
    this.#sharedAt = (ms) => [Math.floor(ms / DAY_MS), ...shared.map((phase) => phase(ms))].join()
    this.#ofRows = phases.filter(({ readsRow }) => readsRow)
  }

  /** Returns the start of the row's first period after `fromMs`. */
  nextStartMs(row: readonly (Buffer | null)[], fromMs: number): number {
    const sharedMs = this.#nextSharedMs(fromMs)
    if (this.#ofRows.length === 0) return sharedMs
    const phases = this.#ofRows.map(({ of }) => of(row))
    const current = phases.map((phase) => phase(fromMs))
    const differs = (ms: number): boolean => phases.some((phase, at) => phase(ms) !== current[at])
    return differs(sharedMs - 1) ? firstDifferentMs(differs, fromMs, sharedMs - 1) : sharedMs
  }

  #nextSharedMs(fromMs: number): number {
    for (const period of this.#known) if (period.fromMs <= fromMs && fromMs < period.untilMs) return period.untilMs
    const current = this.#sharedAt(fromMs)
    const differs = (ms: number): boolean => this.#sharedAt(ms) !== current
    let sameMs = fromMs
    while (!differs(sameMs + STEP_MS)) sameMs += STEP_MS
    const untilMs = firstDifferentMs(differs, sameMs, sameMs + STEP_MS)
    this.#known = [{ fromMs, untilMs }, ...this.#known.slice(0, MAX_PERIODS)]
    return untilMs
  }
}

/** REQUIRES: `differs` is false at `fromMs`, and turns true once, no later than at `toMs`. */
export function firstDifferentMs(differs: (ms: number) => boolean, fromMs: number, toMs: number): number {
  let [sameMs, otherMs] = [fromMs, toMs]
  while (otherMs - sameMs > 1) {
    const middleMs = Math.floor((sameMs + otherMs) / 2)
    if (differs(middleMs)) otherMs = middleMs
    else sameMs = middleMs
  }
  return otherMs
}
