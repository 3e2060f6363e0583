// This node's own answer to a read that it coordinates. What a long read has found is counted while it goes on, and the read stops at its
// next row when there is no room for more, or nobody needs it any more.
import type { ReadExchange } from "./read-exchange.ts"
import { ResponseWriter } from "./read-response.ts"

/** Counted at once: small answers only when they are whole. */
const STEP_BYTES = 64 * 1024

export class LocalAnswer extends ResponseWriter {
  readonly #exchange: ReadExchange
  #countedBytes = 0

  constructor(exchange: ReadExchange, maxBytes: number) {
    super(1024)
    this.maxBytes = maxBytes
    this.#exchange = exchange
  }

  override row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    const goesOn = super.row(bytes, from, to, live)
    return this.out.length - this.#countedBytes < STEP_BYTES ? goesOn : this.#count()
  }

  /** Called once, at the end. False: there was no room for all of it. */
  isWhole(): boolean {
    return !this.isStopped && this.#count()
  }

  #count(): boolean {
    const { length } = this.out
    // An exchange that is done has released what it held, and holds nothing more.
    if (this.#exchange.isDone || !this.#exchange.hold(length - this.#countedBytes)) this.stop()
    this.#countedBytes = length
    return !this.isStopped
  }
}
