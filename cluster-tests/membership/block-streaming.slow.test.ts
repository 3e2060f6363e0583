// Range movements that stream SSTable blocks.
import { afterEach, expect, test, vi } from "vitest"
import { IndexBuilder } from "../../coordinator/indexes/index-builder.ts"
import { IndexSweeper } from "../../coordinator/indexes/index-sweeper.ts"
import { RowCollector } from "../../coordinator/indexes/row-entries.ts"
import { BlockClient } from "../../coordinator/moves/block-client.ts"
import { CopiedPage } from "../../coordinator/moves/copied-page.ts"
import { StreamSpaceError } from "../../coordinator/moves/stream-space.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { FULL_RANGE } from "../../data/ring/token.ts"
import { runControl } from "../../node/admin/controls.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { SegmentWriter } from "../../storage/tables/incoming-segment.ts"
import { firstRows, operate, rowsOf, run, startMembers, startOperation, untilMembers } from "../simulated/members.ts"

const ROWS = 200
const sizes = {
  ...DEFAULT_SIZES,
  streamBlocksFromBytes: 1,
  maxBlockBytes: 200,
  streamBlockPageBytes: 500,
  streamSegmentRows: 30,
}

afterEach(() => void vi.restoreAllMocks())

function start(nodes: number, factor: number, rows = ROWS): Promise<SimulatedCluster> {
  return startMembers({ seed: 1, nodes, factor, rows, sizes, configure: () => ({ tokensPerNode: 2 }) })
}

async function expectRows(cluster: SimulatedCluster, rows: string[]): Promise<void> {
  await run(cluster, 1, "WAIT FOR VIEW ks.by_v")
  for (const table of ["t", "by_v"]) expect(await rowsOf(cluster, 1, table, CONSISTENCY.all), table).toEqual(rows)
}

test("a table arrives with its view and its index, and no row is decoded", async () => {
  const cluster = await start(2, 1)
  await run(cluster, 1, "CREATE INDEX ON ks.t (v)")
  await cluster.sleep(3000)
  const decoded = vi.spyOn(CopiedPage.prototype, "row")
  await operate(cluster, 2, "decommission")
  await untilMembers(cluster, 1)
  cluster.powerLoss(1)
  await cluster.restart(1)
  expect(decoded).not.toHaveBeenCalled()
  await expectRows(cluster, firstRows(ROWS))
  for (let v = 0; v < ROWS; v += 7) expect(await run(cluster, 1, `SELECT k FROM ks.t WHERE v = ${v}`)).toEqual([`${v}`])
})

test("sources that differ leave a view with only the newest rows", async () => {
  const cluster = await start(4, 3, 0)
  for (const node of [1, 2, 3, 4])
    await cluster.wait(runControl(cluster.node(node).parts, "disablehandoff", new URLSearchParams(), Buffer.alloc(0)))
  // Only the leaving node ever has the old values, and it misses the new ones.
  cluster.partition([1, 2, 3], [4])
  await cluster.sleep(20_000)
  for (let k = 0; k < 40; k++) {
    const old = `INSERT INTO ks.t (k, v) VALUES (${k}, -1) USING TIMESTAMP 1`
    await run(cluster, 4, old, CONSISTENCY.one).catch(() => undefined)
    await run(cluster, 1, `INSERT INTO ks.t (k, v) VALUES (${k}, ${k})`)
  }
  cluster.heal()
  await cluster.sleep(5000)
  expect((await rowsOf(cluster, 1, "by_v")).length).toBeGreaterThan(40)
  await operate(cluster, 4, "decommission")
  await untilMembers(cluster, 3)
  await expectRows(cluster, firstRows(40))
})

test.for([1, 2])("a stream continues after node %i loses power in a segment", async (node) => {
  const cluster = await start(3, 1)
  const read = vi.spyOn(BlockClient.prototype, "read")
  void startOperation(cluster, 2, "decommission").catch(() => undefined)
  await cluster.simulation.run(() => read.mock.calls.length >= 5, { maxMs: 60_000 })
  cluster.powerLoss(node)
  await cluster.restart(node)
  await untilMembers(cluster, 2)
  await expectRows(cluster, firstRows(ROWS))
})

test("damaged blocks are not stored, and the rows are streamed instead", async () => {
  const cluster = await start(2, 1)
  vi.spyOn(BlockClient.prototype, "read").mockResolvedValue([Buffer.alloc(100, 1)])
  await operate(cluster, 2, "decommission")
  await untilMembers(cluster, 1)
  await expectRows(cluster, firstRows(ROWS))
})

test("an index finds the rows of a range that the node lost, swept and regained", async () => {
  const cluster = await start(2, 2, 0)
  await run(cluster, 1, "CREATE TABLE ks.u (k int, c int, v int, PRIMARY KEY (k, c))")
  for (const column of ["c", "v"]) await run(cluster, 1, `CREATE INDEX ON ks.u (${column})`)
  for (let k = 0; k < 40; k++) await run(cluster, 1, `INSERT INTO ks.u (k, c, v) VALUES (${k}, 1, 1)`)
  const { store, metadata, process } = cluster.node(1)
  const table = metadata.current().schema.keyspaces.get("ks").tables.get("u")
  const storedRows = async ({ id }) => {
    const [cursor, sink] = [store.cursor(id, FULL_RANGE), new RowCollector()]
    await cluster.wait(Promise.resolve(cursor.next(1000, sink)))
    cursor.close()
    return sink.take().length
  }
  await run(cluster, 1, "ALTER KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await untilMembers(cluster, 2)
  const [rows, entries] = [await storedRows(table), await storedRows(table.indexes[0].table)]
  const options = { self: 1, store: () => store, metadata, clock: process.clock, minGrowthBytes: 0 }
  await cluster.wait(new IndexSweeper(options).sweep())
  await operate(cluster, 2, "decommission")
  await untilMembers(cluster, 1)
  for (const column of ["c", "v"])
    expect(await run(cluster, 1, `SELECT k FROM ks.u WHERE ${column} = 1`), column).toHaveLength(40)
  expect(rows).toBeLessThan(40)
  expect(entries).toBe(rows)
})

test("a segment is not streamed again when its indexing fails", async () => {
  const cluster = await start(2, 1)
  await run(cluster, 1, "CREATE INDEX ON ks.t (v)")
  await cluster.sleep(3000)
  const build = vi.spyOn(IndexBuilder.prototype, "build").mockRejectedValue(new StreamSpaceError("no space"))
  const install = vi.spyOn(SegmentWriter.prototype, "install")
  void startOperation(cluster, 2, "decommission").catch(() => undefined)
  await cluster.simulation.run(() => build.mock.calls.length >= 12, { maxMs: 600_000 })
  expect(install.mock.calls.length).toBeLessThanOrEqual(4)
  build.mockRestore()
  await untilMembers(cluster, 1)
  for (let v = 0; v < ROWS; v += 7) expect(await run(cluster, 1, `SELECT k FROM ks.t WHERE v = ${v}`)).toEqual([`${v}`])
})

test("rows are streamed if the blocks do not fit", async () => {
  const cluster = await start(2, 1)
  vi.spyOn(SegmentWriter.prototype, "add").mockRejectedValue(new StreamSpaceError("no space"))
  await operate(cluster, 2, "decommission")
  await untilMembers(cluster, 1)
  await expectRows(cluster, firstRows(ROWS))
})

test("a hint for a node that is losing the range reaches the new owner", async () => {
  const cluster = await start(3, 1, 0)
  const control = (name) =>
    cluster.wait(runControl(cluster.node(1).parts, name, new URLSearchParams(), Buffer.alloc(0)))
  await control("pausehandoff")
  cluster.powerLoss(2)
  await cluster.sleep(20_000)
  for (let k = 0; k < 40; k++) await run(cluster, 1, `INSERT INTO ks.t (k, v) VALUES (${k}, ${k})`, CONSISTENCY.any)
  await cluster.restart(2)
  await cluster.sleep(5000)
  await run(cluster, 1, "DELETE FROM ks.t WHERE k IN (-1, -2, -3, -4, -5, -6, -7, -8, -9)")
  const { id } = cluster.node(1).metadata.current().schema.keyspaces.get("ks").tables.get("t")
  const { open } = BlockClient.prototype
  const gate = Promise.withResolvers()
  const held = vi.fn(() => gate.promise)
  vi.spyOn(BlockClient.prototype, "open").mockImplementation(async function (node, request, isWanted) {
    const opened = await open.call(this, node, request, isWanted)
    if (request.table === id) await held()
    return opened
  })
  void startOperation(cluster, 2, "decommission").catch(() => undefined)
  await cluster.simulation.run(() => held.mock.calls.length > 0, { maxMs: 60_000 })
  await cluster.sleep(3000)
  await control("resumehandoff")
  await cluster.sleep(20_000)
  gate.resolve()
  await untilMembers(cluster, 2)
  await expectRows(cluster, firstRows(40))
})
