import { expect, test } from "vitest"
import { MessageRouter, VERB } from "../../coordinator/requests/messages.ts"
import { ByteWriter } from "../../data/support/bytes.ts"
import type { Clock, Timer } from "../../runtime/clock.ts"
import { LANE, type Network, type NetworkHandlers } from "../../runtime/network.ts"
import { throwBug } from "../../runtime/simulated/loud-bugs.ts"
import { HEARTBEAT_INTERVAL_MS, Heartbeats } from "./heartbeats.ts"

/**
 * One node with one peer and a manual clock. Timers fire only when the test calls `tick`, which lets it model a paused
 * process.
 */
class Bench {
  nowMs = 0
  readonly heard: string[] = []
  #due: (() => void) | null = null
  #handlers: NetworkHandlers | null = null

  constructor() {
    const clock = {
      nowMicros: () => this.nowMs * 1000,
      monotonicMs: () => this.nowMs,
      every: (periodMs: number, fn: (lateMs: number) => void): Timer => {
        let lastMs = this.nowMs
        this.#due = () => {
          fn(this.nowMs - lastMs - periodMs)
          lastMs = this.nowMs
        }
        return { brand: "timer" }
      },
    } as Partial<Clock> as Clock
    const network = {
      self: 1,
      start: (handlers: NetworkHandlers) => void (this.#handlers = handlers),
      send: () => true,
    } as Partial<Network> as Network
    const router = new MessageRouter(network, () => 0, throwBug)
    const heartbeats = new Heartbeats(router, clock, () => [2], {
      up: (node) => this.heard.push(`${node} up`),
      down: (node) => this.heard.push(`${node} down`),
      onHeartbeat: () => undefined,
      onPeerTime: () => undefined,
      admitsRelease: () => true,
      isTooOld: () => false,
      admits: () => true,
      isAdmitted: () => true,
      stamp: () => ({ run: 1, age: 0, term: 0, timeline: 0 }),
      canStore: () => true,
      raftHeartbeat: () => ({ term: 0, leader: 0, index: 0 }),
      hasWork: () => false,
      voters: () => [1, 2],
      ailing: () => undefined,
      isDiskSlow: () => false,
      dataCenterOf: () => "dc",
      partners: () => null,
      awaited: () => [],
      epoch: () => 0,
    })
    router.start()
    this.#handlers?.link(2, true)
    heartbeats.start()
  }

  /** Fires the heartbeat timer. */
  tick(): void {
    this.#due?.()
  }

  arrive(): void {
    const envelope = new ByteWriter(16)
    envelope.uint8(VERB.heartbeat)
    envelope.uint8(0)
    // The rest of the envelope, and a payload in which every field is 0.
    envelope.bytes(Buffer.alloc(12 + 54))
    this.#handlers?.message(2, LANE.control, envelope.take())
  }

  run(forMs: number, withHeartbeats: boolean): void {
    for (const endMs = this.nowMs + forMs; this.nowMs < endMs;) {
      this.nowMs += HEARTBEAT_INTERVAL_MS
      this.tick()
      if (withHeartbeats) this.arrive()
    }
  }
}

test("silence marks a peer as down, and a heartbeat marks it as up again", () => {
  const bench = new Bench()
  bench.run(2000, true)
  expect(bench.heard).toEqual(["2 up"])
  bench.run(5000, false)
  expect(bench.heard).toEqual(["2 up", "2 down"])
  bench.arrive()
  expect(bench.heard).toEqual(["2 up", "2 down", "2 up"])
})

test("a node that was paused does not mark its peer as down before reading its heartbeats", () => {
  const bench = new Bench()
  bench.run(2000, true)
  bench.nowMs += 30_000
  bench.tick()
  expect(bench.heard).toEqual(["2 up"])
  bench.arrive()
  bench.run(1000, true)
  expect(bench.heard).toEqual(["2 up"])
  // A peer that is really down is still detected, counting from the end of the pause.
  bench.nowMs += 30_000
  bench.tick()
  bench.run(5000, false)
  expect(bench.heard).toEqual(["2 up", "2 down"])
})
