// Tests view messages between two nodes over a network that the test controls. Rule and section numbers refer to
// docs/internals/views.md.
import { existsSync, readFileSync, writeFileSync } from "node:fs"
import { describe, expect, test } from "vitest"
import { CorruptionError } from "../../../data/support/bytes.ts"
import type { Row } from "../../../data/rows/row.ts"
import { AnnotatingReader } from "../../../data/testdata/annotating-reader.ts"
import { withEditedTables } from "../../../data/schema/schema-changes.ts"
import { makeView } from "../../../data/testdata/view-tables.ts"
import type { Network, NetworkHandlers } from "../../../runtime/network.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { SimulatedClock } from "../../../runtime/simulated/simulated-clock.ts"
import { DiskError } from "../../../runtime/disk.ts"
import { throwBug } from "../../../runtime/simulated/loud-bugs.ts"
import { TruncationBarrier } from "../../cluster/truncation-barrier.ts"
import type { Change, ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import { ENVELOPE_SIZE, MessageRouter, VERB } from "../../requests/messages.ts"
import { WaitingRequests } from "../../requests/waiting-requests.ts"
import { VIEW_MESSAGE_MAX_AGE_MS } from "../../../data/entries/view-message-age.ts"
import { ByteWriter } from "../../../data/support/bytes.ts"
import { MutationWriter } from "../../../data/rows/mutation.ts"
import { ViewMessenger } from "./delivery.ts"
import { writeEntry } from "../entries/entry-mutation.ts"
import { OutboxBatch } from "./outbox-batch.ts"
import type { Obligation } from "./outbox-obligation.ts"
import { FakeStore, TestMetadata, VIEW_ID, baseRow, nodeChange, rowView, schemaWith } from "../testing.ts"
import { RoundLimiter } from "./round-limiter.ts"
import { DEFAULT_SIZES } from "../../../data/support/internal-sizes.ts"

/** One node's messenger. What it sends is kept in `wire` until the test delivers it. */
class Peer {
  readonly store = new FakeStore()
  readonly metadata = new TestMetadata()
  readonly clock: SimulatedClock
  /** The responses received, as "target:batch", followed by the indexes of any rejected entries. */
  readonly answered: string[] = []
  readonly lines: string[] = []
  wire: { readonly to: number; readonly bytes: Buffer }[] = []
  /** Resolved by the test when the node has caught up. */
  waiting: PromiseWithResolvers<void> | null = null
  readonly fullNodes = new Set<number>()
  readonly messenger: ViewMessenger
  #handlers: NetworkHandlers | null = null

  constructor(self: number, clock: SimulatedClock, incarnation: number) {
    this.clock = clock
    const network: Network = {
      self,
      send: (to, _lane, bytes) => this.wire.push({ to, bytes: Buffer.from(bytes) }) > 0,
      start: (handlers) => {
        this.#handlers = handlers
      },
      stop: () => Promise.resolve(),
    }
    const metadata = {
      current: () => this.metadata.snapshot,
      waitFor: (epoch: number) =>
        this.metadata.snapshot.epoch >= epoch ? undefined : (this.waiting ??= Promise.withResolvers<void>()).promise,
    } as unknown as ClusterMetadata
    const router = new MessageRouter(network, () => this.metadata.snapshot.epoch, throwBug)
    this.messenger = new ViewMessenger({
      truncationBarrier: new TruncationBarrier(),
      waiting: new WaitingRequests(clock),
      limiter: new RoundLimiter(clock, DEFAULT_SIZES),
      incarnation,
      router,
      store: () => this.store,
      liveness: { isAlive: () => true, isAiling: () => false, canStore: (node) => !this.fullNodes.has(node) },
      purgeableBefore: () => 1000 * self,
      metadata,
      clock,
      log: (line) => this.lines.push(line),
      reportBug: throwBug,
      onAck: (target, batch, refused) =>
        this.answered.push(`${target}:${batch}${refused.length === 0 ? "" : ` but ${refused.join()}`}`),
    })
    router.start()
  }
  /** Builds a batch at the current time and epoch, with one entry for each row. */
  batch(to: number, number: number, rows: readonly Row[] = [baseRow("q", 5, { a: "x", b: "1" })]): OutboxBatch {
    const { base, view } = this.metadata
    const batch = new OutboxBatch(to, number, this.clock.nowMicros(), this.metadata.snapshot.epoch, new ByteWriter())
    const writer = new MutationWriter()
    for (const row of rows) {
      writer.reset()
      batch.bytes!.bytes(
        writeEntry(writer, base, view, rowView("p", row), [Buffer.from("x"), Buffer.from("p"), Buffer.from("q")]),
      )
      batch.obligations.push({} as Obligation)
    }
    return batch
  }
  transmit(batch: OutboxBatch): void {
    const bytes = Buffer.from(batch.bytes!.view())
    this.messenger.transmit(batch, bytes)
    bytes.fill(0xee)
  }
  send(to: number, number: number, rows?: readonly Row[]): void {
    this.transmit(this.batch(to, number, rows))
  }
  /** Delivers a message and then overwrites its buffer, as the network does. */
  receive(from: number, bytes: Buffer): void {
    const own = Buffer.from(bytes)
    this.#handlers?.message(from, 1, own)
    own.fill(0xdd)
  }
}

class Setting {
  readonly clock = new SimulatedClock()
  readonly one = new Peer(1, this.clock, 7)
  readonly two = new Peer(2, this.clock, 3)

  async pass(ms = 1): Promise<void> {
    await this.clock.run(this.clock.scheduler.nowMicros / 1000 + ms)
  }
  /** Delivers everything that is on the wire, both ways, once. */
  deliver(): void {
    const [fromOne, fromTwo] = [this.one.wire, this.two.wire]
    this.one.wire = []
    this.two.wire = []
    for (const { bytes } of fromOne) this.two.receive(1, bytes)
    for (const { bytes } of fromTwo) this.one.receive(2, bytes)
  }
  async exchange(): Promise<void> {
    await this.pass()
    this.deliver()
    this.two.store.sync()
    await this.pass()
    this.deliver()
  }
}

const TWO_ROWS = [baseRow("q", 5, { a: "x", b: "1" }), baseRow("q", 6, { a: "x", b: "2" })]

describe("a message", () => {
  test("to a full replica is skipped by the sender's cutoff, and then fences the sender's earlier messages", async () => {
    const setting = new Setting()
    const cutoffs: number[] = []
    Object.assign(setting.two.store, { skipEntry: (_, cutoffSeconds) => cutoffs.push(cutoffSeconds) > 0 })
    const earlier = setting.one.batch(2, 10)
    setting.one.fullNodes.add(2)
    setting.one.send(2, 11)
    await setting.exchange()
    setting.one.transmit(earlier)
    await setting.exchange()
    expect(cutoffs).toEqual([1000])
    expect(setting.one.answered).toEqual(["2:11", "2:10 but 0"])
  })

  test("4.2: is acknowledged when the receiver's own records are durable", async () => {
    const setting = new Setting()
    setting.one.send(2, 11, TWO_ROWS)
    await setting.pass()
    expect(setting.one.wire).toHaveLength(1)
    setting.deliver()
    await setting.pass(100)
    expect([setting.two.store.applied.length, setting.two.wire.length]).toEqual([2, 0])
    setting.two.store.sync()
    setting.deliver()
    expect(setting.one.answered).toEqual(["2:11"])
  })

  test("carries the time and epoch at which its first entry was built, not those at which it was sent", async () => {
    const setting = new Setting()
    const { epoch } = setting.one.metadata.snapshot
    const builtAt = setting.clock.nowMicros()
    const batch = setting.one.batch(2, 11)
    await setting.pass(50)
    setting.one.metadata.change({ kind: "truncate", table: 1000 })
    setting.one.transmit(batch)
    const { bytes } = setting.one.wire[0]!
    expect(bytes.readUInt32BE(ENVELOPE_SIZE + 8)).toBe(epoch)
    expect(Number(bytes.readBigInt64BE(ENVELOPE_SIZE + 12))).toBe(builtAt)
  })

  test("with invalid bytes is rejected as corrupt", () => {
    const setting = new Setting()
    const bytes = Buffer.concat([Buffer.from([VERB.view, 0]), Buffer.alloc(ENVELOPE_SIZE - 2), Buffer.from([9])])
    expect(() => setting.two.receive(1, bytes)).toThrow(CorruptionError)
    expect(() => setting.two.receive(1, bytes.fill(VERB.viewAck, 0, 1))).toThrow(CorruptionError)
    setting.one.send(2, 11, TWO_ROWS)
    const whole = setting.one.wire[0]!.bytes
    expect(() => setting.two.receive(1, whole.subarray(0, -1))).toThrow(CorruptionError)
    expect(() => setting.two.receive(1, whole.subarray(0, ENVELOPE_SIZE + 26))).toThrow(CorruptionError)
  })
})

describe("a response", () => {
  test("to an earlier incarnation of the node is ignored", async () => {
    const setting = new Setting()
    setting.one.send(2, 11)
    await setting.pass()
    setting.deliver()
    setting.two.store.sync()
    const [answer] = setting.two.wire
    const restarted = new Peer(1, setting.clock, 8)
    restarted.receive(2, answer!.bytes)
    expect(restarted.answered).toEqual([])
    setting.one.receive(2, answer!.bytes)
    expect(setting.one.answered).toEqual(["2:11"])
  })

  test("rejects the entries that the store cannot apply, and acknowledges the others", async () => {
    const setting = new Setting()
    const { store } = setting.two
    const apply = store.apply.bind(store)
    let calls = 0
    store.apply = (mutation) => {
      if (++calls === 1) throw new DiskError("EIO", "commitlog", "write")
      return apply(mutation)
    }
    setting.one.send(2, 11, TWO_ROWS)
    await setting.exchange()
    expect([setting.one.answered, setting.two.lines]).toEqual([
      ["2:11 but 0"],
      ["View entry not applied: DiskError: write commitlog: EIO"],
    ])
  })

  test("waits for entries that the store applies asynchronously, and for the sync after them", async () => {
    const setting = new Setting()
    const { store } = setting.two
    const room = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const apply = store.apply.bind(store)
    let calls = 0
    store.apply = (mutation) => (++calls <= 2 ? room[calls - 1]!.promise.then(() => apply(mutation)) : apply(mutation))
    setting.one.send(2, 11, [...TWO_ROWS, ...TWO_ROWS])
    await setting.exchange()
    expect([store.applied.length, setting.one.answered]).toEqual([2, []])
    room[0]!.resolve()
    room[1]!.reject(new DiskError("ENOSPC", "commitlog", "write"))
    await setting.pass()
    setting.deliver()
    expect([store.applied.length, setting.one.answered]).toEqual([3, []])
    store.sync()
    setting.deliver()
    expect(setting.one.answered).toEqual(["2:11 but 1"])
  })
})

describe("a receiver rejects, without applying,", () => {
  async function expectRefused(setting: Setting): Promise<void> {
    await setting.exchange()
    expect([setting.two.store.applied.length, setting.one.answered]).toEqual([0, ["2:11 but 0"]])
  }

  test("F1: a message older than the maximum age", async () => {
    const setting = new Setting()
    setting.one.send(2, 11)
    await setting.pass()
    await setting.pass(VIEW_MESSAGE_MAX_AGE_MS)
    await expectRefused(setting)
  })

  test("but not a message just below the maximum age", async () => {
    const setting = new Setting()
    setting.one.send(2, 11)
    await setting.pass(VIEW_MESSAGE_MAX_AGE_MS - 10)
    await setting.exchange()
    expect(setting.one.answered).toEqual(["2:11"])
  })

  test("section 8: a batch built before the base table was truncated, even if sent after", async () => {
    const setting = new Setting()
    const batch = setting.one.batch(2, 11)
    for (const { metadata } of [setting.one, setting.two]) metadata.change({ kind: "truncate", table: 1000 })
    setting.one.transmit(batch)
    await expectRefused(setting)
  })

  test("section 8: a batch built under an older ownership of the range", async () => {
    const setting = new Setting()
    setting.one.send(2, 11)
    await setting.pass()
    setting.two.metadata.change(nodeChange(4))
    await expectRefused(setting)
  })

  test("but not a batch built before an unrelated metadata change", async () => {
    const setting = new Setting()
    setting.one.send(2, 11)
    await setting.pass()
    setting.two.metadata.change({ kind: "viewBuild", view: VIEW_ID, node: 2, status: "STARTED" })
    await setting.exchange()
    expect(setting.one.answered).toEqual(["2:11"])
  })
})

test("entries for a dropped view are acknowledged and discarded", async () => {
  const setting = new Setting()
  setting.one.send(2, 11)
  await setting.pass()
  setting.two.metadata.change({
    kind: "schema",
    expected: setting.two.metadata.snapshot.schemaEpoch,
    schema: schemaWith([]),
  })
  await setting.exchange()
  expect([setting.two.store.applied, setting.one.answered]).toEqual([[], ["2:11"]])
})

const UNRELATED: Change = { kind: "viewBuild", view: VIEW_ID, node: 1, status: "SUCCESS" }
const TRUNCATION: Change = { kind: "truncate", table: 1000 }

test.each<[string, (metadata: TestMetadata) => Change]>([
  ["a truncation", () => TRUNCATION],
  ["a change of owners", () => nodeChange(4)],
  [
    "a change of the view",
    ({ snapshot }) => ({
      kind: "schema",
      expected: snapshot.schemaEpoch,
      schema: schemaWith([makeView({ keys: ["a"], select: ["b"] }, VIEW_ID, "renamed")]),
    }),
  ],
  [
    "the mark of a load into the base table",
    ({ snapshot, state, base }) => ({
      kind: "schema",
      expected: snapshot.schemaEpoch,
      schema: withEditedTables(state.schema, [base.descriptor], (table) => ({ ...table, load: { id: "backup" } })),
    }),
  ],
])("a receiver that has missed %s catches up first", async (_, changeOf) => {
  const setting = new Setting()
  const { one, two } = setting
  one.metadata.change(changeOf(one.metadata))
  one.send(2, 11)
  await setting.pass()
  setting.deliver()
  expect(two.store.applied).toEqual([])
  two.metadata.change(changeOf(two.metadata))
  two.waiting!.resolve()
  await setting.exchange()
  expect([two.store.applied.length, one.answered]).toEqual([1, ["2:11"]])
})

test.each([false, true])("a receiver does not wait for an unrelated change (it is full: %s)", async (isFull) => {
  const setting = new Setting()
  if (isFull) setting.one.fullNodes.add(2)
  setting.one.metadata.change(UNRELATED)
  setting.one.send(2, 11)
  await setting.exchange()
  expect([setting.two.waiting, setting.one.answered]).toEqual([null, ["2:11"]])
})

test("a receiver that cannot catch up does not respond", async () => {
  const setting = new Setting()
  setting.one.metadata.change(TRUNCATION)
  setting.one.send(2, 11)
  await setting.pass()
  setting.deliver()
  setting.two.waiting!.reject(new Error("too late"))
  await setting.exchange()
  expect([setting.two.store.applied, setting.one.answered]).toEqual([[], []])
})

test("a batch for this node is applied locally, and acknowledged when it is durable", async () => {
  const setting = new Setting()
  setting.one.send(1, 11, TWO_ROWS)
  await setting.pass()
  expect([setting.one.wire, setting.one.store.applied.length, setting.one.answered]).toEqual([[], 2, []])
  setting.one.store.sync()
  expect(setting.one.answered).toEqual(["1:11"])
  setting.one.store.failure = new DiskError("EIO", "commitlog", "write")
  setting.one.send(1, 12)
  await setting.pass()
  expect([setting.one.answered, setting.one.lines.length]).toEqual([["1:11", "1:12 but 0"], 1])
})

test("a batch for this node is rejected like a remote one: when too old, or built before a truncation", async () => {
  const setting = new Setting()
  const [before, old] = [setting.one.batch(1, 11), setting.one.batch(1, 12)]
  setting.one.metadata.change({ kind: "truncate", table: 1000 })
  setting.one.transmit(before)
  await setting.pass(VIEW_MESSAGE_MAX_AGE_MS + 1)
  setting.one.transmit(old)
  await setting.pass()
  setting.one.store.sync()
  expect([setting.one.store.applied, setting.one.answered]).toEqual([[], ["1:11 but 0", "1:12 but 0"]])
})

test("view-message.hex", async () => {
  const setting = new Setting()
  setting.one.send(2, 11, TWO_ROWS)
  await setting.pass()
  const [message] = setting.one.wire
  const apply = setting.two.store.apply.bind(setting.two.store)
  setting.two.store.apply = (mutation) => {
    if (setting.two.store.applied.length === 1) throw new DiskError("ENOSPC", "commitlog", "write")
    return apply(mutation)
  }
  setting.deliver()
  setting.two.store.sync()
  const [answer] = setting.two.wire
  const dump = `${describeMessage(message!.bytes)}\n${describeAnswer(answer!.bytes)}`
  const file = new URL("testdata/view-message.hex", import.meta.url)
  if (process.env["UPDATE_GOLDENS"] === "1") writeFileSync(file, dump)
  expect(existsSync(file), "run once with UPDATE_GOLDENS=1").toBe(true)
  expect(dump).toBe(readFileSync(file, "utf8"))
})

function describeMessage(bytes: Buffer): string {
  const reader = new AnnotatingReader(bytes)
  reader.heading("VERB.view")
  reader.skip(ENVELOPE_SIZE, "envelope")
  reader.uint8("version")
  reader.uint8("reserved")
  const entries = reader.uint16("entries")
  reader.uint32("incarnation")
  reader.uint32("epoch")
  reader.skip(8, "builtAt")
  reader.uint32("batch")
  for (let left = entries; left > 0; left--) reader.skip(reader.buffer.readUInt32BE(reader.at), "mutation")
  reader.uint32("needed")
  expect(reader.remaining).toBe(0)
  return reader.dump
}

function describeAnswer(bytes: Buffer): string {
  const reader = new AnnotatingReader(bytes)
  reader.heading("VERB.viewAck")
  reader.skip(ENVELOPE_SIZE, "envelope")
  reader.uint8("version")
  reader.uint8("reserved")
  const refused = reader.uint16("refused")
  reader.uint32("incarnation")
  reader.uint32("batch")
  for (let left = refused; left > 0; left--) reader.uint16("index")
  expect(reader.remaining).toBe(0)
  return reader.dump
}
