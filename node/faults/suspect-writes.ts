// Selects the requests for `reply --suspect`: writes that an application can get wrong after a timeout or a delay.
//
// Each statement has its own allowance, so that a rare statement meets the fault and a frequent one still makes
// progress. The choice never depends on a request's values, because the findings compare the values that follow failures
// with those that follow successes.
import type { RequestSummary } from "./request-summary.ts"
import { shapeOf } from "./statement-shape.ts"

const MAX_FAULTS_PER_STATEMENT = 20
const MAX_STATEMENTS = 1000
const MAX_TEXT_LENGTH = 1000
/** A new row, an addition to a collection, or a value that the server generates. */
const ADDS_DATA = /\binsert\b|\+|\(\s*\)/

export class SuspectWrites {
  readonly #faultCounts = new Map<string, number>()
  #previous: Pick<RequestSummary, "kind" | "tables"> | null = null

  /** Selects a suspect statement's first request, and later ones for which `draw` holds. Call it for reads too. */
  selects(request: RequestSummary, draw: () => boolean): boolean {
    const { kind, tables, texts, isCounter, readsFirst } = request
    const previous = this.#previous
    this.#previous = { kind, tables }
    if (kind !== "write" && kind !== "cas") return false
    const shape = shapeOf((texts[0] ?? "").slice(0, MAX_TEXT_LENGTH))
    const count = this.#faultCounts.get(shape)
    if (count === undefined) {
      const isLaterStep = previous !== null && (previous.kind === "read" || previous.tables[0]?.id !== tables[0]?.id)
      const isSuspect = isCounter || readsFirst || isLaterStep || texts.some((text) => ADDS_DATA.test(text))
      if (!isSuspect || this.#faultCounts.size === MAX_STATEMENTS) return false
    } else if (count === MAX_FAULTS_PER_STATEMENT || !draw()) return false
    this.#faultCounts.set(shape, (count ?? 0) + 1)
    return true
  }
}
