import { expect, test } from "vitest"
import { pass } from "../simulated/purging.ts"
import { int, startScaled } from "./scaled-cluster.ts"

test("the index of rows that are overwritten every day stops growing", async () => {
  const { cluster, cql, prepare, many, nodetool } = await startScaled(1, 1 << 20)
  await cql("CREATE TABLE ks.t (k int PRIMARY KEY, v int)")
  await cql("CREATE INDEX ON ks.t (v)")
  const insert = await prepare("INSERT INTO ks.t (k, v) VALUES (?, ?)")
  const entries = []
  for (let day = 0; day < 60; day++) {
    await many(100, (k) => insert(int(k), int(100 * day + k)))
    await nodetool("flush")
    await pass(cluster, 86_400)
    entries.push(cluster.node(1).store.stats(cluster.table("ks", "t").indexes[0].table.id).diskRows)
  }
  expect(Math.max(...entries.slice(30)), entries.join()).toBeLessThanOrEqual(Math.max(...entries.slice(0, 30)))
})
