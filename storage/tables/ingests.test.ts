// Tests the ingestion of rows streamed from other nodes as SSTables. It must be atomic under any disk fault. It must
// not resurrect rows that were truncated, or rows whose tombstone became purgeable while they were in transit.
import { expect, test } from "vitest"
import { DiskError } from "../../runtime/disk.ts"
import { Buffer } from "../../runtime/pure.ts"
import { StoreRig, itemMutation, strategyOf, tableWith } from "../testing-store.ts"
import { COLUMN } from "../testing.ts"

const TABLE = tableWith({ gcGraceSeconds: 0, compaction: strategyOf("SizeTiered", { enabled: "false" }) })

function row(key: string, timestamp: number, value = "new"): Buffer {
  return itemMutation(key, timestamp, { kind: "value", clustering: 1, column: COLUMN.a, value })
}

function chunk(
  mutations: readonly Buffer[],
  isTruncatedOrDropped = (): boolean => false,
): { memory: Uint8Array<SharedArrayBuffer>; isTruncatedOrDropped(): boolean } {
  const all = Buffer.concat(mutations)
  const memory = new Uint8Array(new SharedArrayBuffer(all.length + 100), 0, all.length)
  memory.set(all)
  return { memory, isTruncatedOrDropped }
}

/** The streamed rows are unsorted, include a duplicate, and include one that is older than the local row. */
const COPIED = [chunk([row("d", 5), row("a", 5), row("c", 1, "old")]), chunk([row("b", 5), row("a", 5)])]

async function prepared(): Promise<StoreRig> {
  const rig = await new StoreRig([TABLE]).open()
  rig.write(row("c", 3, "own"))
  await rig.flush()
  rig.write(row("e", 3, "own"))
  rig.store.writeOut()
  return rig
}

const BEFORE = ["c", "e"]
const AFTER = ["a", "b", "c", "d", "e"]

function keys(rig: StoreRig): string[] {
  const lines = rig.visible(rig.nowSeconds)
  expect(lines.find((line) => line.startsWith("c "))).toContain("own")
  return lines.map((line) => line.slice(0, 1)).sort()
}

test("ingested rows are merged with existing ones, and the newest wins", async () => {
  const rig = await prepared()
  await rig.settle(rig.store.operations.ingest(TABLE.id, COPIED))
  expect(keys(rig)).toEqual(AFTER)
  await rig.settle(rig.store.compact(TABLE.id))
  await rig.restart()
  expect(keys(rig)).toEqual(AFTER)
})

test.each(["kill", "powerLoss"] as const)(
  "%s at any disk operation leaves all ingested rows or none, and no orphaned file",
  async (kind) => {
    const whole = await prepared()
    const start = whole.simulation.disk(1).operationCount
    await whole.settle(whole.store.operations.ingest(TABLE.id, COPIED))
    const operations = whole.simulation.disk(1).operationCount - start
    const found = new Set<string>()
    for (let operation = 1; operation <= operations + 1; operation++) {
      const rig = await prepared()
      if (operation <= operations) rig.simulation.disk(1).crashAt(start + operation)
      await rig.settle(rig.store.operations.ingest(TABLE.id, COPIED)).catch((error: unknown) => {
        if (rig.simulation.isRunning(1)) throw error
      })
      if (kind === "kill") rig.simulation.kill(1)
      else rig.simulation.powerLoss(1)
      rig.process = rig.simulation.start(1)
      await rig.open()
      // Ignore row e, which was never synced and may be lost with the power.
      const state = keys(rig)
        .filter((key) => key !== "e")
        .join("")
      found.add(state)
      const where = `operation ${operation} of ${operations}`
      expect(["c", "abcd"], where).toContain(state)
      if (operation > operations) expect(state).toBe("abcd")
      expect(rig.process.disk.list(`data/tables/${TABLE.id}`), where).toHaveLength(state === "c" ? 1 : 2)
      await rig.settle(rig.store.close())
    }
    expect(found.size).toBe(2)
  },
)

test("a disk error at any operation fails the whole ingestion, which can be retried", async () => {
  const whole = await prepared()
  const start = whole.simulation.disk(1).operationCount
  await whole.settle(whole.store.operations.ingest(TABLE.id, COPIED))
  const operations = whole.simulation.disk(1).operationCount - start
  let refused = 0
  for (let operation = 1; operation <= operations; operation++) {
    const rig = await prepared()
    const disk = rig.simulation.disk(1)
    disk.onOperation = ({ number, path, kind }) => {
      if (number === start + operation) throw new DiskError("EIO", path, kind)
    }
    const error = await rig.settle(rig.store.operations.ingest(TABLE.id, COPIED)).then(
      () => null,
      (failure: unknown) => failure,
    )
    disk.onOperation = null
    const where = `operation ${operation} of ${operations}`
    expect(keys(rig), where).toEqual(error === null ? AFTER : BEFORE)
    if (error !== null) refused++
    await rig.settle(rig.store.operations.ingest(TABLE.id, COPIED))
    expect(keys(rig), where).toEqual(AFTER)
    await rig.restart()
    expect(keys(rig), where).toEqual(AFTER)
    await rig.settle(rig.store.close())
  }
  expect(refused).toBeGreaterThan(3)
})

test("rows streamed before a TRUNCATE never reappear, whenever it happens", async () => {
  const rig = await prepared()
  await rig.settle(
    rig.store.operations.ingest(
      TABLE.id,
      COPIED.map((each) => ({ ...each, isTruncatedOrDropped: () => true })),
    ),
  )
  expect(keys(rig)).toEqual(BEFORE)
  for (let delayMs = 0; delayMs < 30; delayMs++) {
    const { clock } = rig.process
    const copying = rig.store.operations.ingest(TABLE.id, COPIED)
    await rig.settle(clock.sleep(delayMs / 4))
    await rig.settle(Promise.all([copying, rig.store.truncate(TABLE.id)]))
    expect(rig.visible(rig.nowSeconds), `after ${delayMs / 4} ms`).toEqual([])
    if (delayMs % 5 === 0) await rig.restart()
    expect(rig.visible(rig.nowSeconds), `after ${delayMs / 4} ms and a restart`).toEqual([])
    // This ingestion begins after the truncation, but before the manifest records it.
    const emptying = rig.store.truncate(TABLE.id)
    await rig.settle(Promise.all([emptying, rig.store.operations.ingest(TABLE.id, [chunk([row("z", 9)])])]))
    expect(rig.visible(rig.nowSeconds)).toHaveLength(1)
  }
})

test("a tombstone is not purged until the streamed rows that it may shadow have arrived", async () => {
  const rig = await prepared()
  const end = rig.store.operations.suspendPurging(TABLE.id)
  rig.write(itemMutation("a", 9, { kind: "partition", second: rig.nowSeconds }))
  await rig.pass(5)
  await rig.flush()
  await rig.settle(rig.store.compact(TABLE.id))
  await rig.settle(rig.store.operations.ingest(TABLE.id, COPIED))
  expect(keys(rig)).toEqual(["b", "c", "d", "e"])
  end()
  await rig.settle(rig.store.compact(TABLE.id))
  expect(keys(rig)).toEqual(["b", "c", "d", "e"])
  expect(rig.raw().join()).not.toContain("deleted")
})
