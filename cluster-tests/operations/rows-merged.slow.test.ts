// Tests the count of examined rows, which other tests use to bound costs.
import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

test("a node counts the rows of reads and of reads before writes, but not of flushes or compactions", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  const { cluster } = session
  const { store, parts } = cluster.node(1)
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT a, count(*) AS n FROM k.t GROUP BY a")
  await session.run("WAIT FOR VIEW k.v")
  const { id } = parts.metadata.current().schema.table("k", "t")!
  const examined = async (work: string | (() => Promise<void>)): Promise<number> => {
    const before = store.rowsMerged(id)
    await (typeof work === "string" ? session.run(work) : cluster.wait(work()))
    return store.rowsMerged(id) - before
  }
  for (let p = 0; p < 5; p++) expect(await examined(`INSERT INTO k.t (p, a) VALUES (${p}, 1)`)).toBe(0)
  for (const place of ["memtable", "SSTable"]) {
    for (const p of [0, 1, 2]) expect(await examined(`SELECT * FROM k.t WHERE p = ${p}`), place).toBe(1)
    expect(await examined("UPDATE k.t SET a = 2 WHERE p = 1"), place).toBe(1)
    expect(await examined("SELECT * FROM k.t"), place).toBe(5)
    expect(await examined(() => store.flush())).toBe(0)
  }
  expect(await examined(() => store.compact(id))).toBe(0)

  const total = store.rowsMerged()
  await session.run("DROP KEYSPACE k")
  expect(store.rowsMerged()).toBeGreaterThanOrEqual(total)
})
