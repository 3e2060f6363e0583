// What clients asked and were told, and what was done to the cluster meanwhile, in the order in which it began.

export interface HistoryEntry {
  /** A client, a node that logged something, or "scenario". */
  readonly actor: string
  readonly text: string
  /** Since the run began. */
  readonly begunMs: number
  /** Null: it never ended. */
  endedMs: number | null
  /** As StatementFailure.outcome; "step": no statement. */
  outcome: "done" | "unknown" | "refused" | "invalid" | "step"
  answer: string
}

const MAX_ANSWER_LENGTH = 300

export class History {
  readonly entries: HistoryEntry[] = []
  readonly #nowMs: () => number

  constructor(nowMs: () => number) {
    const firstMs = nowMs()
    this.#nowMs = () => nowMs() - firstMs
  }

  /** Returns what to call when it has ended. */
  begin(actor: string, text: string): (outcome: HistoryEntry["outcome"], answer: string) => void {
    const entry: HistoryEntry = {
      actor,
      text,
      begunMs: this.#nowMs(),
      endedMs: null,
      outcome: "unknown",
      answer: "no answer",
    }
    this.entries.push(entry)
    return (outcome, answer) => {
      entry.endedMs = this.#nowMs()
      entry.outcome = outcome
      entry.answer = answer.length > MAX_ANSWER_LENGTH ? `${answer.slice(0, MAX_ANSWER_LENGTH)}…` : answer
    }
  }

  note(actor: string, text: string): void {
    this.begin(actor, text)("step", "")
  }
}
