import { expect, onTestFinished, test, vi } from "vitest"
import { SSTableFilter } from "../../storage/sstable/sstable-filter.ts"
import { operate } from "../simulated/members.ts"
import { ViewSession } from "../simulated/view-session.ts"

const FILES = 30

test("a write to a table with a view probes only the SSTables near its token, and finds its row there", async () => {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("ALTER TABLE k.t WITH compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': false}")
  await session.createView()
  for (let p = 0; p < FILES; p++) {
    await session.run(`INSERT INTO k.t (p, a, b) VALUES (${p}, 1, 1)`)
    await operate(session.cluster, 1, "flush", { keyspace: "k", table: "t" })
  }
  const probes = vi.spyOn(SSTableFilter.prototype, "mayContain")
  onTestFinished(() => probes.mockRestore())
  await session.run(`INSERT INTO k.t (p, a, b) VALUES (${FILES}, 1, 1)`)
  expect(probes.mock.calls.length).toBeLessThanOrEqual(4)

  for (let p = 0; p < FILES; p++) await session.run(`UPDATE k.t SET a = 2 WHERE p = ${p}`)
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.shown("v")).toEqual(await session.shown("t"))
})
