// Logs a failure once for as long as it keeps recurring. Failed disk operations are retried every second or with every
// request, and their log may be on the disk that is full.
import type { Clock } from "../../runtime/clock.ts"
import type { Log } from "./log.ts"

/** A failure is logged again after it has not occurred for this long. The slowest retries come once a minute. */
const QUIET_MS = 120_000
const MAX_REMEMBERED = 1000
const EXHAUSTED = /\b(ENOSPC|EDQUOT|EMFILE|ENFILE)\b/

/** Returns a log that leaves out repeated warnings and errors. */
export function withoutRepeats(log: Log, clock: Pick<Clock, "monotonicMs">): Log {
  /** When each failure last occurred, oldest first. */
  const lastMs = new Map<string, number>()
  const once = (level: "warn" | "error") => (message: string) => {
    // Each retry has a new file number. That number matters only if the fault is in the file.
    const key = EXHAUSTED.test(message) ? message.replaceAll(/\d{8,}/g, "") : message
    const nowMs = clock.monotonicMs()
    if (nowMs - (lastMs.get(key) ?? -Infinity) >= QUIET_MS) log[level](message)
    lastMs.delete(key)
    lastMs.set(key, nowMs)
    if (lastMs.size > MAX_REMEMBERED) lastMs.delete(lastMs.keys().next().value as string)
  }
  return { debug: (line) => log.debug(line), info: (line) => log.info(line), warn: once("warn"), error: once("error") }
}
