// Slows down password guessing, separately for each client address.
//
// 1. Attempts from one address are checked one at a time. After a failure the next attempt is delayed, twice as long
//    each time, up to MAX_PAUSE_MS.
// 2. A role name is "suspect" for an address while that address has a pending or failed attempt for it. The Logins
//    class bypasses its password cache for such a name. Otherwise the right password would succeed at once, and an
//    attacker would not need to wait for the responses to wrong ones.
// 3. A successful login resets the delay only when no name is suspect, so that logging in to one role does not help to
//    guess another's password. The delay is also reset after FORGOTTEN_AFTER_MS without a failure.
import { OverloadedError } from "../../cql/errors.ts"
import type { Clock } from "../../runtime/clock.ts"

const FIRST_PAUSE_MS = 100
const MAX_PAUSE_MS = 10_000
/** Attempts that would wait longer are rejected, because their connection will have been closed by then. */
const MAX_WAIT_MS = 30_000
const FORGOTTEN_AFTER_MS = 600_000
/** Beyond this number, the least recently seen address is forgotten. */
const MAX_ADDRESSES = 10_000
/** Limits both the waiting attempts of one address and the number of addresses with waiting attempts. */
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

  /**
   * Runs `check` after the address's earlier attempts and its delay, and resolves with the result. Rejects with
   * OverloadedError if too many attempts wait or the delay is too long. REQUIRES: the caller bounds the number of
   * distinct names.
   */
  async attempt(address: string, name: string, check: () => Promise<boolean>): Promise<boolean> {
    const attempts = this.#attemptsOf(address)
    // Mark the name before any overload error, because that error already reveals that the password is not the cached
    // one.
    attempts.suspects.add(name)
    if ((attempts.waiting === 0 ? this.#waitingAddresses : attempts.waiting) >= MAX_WAITING) throw tooMany()
    if (attempts.waiting++ === 0) this.#waitingAddresses++
    const deadlineMs = this.#clock.monotonicMs() + MAX_WAIT_MS
    const verdict = attempts.last.then(() => this.#checkAfterDelay(attempts, name, deadlineMs, check))
    attempts.last = verdict.catch(() => undefined)
    try {
      return await verdict
    } finally {
      if (--attempts.waiting === 0) this.#waitingAddresses--
    }
  }

  async #checkAfterDelay(
    attempts: Attempts,
    name: string,
    deadlineMs: number,
    check: () => Promise<boolean>,
  ): Promise<boolean> {
    const clock = this.#clock
    if (attempts.failures > 0) {
      const turnMs = attempts.failedMs + Math.min(FIRST_PAUSE_MS * 2 ** (attempts.failures - 1), MAX_PAUSE_MS)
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
    const attempts = this.#byAddress.get(address) ?? {
      failures: 0,
      failedMs: 0,
      waiting: 0,
      suspects: new Set(),
      last: Promise.resolve(),
    }
    if (this.#clock.monotonicMs() - attempts.failedMs > FORGOTTEN_AFTER_MS) attempts.failures = 0
    this.#byAddress.delete(address)
    for (const oldest of this.#byAddress.keys()) {
      if (this.#byAddress.size < MAX_ADDRESSES) break
      this.#byAddress.delete(oldest)
    }
    this.#byAddress.set(address, attempts)
    return attempts
  }
}

function tooMany(): OverloadedError {
  return new OverloadedError("Too many concurrent logins")
}
