// How much one stage on one replica slows down the writers of its base tables, on the scale of outbox/pressure.ts.
//
// Slowing writers helps only if the stage is working, and they cause the work. The level is therefore taken after a batch
// that wrote results, from the marks that writes have made since the stage last failed.
import type { DirtyMarks } from "./dirty-marks.ts"

/** The level rises from 0 to 1 while the oldest mark is overdue by between these. */
const FREE_OVERDUE_MS = 1000
const MAX_OVERDUE_MS = 11_000
/** The level falls slowly, so that neither one quick batch nor an overflow of the marks releases all writers at once. */
const FALL_PER_MS = 0.0001

/** A batch is `stalled` if a group failed that had not failed before. It is `idle` if it wrote nothing. */
export type BatchOutcome = "wrote" | "idle" | "stalled"

export class StagePressure {
  level = 0
  #measuredMs = 0
  #stalledMs = -Infinity

  batchEnded(outcome: BatchOutcome, marks: DirtyMarks, nowMs: number): void {
    if (outcome === "stalled") this.#stalledMs = nowMs
    const fallen = this.level - FALL_PER_MS * (nowMs - this.#measuredMs)
    this.#measuredMs = nowMs
    if (outcome === "stalled" || marks.groups === 0) this.level = 0
    else this.level = Math.max(0, fallen, outcome === "wrote" ? this.#measure(marks) : 0)
  }

  #measure(marks: DirtyMarks): number {
    const { fullness, overdueMs } = marks.writtenSince(this.#stalledMs)
    return Math.min(1, Math.max(fullness, (overdueMs - FREE_OVERDUE_MS) / (MAX_OVERDUE_MS - FREE_OVERDUE_MS)))
  }
}
