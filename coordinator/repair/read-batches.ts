// Decides how many of a repair's row reads run at once. The scan cannot tell how large the rows are, because an
// incremental one does not see their cells in skipped SSTables. So batches start with one read and at most double, as
// long as they would fit the byte limit with the largest page so far.

/** Reads one page. Resolves with its size, and with the read of the next page if there is one. */
export type PageRead = () => Promise<{ readonly bytes: number; readonly next: PageRead | null }>

export class ReadBatches {
  readonly #maxBytes: number
  #reads = 1
  #largestPageBytes = 1

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /**
   * Runs one batch from the front of the queue, and puts back next pages and failed reads. Rejects with the first
   * error once all reads have ended, and the next batch then has one read.
   */
  async runNext(queue: PageRead[], maxReads: number): Promise<void> {
    const fitting = Math.floor(this.#maxBytes / this.#largestPageBytes)
    const batch = queue.splice(0, Math.max(1, Math.min(this.#reads, fitting, maxReads)))
    const errors: unknown[] = []
    await Promise.all(
      batch.map(async (read) => {
        try {
          const { bytes, next } = await read()
          this.#largestPageBytes = Math.max(this.#largestPageBytes, bytes)
          if (next !== null) queue.unshift(next)
        } catch (error) {
          errors.push(error)
          queue.unshift(read)
        }
      }),
    )
    this.#reads = errors.length > 0 ? 1 : Math.max(this.#reads, 2 * batch.length)
    if (errors.length > 0) throw errors[0]
  }
}
