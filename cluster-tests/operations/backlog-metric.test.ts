import { expect, test } from "vitest"
import { tableFamilies } from "../../node/metrics/table-metrics.ts"
import { ViewSession } from "../simulated/view-session.ts"

test("a table's compaction backlog includes that of its index", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  const { executor, local, metadata, store, system } = session.cluster.node(1).parts
  await session.run("CREATE INDEX ON k.t (a)")
  await session.cluster.sleep(5000)
  const table = metadata.current().schema.keyspaces.get("k").tables.get("t")
  const activity = { local, requests: () => executor.latencies, storage: store.operations }
  const backlogs = []
  for (let write = 0; write < 4; write++) {
    await session.run(`INSERT INTO k.t (p, a) VALUES (1, ${write % 2})`)
    await session.cluster.wait(store.flush(table.indexes[0].table.id))
    const { samples } = tableFamilies(system, activity, [table]).find(({ name }) => name.endsWith("sstables_behind"))
    backlogs.push(...samples.map(({ value }) => value))
  }
  expect(store.stats(table.id).sstables).toBe(0)
  expect(backlogs).toEqual([0, 0, 0, 1])
})
