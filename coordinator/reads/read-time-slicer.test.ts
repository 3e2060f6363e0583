// When the reads that arrive in one network chunk take long, the remaining ones wait, in order, for the next event loop
// iteration.
import { expect, test } from "vitest"
import { Buffer } from "../../runtime/pure.ts"
import type { Clock } from "../../runtime/clock.ts"
import { Refusal } from "../requests/failure.ts"
import { type Message, VERB } from "../requests/messages.ts"
import { WaitingRequests } from "../requests/waiting-requests.ts"
import { ReadTimeSlicer } from "./read-time-slicer.ts"

class TurnsBench {
  readonly served: number[] = []
  readonly refused: number[] = []
  readMs = 4
  #nowMs = 0
  #turnEnd: (() => void)[] = []
  readonly waiting: WaitingRequests
  readonly #turns: ReadTimeSlicer

  constructor(maxBytes?: number) {
    const clock = {
      monotonicMs: () => this.#nowMs,
      atTurnEnd: (fn: () => void) => this.#turnEnd.push(fn),
    } as unknown as Clock
    this.waiting = new WaitingRequests(clock, maxBytes)
    const read = ({ bytes }: Message): void => {
      this.#nowMs += this.readMs
      this.served.push(bytes[0] as number)
    }
    this.#turns = new ReadTimeSlicer({ clock, waiting: this.waiting }, read, ({ bytes }, error) => {
      expect(error).toBeInstanceOf(Refusal)
      this.refused.push(bytes[0] as number)
    })
  }

  /** Delivers `count` reads. All use the same buffer, which is overwritten afterwards, as the network does. */
  receive(first: number, count: number, timeoutMs = 0): void {
    const bytes = Buffer.alloc(1)
    for (let index = 0; index < count; index++) {
      bytes[0] = first + index
      this.#turns.take({
        from: 2,
        verb: VERB.read,
        flags: 0,
        requestId: 1,
        epoch: 1,
        timeoutMs,
        bytes,
        at: 0,
      } as Message)
    }
    bytes[0] = 255
  }
  endTurn(): void {
    for (const fn of this.#turnEnd.splice(0)) fn()
  }
}

test("slow reads end the event loop iteration, and new reads do not overtake queued ones", () => {
  const bench = new TurnsBench()
  bench.receive(0, 7)
  expect(bench.served).toEqual([0, 1, 2])
  bench.endTurn()
  expect(bench.served).toEqual([0, 1, 2, 3, 4, 5])
  bench.receive(7, 1)
  expect(bench.served.length).toBe(6)
  bench.endTurn()
  expect(bench.served).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
  expect([bench.waiting.count, bench.waiting.bytes]).toEqual([0, 0])
  bench.receive(8, 1)
  expect(bench.served.length).toBe(9)
})

test("a queued read whose requester has timed out is dropped", () => {
  const bench = new TurnsBench()
  bench.receive(0, 8, 10)
  bench.readMs = 11
  bench.endTurn()
  bench.endTurn()
  expect(bench.served).toEqual([0, 1, 2, 3])
  expect(bench.waiting.count).toBe(0)
})

test("reads are rejected when the queue is full", () => {
  const bench = new TurnsBench(8 * 1100)
  bench.receive(0, 10)
  expect(bench.refused).toEqual([8, 9])
  for (let turn = 0; turn < 3; turn++) bench.endTurn()
  expect(bench.served).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
})
