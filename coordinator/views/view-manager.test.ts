import { expect, test } from "vitest"
import { ByteWriter } from "../../data/support/bytes.ts"
import type { LogPosition } from "../../data/store/local-store.ts"
import { encodeClustering } from "../../data/rows/row-format.ts"
import type { Network } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import { throwBug } from "../../runtime/simulated/loud-bugs.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { TruncationBarrier } from "../cluster/truncation-barrier.ts"
import type { ClusterMetadata, Snapshot } from "../cluster/cluster-metadata.ts"
import { NO_RATE_LIMIT } from "../requests/backlog-rate-limiter.ts"
import { MessageRouter } from "../requests/messages.ts"
import { WaitingRequests } from "../requests/waiting-requests.ts"
import { encodeObligation } from "./entries/obligation.ts"
import { FakeStore, TestMetadata, VIEW_ID, baseRow, schemaWith } from "./testing.ts"
import { ViewManager } from "./view-manager.ts"

function obligation(a: string): Buffer {
  const out = new ByteWriter()
  const viewKey = [Buffer.from(a), Buffer.from("p"), Buffer.from("q")]
  encodeObligation(
    {
      selfWritten: true,
      view: VIEW_ID,
      base: 1000,
      incarnation: 1,
      counter: 1,
      token: { high: 0, low: 5 },
      key: Buffer.from("p"),
      clustering: encodeClustering([Buffer.from("q")]),
      viewKey,
    },
    out,
  )
  return out.take()
}

class Setting {
  readonly clock = new SimulatedClock()
  readonly store = new FakeStore()
  readonly metadata = new TestMetadata()
  readonly sent: number[] = []
  /** The calls that affected commit log segments, in order. */
  readonly holds: string[] = []
  readonly manager: ViewManager
  #subscribers: ((next: Snapshot, previous: Snapshot) => void)[] = []

  constructor(maxOpen?: number) {
    const network: Network = {
      self: 1,
      send: (to) => this.sent.push(to) > 0,
      start: () => undefined,
      stop: () => Promise.resolve(),
    }
    const metadata = {
      current: () => this.metadata.snapshot,
      subscribe: (fn: (next: Snapshot, previous: Snapshot) => void) => {
        this.#subscribers.push(fn)
        return () => {
          this.#subscribers = this.#subscribers.filter((other) => other !== fn)
        }
      },
      propose: () => new Promise(() => undefined),
    } as unknown as ClusterMetadata
    const hold = this.store.hold.bind(this.store)
    this.store.hold = (position: LogPosition) => {
      this.holds.push(`hold ${position.segment}`)
      return hold(position)
    }
    this.store.obligationsTaken = () => void this.holds.push("taken")
    this.store.put("p", baseRow("q", 5, { a: "x" }))
    this.manager = new ViewManager({
      maxSegments: Infinity,
      dirtyFile: { read: () => null, write: () => Promise.resolve() },
      rateLimiter: NO_RATE_LIMIT,
      indexFile: { read: () => null, write: () => Promise.resolve() },
      buildFile: { read: () => null, write: () => Promise.resolve() },
      truncationBarrier: new TruncationBarrier(),
      waiting: new WaitingRequests(this.clock),
      self: 1,
      incarnation: 2,
      router: new MessageRouter(network, () => this.metadata.snapshot.epoch, throwBug),
      metadata,
      clock: this.clock,
      random: new SimulatedRandom("views"),
      store: () => this.store,
      liveness: { isAlive: () => true, isAiling: () => false, canStore: () => true },
      log: () => undefined,
      reportBug: throwBug,
      ...(maxOpen === undefined ? {} : { maxOpen }),
    })
  }
  change(...changes: Parameters<TestMetadata["change"]>): void {
    const previous = this.metadata.change(...changes)
    for (const subscriber of this.#subscribers) subscriber(this.metadata.snapshot, previous)
  }
  get subscribers(): number {
    return this.#subscribers.length
  }
  async pass(ms: number): Promise<void> {
    await this.clock.run(this.clock.scheduler.nowMicros / 1000 + ms)
  }
}

test("replayed obligations wait until the store is open, and their segments are held before the store may release them", async () => {
  const setting = new Setting()
  setting.manager.obligation(obligation("x"), { segment: 4, offset: 1 })
  setting.manager.obligation(obligation("y"), { segment: 5, offset: 1 })
  await setting.pass(1000)
  expect([setting.manager.pending, setting.holds, setting.sent]).toEqual([2, [], []])
  setting.manager.start()
  expect(setting.holds).toEqual(["hold 4", "hold 5", "taken"])
  setting.store.append(6)
  setting.store.sync()
  await setting.pass(10)
  expect(setting.sent.toSorted()).toEqual([2, 3])
  expect(setting.manager.pending).toBe(2)
})

test("replayed obligations over the memory limit are not kept, but their segments are held and reread later", async () => {
  const setting = new Setting(1)
  const read: number[] = []
  setting.store.obligationsIn = (segment, visit) => {
    read.push(segment)
    for (const name of segment === 4 ? ["y"] : ["z", "w"]) visit(obligation(name))
    return Promise.resolve()
  }
  for (const [name, segment] of [
    ["x", 4],
    ["y", 4],
    ["z", 5],
    ["w", 5],
  ] as const)
    setting.manager.obligation(obligation(name), { segment, offset: 1 })
  expect(setting.manager.pending).toBe(3)
  setting.manager.start()
  expect(setting.holds).toEqual(["hold 4", "hold 4", "hold 5", "taken"])
  // Until x is acknowledged there is no room.
  setting.store.append(6)
  setting.store.sync()
  await setting.pass(1000)
  expect(read).toEqual([])
  setting.change({ kind: "schema", expected: setting.metadata.snapshot.schemaEpoch, schema: schemaWith([]) })
  await setting.pass(1000)
  expect([read, setting.manager.pending]).toEqual([[4, 5], 0])
})

test("the store is notified even when the commit log has no obligations", () => {
  const setting = new Setting()
  setting.manager.start()
  expect(setting.holds).toEqual(["taken"])
})

test("dropping a view ends its obligations immediately; a stopped manager unsubscribes", async () => {
  const setting = new Setting()
  setting.manager.start()
  setting.manager.obligation(obligation("x"), setting.store.append())
  await setting.pass(10)
  expect(setting.manager.pending).toBe(1)
  setting.change({ kind: "schema", expected: setting.metadata.snapshot.schemaEpoch, schema: schemaWith([]) })
  expect(setting.manager.pending).toBe(0)
  setting.manager.stop()
  expect(setting.subscribers).toBe(0)
})
