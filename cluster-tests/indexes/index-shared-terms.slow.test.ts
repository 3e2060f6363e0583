// Several cells of a row can produce the same index entry. These tests check that the expiry or deletion of one cell
// does not hide the others.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { built, everyPage, sweep, writeToTwo } from "../simulated/index-cluster.ts"

const ROW = "WHERE k = 1 AND j = 1 AND c = 7"

async function indexed(
  column: string,
): Promise<{ cluster: SimulatedCluster; query: (text: string) => Promise<string[]> }> {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 3, schema: { keyspaces: [], nextTableId: 1000 } })
  const query = (text: string): Promise<string[]> => everyPage(cluster, 1, text, CONSISTENCY.all, 0)
  await query("CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await query("CREATE TABLE app.t (k int, j int, c int, l list<int>, m map<int, int>, PRIMARY KEY ((k, j), c))")
  await query(`CREATE INDEX ON app.t (${column})`)
  await built(cluster, 1)
  return { cluster, query }
}

test.each([
  ["l", "l += [5]", "l += [5]"],
  ["m", "m[1] = 5", "m[2] = 5"],
])("%s: a value is still found after a later, equal value has expired", async (column, lasting, expiring) => {
  const { cluster, query } = await indexed(column)
  await query(`UPDATE app.t SET ${lasting} ${ROW}`)
  await query(`UPDATE app.t USING TTL 1 SET ${expiring} ${ROW}`)
  await cluster.sleep(3000)
  expect(await query(`SELECT c FROM app.t WHERE ${column} CONTAINS 5`)).toHaveLength(1)
})

test.each([
  ["c", "c = 7"],
  ["j", "j = 1"],
  ["m", "m CONTAINS 5"],
])("%s: a write with an older timestamp that arrives after an index sweep is found", async (column, where) => {
  const { cluster, query } = await indexed(column)
  // Advance the commit log of the node that will miss the older write beyond the others', so that its deletion of the
  // index entry is the latest.
  for (let row = 0; row < 20; row++)
    await writeToTwo(cluster, `DELETE FROM app.t USING TIMESTAMP 1 WHERE k = 2 AND j = 2 AND c = ${row}`, row % 2)
  await query(`UPDATE app.t USING TIMESTAMP 20 SET m[1] = 5 ${ROW}`)
  await query(`DELETE m[1] FROM app.t USING TIMESTAMP 30 ${ROW}`)
  await sweep(cluster, () => 1)
  await writeToTwo(cluster, `UPDATE app.t USING TIMESTAMP 10 SET m[2] = 5 ${ROW}`, 2)
  expect(await query(`SELECT c FROM app.t WHERE ${where}`)).toHaveLength(1)
})
