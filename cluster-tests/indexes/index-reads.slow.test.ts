// Tests index queries at QUORUM on replicas that each miss some writes. The results must match the rows after all
// replicas' versions are merged. The oracle is a second table without indexes, which gets the same writes at ALL and is
// queried with ALLOW FILTERING.
//
// Writes to the indexed table bypass the coordinator and reach two of three replicas, so that no hint or repair fills
// the gap. Indexes are created before, between and after the writes, and nodes are flushed, killed and restarted.
import { expect, test } from "vitest"
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { built, everyPage, refuseScans, restartOne, sweep, writeToTwo } from "../simulated/index-cluster.ts"
import { forSeeds } from "../simulated/seeds.ts"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"

const COLUMNS = "(k int, c int, s int STATIC, v int, w text, l set<int>, m map<int, int>, PRIMARY KEY (k, c))"
const INDEXES = ["v", "w", "s", "c", "l", "entries(m)", "keys(m)"]
const QUERIES = [
  "v = 3",
  "v > 3",
  "v >= 2 AND v < 5",
  "w = 'b'",
  "s = 2",
  "s > 1",
  "c = 4",
  "c > 5",
  "l CONTAINS 2",
  "l CONTAINS 1 AND l CONTAINS 2",
  "m[1] = 2",
  "m CONTAINS KEY 3",
  "v = 3 AND w = 'b'",
  "v > 1 AND s = 2",
  "k = 1 AND v = 3",
  "k = 2 AND v > 2",
  "w = 'a' AND c > 3",
  "v = 1 AND l CONTAINS 1",
]

forSeeds("index reads at QUORUM match the merged rows", 3, async (seed) => {
  const cluster = await SimulatedCluster.start({
    seed,
    nodes: 3,
    schema: { keyspaces: [], nextTableId: 1000 },
    sizes: drawSizes(seed, "mixed"),
  })
  const random = cluster.simulation.random.child("statements")
  const below = (bound: number): number => random.below(bound)
  const query = (text: string, consistency: Consistency = CONSISTENCY.quorum): Promise<string[]> =>
    everyPage(cluster, 1 + below(3), text, consistency, below(2) === 0 ? 0 : 1 + below(5))
  await query("CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  // Disable read repair, so that the replicas stay different.
  await query(`CREATE TABLE app.t ${COLUMNS} WITH read_repair = 'NONE'`)
  await query(`CREATE TABLE app.u ${COLUMNS}`)
  const waiting = [...INDEXES]
  for (let step = 0; step < 160; step++) {
    if (step % 20 === 0 && waiting.length > 0)
      await query(`CREATE CUSTOM INDEX ON app.t (${waiting.splice(below(waiting.length), 1)[0] ?? ""}) USING 'sai'`)
    const timestamp = 1000 + step - below(10)
    const statement = randomWrite(below, timestamp)
    await query(statement.replaceAll("TABLE", "app.u"), CONSISTENCY.all)
    await writeToTwo(cluster, statement.replaceAll("TABLE", "app.t"), below(3))
    if (below(12) === 0) await cluster.wait(cluster.node(1 + below(3)).store.flush())
    if (below(40) === 0) await restartOne(cluster, 1 + below(3))
    if (step < 100 || step % 10 !== 0) continue
    const where = QUERIES[below(QUERIES.length)] as string
    const expected = await query(`SELECT k, c, s, v, w, l, m FROM app.u WHERE ${where} ALLOW FILTERING`)
    expect(await query(`SELECT k, c, s, v, w, l, m FROM app.t WHERE ${where} ALLOW FILTERING`), where).toEqual(expected)
  }
  await built(cluster, INDEXES.length)
  await compareAll(query, QUERIES, [CONSISTENCY.quorum])
  refuseScans(cluster)
  await sweep(cluster, below)
  await compareAll(query, QUERIES, [CONSISTENCY.quorum, CONSISTENCY.all])
})

test("a page does not end inside a partition before that partition's first live row", async () => {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 3, schema: { keyspaces: [], nextTableId: 1000 } })
  const run = (text: string): Promise<string[]> => everyPage(cluster, 1, text, CONSISTENCY.all, 0)
  await run("CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await run(`CREATE TABLE app.t ${COLUMNS}`)
  await run("CREATE CUSTOM INDEX ON app.t (c) USING 'sai'")
  await built(cluster, 1)
  // Stale entries lead to partitions that have only a static row, and precede the one live row of the others.
  for (let k = 0; k < 12; k++) {
    for (let c = 0; c < 5; c++) await run(`INSERT INTO app.t (k, c, s, v) VALUES (${k}, ${c}, 0, 1)`)
    await run(`DELETE FROM app.t WHERE k = ${k} AND c < ${k % 2 === 0 ? 4 : 5}`)
  }
  for (const where of ["c >= 0", "c > 1"]) {
    for (const level of [CONSISTENCY.one, CONSISTENCY.quorum]) {
      for (const pageSize of [1, 2, 3])
        expect(await everyPage(cluster, 1, `SELECT k FROM app.t WHERE ${where}`, level, pageSize)).toHaveLength(6)
    }
  }
})

forSeeds("index reads work when each node owns part of the ring", 1, async (seed) => {
  const cluster = await SimulatedCluster.start({
    seed,
    nodes: 5,
    schema: { keyspaces: [], nextTableId: 1000 },
    sizes: drawSizes(seed, "mixed"),
  })
  const random = cluster.simulation.random.child("statements")
  const below = (bound: number): number => random.below(bound)
  const query = (text: string, consistency: Consistency): Promise<string[]> =>
    everyPage(cluster, 1 + below(5), text, consistency, below(3) === 0 ? 0 : 1 + below(20))
  await query(
    "CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
    CONSISTENCY.one,
  )
  await query(`CREATE TABLE app.t ${COLUMNS}`, CONSISTENCY.one)
  await query(`CREATE TABLE app.u ${COLUMNS}`, CONSISTENCY.one)
  const waiting = [...INDEXES]
  for (let step = 0; step < 120; step++) {
    if (step % 10 === 0 && waiting.length > 0)
      await query(`CREATE CUSTOM INDEX ON app.t (${waiting.pop() ?? ""}) USING 'sai'`, CONSISTENCY.one)
    const statement = randomWrite(below, 1000 + step)
      .replace(/k = \d/, `k = ${below(100)}`)
      .replace(/VALUES \(\d/, `VALUES (${below(100)}`)
    for (const table of ["app.t", "app.u"]) await query(statement.replaceAll("TABLE", table), CONSISTENCY.all)
    if (below(20) === 0) await cluster.wait(cluster.node(1 + below(5)).store.flush())
  }
  await built(cluster, INDEXES.length)
  const queries = [...QUERIES, "v >= 0 AND token(k) > 0", "v = 3 AND token(k) <= 1000000000000000000"]
  await compareAll(query, queries, [CONSISTENCY.quorum])
  refuseScans(cluster)
  await compareAll(query, queries, [CONSISTENCY.one, CONSISTENCY.quorum])
})

/**
 * Checks that each query returns the same rows from the indexed table, at every given level, as from the table without
 * indexes.
 */
async function compareAll(
  query: (text: string, consistency: Consistency) => Promise<string[]>,
  queries: string[],
  levels: Consistency[],
): Promise<void> {
  const select = (table: string, where: string): string =>
    `SELECT k, c, s, v, w, l, m FROM ${table} WHERE ${where} ALLOW FILTERING`
  for (const where of queries) {
    const expected = await query(select("app.u", where), CONSISTENCY.quorum)
    for (const level of levels) expect(await query(select("app.t", where), level), where).toEqual(expected)
  }
}

function randomWrite(below: (bound: number) => number, timestamp: number): string {
  const key = `k = ${below(4)} AND c = ${below(8)}`
  const set = (what: string): string => `UPDATE TABLE USING TIMESTAMP ${timestamp} SET ${what} WHERE ${key}`
  switch (below(12)) {
    case 0:
      return `DELETE FROM TABLE USING TIMESTAMP ${timestamp} WHERE ${key}`
    case 1:
      return `DELETE FROM TABLE USING TIMESTAMP ${timestamp} WHERE k = ${below(4)} AND c > ${below(8)}`
    case 2:
      return `DELETE v FROM TABLE USING TIMESTAMP ${timestamp} WHERE ${key}`
    case 3:
      return `UPDATE TABLE USING TIMESTAMP ${timestamp} SET s = ${below(4)} WHERE k = ${below(4)}`
    case 4:
      return set(`l = l + {${below(4)}}`)
    case 5:
      return set(`l = l - {${below(4)}}`)
    case 6:
      return set(`m[${below(4)}] = ${below(4)}`)
    case 7:
      return set(`w = '${"abc"[below(3)] ?? ""}'`)
    case 8:
      return `INSERT INTO TABLE (k, c, v, w, l) VALUES (${below(4)}, ${below(8)}, ${below(7)}, '${"abc"[below(3)] ?? ""}', {${below(4)}, ${below(4)}}) USING TIMESTAMP ${timestamp}`
    default:
      return set(`v = ${below(7)}`)
  }
}
