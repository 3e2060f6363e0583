// Tests the reads and the repair of views on nodes that have started without the views' SSTables.
import { afterEach, expect, test, vi } from "vitest"
import { ResponseWriter } from "../../coordinator/reads/read-response.ts"
import { readOneRow } from "../../coordinator/views/entries/read-row.ts"
import { DirtyScrubs } from "../../coordinator/views/scrub/dirty-scrubs.ts"
import { allViews } from "../../coordinator/views/state/view-state.ts"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import type { InternalSizes } from "../../data/support/internal-sizes.ts"
import { tokenOf } from "../../data/ring/token.ts"
import { DEFAULT_STORAGE_SETTINGS } from "../../node/settings/storage-settings.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { CorruptFileError } from "../../storage/directory/errors.ts"
import { ReadRun } from "../../storage/read/read-run.ts"
import { operate } from "../simulated/members.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { Broadcast } from "../../coordinator/views/state/broadcast.ts"

const { one, quorum, all } = CONSISTENCY
const WARNED = [expect.stringContaining("has lost a file")]
const VIEWS = {
  v: "* FROM k.t PRIMARY KEY (a, p)",
  sums: "count(*) AS n, sum(b) AS total FROM k.t GROUP BY a",
  joined: "t.p, t.a, n.id FROM k.t AS t JOIN k.names AS n ON t.a = n.a PRIMARY KEY (t.a, t.p, n.id)",
}
const QUERIES = Object.keys(VIEWS).flatMap((view) => [`SELECT * FROM k.${view}`, `SELECT * FROM k.${view} WHERE a = 1`])

afterEach(() => void vi.restoreAllMocks())

async function start(
  seed: number,
  nodes: number,
  factor: number,
  changed: Partial<InternalSizes> = {},
): Promise<ViewSession> {
  const storage = { ...DEFAULT_STORAGE_SETTINGS, diskFailurePolicy: "best_effort" } as const
  const sizes = { ...drawSizes(seed, seed % 2 === 0 ? "production" : "mixed"), ...changed }
  const quiet = { onError: () => undefined, warned: () => undefined }
  const session = await ViewSession.start(90, { seed, nodes, sizes, configure: () => ({ storage }), ...quiet }, factor)
  await session.run("CREATE TABLE k.names (id int PRIMARY KEY, a int)")
  for (const id of [1, 2]) await session.run(`INSERT INTO k.names (id, a) VALUES (${id}, ${id})`)
  for (const [name, definition] of Object.entries(VIEWS)) {
    await session.run(`CREATE MATERIALIZED VIEW k.${name} AS SELECT ${definition}`)
    await session.run(`WAIT FOR VIEW k.${name}`)
  }
  return session
}

async function restartWithoutViews({ cluster }: ViewSession, node: number): Promise<void> {
  await operate(cluster, node, "flush", { keyspace: "k" })
  const views = allViews(cluster.node(node).metadata.current())
  cluster.kill(node)
  const disk = cluster.simulation.disk(node)
  for (const directory of views.map(({ id }) => `node${node}/data/tables/${id}`))
    for (const file of disk.exists(directory) ? disk.list(directory) : []) disk.remove(`${directory}/${file}`)
  await cluster.restart(node)
  await cluster.sleep(1500)
}

async function results(session: ViewSession, consistency: Consistency, node: number): Promise<object[]> {
  const found = []
  for (const query of QUERIES) {
    const { rows, warnings } = await session.run(query, { consistency }, node)
    // ALL includes the incomplete replicas, and so carries a warning.
    found.push({ query, rows, warnings: consistency === all ? [] : warnings })
  }
  return found
}

/** In seed 28981, a power loss interrupts another node's scrub while that waits for a response. */
const SEEDS = { all: 4, regressions: [28981] }

forSeeds("reads avoid a replica that has lost a view's files until it is repaired", SEEDS, async (seed) => {
  const random = new SimulatedRandom(`lost files ${seed}`)
  const nodes = 3 + random.below(2)
  const session = await start(seed, nodes, 3)
  const { cluster } = session
  const expected = await results(session, one, 1)
  const { high, low } = tokenOf(Buffer.from([0, 0, 0, 1]))
  const victim = cluster.node(1).metadata.current().placement("k", high, low).read[random.below(3)]!
  const failing = vi.spyOn(DirtyScrubs.prototype, "scrub").mockResolvedValue(false)
  await restartWithoutViews(session, victim)
  expect((await session.run("SELECT * FROM k.v")).warnings).toEqual(WARNED)
  await cluster.sleep(random.below(8000))
  for (let node = 1; node <= nodes; node++)
    for (const level of [one, quorum, all]) expect(await results(session, level, node)).toEqual(expected)
  failing.mockRestore()
  // The second power loss interrupts the repair, or follows it.
  for (let count = 0; count < 2; count++) {
    cluster.powerLoss(victim)
    await cluster.restart(victim)
    await cluster.sleep(1500 + random.below(5000))
    expect(await results(session, one, victim)).toEqual(expected)
  }
  await cluster.sleep(23_000)
  for (const query of QUERIES) expect((await session.run(query)).warnings).toEqual([])
  expect(await results(session, one, victim)).toEqual(expected)
})

test.each([1, 3])("if all of %i replicas have lost the files, reads warn until the repair", async (nodes) => {
  const session = await start(0, nodes, nodes)
  const expected = await results(session, one, 1)
  const failing = vi.spyOn(DirtyScrubs.prototype, "scrub").mockResolvedValue(false)
  for (let node = 1; node <= nodes; node++) {
    expect(await results(session, one, 1)).toEqual(expected)
    await restartWithoutViews(session, node)
  }
  expect(await results(session, one, 1)).toMatchObject(QUERIES.map(() => ({ warnings: WARNED })))
  failing.mockRestore()
  await session.cluster.sleep(30_000)
  for (let node = 1; node <= nodes; node++) expect(await results(session, one, node)).toEqual(expected)
})

test("an incomplete replica of an on-demand view is avoided until the next refresh", async () => {
  const session = await start(0, 3, 3)
  await session.run("ALTER MATERIALIZED VIEW k.v WITH refresh = 'on_demand'")
  await restartWithoutViews(session, 1)
  await session.cluster.sleep(30_000)
  expect(await session.shown("v", { consistency: one }, 1)).toEqual(await session.shown("t"))
  expect((await session.run("SELECT * FROM k.v")).warnings).toEqual(WARNED)
  await session.run("REFRESH MATERIALIZED VIEW k.v")
  expect(await session.run("SELECT * FROM k.v")).toMatchObject({ rows: { length: 90 }, warnings: [] })
})

test.each(["", "WHERE a = 1"])(
  "a local read (%s) fails if another quarantines a file between its chunks",
  async (where) => {
    const session = await start(0, 3, 3, { rowsPerChunk: 4 })
    await operate(session.cluster, 1, "flush", { keyspace: "k" })
    const query = `SELECT * FROM k.v ${where}`
    const { rows } = await session.run(query)
    const { run } = ReadRun.prototype
    let isDamaged = false
    vi.spyOn(ReadRun.prototype, "run").mockImplementation(function (this: ReadRun, table) {
      const file = table.schema.name === "v" ? table.sstables[0] : undefined
      if (file?.path.startsWith("node1/") !== true) return run.call(this, table)
      if (isDamaged) throw new CorruptFileError(file.path, 0, "bad checksum")
      const isDone = run.call(this, table)
      isDamaged = true
      const other = readOneRow(table.schema, Buffer.alloc(4), Buffer.alloc(0), 0)
      expect(() => session.cluster.node(1).store.read(other, new ResponseWriter())).toThrow(CorruptFileError)
      return isDone
    })
    const count = session.run(query, { consistency: one }, 1).then((result) => result.rows.length)
    await expect(count).rejects.toThrow(/Operation failed/)
    expect(await session.run(query, { consistency: one }, 1)).toMatchObject({ rows, warnings: [] })
  },
)

test("a refresh that follows an unfinished one also restores a lost file", async () => {
  const session = await start(0, 1, 1)
  await session.run("ALTER MATERIALIZED VIEW k.v WITH refresh = 'on_demand'")
  await session.run("REFRESH MATERIALIZED VIEW k.v")
  await operate(session.cluster, 1, "flush", { keyspace: "k" })
  const { run } = ReadRun.prototype
  const damaged = vi.spyOn(ReadRun.prototype, "run").mockImplementation(function (this: ReadRun, table) {
    if (table.schema.name === "v") throw new CorruptFileError(table.sstables[0]!.path, 0, "bad checksum")
    return run.call(this, table)
  })
  await expect(session.run("SELECT * FROM k.v")).rejects.toThrow(/Operation failed/)
  damaged.mockRestore()
  const { ask } = Broadcast.prototype
  vi.spyOn(Broadcast.prototype, "ask").mockImplementationOnce(async function (
    this: Broadcast<unknown, unknown>,
    request,
  ) {
    // Another refresh asks first, but never finishes.
    expect(request).toHaveProperty("marks")
    await ask.call(this, request)
    return ask.call(this, request)
  })
  await session.run("REFRESH MATERIALIZED VIEW k.v")
  const { rows, warnings } = await session.run("SELECT * FROM k.v")
  expect([rows.length, warnings]).toEqual([90, []])
})
