// Tests that nodetool's maintenance commands cover the hidden tables of indexes.
import { expect, test } from "vitest"
import { COMPACTION_CONTROLS } from "../../node/admin/compaction-controls.ts"
import { operationParts } from "../../node/admin/operation-parts.ts"
import { OPERATIONS } from "../../node/admin/operations.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"

test.each(["keyspace=ks", "keyspace=ks&table=t"])("commands for %s include the indexes", async (selection) => {
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 1,
  })
  const client = cluster.client(1)
  for (const statement of [
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE ks.t (k int PRIMARY KEY, v int, w vector<float, 2>)",
    "CREATE INDEX by_v ON ks.t (v)",
    "CREATE INDEX by_w ON ks.t (w) USING 'sai'",
  ]) {
    await cluster.wait(client.query(statement))
  }
  await cluster.wait(cluster.simulation.clock.sleep(5000))
  const node = cluster.node(1).parts
  const parts = operationParts(node)
  const index = cluster.table("ks", "t").indexes[0]?.table.id ?? -1
  const parameters = new URLSearchParams(selection)
  const nodetool = async (verb: string): Promise<unknown> =>
    OPERATIONS[verb]?.(parts, parameters) ?? COMPACTION_CONTROLS[verb]?.(node, parameters, Buffer.alloc(0))

  await cluster.wait(nodetool("disableautocompaction"))
  const steps = Object.entries({ flush: 1, upgradesstables: 2, compact: 1, scrub: 2, garbagecollect: 1 })
  for (const [k, [verb, sstables]] of steps.entries()) {
    await cluster.wait(client.query(`INSERT INTO ks.t (k, v) VALUES (${k}, 1)`))
    await cluster.wait(nodetool(verb))
    expect(parts.storage.sstableStats(index), verb).toHaveLength(sstables)
    expect((await cluster.wait(client.query("SELECT k FROM ks.t WHERE v = 1"))).rows).toHaveLength(k + 1)
  }
  expect(parts.storage.compactionOptions(index)?.enabled).toBe(false)
  expect(await cluster.wait(nodetool("verify"))).toMatchObject({ files: [{ problem: null }, { problem: null }] })
})
