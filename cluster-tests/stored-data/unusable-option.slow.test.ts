// Release 0.7.0 accepted a compaction_window_size of 310 digits, which ended both nodes of the archive at every start.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { operate, run } from "../simulated/members.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { install, startBoth } from "./open-archive.ts"
import { storedDataOf } from "./stored-data.ts"

const ARCHIVE = "ad4e9042-stopped"
const FLUSHES = 20
const KEYSPACE = { keyspace: "ks" }

test("nodes start with a compaction option that they cannot use, and compact again once it is altered", async () => {
  expect(String(storedDataOf(ARCHIVE).files.get("node2/identity"))).toContain('"formatVersion":9')
  const logged: string[] = []
  const cluster = install(ARCHIVE, 60_000, { autoRepair: false }, (node, line) => logged.push(`${node}: ${line}`))
  await startBoth(cluster)
  const session = new ViewSession(cluster)
  const table = cluster.table("ks", "t")
  const files = (): number[] =>
    [table, table.indexes[0]!.table].map(({ id }) => cluster.node(1).store.stats(id).sstables)
  const warnings = async (): Promise<unknown> => (await operate(cluster, 1, "status"))["warnings"]
  const warning = expect.stringMatching(
    /ks\.t is suspended.*compaction_window_size is too large.*ALTER TABLE ks\.t WITH/,
  )
  expect(await warnings()).toEqual([warning])

  await session.run("ALTER TABLE ks.t WITH gc_grace_seconds = 0")
  for (let v = 1; v <= FLUSHES; v++) {
    for (const k of [1, 3]) await session.run(`INSERT INTO ks.t (k, v) VALUES (${k}, ${v})`)
    await operate(cluster, 1, "flush", KEYSPACE)
  }
  await cluster.sleep(130_000)
  expect(files()[0]).toBe(1 + FLUSHES)
  expect(cluster.node(1).store.stats(table.id).sstablesBehind).toBe(0)
  expect(await session.rows("SELECT cause FROM system_views.dead_data WHERE keyspace_name = 'ks'")).toEqual([
    { cause: "compaction_suspended" },
  ])
  await expect(operate(cluster, 1, "compact", KEYSPACE)).rejects.toThrow("Compaction of ks.t is suspended")
  for (const verb of ["repair", "cleanup"]) await operate(cluster, 1, verb, KEYSPACE)
  expect(logged.filter((line) => line.startsWith("1: Compaction"))).toEqual([warning])

  await session.run("ALTER TABLE ks.t WITH compaction = {'class': 'TimeWindowCompactionStrategy'}")
  await cluster.sleep(5000)
  expect(Math.max(...files())).toBeLessThan(4)
  expect(await warnings()).toEqual([])
  expect(await run(cluster, 1, `SELECT k FROM ks.t WHERE v = ${FLUSHES}`, CONSISTENCY.all)).toEqual(["1", "3"])
})
