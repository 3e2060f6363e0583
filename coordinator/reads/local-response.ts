// The local replica's response to a read that this node coordinates. A long read is charged to admission control
// (read-admission.ts) as it grows, and stops at the next row if there is no more room or the coordinator has stopped
// waiting for it.
import type { ReadExchange } from "./read-exchange.ts"
import { ResponseWriter } from "./read-response.ts"

/** Bytes are charged in steps of this size. A smaller response is charged only when it is complete. */
const STEP_BYTES = 64 * 1024

export class LocalResponse extends ResponseWriter {
  readonly #exchange: ReadExchange
  #countedBytes = 0

  constructor(exchange: ReadExchange, maxBytes: number) {
    super(1024)
    this.maxBytes = maxBytes
    this.#exchange = exchange
  }

  override row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    const shouldContinue = super.row(bytes, from, to, live)
    return this.out.length - this.#countedBytes < STEP_BYTES ? shouldContinue : this.#charge()
  }

  /** Charges the remaining bytes, and returns false if the response did not fit. Call it once, at the end. */
  chargeRemainder(): boolean {
    return !this.isStopped && this.#charge()
  }

  #charge(): boolean {
    const { length } = this.out
    // A finished exchange has released its bytes and must not be charged more.
    if (this.#exchange.isDone || !this.#exchange.hold(length - this.#countedBytes)) this.stop()
    this.#countedBytes = length
    return !this.isStopped
  }
}
