// Deletions of more rows than one turn tells the views of: never more than a share in a turn, each row as it was, and nothing lost
// whatever happens between two shares. What views make of it is in cluster-tests/engine/large-deletions.test.ts.
import { expect, test } from "vitest"
import { DiskError } from "../../runtime/disk.ts"
import type { DirectRead } from "../../data/direct-read.ts"
import type { Derive } from "../../data/local-store.ts"
import type { TableSchema } from "../../data/schema.ts"
import { tokenOf } from "../../data/token.ts"
import { isPromise } from "../../runtime/pure.ts"
import type { Store } from "../store.ts"
import { LOG, Machine, logs } from "../testing-machine.ts"
import { strategyOf, tableWith } from "../testing-store.ts"
import { COLUMN, TextSink, clusteringOf, commandOf, deletionAt, mutationOf, rowText, testTable } from "../testing.ts"

const SIDE = testTable({ id: 1001 })
const BASE = testTable({ id: 1000, views: [SIDE] })
const ROWS = 50
const SHARE = 7
const OPTIONS = { tables: [BASE, SIDE], deletedRowsPerShare: SHARE, commitlogSegmentBytes: 4096 }
const DELETION = mutationOf({ key: "k", deletion: 5 })

/** Writes down what it is called with, by turn of the event loop. */
class Told {
  /** Of each row with its clustering: "what was + what came". */
  readonly rows = new Map<number, string>()
  readonly perTurn = new Map<number, number>()
  readonly derive: Derive
  constructor(machine: Machine) {
    this.derive = (_table, existing, incoming, _merged, out) => {
      const turn = machine.simulation.scheduler.nowMicros
      this.perTurn.set(turn, (this.perTurn.get(turn) ?? 0) + 1)
      const clustering = Buffer.from(incoming.row.clustering).readInt32BE(4)
      this.rows.set(clustering, `${existing === null ? "nothing" : rowText(existing.row)} + ${rowText(incoming.row)}`)
      out.obligation(Buffer.alloc(40))
    }
  }
}

function fill(store: Store, rows = ROWS, timestamp = 1): void {
  for (let clustering = 0; clustering < rows; clustering++) {
    void store.apply(
      mutationOf({
        key: "k",
        rows: [{ clustering, timestamp, marker: true, cells: [{ column: COLUMN.a, value: `v${clustering}` }] }],
      }),
      "client",
      null,
    )
  }
}

function rowsOf(store: Store, key: string | null): number {
  const sink = new TextSink()
  void store.read(commandOf({ table: BASE, key }), sink)
  return sink.lines.filter((line) => line.includes("=")).length
}

async function untilTold(machine: Machine, store: Store): Promise<void> {
  await machine.simulation.run(() => store.untoldDeletions() === 0, { maxMs: 20_000 })
}

/** A store with ROWS rows, on the disk and in memory, and their deletion, which is not told wholly. */
async function halfTold(machine: Machine): Promise<{ store: Store; told: Told; answer: Promise<unknown> }> {
  const store = await machine.open(OPTIONS)
  const told = new Told(machine)
  fill(store, ROWS / 2)
  await machine.settle(store.flush())
  fill(store)
  const answer = store.apply(DELETION, "client", told.derive) as Promise<unknown>
  await machine.pass(2)
  told.perTurn.clear()
  return { store, told, answer }
}

test("no turn tells more than a share, others are served in between, and the write is answered behind the last", async () => {
  const machine = new Machine()
  const store = await machine.open(OPTIONS)
  const told = new Told(machine)
  fill(store)
  store.writeOut()
  const before = machine.disk.contents(`${LOG}/${logs(machine).at(-1) as string}`).length
  const answer = store.apply(DELETION, "client", told.derive)
  expect(isPromise(answer)).toBe(true)
  store.writeOut()
  expect(
    machine.disk.contents(`${LOG}/${logs(machine).at(-1) as string}`).length - before,
    "the record has the deletion alone",
  ).toBeLessThan(150)
  let isAnswered = false
  void (answer as Promise<unknown>).then(() => (isAnswered = true))
  let turns = 0
  while (!isAnswered) {
    void store.apply(
      mutationOf({ key: `other ${turns}`, rows: [{ clustering: 1, timestamp: 1, marker: true }] }),
      "client",
      null,
    )
    await machine.pass(1)
    turns++
  }
  expect(turns).toBeGreaterThanOrEqual(Math.floor(ROWS / SHARE))
  expect(Math.max(...told.perTurn.values())).toBe(SHARE)
  expect(Array.from(told.rows.keys()).toSorted((a, b) => a - b)).toEqual(
    Array.from({ length: ROWS }, (_, index) => index),
  )
  expect(told.rows.get(33)).toBe("33 marker@1 3=v33@1 + 33 deleted@5")
  await machine.settle(store.close())
})

test("several large deletions at once share the turns", async () => {
  const machine = new Machine()
  const store = await machine.open(OPTIONS)
  const told = new Told(machine)
  const keys = ["k1", "k2", "k3"]
  for (const key of keys)
    void store.apply(
      mutationOf({
        key,
        rows: Array.from({ length: ROWS }, (_, clustering) => ({ clustering, timestamp: 1, marker: true })),
      }),
      "client",
      null,
    )
  for (const key of [...keys, ...keys]) {
    void store.apply(mutationOf({ key, deletion: 5 }), "client", told.derive)
    await machine.pass(0.1)
    // What a call looks at before it knows how much there is is a turn's work as well.
    told.perTurn.clear()
  }
  await untilTold(machine, store)
  expect(Math.max(...told.perTurn.values())).toBe(SHARE)
  expect(rowsOf(store, null)).toBe(0)
})

test("everybody reads the deletion at once, by every way", async () => {
  const machine = new Machine()
  const { store } = await halfTold(machine)
  expect(store.untoldDeletions()).toBe(1)
  expect([rowsOf(store, "k"), rowsOf(store, null)]).toEqual([0, 0])
  const key = Buffer.from("k")
  const { high, low } = tokenOf(key)
  const slice = { start: clusteringOf(40), startInclusive: true, end: clusteringOf(40), endInclusive: true }
  const read: DirectRead = {
    table: BASE,
    tokenHigh: high,
    tokenLow: low,
    key,
    slices: [slice],
    isOneRow: true,
    reversed: false,
    after: null,
    nowSeconds: 0,
  }
  let rows = 0
  const isAnswered = store.readDirect(read, { directRow: () => ++rows < 0, answersAlone: () => true })
  expect(isAnswered && rows > 0).toBe(false)
  await untilTold(machine, store)
  expect([rowsOf(store, "k"), rowsOf(store, null)]).toEqual([0, 0])
})

test("a write to a covered row says what the row was before the deletion, and brings the deletion with it", async () => {
  const machine = new Machine()
  const { store, told } = await halfTold(machine)
  for (const clustering of [0, 40])
    void store.apply(
      mutationOf({ key: "k", rows: [{ clustering, timestamp: 9, cells: [{ column: COLUMN.a, value: "new" }] }] }),
      "client",
      told.derive,
    )
  expect([told.rows.get(0), told.rows.get(40)]).toEqual([
    "0 marker@1 3=v0@1 + 0 deleted@5 3=new@9",
    "40 marker@1 3=v40@1 + 40 deleted@5 3=new@9",
  ])
  await untilTold(machine, store)
  expect(rowsOf(store, "k")).toBe(2)
})

test.each(["kill", "losePower"] as const)(
  "whatever is flushed and compacted meanwhile, a start after a %s tells all of it",
  async (end) => {
    const machine = new Machine()
    const { store, answer } = await halfTold(machine)
    answer.catch(() => undefined)
    await machine.settle(Promise.race([store.flush().then(() => store.compact(BASE.id)), answer]))
    const isHalfTold = store.untoldDeletions() === 1
    await machine.settle(new Promise<void>((resolve) => store.onDurable(store.lastPosition(), resolve)))
    machine[end]()
    const again = await machine.open(OPTIONS)
    expect(rowsOf(again, "k")).toBe(0)
    const told = new Told(machine)
    again.obligationsTaken(told.derive)
    await untilTold(machine, again)
    if (isHalfTold) expect(told.rows.size).toBe(ROWS)
    expect(rowsOf(again, "k")).toBe(0)
    // Then it is like any other: flushed, and its log not needed.
    await machine.settle(again.flush())
    machine.kill()
    const last = await machine.open(OPTIONS)
    expect([rowsOf(last, "k"), last.untoldDeletions()]).toEqual([0, 0])
  },
)

test("a start finds it in the log though everything else is flushed, and later segments are full", async () => {
  const machine = new Machine()
  const store = await machine.open({ ...OPTIONS, deletedRowsPerShare: 1 })
  fill(store, 300)
  void store.apply(DELETION, "client", new Told(machine).derive)
  const segments = (): number => Number(logs(machine).at(-1)?.slice(0, 10))
  const before = segments()
  for (let key = 0; key < 300; key++)
    void store.apply(
      mutationOf({ key: `other ${key}`, rows: [{ clustering: 1, timestamp: 1, marker: true }] }),
      "client",
      null,
    )
  await machine.settle(store.flush())
  await machine.settle(store.compact(BASE.id))
  expect([store.untoldDeletions(), segments() > before + 1]).toEqual([1, true])
  machine.kill()
  const again = await machine.open(OPTIONS)
  expect(rowsOf(again, "k")).toBe(0)
  const told = new Told(machine)
  again.obligationsTaken(told.derive)
  await untilTold(machine, again)
  expect(told.rows.size).toBe(300)
  // Then nobody needs the old segments.
  await machine.settle(again.flush())
  await machine.settle(again.flush())
  expect(Number(logs(machine)[0]?.slice(0, 10))).toBeGreaterThan(before + 1)
})

test("when it is told its log segment stays until the memtable that got it is flushed", async () => {
  const machine = new Machine()
  const store = await machine.open({ ...OPTIONS, deletedRowsPerShare: 1 })
  const { derive } = new Told(machine)
  fill(store, 300)
  void store.apply(DELETION, "client", derive)
  await machine.settle(store.flush())
  expect(store.untoldDeletions()).toBe(1)
  await untilTold(machine, store)
  await machine.settle(new Promise<void>((resolve) => store.onDurable(store.lastPosition(), resolve)))
  // Lets go of all segments that nobody needs.
  store.obligationsTaken(derive)
  machine.kill()
  expect(rowsOf(await machine.open(OPTIONS), "k")).toBe(0)
})

test("a start finds it when its log file did not take it, and it went to the next one", async () => {
  const machine = new Machine()
  const options = { ...OPTIONS, commitFailurePolicy: "ignore", deletedRowsPerShare: 1 } as const
  const store = await machine.open(options)
  fill(store, 300)
  store.writeOut()
  void store.apply(DELETION, "client", new Told(machine).derive)
  machine.disk.failNext("write", "EIO", LOG)
  store.writeOut()
  await machine.settle(store.flush())
  expect(store.untoldDeletions()).toBe(1)
  machine.kill()
  const again = await machine.open(options)
  expect(rowsOf(again, "k")).toBe(0)
})

test("a start with less memory flushes between two of them, and the next one finds both", async () => {
  const machine = new Machine()
  const other = testTable({ id: 1002 })
  const store = await machine.open({
    ...OPTIONS,
    tables: [BASE, SIDE, other],
    deletedRowsPerShare: 1,
    commitlogSegmentBytes: 1 << 20,
  })
  const { derive } = new Told(machine)
  const put = (key: string, table: TableSchema, clustering: number, value: string): void => {
    void store.apply(
      mutationOf({ key, table, rows: [{ clustering, timestamp: 1, cells: [{ column: COLUMN.a, value }] }] }),
      "client",
      null,
    )
  }
  for (let row = 0; row < 600; row++) put(row < 300 ? "k1" : "k2", BASE, row, "v")
  void store.apply(mutationOf({ key: "k1", deletion: 5 }), "client", derive)
  for (let row = 0; row < 1200; row++) put("k", other, row, "x".repeat(1000))
  void store.apply(mutationOf({ key: "k2", deletion: 5 }), "client", derive)
  await machine.settle(store.flush(BASE.id))
  expect(store.untoldDeletions()).toBe(2)
  expect(rowsOf(store, null)).toBe(0)
  // Its view is dropped meanwhile, so that the first of them goes to the memtable, which is flushed at once.
  const options = { tables: [testTable({ id: 1000 }), other], nextTableId: 2000, memtableSpaceBytes: 4000 }
  for (let start = 0; start < 3; start++) {
    machine.kill()
    expect(rowsOf(await machine.open(options), null), `start ${start}`).toBe(0)
  }
})

test("a start brings nothing else back that was flushed since, and purged", async () => {
  const machine = new Machine()
  const table = tableWith(
    { gcGraceSeconds: 10, compaction: strategyOf("SizeTiered", { enabled: "false" }) },
    { views: [SIDE] },
  )
  const options = { ...OPTIONS, tables: [table, SIDE], deletedRowsPerShare: 1 }
  const store = await machine.open(options, { owed: () => [] })
  fill(store)
  void store.apply(mutationOf({ key: "other", rows: [{ clustering: 1, timestamp: 9, deletion: 9 }] }), "client", null)
  await machine.settle(store.flush())
  void store.apply(DELETION, "client", new Told(machine).derive)
  // Deleted before it came, as a hint may be.
  void store.apply(mutationOf({ key: "other", rows: [{ clustering: 1, timestamp: 8, marker: true }] }), "hint", null)
  await machine.settle(store.flush())
  expect(store.untoldDeletions()).toBe(1)
  await untilTold(machine, store)
  await machine.pass(20_000)
  await machine.settle(store.compact(table.id))
  const sink = new TextSink()
  void store.read(commandOf({ table, key: "other" }), sink)
  expect(sink.lines).toEqual([])
  machine.kill()
  const again = await machine.open(options)
  void again.read(commandOf({ table, key: "other" }), sink)
  expect([sink.lines, rowsOf(again, "k"), again.stats(table.id).memtableRows]).toEqual([[], 0, 0])
})

test("TRUNCATE, DROP of the table, and DROP of its last view end it", async () => {
  for (const end of ["truncate", "drop", "drop view"] as const) {
    const machine = new Machine()
    const { store, told, answer } = await halfTold(machine)
    if (end === "truncate") void store.truncate(BASE.id)
    else store.setTables(end === "drop" ? [SIDE] : [testTable({ id: 1000 })])
    await machine.settle(answer)
    await untilTold(machine, store)
    expect(told.perTurn.size, end).toBe(0)
    if (end === "drop view") expect(rowsOf(store, "k")).toBe(0)
  }
})

test("what a full disk refuses of a share is told again", async () => {
  const machine = new Machine()
  let kept = 0
  const store = await machine.open({ ...OPTIONS, commitlogSegmentBytes: 1024 }, { obligation: () => kept++ })
  fill(store)
  void store.apply(DELETION, "client", new Told(machine).derive)
  machine.disk.onOperation = ({ kind, path }) => {
    if (kind === "writeFile" && path.startsWith(LOG)) throw new DiskError("ENOSPC", path, kind)
  }
  await machine.pass(3000)
  expect([machine.failures.length, kept < ROWS]).toEqual([3, true])
  machine.disk.onOperation = null
  await untilTold(machine, store)
  expect(kept).toBe(ROWS)
})

test("a write that would be waited for too long is answered before", async () => {
  const machine = new Machine()
  const store = await machine.open({ ...OPTIONS, deletedRowsPerShare: 1 })
  fill(store, 3000)
  const begunMs = machine.simulation.clock.monotonicMs()
  await machine.settle(store.apply(DELETION, "client", new Told(machine).derive) as Promise<unknown>)
  expect(machine.simulation.clock.monotonicMs() - begunMs).toBe(1000)
  expect([store.untoldDeletions(), rowsOf(store, "k")]).toEqual([1, 0])
  await untilTold(machine, store)
})

test("a snapshot has no rows that were deleted before it", async () => {
  const machine = new Machine()
  const { store } = await halfTold(machine)
  await machine.settle(store.operations.snapshot("s", [{ id: BASE.id, createStatement: null }], { isFlushed: true }))
  await machine.settle(store.truncate(BASE.id))
  await machine.settle(
    store.operations.importSnapshot("s", BASE.id, BASE.id, (mutation) => store.apply(mutation, "stream", null)),
  )
  expect(rowsOf(store, "k")).toBe(0)
  // One that would have them is refused.
  fill(store, ROWS, 6)
  let calls = 0
  const stuck: Derive = () => {
    if (++calls > SHARE) throw new DiskError("EIO", "some file", "read")
  }
  await machine.settle(store.apply(mutationOf({ key: "k", deletion: 7 }), "client", stuck) as Promise<unknown>)
  await expect(
    machine.settle(store.operations.snapshot("t", [{ id: BASE.id, createStatement: null }], { isFlushed: true })),
  ).rejects.toThrow("take the snapshot later")
})

test("nor has it what came behind a deletion without the deletion, when that came while it waited for another one", async () => {
  const machine = new Machine()
  const store = await machine.open({ ...OPTIONS, deletedRowsPerShare: 1 })
  const { derive } = new Told(machine)
  const put = (key: string, clustering: number, timestamp: number): void => {
    void store.apply(
      mutationOf({ key, rows: [{ clustering, timestamp, cells: [{ column: COLUMN.a, value: "v" }] }] }),
      "client",
      derive,
    )
  }
  for (let row = 0; row < 400; row++) put(row < 100 ? "first" : "second", row, 1)
  void store.apply(mutationOf({ key: "first", deletion: 5 }), "client", derive)
  const taken = store.operations.snapshot(
    "s",
    [
      { id: SIDE.id, createStatement: null },
      { id: BASE.id, createStatement: null },
    ],
    { isFlushed: true },
  )
  await machine.pass(50)
  void store.apply(mutationOf({ key: "second", deletion: 5 }), "client", derive)
  put("second", 1000, 9)
  await machine.settle(taken)
  await machine.settle(store.truncate(BASE.id))
  await machine.settle(
    store.operations.importSnapshot("s", BASE.id, BASE.id, (mutation) => store.apply(mutation, "stream", null)),
  )
  expect([rowsOf(store, "first"), rowsOf(store, "second")]).toEqual([0, 1])
})

test("a share that cannot read the disk is tried again", async () => {
  const machine = new Machine()
  const store = await machine.open({
    ...OPTIONS,
    blockCacheBytes: 1,
    diskFailurePolicy: "ignore",
    commitlogSegmentBytes: 1 << 20,
  })
  const told = new Told(machine)
  for (let from = 0; from < 3000; from += 500) {
    void store.apply(
      mutationOf({
        key: "k",
        rows: Array.from({ length: 500 }, (_, index) => ({
          clustering: from + index,
          timestamp: 1,
          cells: [{ column: COLUMN.a, value: `some value ${from + index}` }],
        })),
      }),
      "client",
      null,
    )
  }
  await machine.settle(store.flush())
  void store.apply(mutationOf({ key: "k", deletion: 5 }), "client", told.derive)
  let refused = 0
  machine.disk.onOperation = ({ kind, path }) => {
    if (kind === "read" && path.includes("tables") && refused++ < 2) throw new DiskError("EIO", path, kind)
  }
  await untilTold(machine, store)
  expect(refused).toBeGreaterThan(2)
  expect([told.rows.size, machine.failures.length]).toEqual([3000, 2])
})

test("ranges: only what they cover is told, and rows of the same mutation with it", async () => {
  const machine = new Machine()
  const store = await machine.open(OPTIONS)
  const told = new Told(machine)
  fill(store)
  const ranges = [
    [5, 15],
    [20, 30],
  ].map(([start = 0, end = 0]) => ({
    start: clusteringOf(start),
    startInclusive: true,
    end: clusteringOf(end),
    endInclusive: false,
    deletion: deletionAt(5),
  }))
  void store.apply(
    mutationOf({
      key: "k",
      tombstones: ranges,
      rows: [7, 40].map((clustering) => ({ clustering, timestamp: 8, cells: [{ column: COLUMN.b, value: "b" }] })),
    }),
    "client",
    told.derive,
  )
  expect(rowsOf(store, "k")).toBe(ROWS - 20 + 1)
  await untilTold(machine, store)
  const covered = Array.from({ length: ROWS }, (_, index) => index).filter(
    (row) => (row >= 5 && row < 15) || (row >= 20 && row < 30) || row === 40,
  )
  expect(Array.from(told.rows.keys()).toSorted((a, b) => a - b)).toEqual(covered)
  expect(told.rows.get(7)).toBe("7 marker@1 3=v7@1 + 7 deleted@5 4=b@8")
  expect(rowsOf(store, "k")).toBe(ROWS - 20 + 1)
})
