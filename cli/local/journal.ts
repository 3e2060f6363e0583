// A bounded in-memory log of numbered lines. A local cluster keeps one for its nodes' output and one for its events.
// Readers in other processes poll for the lines after the last one that they have seen.
/** Serialized as JSON; property names are part of the format. */
export interface JournalLine {
  /** The sequence number, which increases by one with each line. */
  readonly number: number
  readonly atMs: number
  /** The name of the node that the line is about, such as "node1", or null for the whole cluster. */
  readonly node: string | null
  readonly text: string
}

export class Journal {
  readonly #capacity: number
  #lines: JournalLine[] = []
  #last = 0
  #waiting: (() => void)[] = []

  /** Keeps at least the newest `capacity` lines, and fewer than twice as many. */
  constructor(capacity: number) {
    this.#capacity = capacity
  }

  get last(): number {
    return this.#last
  }

  add(node: string | null, text: string): void {
    this.#lines.push({ number: ++this.#last, atMs: Date.now(), node, text })
    if (this.#lines.length >= 2 * this.#capacity) this.#lines = this.#lines.slice(-this.#capacity)
    const waiting = this.#waiting
    this.#waiting = []
    for (const wake of waiting) wake()
  }

  /** Returns the retained lines after line `number`. */
  after(number: number): readonly JournalLine[] {
    return this.#lines.slice(Math.max(0, this.#lines.length - Math.max(0, this.#last - number)))
  }

  /** Like `after`, but waits for the next line if there is none yet. Resolves with an empty list after `timeoutMs`. */
  async next(number: number, timeoutMs: number): Promise<readonly JournalLine[]> {
    if (this.#last <= number) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, timeoutMs)
        this.#waiting.push(() => {
          clearTimeout(timer)
          resolve()
        })
      })
    }
    return this.after(number)
  }
}
