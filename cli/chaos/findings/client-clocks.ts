// Estimates the clock of each client connection. A request's timestamp is taken before it arrives, so the largest
// difference between timestamp and arrival is the best estimate of how far the client's clock is ahead.
import { type Request, isAnswered } from "./history.ts"

/** A timestamp that is further than this from the real time was chosen by the application, not read from a clock. */
const MAX_OFFSET_MS = 24 * 3600 * 1000
/** Requests that were held up together, as by a paused node, look like a slow clock unless others came between. */
const MIN_SAMPLES = 3
const MIN_SPAN_MS = 100
/** The shortest default request timeout of the common drivers. A later response may have found no one waiting. */
const CLIENT_TIMEOUT_MS = 2000

export interface ClientClock {
  offsetMs: number
  samples: number
  readonly firstMs: number
  lastMs: number
}

export class ClientClocks {
  readonly #clocks = new Map<string, ClientClock>()

  constructor(requests: readonly Request[]) {
    for (const request of requests) {
      const offsetMs = apparentOffsetMs(request)
      if (offsetMs === null) continue
      const { atMs } = request
      const clock = this.#clocks.get(connectionId(request)) ?? { offsetMs, samples: 0, firstMs: atMs, lastMs: atMs }
      this.#clocks.set(connectionId(request), clock)
      clock.offsetMs = Math.max(clock.offsetMs, offsetMs)
      clock.samples++
      clock.lastMs = atMs
    }
  }

  /** Returns how far the clock of the request's client is ahead, or null if too few requests show it. */
  offsetMs(request: Request): number | null {
    const clock = this.#clocks.get(connectionId(request))
    if (clock === undefined || clock.samples < MIN_SAMPLES || clock.lastMs - clock.firstMs < MIN_SPAN_MS) return null
    return clock.offsetMs
  }

  /** Whether the client may not know the outcome, because it got an error, no response or a late one. */
  isUncertain(request: Request): boolean {
    const waitMs = this.delayMs(request) + (request.endMicros - request.startMicros) / 1000
    return !isAnswered(request) || waitMs >= CLIENT_TIMEOUT_MS
  }

  /** Returns how much longer the request took to arrive than the fastest one of its connection. */
  delayMs(request: Request): number {
    const own = apparentOffsetMs(request)
    return own === null ? 0 : (this.#clocks.get(connectionId(request))?.offsetMs ?? own) - own
  }
}

/** Returns the request's timestamp minus its arrival, or null if it has no timestamp from a clock. */
export function apparentOffsetMs({ timestamp, atMs }: Request): number | null {
  if (timestamp === undefined) return null
  const offsetMs = timestamp / 1000 - atMs
  return Math.abs(offsetMs) > MAX_OFFSET_MS ? null : offsetMs
}

function connectionId({ node, connection }: Request): string {
  return `${node} ${connection}`
}
