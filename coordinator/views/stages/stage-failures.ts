// Work of a stage that keeps failing: its back-off, and what the log says about it. A stage never gives up, because
// its result would stay wrong.
import { FunctionFailureError, InvalidRequestError } from "../../../cql/errors.ts"
import type { StageDeps } from "./stage-deps.ts"

export const RETRY_MS = 250
const MAX_RETRY_MS = 10_000
/** Shorter failures are normal, for example until a dead replica is marked as down. */
const STUCK_MS = 15_000
const STUCK_ATTEMPTS = 3
const WARNING_INTERVAL_MS = 300_000
const MAX_TEXT_LENGTH = 300

/** The consecutive failed attempts at one group or page. */
export interface Failure {
  /** The latest error. */
  readonly text: string
  /** Whether the latest error comes from the rows themselves, so that no retry can succeed until they change. */
  readonly isInRows: boolean
  readonly attempts: number
  readonly firstMs: number
  readonly lastMs: number
  /** Set if all pages of a range failed alike, so that one success ends the failure. */
  readonly isShared?: boolean
}

export function nextFailure(previous: Failure | null, cause: Error | string, nowMs: number): Failure {
  return {
    text: (cause instanceof Error ? cause.message : cause).slice(0, MAX_TEXT_LENGTH),
    isInRows: cause instanceof InvalidRequestError || cause instanceof FunctionFailureError,
    attempts: (previous?.attempts ?? 0) + 1,
    firstMs: previous?.firstMs ?? nowMs,
    lastMs: nowMs,
  }
}

/** Work that a client waits for does not back off, so that the wait ends soon after the cause is removed. */
export function retryAtMs({ attempts, lastMs }: Failure, isAwaited: boolean): number {
  return lastMs + (isAwaited ? RETRY_MS : Math.min(RETRY_MS * 2 ** (attempts - 1), MAX_RETRY_MS))
}

export function isStuck({ attempts, firstMs, lastMs }: Failure): boolean {
  return attempts >= STUCK_ATTEMPTS && lastMs - firstMs >= STUCK_MS
}

export class FailureLog {
  readonly #deps: StageDeps
  readonly #name: string
  #warnedMs: number | null = null
  #delayLoggedMs = -Infinity

  constructor(deps: StageDeps, name: string) {
    this.#deps = deps
    this.#name = name
  }

  /** Called while the stage causes back pressure. */
  delaysWrites(groups: number): void {
    const { clock, log, liveness } = this.#deps
    if (liveness.isAvoided === true || clock.monotonicMs() < this.#delayLoggedMs + WARNING_INTERVAL_MS) return
    this.#delayLoggedMs = clock.monotonicMs()
    log(`Materialized view ${this.#name} delays writes to its tables: its stage has ${groups} groups to compute`)
  }

  /** Takes the stage's oldest current failure. */
  follow(failure: Failure | null): void {
    const { clock, log, warn } = this.#deps
    if (failure === null) {
      if (this.#warnedMs !== null) log(`The stage of ${this.#name} is no longer failing`)
      this.#warnedMs = null
      return
    }
    const { text, firstMs } = failure
    if (!isStuck(failure)) return
    if (this.#warnedMs !== null && clock.monotonicMs() - this.#warnedMs < WARNING_INTERVAL_MS) return
    this.#warnedMs = clock.monotonicMs()
    const seconds = Math.round((this.#warnedMs - firstMs) / 1000)
    warn(`The stage of ${this.#name} has been failing for ${seconds} s, so the views that use it are behind: ${text}`)
  }
}
