import { expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { Session } from "../sql-views/harness/session.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { CONSISTENCY } from "../../cql/errors.ts"

const GROUPS = "SELECT g, sum(x) AS total FROM t GROUP BY g"
const VIEWS = [
  GROUPS,
  `${GROUPS} HAVING sum(x) > 0`,
  `${GROUPS} WITH aggregation = 'totals'`,
  `${GROUPS} ORDER BY total DESC LIMIT 1`,
  `${GROUPS} ORDER BY total DESC LIMIT 1 WITH aggregation = 'totals'`,
  "SELECT sum(DISTINCT x) FROM t",
  "SELECT id, sum(x) OVER (ORDER BY id) AS total FROM t",
  "SELECT b.x, sum(a.x) AS total FROM t a JOIN t b ON a.g = b.id GROUP BY b.x",
]

test("reads on every node warn for as long as a view's sum wraps around", async () => {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 2, configure: () => ({ hasViewExtensions: true }) })
  const session = new Session(cluster)
  const reads = [...VIEWS.map((_, at) => `SELECT * FROM v${at}`), `PREVIEW ${VIEWS[3]}`]
  await cluster.wait(
    session.run([
      "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
      "CREATE TABLE t (id int PRIMARY KEY, g int, x int)",
      "INSERT INTO t (id, g, x) VALUES (1, 1, 2147483646)",
      ...VIEWS.map((query, at) => `CREATE MATERIALIZED VIEW v${at} AS ${query}`),
    ]),
  )
  for (const x of [1, 2, 1]) {
    await cluster.wait(session.run([`INSERT INTO t (id, g, x) VALUES (2, 1, ${x})`, "WAIT FOR VIEWS"]))
    // Stages report to the other nodes every five seconds.
    await cluster.wait(session.sleep(11_000))
    for (const node of session.nodes) {
      for (const read of reads) {
        const { warnings } = await cluster.wait(session.send(read, { node }))
        expect.soft(String(warnings).includes("has wrapped around"), `${read} with ${x}`).toBe(x === 2)
      }
    }
  }
})

const RANKED = "CREATE MATERIALIZED VIEW k.v AS SELECT a, sum(b) AS n FROM k.t GROUP BY a ORDER BY n LIMIT 1"

async function wrap(session: ViewSession, group: number): Promise<void> {
  for (const p of [group, -group]) await session.run(`UPDATE k.t SET a = ${group}, b = 2147483647 WHERE p = ${p}`)
  await session.run("WAIT FOR VIEW k.v")
}

async function warningsAfter(session: ViewSession, delayMs: number): Promise<string> {
  await session.cluster.sleep(delayMs)
  return String((await session.run("SELECT * FROM k.v", { consistency: CONSISTENCY.one })).warnings)
}

test("the warning lasts until the last of many sums is right", async () => {
  const session = await ViewSession.start(1, { nodes: 1 }, 1)
  for (const text of [RANKED, "WAIT FOR VIEW k.v"]) await session.run(text)
  for (let group = 1; group <= 70; group++) await wrap(session, group)
  for (let p = 1; p <= 70; p++) if (p !== 65) await session.run(`DELETE FROM k.t WHERE p = ${p}`)
  expect(await warningsAfter(session, 11_000)).toMatch("wrapped around")
  await session.run("DELETE FROM k.t WHERE p = 65")
  expect(await warningsAfter(session, 11_000)).not.toMatch("wrapped around")
})

test("a wrapped sum and a stall are both reported", async () => {
  const session = await ViewSession.start(1, { warned: () => undefined, onError: () => undefined })
  const { cluster } = session
  await session.run(RANKED)
  await wrap(session, 1)
  cluster.kill(3)
  await cluster.wait(cluster.node(2).views.dirty.mark(cluster.table("k", "v").id, 1n))
  expect(await warningsAfter(session, 70_000)).toMatch(/may differ from its query.*wrapped around/)
})
