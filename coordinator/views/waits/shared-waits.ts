// Lets the callers on one coordinator share their waits. For each key, one wait runs, and the next one collects callers.
//
// INVARIANT: a caller's wait begins after its call. One that has begun may have passed the caller's write.
import { type Clock, resultWithin } from "../../../runtime/clock.ts"
import type { ChainWait } from "./chain-wait.ts"
import { assert } from "../../../runtime/pure.ts"

/** A wait with this many callers is followed by an equally long rest, so that stages get larger batches. */
const BUSY_CALLERS = 4
const MAX_REST_MS = 100
const URGENT_MS = 1000

type Wait = Pick<ChainWait, "run" | "cause">
type Caller = PromiseWithResolvers<string | null>

interface Queue {
  wait: Wait | null
  running: Set<Caller>
  next: Set<Caller>
  /** Resolved once one of `next` has too little time for a rest. */
  urgent: PromiseWithResolvers<void>
}

export class SharedWaits {
  readonly #clock: Clock
  readonly #queues = new Map<string, Queue>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Resolves with null after a wait that `create` has made, or with the cause of the delay at the deadline. */
  async join(key: string, create: () => Wait, deadlineMs: number): Promise<string | null> {
    const clock = this.#clock
    const known = this.#queues.get(key)
    const queue = known ?? {
      wait: null,
      running: new Set<Caller>(),
      next: new Set<Caller>(),
      urgent: Promise.withResolvers<void>(),
    }
    const caller: Caller = Promise.withResolvers()
    const callers = queue.next
    assert(callers !== queue.running, "a caller's wait begins after its call")
    callers.add(caller)
    if (deadlineMs < clock.monotonicMs() + URGENT_MS) queue.urgent.resolve()
    if (known === undefined) void this.#run(key, queue, create)
    const expire = (): void => caller.resolve((queue.wait as Wait).cause())
    const timer = deadlineMs === Infinity ? null : clock.after(Math.max(0, deadlineMs - clock.monotonicMs()), expire)
    try {
      return await caller.promise
    } finally {
      callers.delete(caller)
      if (timer !== null) clock.cancel(timer)
    }
  }

  failAll(error: Error): void {
    for (const { running, next } of this.#queues.values()) for (const { reject } of [...running, ...next]) reject(error)
  }

  async #run(key: string, queue: Queue, create: () => Wait): Promise<void> {
    this.#queues.set(key, queue)
    while (queue.next.size > 0) {
      const callers = (queue.running = queue.next)
      queue.next = new Set()
      queue.urgent = Promise.withResolvers()
      const [startMs, isShared] = [this.#clock.monotonicMs(), callers.size >= BUSY_CALLERS]
      try {
        queue.wait = create()
        const running = queue.wait.run(() => callers.size > 0)
        // A wait whose callers have all timed out must not hold up the next.
        await Promise.race([running, Promise.allSettled([...callers].map(({ promise }) => promise))])
        for (const { resolve } of callers) resolve(null)
        const restMs = Math.min(this.#clock.monotonicMs() - startMs, MAX_REST_MS)
        if (isShared) await resultWithin(this.#clock, restMs, queue.urgent.promise, undefined)
      } catch (error) {
        for (const { reject } of callers) reject(error)
      }
    }
    this.#queues.delete(key)
  }
}
