// Under the semantics 'sql', a reader on any node learns of each lasting difference from the query.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import type { SchemaDescriptor } from "../../data/schema/schema.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { FULL_RANGE } from "../../data/ring/token.ts"

const ONE = { consistency: CONSISTENCY.one }
const QUIET = { warned: () => undefined, onError: () => undefined }
const SUMS = "SELECT a, sum(b) AS n FROM k.t GROUP BY a"

async function withView(query: string, ...before: string[]): Promise<ViewSession> {
  const session = await ViewSession.start(5, QUIET)
  for (const text of before) await session.run(text)
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query} WITH semantics = 'sql'`)
  await session.run("WAIT FOR VIEW k.v")
  return session
}

async function expectWarnings(session: ViewSession, afterMs: number, ...patterns: RegExp[]): Promise<void> {
  await session.cluster.sleep(afterMs)
  for (const { node } of session.cluster.running) {
    const { warnings } = await session.run("SELECT * FROM k.v", ONE, node)
    expect(warnings).toEqual(patterns.map((pattern) => expect.stringMatching(pattern)))
  }
}

async function expectRecovery(session: ViewSession): Promise<void> {
  await session.run("WAIT FOR VIEW k.v USING TIMEOUT 5m")
  await expectWarnings(session, 6000)
}

test("a stage without a quorum, but not a replica that is down", async () => {
  const session = await withView(`${SUMS} ORDER BY n LIMIT 3`)
  for (const node of [3, 2]) {
    session.cluster.kill(node)
    await session.run(`UPDATE k.t SET b = ${node} WHERE p = 1`, ONE)
    await expectWarnings(session, 90_000, ...(node === 3 ? [] : [/10.0.0.1 cannot update a stage \(Cannot achieve/]))
  }
  for (const node of [2, 3]) await session.cluster.restart(node)
  await expectRecovery(session)
})

test("a stage whose input is damaged on every replica", async () => {
  const query = "SELECT u.c, sum(t.b) AS n FROM k.t JOIN k.u ON t.a = u.a GROUP BY u.c"
  const session = await withView(query, "CREATE TABLE k.u (a int PRIMARY KEY, c int)")
  const { cluster } = session
  for (const { store } of cluster.running) store.damage!.mark(cluster.table("k", "u").id, "log", [FULL_RANGE])
  await session.run("UPDATE k.t SET b = 9 WHERE p = 1")
  await expectWarnings(session, 80_000, /cannot update a stage \(its data is damaged/)
})

test("known gaps that cannot be repaired", async () => {
  const session = await withView(SUMS)
  const { cluster } = session
  cluster.kill(3)
  await cluster.wait(cluster.node(2).views.dirty.mark(cluster.table("k", "v").id, 1n))
  await expectWarnings(session, 30_000)
  await expectWarnings(session, 40_000, /k.v may differ from its query: 10.0.0.2 has known gaps/)
  await cluster.restart(3)
  await expectRecovery(session)
})

test("updates that are rejected because their sender's clock is behind", async () => {
  const session = await withView(SUMS)
  const { clock } = session.cluster.node(3).process
  clock.skewMicros -= 300e6
  await session.run("UPDATE k.t SET b = 9 WHERE p = 1")
  await expectWarnings(session, 80_000, /10.0.0.3 has overdue updates for 10.0.0.[12]/)
  clock.skewMicros += 300e6
  await expectRecovery(session)
})

test("an overflow that a stage of release 0.4.0 cannot store, while its scans continue", async () => {
  const query = "SELECT p, max(at) + 1d AS due FROM k.e GROUP BY p ORDER BY due LIMIT 50"
  const original = await withView(query, "CREATE TABLE k.e (p int PRIMARY KEY, at timestamp)")
  const { schemaDescriptor } = original.cluster.node(1).metadata.current()
  const text = JSON.stringify(schemaDescriptor, (field, value: unknown) => (field === "isRevised" ? undefined : value))
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 3,
    ...QUIET,
    configure: () => ({ hasViewExtensions: true }),
  })
  await cluster.wait(cluster.startSchema(JSON.parse(text) as SchemaDescriptor))
  const session = new ViewSession(cluster)
  await session.run("WAIT FOR VIEW k.v")
  await session.run(`INSERT INTO k.e (p, at) VALUES (0, ${2n ** 63n - 2n})`)
  for (let p = 1; p <= 20; p++) await session.run(`INSERT INTO k.e (p, at) VALUES (${p}, 0) USING TTL 100`)
  const storedAfter = async (ms: number): Promise<unknown[]> => {
    await cluster.sleep(ms)
    for (const { node } of cluster.running)
      await expect(session.run("SELECT p FROM k.v", ONE, node)).rejects.toThrow(/differs from its query.*a stage/)
    using _unreported = vi.spyOn(cluster.node(1).parts.viewStalls, "of").mockReturnValue(null)
    return await session.rows("SELECT p FROM k.v")
  }
  expect(await storedAfter(40_000)).toHaveLength(20)
  // After a crash, only a scan sets the timers of the expiries again.
  for (const node of [1, 2, 3]) cluster.kill(node)
  await cluster.wait(Promise.all([1, 2, 3].map((node) => cluster.startNode(node))))
  expect(await storedAfter(90_000)).toEqual([])
  await session.run("DELETE FROM k.e WHERE p = 0")
  await expectRecovery(session)
})

test.for<[string, number, ...RegExp[]]>([
  ["SELECT p FROM k.x JOIN k.y ON x.d = y.id", 1],
  ["SELECT p, count(*) FROM k.x JOIN k.y ON x.d = y.id GROUP BY p", 1],
  ["SELECT p FROM k.x JOIN k.y ON x.d = y.id + 0", 1],
  ["SELECT * FROM k.x WHERE p IS NOT NULL AND d IS NOT NULL AND e IS NOT NULL PRIMARY KEY (d, p)", 0],
])("%s", async ([query, rows, ...warnings]) => {
  const session = await withView(
    query,
    "CREATE TABLE k.x (p int PRIMARY KEY, d decimal, e int)",
    "CREATE TABLE k.y (id decimal PRIMARY KEY)",
    "INSERT INTO k.x (p, d) VALUES (1, 1.5)",
    "INSERT INTO k.y (id) VALUES (1.50)",
  )
  expect(await session.rows("SELECT * FROM k.v")).toHaveLength(rows)
  await expectWarnings(session, 0, ...warnings)
})
