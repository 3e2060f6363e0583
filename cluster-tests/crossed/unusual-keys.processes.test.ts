// The console and nodetool with the values and names that the rows of kinds.ts lack.
import { afterAll, beforeAll, expect, test } from "vitest"
import type { FoundKey } from "../../cli/local/console/find-replicas.ts"
import type { ReplicasResponse } from "../../cli/local/console/query-responses.ts"
import { CrossedCluster } from "./crossed-cluster.ts"

let cluster: CrossedCluster

beforeAll(async () => {
  cluster = await CrossedCluster.start("source")
  await cluster.shell(`
    CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2};
    USE ks;
    CREATE TABLE t (id int PRIMARY KEY, s text, d decimal);
    CREATE MATERIALIZED VIEW by_s AS SELECT s, count(*) FROM t GROUP BY s;
    CREATE MATERIALIZED VIEW by_d AS SELECT d, count(*) FROM t GROUP BY d;
    INSERT INTO t (id, s, d) VALUES (1, 'true:story', 1.50);
    INSERT INTO t (id, s) VALUES (2, 'null');
    WAIT FOR VIEW by_s;
    WAIT FOR VIEW by_d`)
})
afterAll(() => cluster?.[Symbol.asyncDispose]())

async function find(table: string, key: string): Promise<FoundKey[]> {
  return (await cluster.post<{ copies: FoundKey[] }>("/cluster/console/copies", { table: `ks.${table}`, key })).copies
}

test.for([
  ["by_s", "true:story", "true:story", "1"],
  ["by_s", "null", "null", "2"],
  ["by_d", "1.50", "1.50", "1"],
  ["by_d", "null", "null", "2"],
  ["by_d", "[ false , 1.5]", "false:1.5", "1"],
  ["by_d", "[true,null]", "true:@", "2"],
] as const)("a row of %s is found as %s, and in nodetool as %s", async ([table, typed, key, id]) => {
  const { place } = (await find("t", id)).find((copy) => copy.table === `ks.${table}`)!
  expect(await find(table, typed)).toMatchObject([{ place }])
  const query = new URLSearchParams({ keyspace: "ks", table, key })
  const { token } = await cluster.post<{ token: string }>(`/operations/getendpoints?${query}`)
  expect(Number(token) / 2 ** 64 + 0.5).toBeCloseTo(place, 8)
})

test("a deleted row reaches no view", async () => {
  await cluster.shell(`
    USE ks;
    CREATE TABLE wide (id int, c int, PRIMARY KEY (id, c));
    CREATE MATERIALIZED VIEW by_c AS SELECT * FROM wide WHERE id IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, id);
    DELETE FROM wide WHERE id = 1 AND c IN (1, 2, 3);
    INSERT INTO wide (id, c) VALUES (1, 4)`)
  expect((await find("wide", "1")).map(({ table, key }) => `${table} ${key}`)).toEqual(["ks.wide 1", "ks.by_c 4"])
})

test("an alias keeps its dollar sign", async () => {
  await cluster.shell(`
    CREATE MATERIALIZED VIEW ks.priced AS SELECT id, d AS "us$" FROM ks.t WHERE d IS NOT NULL
      PRIMARY KEY ("us$", id)`)
  const lookup = { keyspace: "ks", table: "t", key: ["1"] }
  const { groups } = await cluster.post<ReplicasResponse>("/cluster/console/replicas", lookup)
  expect(groups.find(({ table }) => table === "ks.priced")?.key).toBe("us$ = 1.5, id = 1")
})
