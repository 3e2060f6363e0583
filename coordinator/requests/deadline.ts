// The deadline of a statement with USING TIMEOUT: a time on the coordinator's monotonic clock. It replaces the
// configured timeout in every step of the statement, and travels in `ReadCommand.deadlineMs` or
// `Completion.deadlineMs`. Messages carry the time that is left.
import type { RequestError } from "../../cql/errors.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { Completion } from "./coordinator.ts"

/** Lets a wait for replicas expire first, because its error says how many of them responded. */
const GRACE_MS = 2

/** Returns the time until the deadline, or `configuredMs` without one. Never 0, which means no expiry in a message. */
export function timeLeftMs(clock: Clock, deadlineMs: number | undefined, configuredMs: number): number {
  return deadlineMs === undefined ? configuredMs : Math.max(1, Math.ceil(deadlineMs - clock.monotonicMs()))
}

/**
 * Starts an operation unless the deadline has passed, and fails it at the deadline. This bounds the waits that have no
 * timeout of their own, such as those in a local queue or for the local disk.
 */
export function runUntil(
  clock: Clock,
  deadlineMs: number,
  completion: Completion,
  timeout: () => RequestError,
  start: (bounded: Completion) => void,
): void {
  const leftMs = deadlineMs - clock.monotonicMs()
  if (leftMs <= 0) return completion.done(timeout())
  let isDone = false
  const done = (error: RequestError | null): void => {
    if (isDone) return
    isDone = true
    clock.cancel(timer)
    completion.done(error)
  }
  const timer = clock.after(leftMs + GRACE_MS, () => done(timeout()))
  try {
    start({
      done,
      deadlineMs,
      replicaLimit: completion.replicaLimit,
      holdsPart: completion.holdsPart === true,
      get isUnwanted() {
        return isDone || completion.isUnwanted === true
      },
    })
  } catch (error) {
    isDone = true
    clock.cancel(timer)
    throw error
  }
}

/** Like `runUntil`, for an operation that returns a promise. */
export function resultBy<T>(
  clock: Clock,
  deadlineMs: number,
  timeout: () => RequestError,
  start: () => Promise<T>,
): Promise<T> {
  const leftMs = deadlineMs - clock.monotonicMs()
  if (leftMs <= 0) return Promise.reject(timeout())
  return new Promise((resolve, reject) => {
    const timer = clock.after(leftMs, () => reject(timeout()))
    start()
      .finally(() => clock.cancel(timer))
      .then(resolve, reject)
  })
}
