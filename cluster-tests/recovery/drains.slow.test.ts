// DRAINED means that the commit log may be removed, also while view updates are pending.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { drainNode, stopNode } from "../../node/wiring/stop-node.ts"
import { DiskError } from "../../runtime/disk.ts"
import { startOperated } from "../simulated/disk-copies.ts"
import { createTables, firstRows, rowsOf, run } from "../simulated/members.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { damageSeenBy } from "./damaged-cluster.ts"

test.for([
  { how: "a drain", end: drainNode, canLink: true },
  { how: "a stop", end: stopNode, canLink: true },
  { how: "a stop with the log on another volume", end: stopNode, canLink: false },
])("after $how, removing the log loses neither rows nor view updates", async ({ end, canLink }) => {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 3 })
  // With one replica, no other node can send the view updates.
  await createTables(cluster, 1, 30)
  await run(cluster, 1, "WAIT FOR VIEW ks.by_v")
  const rows = new Set(firstRows(30))
  for (const node of [3, 2, 1]) {
    const { parts } = cluster.node(node)
    for (let k = 100 * node; k < 100 * node + 30; k++) {
      const insert = run(cluster, 1, `INSERT INTO ks.t (k, v) VALUES (${k}, ${-k}) USING TTL 9000`)
      await insert.then(
        () => rows.add(`${k} ${-k}`),
        (error) => expect(String(error)).toContain("Cannot achieve"),
      )
    }
    if (!canLink)
      vi.spyOn(parts.ports.disk, "link").mockImplementation((path) => {
        throw new DiskError("EIO", path, "link")
      })
    const info = vi.spyOn(parts.log, "info")
    await cluster.wait<unknown>(end(parts))
    expect(info).toHaveBeenCalledWith("DRAINED")
    if (node < 3) expect(parts.views.pending).toBeGreaterThan(0)
    cluster.kill(node)
    cluster.simulation.disk(node).removeTree(`node${node}/data/commitlog`)
    await cluster.sleep(6000)
  }
  await cluster.wait(Promise.all([1, 2, 3].map((node) => cluster.startNode(node))))
  expect(
    cluster.running.flatMap(({ node, parts }) => [...damageSeenBy(cluster, node), ...parts.views.dirty.views]),
  ).toEqual([])
  await cluster.sleep(2000)
  for (const table of ["t", "by_v"]) expect(await rowsOf(cluster, 1, table)).toEqual([...rows].sort())
})

test.for([
  ["full", () => Promise.reject(new Error("full"))],
  ["more than 20 s", () => new Promise<void>(() => undefined)],
] as const)("a stop whose flush fails (%s) asks to keep the log", async ([reason, flush]) => {
  const { cluster, start, log } = await startOperated()
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.all)
  const { parts } = cluster.node(3)
  vi.spyOn(parts.store, "flush").mockImplementation(flush)
  const info = vi.spyOn(parts.log, "info")
  await cluster.wait(stopNode(parts))
  expect(info).not.toHaveBeenCalledWith("DRAINED")
  expect(log.join()).toMatch(new RegExp(`STOPPED: keep the commit log.*${reason}`))
  await cluster.wait(start(3))
  expect(await rowsOf(cluster, 3, "t", CONSISTENCY.one)).toEqual(["1 1"])
})
