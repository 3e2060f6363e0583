// Chooses between blocking and asynchronous reads for blocks that are not in the block cache.
//
// Most such blocks are in the operating system's page cache, where a blocking read takes 3 us and an asynchronous one
// 30 us or more. But a blocking read from the device stalls all requests for 0.1 to 10 ms. So reads block by default,
// and the time that they take beyond the cost of an asynchronous read is accumulated. When this excess passes
// MAX_EXCESS_MS, a number of reads are done asynchronously. That number doubles each time the limit is passed again
// before the excess has returned to zero.
//
// The policy uses the sum because single reads are misleading. One slow read may only mean that the thread was
// descheduled. And no read from a fast SSD is slow, although together they can leave time for nothing else. On a
// permanently slow disk, only one read in thousands blocks.
import type { Clock } from "../../runtime/clock.ts"

/** The time that a blocking read may take without adding to the excess: for one block, and for a scan's read-ahead. */
const BLOCK_MS = 0.05
const AHEAD_MS = 0.5
const MAX_EXCESS_MS = 5
const MIN_ASYNC_READS = 200
const MAX_ASYNC_READS = 12_800

export class BlockingReadPolicy {
  readonly #clock: Clock
  readonly #alwaysAsync: boolean
  #asyncReadsLeft = 0
  #nextAsyncReads = MIN_ASYNC_READS
  #excessMs = 0

  constructor(clock: Clock, alwaysAsync: boolean) {
    this.#clock = clock
    this.#alwaysAsync = alwaysAsync
  }

  /** Whether the next disk read should be asynchronous. Each call counts as one read. */
  shouldReadAsync(): boolean {
    if (this.#alwaysAsync) return true
    if (this.#asyncReadsLeft === 0) return false
    this.#asyncReadsLeft--
    return true
  }

  /** Call this before a blocking read, and pass the result to `end` afterwards. */
  begin(): number {
    return this.#clock.monotonicMs()
  }
  end(startMs: number, isAhead: boolean): void {
    const overMs = this.#clock.monotonicMs() - startMs - (isAhead ? AHEAD_MS : BLOCK_MS)
    // A fast read saves only one callback, however large it is, so cap its credit. Otherwise a scan of cached data
    // would hide slow concurrent reads.
    const excessMs = this.#excessMs + Math.max(overMs, -BLOCK_MS)
    this.#excessMs = Math.min(Math.max(excessMs, 0), MAX_EXCESS_MS)
    if (excessMs <= 0) this.#nextAsyncReads = MIN_ASYNC_READS
    if (excessMs <= MAX_EXCESS_MS) return
    this.#asyncReadsLeft = this.#nextAsyncReads
    this.#nextAsyncReads = Math.min(this.#nextAsyncReads * 2, MAX_ASYNC_READS)
  }
}
