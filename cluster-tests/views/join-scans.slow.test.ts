// Tests scans of join views, which read the right side ahead by token range, against a nested loop over the base rows.
import { expect, test, vi } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { intRows, sorted } from "../simulated/int-queries.ts"
import { pick } from "../simulated/random-views.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { ViewSession } from "../simulated/view-session.ts"

test("a LEFT JOIN reads again between long runs of rows that fail ON, so that other requests can run", async () => {
  const session = await ViewSession.start(0)
  await session.run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT x.a, x.p, y.p AS q FROM k.t x LEFT JOIN k.t y ON x.a = y.a AND y.p > x.p + 147",
  )
  for (let p = 0; p < 150; p++) await session.run(`INSERT INTO k.t (p, a) VALUES (${p}, 1)`)
  await session.run("WAIT FOR VIEW k.v")
  const { cluster } = session
  const read = vi.spyOn(cluster.node(1).store, "read")
  const query = "SELECT CAST(count(*) AS int) AS n, sum(q) AS total FROM k.v WHERE a = 1"
  expect(await intRows(cluster, query, { node: 1, consistency: CONSISTENCY.all })).toEqual([{ n: 151, total: 446 }])
  expect(read.mock.calls.filter(([{ table }]) => table.name === "v$right").length).toBeGreaterThan(4)
})

test("the groups of a join use cached aggregates", async () => {
  const session = await ViewSession.start(40)
  await session.run(
    "CREATE MATERIALIZED VIEW k.v AS SELECT y.p, sum(x.b) AS total FROM k.t x JOIN k.t y ON x.a = y.p GROUP BY y.p",
  )
  await session.run("WAIT FOR VIEW k.v")
  const { cluster } = session
  const served = vi.spyOn(cluster.node(2).parts.coordinator.aggregateCache, "read")
  const expected = [0, 1, 2, 3, 4].map((p) => ({ p, total: 140 + 8 * p }))
  const options = { node: 1, consistency: CONSISTENCY.all, pageSize: 2 }
  expect(sorted(await intRows(cluster, "SELECT * FROM k.v", options))).toEqual(sorted(expected))
  expect(await session.one("SELECT * FROM k.v WHERE p = 3")).toEqual(expected[3])
  expect(served).toHaveBeenCalled()
})

forSeeds("a scan of a join is exact at QUORUM while one replica is stale", { all: 3, sample: [1, 2] }, async (seed) => {
  const limits = { joinCommandRows: 4 + (seed % 9), joinCommandBytes: seed % 2 === 0 ? 400 : 1 << 20 }
  const sizes = { ...drawSizes(seed, "mixed"), ...limits, selectCommandRows: 50 }
  const session = await ViewSession.start(0, { seed, sizes })
  const { cluster } = session
  const random = cluster.simulation.random.child("statements")
  const join = "k.t x JOIN k.t y ON x.a = y.b PRIMARY KEY (x.a, x.p, q)"
  await session.run(`CREATE MATERIALIZED VIEW k.v AS SELECT y.p AS q FROM ${join}`)
  await session.run("WAIT FOR VIEW k.v")
  const model = new Map<number, { p: number; a: number; b: number }>()
  const write = async (count: number): Promise<void> => {
    for (let left = count; left > 0; left--) {
      const [p, a, b] = [random.below(40), random.below(20), random.below(20)]
      model.set(p, { p, a, b })
      await session.run(`INSERT INTO k.t (p, a, b) VALUES (${p}, ${a}, ${b})`, { consistency: CONSISTENCY.quorum })
    }
    await cluster.sleep(3000)
  }
  await write(50)
  // Node 3 gets neither the later writes, nor their hints, nor their view updates.
  const dropped: number[] = [VERB.write, VERB.hint, VERB.view]
  for (const { parts } of cluster.running) {
    const send = parts.network.send.bind(parts.network)
    parts.network.send = (to, lane, bytes) => (to === 3 && dropped.includes(bytes[0]!)) || send(to, lane, bytes)
  }
  await write(20)

  const rows = [...model.values()]
  const expected = sorted(rows.flatMap(({ a, p }) => rows.filter(({ b }) => b === a).map((y) => ({ a, p, q: y.p }))))
  const scan = async (consistency: Consistency, pageSize: number): Promise<unknown> =>
    sorted(await intRows(cluster, "SELECT a, p, q FROM k.v", { node: 3, consistency, pageSize }))
  expect(await scan(CONSISTENCY.one, 100)).not.toEqual(expected)
  const read = vi.spyOn(cluster.node(3).store, "read")
  for (const pageSize of [100, pick(random, [2, 3, 7])])
    expect(await scan(CONSISTENCY.quorum, pageSize)).toEqual(expected)
  const right = cluster.table("k", "v").view?.join?.right
  expect(read.mock.calls.some(([{ table, target }]) => table.id === right && target.kind === "range")).toBe(true)
})
