import { expect, test, vi } from "vitest"
import { IndexSweeper } from "../../coordinator/indexes/index-sweeper.ts"
import { testSchema } from "../../coordinator/testing.ts"
import { SimulatedCluster } from "../../simulation/cluster.ts"
import { TurnCounts } from "./turn-counts.ts"

test("a sweep reads few rows in a turn when their collections are large, and deletes what is gone", async () => {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, schema: testSchema(1) })
  const elements = Array.from({ length: 400 }, (_, index) => index).join()
  for (const statement of [
    "CREATE TABLE ks.sets (k int PRIMARY KEY, s set<int>)", "CREATE INDEX ON ks.sets (s)", `INSERT INTO ks.sets (k, s) VALUES (1, {${elements}})`,
    "UPDATE ks.sets SET s = s - {7, 399} WHERE k = 1",
  ]) await cluster.wait(cluster.client(1).query(statement))
  await cluster.sleep(5000)
  const { store, metadata, process: { clock } } = cluster.node(1)
  const read = store.read.bind(store)
  const reads = new TurnCounts(clock)
  vi.spyOn(store, "read").mockImplementation((...words) => {
    reads.count()
    return read(...words)
  })
  expect(await cluster.wait(new IndexSweeper({ store: () => store, metadata, clock, log: expect.unreachable, minGrowthBytes: 0 }).sweep())).toBe(2)
  expect(reads.most).toBeLessThanOrEqual(11)
})
