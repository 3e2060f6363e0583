// Speculative retry: how long a read waits before it contacts one more replica (table option speculative_retry).
//
// ALWAYS, NEVER and a number of milliseconds are taken literally. A percentile is approximated as a multiple of the
// replicas' average latency; latencies are skewed, and an occasional extra read is cheap. MIN and MAX take the smaller
// or larger of their two operands. The caller rounds the resulting delay up to a power of two milliseconds.
import type { InFlight } from "../requests/request-table.ts"
import type { ReadExchange } from "./read-exchange.ts"

const MIN_DELAY_MS = 4
const MULTIPLE_AT_50 = 1
const MULTIPLE_AT_99 = 4

/** Returns the delay for a speculative_retry value, or Infinity if the read never speculates. */
export function speculativeDelayMs(option: string, averageMs: number): number {
  const text = option.trim().toUpperCase()
  const both = /^(MIN|MAX)\((.+),(.+)\)$/.exec(text)
  if (both !== null) {
    const [a, b] = [speculativeDelayMs(both[2] as string, averageMs), speculativeDelayMs(both[3] as string, averageMs)]
    return both[1] === "MIN" ? Math.min(a, b) : Math.max(a, b)
  }
  if (text === "ALWAYS") return 0
  if (text === "NONE" || text === "NEVER") return Infinity
  const percentile = /^([\d.]+)P(ERCENTILE)?$/.exec(text)
  if (percentile !== null) {
    const above = Math.max(0, Math.min(100, Number(percentile[1])) - 50) / 49
    return Math.max(MIN_DELAY_MS, averageMs * (MULTIPLE_AT_50 + above * (MULTIPLE_AT_99 - MULTIPLE_AT_50)))
  }
  const fixed = /^([\d.]+)MS$/.exec(text)
  return fixed === null ? Infinity : Number(fixed[1])
}

/** Rounds up to a power of two, because RequestTable keeps a separate queue for each distinct delay. */
export function roundedDelayMs(delayMs: number): number {
  return 2 ** Math.ceil(Math.log2(Math.max(1, delayMs)))
}

/**
 * A timer that makes an unfinished read contact one more replica. It is an InFlight only so that a RequestTable can
 * schedule it.
 */
export class Speculation implements InFlight {
  requestId = 0
  readonly #exchange: ReadExchange
  readonly #askSpare: (exchange: ReadExchange) => void

  constructor(exchange: ReadExchange, askSpare: (exchange: ReadExchange) => void) {
    this.#exchange = exchange
    this.#askSpare = askSpare
  }
  expire(): void {
    if (!this.#exchange.isDone) this.#askSpare(this.#exchange)
  }
}
