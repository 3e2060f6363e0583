// The history of a run: the clients' statements and responses, and the steps applied to the cluster, ordered by start
// time.

export interface HistoryEntry {
  /**
   * The name of a client, the name of a node that logged a line, "scenario", or "check" for the final check's reads.
   */
  readonly actor: string
  readonly text: string
  /** The start time, relative to the start of the run. */
  readonly begunMs: number
  /** The end time, or null if the statement never ended. */
  endedMs: number | null
  /** The statement's outcome (see StatementFailure.outcome), or "step" for an entry that is not a statement. */
  outcome: "done" | "unknown" | "refused" | "invalid" | "step"
  response: string
}

const MAX_ANSWER_LENGTH = 300

export class History {
  readonly entries: HistoryEntry[] = []
  readonly #nowMs: () => number

  constructor(nowMs: () => number) {
    const firstMs = nowMs()
    this.#nowMs = () => nowMs() - firstMs
  }

  /** Records the start of a statement, and returns the function to call when it ends. */
  begin(actor: string, text: string): (outcome: HistoryEntry["outcome"], answer: string) => void {
    const entry: HistoryEntry = {
      actor,
      text,
      begunMs: this.#nowMs(),
      endedMs: null,
      outcome: "unknown",
      response: "no response",
    }
    this.entries.push(entry)
    return (outcome, answer) => {
      entry.endedMs = this.#nowMs()
      entry.outcome = outcome
      entry.response = answer.length > MAX_ANSWER_LENGTH ? `${answer.slice(0, MAX_ANSWER_LENGTH)}…` : answer
    }
  }

  note(actor: string, text: string): void {
    this.begin(actor, text)("step", "")
  }
}
