// Decides how to read a block that is not in the block cache. Most are in the operating system's page cache, where a
// blocking read takes 3 us and one through a callback 30 or more; from a real disk a blocking read would stop everybody for a
// tenth of a millisecond or for ten. So: block, and keep an account of what that takes above the price of a callback. When too much
// is owed, go through callbacks for a while, and twice as long each time that it happens again before all is paid back.
//
// It is the sum that counts. One read that was long says little: on a busy machine the thread loses its core now and then. And
// none of a fast SSD is long, though together they leave time for nothing else. While the disk is slow all the time one read in
// thousands blocks.
import type { Clock } from "../../runtime/clock.ts"

/** What a blocking read may take without being owed: of one block, and of what a walk reads ahead. */
const BLOCK_MS = 0.05
const AHEAD_MS = 0.5
const MOST_OWED_MS = 5
const FIRST_CAREFUL_READS = 200
const MOST_CAREFUL_READS = 12_800

export class ReadPace {
  readonly #clock: Clock
  readonly #alwaysWait: boolean
  #carefulLeft = 0
  #carefulNext = FIRST_CAREFUL_READS
  #owedMs = 0

  constructor(clock: Clock, alwaysWait: boolean) {
    this.#clock = clock
    this.#alwaysWait = alwaysWait
  }

  /** Whether the next read of the disk is worth a promise. */
  shouldWait(): boolean {
    if (this.#alwaysWait) return true
    if (this.#carefulLeft === 0) return false
    this.#carefulLeft--
    return true
  }

  /** Before a blocking read; its result is for `end`. */
  begin(): number {
    return this.#clock.monotonicMs()
  }
  end(startMs: number, isAhead: boolean): void {
    const overMs = this.#clock.monotonicMs() - startMs - (isAhead ? AHEAD_MS : BLOCK_MS)
    // A quick read saves one callback, however much it brings: a scan of what is cached must not pay for slow reads beside it.
    const owedMs = this.#owedMs + Math.max(overMs, -BLOCK_MS)
    this.#owedMs = Math.min(Math.max(owedMs, 0), MOST_OWED_MS)
    if (owedMs <= 0) this.#carefulNext = FIRST_CAREFUL_READS
    if (owedMs <= MOST_OWED_MS) return
    this.#carefulLeft = this.#carefulNext
    this.#carefulNext = Math.min(this.#carefulNext * 2, MOST_CAREFUL_READS)
  }
}
