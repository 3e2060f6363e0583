// Reads for copies leave the node to those who are in a hurry, and send no more than is allowed.
import { expect, test } from "vitest"
import type { Clock, Timer } from "../../runtime/clock.ts"
import { Buffer } from "../../runtime/pure.ts"
import { type Message, VERB } from "../requests/messages.ts"
import { WaitingRequests } from "../requests/waiting-requests.ts"
import { BulkTurns } from "./bulk-turns.ts"

const READ_MS = 10

class BulkBench {
  /** When each read was served. */
  readonly servedMs: number[] = []
  /** What others ask of this node for each millisecond. */
  perMs = 0
  /** A read ends with it; absent: at once. */
  disk: Promise<void> | undefined
  #nowMs = 0
  /** What they ask for is done when the event loop is free. */
  #done = 0
  #due: { readonly atMs: number; readonly fn: () => void }[] = []
  readonly #turns: BulkTurns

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
    const bulk = { bytesPerSecond, operations: () => this.#done }
    this.#turns = new BulkTurns({ clock, waiting: new WaitingRequests(clock), bulk }, read, (_, error) => {
      throw error
    })
  }

  serve(count: number, patienceMs = 0): number[] {
    for (let left = count; left > 0; left--)
      this.#turns.take({
        from: 2,
        verb: VERB.read,
        flags: 2,
        requestId: 1,
        epoch: 1,
        patienceMs,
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

test("one follows the other while nobody else asks for anything", () => {
  expect(new BulkBench().serve(4)).toEqual([0, 10, 20, 30])
})

test("they have a twentieth of the time when others do", () => {
  const bench = new BulkBench()
  bench.perMs = 1
  // That there are others is known from the second one on.
  expect(bench.serve(5)).toEqual([0, 10, 210, 410, 610])
})

test("a few requests a second are noticed, too", () => {
  const bench = new BulkBench()
  bench.perMs = 0.05
  const served = bench.serve(30)
  expect(served.slice(0, 21)).toEqual(Array.from({ length: 21 }, (_, index) => index * READ_MS))
  expect(served.slice(21, 24)).toEqual([400, 600, 800])
})

test("one that waits for the disk keeps its turn", async () => {
  const bench = new BulkBench()
  bench.disk = Promise.resolve()
  expect(bench.serve(3)).toEqual([0])
  await bench.disk
  expect(bench.serve(0)).toEqual([0, 10])
})

test("they send no more than is allowed", () => {
  expect(new BulkBench(10_000).serve(4)).toEqual([0, 110, 220, 330])
})

test("one that nobody waits for any more costs nothing", () => {
  expect(new BulkBench(10_000).serve(4, 100)).toEqual([0])
})
