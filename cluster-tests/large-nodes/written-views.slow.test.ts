// Expired data leaves a table with a view although some view update is nearly always pending.
import { expect, test } from "vitest"
import { pass } from "../simulated/purging.ts"
import { int, noise, startScaled } from "./scaled-cluster.ts"

const compaction = (isEnabled) =>
  `compaction = {'class': 'TimeWindowCompactionStrategy', 'expired_sstable_check_frequency_seconds': 0, 'enabled': ${isEnabled}}`

test.each([
  [200, "dropped"],
  [1, "dropped"],
  [1, "merged"],
])("while one row in each of %i partitions is written constantly, expired windows are %s", async (partitions, how) => {
  const { cluster, cql, prepare, many, nodetool, stats } = await startScaled(3, 1 << 30, {
    configure: () => ({ tokensPerNode: 2 }),
  })
  await cql(`CREATE TABLE ks.t (k int, at int, g int, v blob, PRIMARY KEY (k, at))
    WITH default_time_to_live = 86400 AND ${compaction(false)}`)
  await cql(`CREATE MATERIALIZED VIEW ks.v AS SELECT k, at, g FROM ks.t
    WHERE k IS NOT NULL AND at IS NOT NULL AND g IS NOT NULL PRIMARY KEY (g, k, at)`)
  const insert = await prepare("INSERT INTO ks.t (k, at, g, v) VALUES (?, ?, 1, ?)")
  for (let day = 0; day < 16; day++) {
    if (day < 3) await many(200, (at) => insert(int(at % partitions), int(200 * day + at), noise(at, 100)))
    await nodetool("flush")
    await pass(cluster, 86_400)
  }
  const [{ id }, { store, views }] = [cluster.table("ks", "t"), cluster.node(1)]
  expect(stats("t").sstables).toBe(3)
  let pending = 0
  for (let sent = 0; sent < 600; sent++) {
    if (sent === 100 && how === "merged") void store.compact(id)
    if (sent === 100 && how === "dropped") void cluster.client(1).query(`ALTER TABLE ks.t WITH ${compaction(true)}`)
    void insert(int(sent % partitions), int(0), int(sent))
    await cluster.sleep(2)
    if (views.pendingTokens(id, Infinity).length > 0) pending++
  }
  expect(pending).toBeGreaterThan(550)
  expect(stats("t").sstables).toBe(0)
})
