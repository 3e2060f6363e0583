// Slows down the guessing of passwords, address by address.
//
// 1. Attempts of one address are checked one after the other. After a failure the next one waits, twice as long each time.
// 2. A name for which the address has an unchecked or failed attempt is suspect there. Logins takes no shortcut for such a name:
//    if the right password were answered at once, a guesser would not have to wait for the answers to wrong ones.
// 3. The pause is reset only when no name is suspect, so that logging in to one role does not help to guess at another.
import { OverloadedError } from "../../cql/errors.ts"
import type { Clock } from "../../runtime/clock.ts"

const FIRST_PAUSE_MS = 100
const LONGEST_PAUSE_MS = 10_000
/** By then the attempt's connection has been closed. */
const LONGEST_WAIT_MS = 30_000
const FORGOTTEN_AFTER_MS = 600_000
/** The one that was heard of least recently is forgotten. */
const MAX_ADDRESSES = 10_000
/** Attempts of one address that wait; also addresses that have any. */
const MAX_WAITING = 200

interface Attempts {
  failures: number
  failedMs: number
  waiting: number
  readonly suspects: Set<string>
  last: Promise<unknown>
}

export class LoginThrottle {
  readonly #clock: Clock
  readonly #byAddress = new Map<string, Attempts>()
  #waitingAddresses = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  isSuspect(address: string, name: string): boolean {
    return this.#byAddress.get(address)?.suspects.has(name) === true
  }

  /** Resolves with what `check` says when it is the attempt's turn. Rejects with OverloadedError. REQUIRES: there are few names. */
  async attempt(address: string, name: string, check: () => Promise<boolean>): Promise<boolean> {
    const attempts = this.#attemptsOf(address)
    // Before it may be refused: a refusal tells that the password was not the remembered one.
    attempts.suspects.add(name)
    if ((attempts.waiting === 0 ? this.#waitingAddresses : attempts.waiting) >= MAX_WAITING) throw tooMany()
    if (attempts.waiting++ === 0) this.#waitingAddresses++
    const deadlineMs = this.#clock.monotonicMs() + LONGEST_WAIT_MS
    const verdict = attempts.last.then(() => this.#judge(attempts, name, deadlineMs, check))
    attempts.last = verdict.catch(() => undefined)
    try {
      return await verdict
    } finally {
      if (--attempts.waiting === 0) this.#waitingAddresses--
    }
  }

  async #judge(attempts: Attempts, name: string, deadlineMs: number, check: () => Promise<boolean>): Promise<boolean> {
    const clock = this.#clock
    if (attempts.failures > 0) {
      const turnMs = attempts.failedMs + Math.min(FIRST_PAUSE_MS * 2 ** (attempts.failures - 1), LONGEST_PAUSE_MS)
      if (turnMs > deadlineMs) throw tooMany()
      await clock.sleep(Math.max(0, turnMs - clock.monotonicMs()))
    }
    if (await check()) {
      attempts.suspects.delete(name)
      if (attempts.suspects.size === 0) attempts.failures = 0
      return true
    }
    attempts.suspects.add(name)
    attempts.failures++
    attempts.failedMs = clock.monotonicMs()
    return false
  }

  #attemptsOf(address: string): Attempts {
    const known = this.#byAddress.get(address) ?? {
      failures: 0,
      failedMs: 0,
      waiting: 0,
      suspects: new Set(),
      last: Promise.resolve(),
    }
    if (this.#clock.monotonicMs() - known.failedMs > FORGOTTEN_AFTER_MS) known.failures = 0
    this.#byAddress.delete(address)
    for (const oldest of this.#byAddress.keys()) {
      if (this.#byAddress.size < MAX_ADDRESSES) break
      this.#byAddress.delete(oldest)
    }
    this.#byAddress.set(address, known)
    return known
  }
}

function tooMany(): OverloadedError {
  return new OverloadedError("Too many clients log in at once")
}
