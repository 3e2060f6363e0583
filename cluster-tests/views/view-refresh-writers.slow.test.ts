// Tests refreshes while rows are being written. Afterwards, every row that existed throughout must be in the view
// exactly once.
import { expect, test, vi } from "vitest"
import { JobThrottle } from "../../coordinator/views/state/job-throttle.ts"
import { ScrubWalk } from "../../coordinator/views/scrub/scrub-walk.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { operate, untilMembers } from "../simulated/members.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { BY_A, ViewSession } from "../simulated/view-session.ts"

const ROWS = 12
const BUSY_ROWS = 4
const ALL_ROWS = Array.from({ length: ROWS }, (_, p) => p)
const ON_DEMAND = "WITH refresh = 'on_demand'"
const ONE = { consistency: CONSISTENCY.one }

/** Moves the busy rows to other view keys until the returned function is called. */
function startWriters(session: ViewSession, random: SimulatedRandom): () => Promise<unknown> {
  const { cluster } = session
  let isStopped = false
  const write = async (p: number): Promise<void> => {
    for (let count = 0; !isStopped; count++) {
      // Some rows return to keys that they had before, and some pause for longer than a refresh takes.
      const a = p % 2 === 0 ? 10 + count : random.below(4)
      await session.send(`UPDATE k.t SET a = ${a} WHERE p = ${p}`, ONE, 1 + random.below(3))
      await cluster.simulation.clock.sleep(random.below(p < 2 ? 4 : 40))
    }
  }
  const writers = Promise.all(ALL_ROWS.slice(0, BUSY_ROWS).map(write))
  return () => {
    isStopped = true
    return cluster.wait(writers)
  }
}

async function expectEachRowOnce(session: ViewSession, view: string): Promise<void> {
  for (const node of [1, 2, 3]) {
    const rows = await session.rows(`SELECT * FROM k.${view}`, ONE, node)
    const where = `${view} on node ${node}`
    if (view === "counts")
      expect(
        rows.reduce((sum, { n }) => sum + Number(n), 0),
        where,
      ).toBe(ROWS)
    else
      expect(
        rows.map(({ p }) => Number(p)).toSorted((a, b) => a - b),
        where,
      ).toEqual(ALL_ROWS)
  }
}

forSeeds("a refresh during writes leaves each row in the view once", 3, async (seed) => {
  const random = new SimulatedRandom(`refresh writers ${seed}`)
  const sizes = drawSizes(seed, (["production", "small", "mixed"] as const)[seed % 3])
  const session = await ViewSession.start(ROWS, { seed, sizes }, 1 + random.below(3))
  await session.createView(ON_DEMAND)
  await session.run(`CREATE MATERIALIZED VIEW k.counts AS SELECT count(*) AS n FROM k.t GROUP BY a ${ON_DEMAND}`)
  await session.run(`CREATE MATERIALIZED VIEW k.nested AS SELECT p, a FROM k.v PRIMARY KEY (p, a) ${ON_DEMAND}`)
  const stop = startWriters(session, random)
  for (const view of ["v", "counts", "nested"]) {
    const refresh = `REFRESH MATERIALIZED VIEW k.${view}`
    const rounds = [[refresh], [refresh], [`${refresh} COMPLETE`, refresh], [`REPAIR MATERIALIZED VIEW k.${view}`]]
    for (const texts of rounds) {
      const jobs = await session.cluster.wait(Promise.all(texts.map((text) => session.send(text))))
      for (const { metadata, rows } of jobs) {
        expect(String(rows[0]?.[metadata!.columns.findIndex(({ name }) => name === "state")])).toBe("done")
      }
      await expectEachRowOnce(session, view)
    }
  }
  await stop()
  await session.run("REFRESH MATERIALIZED VIEW k.v")
  expect(await session.shown("v")).toEqual(await session.shown("t"))
})

test.each([
  ["its build", ON_DEMAND],
  ["its first refresh", `${ON_DEMAND} AND build = 'deferred'`],
  ["a scheduled refresh", "WITH refresh = {'every': '2s'}"],
])("a view has each busy row once after %s", async (what, options) => {
  const session = await ViewSession.start(ROWS)
  const { cluster } = session
  const stop = startWriters(session, new SimulatedRandom(what))
  await session.run(`${BY_A} ${options}`)
  await session.run(options.includes("deferred") ? "REFRESH MATERIALIZED VIEW k.v" : "WAIT FOR VIEW k.v")
  if (options.includes("every")) {
    const isRefreshed = (): boolean =>
      cluster.state.viewJobs?.jobs.some(({ kind, state }) => kind === "refresh" && state === "done") === true
    await cluster.simulation.run(isRefreshed, { maxMs: 10_000 })
  }
  await expectEachRowOnce(session, "v")
  await stop()
})

test("a view has each busy row once after a build during which ranges have moved", async () => {
  const session = await ViewSession.start(ROWS, { nodes: 4 }, 2)
  const { cluster } = session
  const { wait } = JobThrottle.prototype
  const moved = Promise.withResolvers<void>()
  const paused = vi.spyOn(JobThrottle.prototype, "wait").mockImplementation(function (this: JobThrottle, ...given) {
    return moved.promise.then(() => wait.apply(this, given))
  })
  await session.run(`${BY_A} ${ON_DEMAND}`)
  await operate(cluster, 4, "decommission")
  await untilMembers(cluster, 3)
  // Two repairs follow the range movement. Slow down the one that walks the view's entries, so that it finishes last.
  const { fromView } = ScrubWalk.prototype
  const slowed = vi.spyOn(ScrubWalk.prototype, "fromView").mockImplementation(function (this: ScrubWalk, ...given) {
    return cluster.simulation.clock.sleep(300).then(() => fromView.apply(this, given))
  })
  const stop = startWriters(session, new SimulatedRandom("moved"))
  moved.resolve()
  paused.mockRestore()
  await session.run("WAIT FOR VIEW k.v USING TIMEOUT 10s")
  slowed.mockRestore()
  await expectEachRowOnce(session, "v")
  await stop()
})

test("a refresh of a join during writes loses no row", async () => {
  const session = await ViewSession.start(ROWS)
  await session.run("CREATE TABLE k.names (a int PRIMARY KEY, name text)")
  await session.run(`CREATE MATERIALIZED VIEW k.v AS SELECT t.p, t.a, n.name FROM k.t AS t
    LEFT JOIN k.names AS n ON t.a = n.a PRIMARY KEY (t.a, t.p)`)
  const stop = startWriters(session, new SimulatedRandom("join"))
  await session.run("REFRESH MATERIALIZED VIEW k.v USING TIMEOUT 1s")
  await stop()
  await session.run("WAIT FOR VIEW k.v")
  await expectEachRowOnce(session, "v")
})

test.each([
  ["PRUNE MATERIALIZED VIEW k.v", ["1 9 1", "2 2 2", "3 8 3", "4 4 4"]],
  ["PRUNE MATERIALIZED VIEW k.v WHERE a = 1", ["0 0 0", "1 9 1", "2 2 2", "3 3 3", "4 4 4"]],
  ["PRUNE MATERIALIZED VIEW k.v WHERE p = 3", ["0 0 0", "1 1 1", "2 2 2", "3 8 3", "4 4 4"]],
  ["REPAIR MATERIALIZED VIEW k.v WHERE a IN (1, 2)", ["0 0 0", "1 9 1", "2 2 20", "3 3 3", "4 4 4"]],
  ["REPAIR MATERIALIZED VIEW k.v WHERE a = 8", ["0 0 0", "1 1 1", "2 2 2", "3 8 3", "4 4 4"]],
])("%s leaves a row whose view key changed at exactly one key", async (statement, expected) => {
  const session = await ViewSession.start(5)
  await session.createView(ON_DEMAND)
  // Leave a retraction of row 2 at view key 7.
  for (const a of [7, 2]) {
    await session.run(`UPDATE k.t SET a = ${a} WHERE p = 2`)
    await session.run("REFRESH MATERIALIZED VIEW k.v")
  }
  await session.run("DELETE FROM k.t WHERE p = 0")
  await session.run("UPDATE k.t SET a = 9 WHERE p = 1")
  await session.run("UPDATE k.t SET b = 20 WHERE p = 2")
  await session.run("UPDATE k.t SET a = 8 WHERE p = 3")
  await session.run("INSERT INTO k.t (p, a, b) VALUES (5, 5, 5)")
  expect(await session.one(statement)).toMatchObject({ state: "done" })
  for (const node of [1, 2, 3]) expect(await session.shown("v", ONE, node)).toEqual(expected)
})
