// Turns the stop requests of launcher/stop-requests.mjs into a first request and a repeated one.
import { STOP_SIGNALS, onNpmGone } from "../launcher/stop-requests.mjs"

/** At Ctrl-C the terminal tells every process of the group, and npm passes it on once more. */
const SAME_WISH_MS = 1000

/** Calls `stop` once, and `again` when somebody asks again a second or more later. */
export function onStopSignal(stop: () => void, again: () => void = () => undefined): void {
  let firstMs: number | null = null
  const ask = (): void => {
    const nowMs = performance.now()
    if (firstMs === null) {
      firstMs = nowMs
      stop()
    } else if (nowMs - firstMs > SAME_WISH_MS) again()
  }
  for (const signal of STOP_SIGNALS) process.on(signal, ask)
  onNpmGone(ask)
}
