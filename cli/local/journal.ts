// The newest lines of something that goes on: what the nodes of a local cluster print, what was done to them. Readers in other
// processes ask again and again for what came after the last line that they have.
export interface JournalLine {
  /** Grows by one with each line. */
  readonly number: number
  readonly atMs: number
  /** Whom it concerns, "node1"; null: the cluster. */
  readonly node: string | null
  readonly text: string
}

export class Journal {
  readonly #most: number
  #lines: JournalLine[] = []
  #last = 0
  #waiting: (() => void)[] = []

  /** Keeps at least the newest `most` lines, and less than twice as many. */
  constructor(most: number) {
    this.#most = most
  }

  get last(): number {
    return this.#last
  }

  add(node: string | null, text: string): void {
    this.#lines.push({ number: ++this.#last, atMs: Date.now(), node, text })
    if (this.#lines.length >= 2 * this.#most) this.#lines = this.#lines.slice(-this.#most)
    const waiting = this.#waiting
    this.#waiting = []
    for (const wake of waiting) wake()
  }

  /** What came after line `number` and is still there. */
  after(number: number): readonly JournalLine[] {
    return this.#lines.slice(Math.max(0, this.#lines.length - Math.max(0, this.#last - number)))
  }

  /** As `after`, but waits for the next line when there is none yet; an empty list after `mostMs`. */
  async next(number: number, mostMs: number): Promise<readonly JournalLine[]> {
    if (this.#last <= number) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, mostMs)
        this.#waiting.push(() => {
          clearTimeout(timer)
          resolve()
        })
      })
    }
    return this.after(number)
  }
}
