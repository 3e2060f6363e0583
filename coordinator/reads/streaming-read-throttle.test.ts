// Streaming reads yield to client requests and stay within the throughput limit.
import { expect, test } from "vitest"
import type { Clock, Timer } from "../../runtime/clock.ts"
import { Buffer } from "../../runtime/pure.ts"
import { type Message, VERB } from "../requests/messages.ts"
import { WaitingRequests } from "../requests/waiting-requests.ts"
import { StreamingReadThrottle } from "./streaming-read-throttle.ts"

const READ_MS = 10

class BulkBench {
  /** When each read was served. */
  readonly servedMs: number[] = []
  /** The number of other requests that this node serves per millisecond. */
  perMs = 0
  /** A read finishes when this promise resolves, or immediately if it is undefined. */
  disk: Promise<void> | undefined
  #nowMs = 0
  /** The count of other requests served. It advances only while the event loop is free. */
  #done = 0
  #during = 0
  #due: { readonly atMs: number; readonly fn: () => void }[] = []
  readonly #turns: StreamingReadThrottle

  constructor(bytesPerSecond = 0) {
    const clock = {
      monotonicMs: () => this.#nowMs,
      after: (delayMs: number, fn: () => void): Timer => {
        this.#due.push({ atMs: this.#nowMs + delayMs, fn })
        return { brand: "timer" }
      },
    } as Partial<Clock> as Clock
    const read = (): Promise<void> | undefined => {
      this.servedMs.push(this.#nowMs)
      this.#nowMs += READ_MS
      this.#turns.sent(1000)
      return this.disk
    }
    const bulk = { bytesPerSecond, operations: () => this.#done + this.#during }
    this.#turns = new StreamingReadThrottle({ clock, waiting: new WaitingRequests(clock), bulk }, read, (_, error) => {
      throw error
    })
  }

  others(count: number): void {
    this.#during += count
  }

  serve(count: number, timeoutMs = 0): number[] {
    for (let left = count; left > 0; left--)
      this.#turns.take({
        from: 2,
        verb: VERB.read,
        flags: 2,
        requestId: 1,
        epoch: 1,
        timeoutMs,
        bytes: Buffer.alloc(1),
        at: 0,
      } as Message)
    while (this.#due.length > 0) {
      this.#due.sort((a, b) => a.atMs - b.atMs)
      const { atMs, fn } = this.#due.shift() as { atMs: number; fn: () => void }
      this.#nowMs = Math.max(this.#nowMs, atMs)
      this.#done = Math.floor(this.#nowMs * this.perMs)
      fn()
    }
    return this.servedMs
  }
}

test("streaming reads run back to back while there are no other requests", () => {
  expect(new BulkBench().serve(4)).toEqual([0, 10, 20, 30])
})

test("streaming reads get a twentieth of the time while there are other requests", () => {
  const bench = new BulkBench()
  bench.perMs = 1
  // The throttle notices the other requests only from the second read on.
  expect(bench.serve(5)).toEqual([0, 10, 210, 410, 610])
})

test("a low rate of other requests is noticed too", () => {
  const bench = new BulkBench()
  bench.perMs = 0.05
  const served = bench.serve(30)
  expect(served.slice(0, 21)).toEqual(Array.from({ length: 21 }, (_, index) => index * READ_MS))
  expect(served.slice(21, 24)).toEqual([400, 600, 800])
})

test("a read that waits for the disk blocks the next one", async () => {
  const bench = new BulkBench()
  bench.disk = Promise.resolve()
  expect(bench.serve(3)).toEqual([0])
  await bench.disk
  expect(bench.serve(0)).toEqual([0, 10])
})

test("streaming reads stay within the throughput limit", () => {
  expect(new BulkBench(10_000).serve(4)).toEqual([0, 110, 220, 330])
})

test("a read whose requester has timed out is skipped", () => {
  expect(new BulkBench(10_000).serve(4, 100)).toEqual([0])
})

test("requests that are served while a read is paused show that the node is busy", async () => {
  const bench = new BulkBench()
  bench.disk = Promise.resolve()
  bench.serve(3)
  bench.others(10)
  await bench.disk
  bench.disk = undefined
  expect(bench.serve(0)).toEqual([0, 10, 210])
})
