import { expect, test } from "vitest"
import { rowBytes } from "../../../data/row-format.ts"
import { makeView } from "../../../data/testdata/view-tables.ts"
import { tokenOf } from "../../../data/token.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { FailedRows } from "../entries/failed-rows.ts"
import { InFlightUpdates } from "./in-flight-updates.ts"
import { type BatchHeader, RESEND_AFTER_MS } from "../outbox/outbox-batch.ts"
import { BackfillSender } from "./backfill-sender.ts"
import { OutboxFixture } from "../outbox/testing-outbox.ts"
import { VIEW_ID, baseRow, deletionAt, nodeChange, schemaWith } from "../testing.ts"

class Build extends OutboxFixture {
  readonly current = () => this.metadata.snapshot
  readonly batchSender = new BackfillSender({
    self: 1,
    store: () => this.store,
    current: this.current,
    clock: this.clock,
    delivery: this,
    liveness: { isAlive: (node) => this.alive.has(node) },
    nextNumber: (target) => this.outbox.nextNumber(target),
  })
  readonly work = new InFlightUpdates(this.metadata.base, this.metadata.view, {
    metadata: this,
    outbox: this.outbox,
    batchSender: this.batchSender,
    failedRows: new FailedRows(),
  })
  readonly messages = new Set<string>()
  isDone = false

  override transmit(batch: BatchHeader, bytes: Buffer): void {
    this.messages.add(bytes.toString("hex"))
    super.transmit(batch, bytes)
  }

  /** Feeds one partition of two rows to the view build. */
  async walk(p = "p", b = "1"): Promise<void> {
    const { sink } = this.work
    const { deletion = null, tombstones = [] } = this.store.partition(p)
    sink.partition(tokenOf(Buffer.from(p)), Buffer.from(p), deletion)
    tombstones.forEach(() => sink.rangeTombstone())
    for (const row of [baseRow("q", 5, { a: "x", b }), baseRow("r", 7, { a: "y", b }, deletionAt(6))]) {
      this.store.put(p, row)
      sink.row(rowBytes(row), 0)
    }
    void this.work.waitUntilAtMost(0)?.then(() => (this.isDone = true))
    await this.settle()
  }

  async answer(targets: readonly number[], refused: readonly number[] = []): Promise<void> {
    for (const { target, batch } of this.sent)
      if (targets.includes(target)) this.batchSender.handleAck(target, batch, refused)
    await this.settle()
  }

  async settle(): Promise<void> {
    this.clock.after(1, () => undefined)
    await this.pass(2)
  }
}

test("entries are sent once their rows are durable, complete with the last replica's response, and need no second read", async () => {
  const build = new Build()
  build.store.append()
  await build.walk()
  expect(build.sent).toEqual([])
  build.store.sync()
  await build.settle()
  await build.answer([1, 2])
  expect(build.isDone).toBe(false)
  await build.answer([3])
  expect([build.isDone, build.batches, build.outbox.lastVersion, build.store.reads]).toEqual([true, [2, 2, 2], 0, 0])
})

test.each<[string, (build: Build) => Promise<void>]>([
  ["a rejection", (build) => build.answer([3], [1])],
  ["a timeout", (build) => build.pass(RESEND_AFTER_MS)],
  [
    "a change of owners",
    (build) => {
      build.metadata.change(nodeChange(4))
      build.alive.add(4)
      return build.answer([3])
    },
  ],
])("after %s the outbox sends the same bytes, and handles the rest of the scan", async (_, happen) => {
  const build = new Build()
  await build.walk()
  await build.answer([1, 2])
  await happen(build)
  expect([build.isDone, build.outbox.size, build.batches.length, build.messages.size]).toEqual([false, 2, 6, 1])
  build.acknowledge(build.sent)
  await build.settle()
  expect(build.isDone).toBe(true)
  await build.walk("other")
  expect(build.outbox.size).toBe(2)
})

const EVERY_ROW = { start: Buffer.alloc(0), startInclusive: true, end: Buffer.alloc(0), endInclusive: true }

test.each<[string, (build: Build) => unknown]>([
  ["an owner is down", ({ alive }) => alive.delete(3)],
  ["the partition has a deletion", ({ store }) => (store.partition("p").deletion = deletionAt(1))],
  [
    "the partition has a range tombstone",
    ({ store }) => (store.partition("p").tombstones = [{ ...EVERY_ROW, deletion: deletionAt(1) }]),
  ],
  [
    "the view was altered",
    ({ metadata }) =>
      metadata.change({
        kind: "schema",
        expected: metadata.state.schemaEpoch,
        schema: schemaWith([makeView({ keys: ["a"], select: ["b", "c"] }, VIEW_ID, "view")]),
      }),
  ],
])("rows go to the outbox at once when %s", async (_, prepare) => {
  const build = new Build()
  prepare(build)
  await build.walk()
  expect(build.outbox.size).toBe(2)
})

test("the page after a schema change is batched again, with the entries that the outbox would build", async () => {
  const build = new Build()
  const schema = schemaWith([makeView({ keys: ["a"], select: ["c"] }, VIEW_ID, "view")])
  build.metadata.change({ kind: "schema", expected: build.metadata.state.schemaEpoch, schema })
  build.work.followSchema()
  await build.walk()
  expect([build.batches, build.outbox.size]).toEqual([[2, 2, 2], 0])
  await build.answer([1, 2, 3], [0])
  expect([build.batches.length, build.messages.size]).toEqual([6, 1])
})

test("large rows are split into several backfill batches", async () => {
  const build = new Build()
  await build.walk("p", "b".repeat(300_000))
  expect([build.batches, build.outbox.size]).toEqual([[1, 1, 1, 1, 1, 1], 0])
})
