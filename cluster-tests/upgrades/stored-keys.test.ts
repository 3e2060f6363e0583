// Tests the keys of stored tables and views that lack the flags `longKeys` and `keepsVectors`.
import { beforeAll, expect, test } from "vitest"
import { withEditedTables } from "../../data/schema/schema-changes.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientResult } from "../../simulation/cluster/simulated-client.ts"

let cluster: SimulatedCluster
const ask = (text: string): Promise<ClientResult> => cluster.wait(cluster.client(1).query(text))

beforeAll(async () => {
  cluster = await SimulatedCluster.start({ seed: 1, nodes: 1 })
  await ask("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
})

/** Removes both flags from the table or view. */
async function removeFlags(name: string): Promise<void> {
  const { metadata } = cluster.node(1)
  const { schemaDescriptor, schemaEpoch } = metadata.current()
  const schema = withEditedTables(schemaDescriptor, [cluster.table("ks", name).descriptor], (table) =>
    JSON.parse(
      JSON.stringify(table, (key, value) => (key === "longKeys" || key === "keepsVectors" ? undefined : value)),
    ),
  )
  await cluster.wait(metadata.propose({ kind: "schema", expected: schemaEpoch, schema }))
}

test("a view without longKeys keeps its lower limit on the size of keys", async () => {
  await ask("CREATE TABLE ks.base (k int PRIMARY KEY, v text)")
  await ask(`CREATE MATERIALIZED VIEW ks.v AS SELECT * FROM ks.base
    WHERE k IS NOT NULL AND v IS NOT NULL PRIMARY KEY (k, v)`)
  await removeFlags("v")
  await ask("ALTER TABLE ks.base ADD n int")
  const insert = `INSERT INTO ks.base (k, v) VALUES (1, '${"x".repeat(65_532)}')`
  await expect(ask(insert)).rejects.toThrow("of 65536 is longer")
})

/** Encodes a value of type `vector<set<int>, 1>`, with the set's two elements in the given order. */
function vectorOf(first: number, second: number): Buffer {
  const set = Buffer.alloc(20)
  for (const [index, value] of [2, 4, first, 4, second].entries()) set.writeInt32BE(value, 4 * index)
  return Buffer.concat([Buffer.from([set.length]), set])
}

test("sets inside vectors stay as bound, except in tables without keepsVectors", async () => {
  const descending = vectorOf(9, 3)
  const bound = (text: string): Promise<ClientResult> =>
    cluster.wait(cluster.client(1).query(text, { values: [...text.matchAll(/\?/g)].map(() => descending) }))
  const type = "vector<set<int>, 1>"
  const fill = async (table: string): Promise<void> => {
    await ask(`CREATE TABLE ks.${table} (k ${type}, c ${type}, v ${type}, PRIMARY KEY (k, c))`)
    if (table === "old") await removeFlags(table)
    await bound(`INSERT INTO ks.${table} (k, c, v) VALUES (?, ?, ?)`)
  }
  await fill("old")
  await fill("new")
  for (const [table, stored] of [
    ["old", vectorOf(3, 9)],
    ["new", descending],
  ] as const) {
    await ask(`ALTER TABLE ks.${table} ADD n int`)
    await ask(`CREATE MATERIALIZED VIEW ks.${table}_v AS SELECT k, c, v FROM ks.${table}
      WHERE k IS NOT NULL AND c IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k, c)`)
    await bound(`UPDATE ks.${table} SET v = ? WHERE k = ? AND c = ? IF v = ?`)
    await ask(`WAIT FOR VIEW ks.${table}_v`)
    for (const source of [table, `${table} WHERE k = ? AND c = ?`, `${table}_v WHERE v = ?`]) {
      expect((await bound(`SELECT k, c, v FROM ks.${source}`)).rows, source).toEqual([[stored, stored, stored]])
    }
  }
})
