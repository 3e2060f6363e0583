// The reports of the console's Health page, in the states that a page test cannot reach in reasonable time.
import { afterEach, expect, test, vi } from "vitest"
import type { ClusterReport, Reports } from "../../data/ring/health-reports.ts"
import { askParts } from "../simulated/commands.ts"
import { ViewSession } from "../simulated/view-session.ts"

afterEach(() => void vi.restoreAllMocks())

async function start() {
  const session = await ViewSession.start(1, { warned: () => undefined })
  const { cluster } = session
  const storage = () =>
    cluster.wait(cluster.node(1).parts.healthReports.gather("storage")) as Promise<ClusterReport<Reports["storage"]>>
  return { session, cluster, storage }
}

test("a full disk has no headroom", async () => {
  const { cluster, storage } = await start()
  for (const node of [1, 2, 3]) cluster.node(node).process.disk.capacityBytes = 100 * 2 ** 30
  const { disk } = cluster.node(2).process
  disk.capacityBytes = disk.usedBytes
  expect((await storage()).rows.map(({ headroomBytes }) => (headroomBytes ?? 0) > 0)).toEqual([true, false, true])
})

test("a repair is overdue after half of the table's grace", async () => {
  const { session, cluster, storage } = await start()
  await session.run("ALTER TABLE k.t WITH gc_grace_seconds = 200")
  const ofFirst = async () => (await storage()).rows[0]
  expect(await ofFirst()).toMatchObject({ oldestRepair: null, unrepairedTables: 1 })
  await cluster.wait(askParts(cluster.node(1).parts, "repair", new URLSearchParams("keyspace=k&full=true")))
  await cluster.sleep(20_000)
  expect(await ofFirst()).toMatchObject({ oldestRepair: { table: "t" }, isRepairOverdue: false, unrepairedTables: 0 })
  cluster.kill(3)
  await cluster.sleep(110_000)
  expect(await ofFirst()).toMatchObject({ oldestRepair: { table: "t" }, isRepairOverdue: true })
})
