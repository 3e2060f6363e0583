import { expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { Session } from "../sql-views/harness/session.ts"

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
