// Views of every kind, and live queries, stay right while one replica is incomplete in any of their tables.
import { expect, test, vi } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { operate, run } from "../simulated/members.ts"
import { damageSeenBy, flip, newestFile, refill, startWithPurgedRows } from "./damaged-cluster.ts"
import { startOperated } from "../simulated/disk-copies.ts"
import { drainNode } from "../../node/wiring/stop-node.ts"

const VIEWS = {
  grouped: "SELECT v, count(*) AS n FROM ks.t WHERE v IS NOT NULL GROUP BY v",
  staged: "SELECT v, count(*) AS n FROM ks.t GROUP BY v",
  joined: "SELECT a.v, count(*) AS n FROM ks.t a JOIN ks.t b ON a.k = b.k GROUP BY a.v",
}

test.for(["the base table", "all other tables"])(
  "views follow writes while a node has lost files of %s",
  async (which) => {
    const schema = Object.entries(VIEWS).map(([name, text]) => `CREATE MATERIALIZED VIEW ks.${name} AS ${text}`)
    const { cluster } = await startWithPurgedRows({ configure: () => ({ hasViewExtensions: true }) }, ...schema)
    await operate(cluster, 3, "flush")
    for (const { id, name } of cluster.node(3).metadata.current().schema.keyspaces.get("ks")!.tables.values())
      if ((name === "t") === (which === "the base table") && cluster.node(3).store.stats(id).sstables > 0)
        await flip(cluster, 3, newestFile(cluster, 3, id), 1)
    expect(damageSeenBy(cluster, 1)).not.toEqual([])
    const deleteAndExpect = async (k: number, count: number): Promise<void> => {
      await run(cluster, 3, `DELETE FROM ks.t WHERE k = ${k}`)
      await cluster.sleep(15_000)
      for (const node of [1, 3]) {
        for (const name of Object.keys(VIEWS))
          expect(await run(cluster, node, `SELECT v, cast(n AS int) FROM ks.${name}`, CONSISTENCY.one), name).toEqual([
            `2 ${count}`,
          ])
        const { rows } = await cluster.wait(
          cluster.client(node).query("SUBSCRIBE TO (SELECT * FROM ks.t)", { pageSize: 100 }),
        )
        // Two more rows mark the start and the end of the snapshot.
        expect(rows).toHaveLength(count + 2)
      }
    }
    await deleteAndExpect(100, 59)
    expect(await refill(cluster, 3)).toMatchObject({ incomplete: [] })
    await deleteAndExpect(101, 58)
    for (const name of Object.keys(VIEWS)) await run(cluster, 1, `WAIT FOR VIEW ks.${name}`, CONSISTENCY.all)
    expect(cluster.running.map(({ parts }) => parts.bugs.count)).toEqual([0, 0, 0])
  },
)

test("writes at ALL with a synchronous view pass an incomplete replica, but not a drained one", async () => {
  const { cluster, start } = await startOperated({ configure: () => ({ hasViewExtensions: true }) })
  const write = (v: number) => run(cluster, 1, `INSERT INTO ks.t (k, v) VALUES (1, ${v})`, CONSISTENCY.all)
  await run(
    cluster,
    1,
    "CREATE MATERIALIZED VIEW ks.by_v AS SELECT v, k FROM ks.t PRIMARY KEY (v, k) WITH synchronous_updates = true",
  )
  await run(cluster, 1, "WAIT FOR VIEW ks.by_v")
  await write(0)
  await operate(cluster, 3, "flush")
  cluster.kill(3)
  cluster.simulation.disk(3).remove(newestFile(cluster, 3))
  await cluster.wait(start(3))
  await cluster.sleep(1000)
  await write(1)
  expect(await run(cluster, 3, "SELECT v, k FROM ks.by_v", CONSISTENCY.one)).toEqual(["1 1"])
  await operate(cluster, 3, "drain")
  await expect(write(2)).rejects.toThrow(/Operation|Cannot achieve/)
})

test("a drain can be repeated after a failure, fails no write at QUORUM, and leaves the metadata running", async () => {
  const { cluster, start } = await startOperated()
  const cql = (text: string) => run(cluster, 1, text, CONSISTENCY.quorum)
  const insert = (k: number) => `INSERT INTO ks.t (k, v) VALUES (${k}, 1)`
  await cql("CREATE TABLE ks.counts (k int PRIMARY KEY, n counter)")
  vi.spyOn(cluster.node(3).parts.store, "flush").mockRejectedValueOnce(new Error("full"))
  const drains = await cluster.wait(Promise.allSettled([1, 2].map(() => drainNode(cluster.node(3).parts))))
  expect(drains.map(({ status }) => status)).toEqual(["rejected", "rejected"])
  expect(await operate(cluster, 3, "drain")).toEqual({ isNew: true })
  for (let k = 0; k < 15; k += 3) {
    await cql(insert(k))
    await cql(`UPDATE ks.counts SET n = n + 1 WHERE k = ${k}`)
    await cql(`${insert(k)} IF NOT EXISTS`)
    await cql(`BEGIN BATCH ${insert(k + 1)}; ${insert(k + 2)}; APPLY BATCH`)
  }
  await cql("ALTER TABLE ks.t ADD more int")
  await cluster.sleep(2000)
  expect(cluster.node(1).liveness.isAlive(3)).toBe(false)
  expect(cluster.node(3).parts.metadata.current().epoch).toBe(cluster.node(1).parts.metadata.current().epoch)
  await cluster.wait(start(3))
  await cluster.sleep(15_000)
  expect(await run(cluster, 3, "SELECT k FROM ks.t", CONSISTENCY.one)).toHaveLength(15)
})

test("a drain lets hints reach a peer that returns later", async () => {
  const { cluster, start } = await startOperated()
  cluster.kill(2)
  await cluster.sleep(5000)
  await run(cluster, 1, "INSERT INTO ks.t (k, v) VALUES (1, 1)", CONSISTENCY.quorum)
  await operate(cluster, 1, "drain")
  await cluster.wait(start(2))
  await cluster.sleep(15_000)
  expect(cluster.node(2).store.stats(cluster.table("ks", "t").id).memtableRows).toBe(1)
})
