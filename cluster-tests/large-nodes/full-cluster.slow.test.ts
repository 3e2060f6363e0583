// A node is down for a day, so the others purge nothing and fill their disks. It returns and fills its own. Without an
// operator, the dead data must leave and writes must succeed again.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { run } from "../simulated/members.ts"
import { pass } from "../simulated/purging.ts"
import { everyNth } from "../tiers/sample.ts"
import { int, noise, startScaled } from "./scaled-cluster.ts"

const HOUR = 3600
const [ROWS, ROW_BYTES] = [30, 20_000]
const WINDOWS =
  "{'class': 'TimeWindowCompactionStrategy', 'compaction_window_unit': 'HOURS', 'compaction_window_size': 2}"
const TIERS = "{'class': 'SizeTieredCompactionStrategy', 'tombstone_compaction_interval': 7200}"
const TTL = 12 * HOUR

/** `ttl` gives a row's TTL. A row is deleted `deletedAfter` rows later. */
const LOADS = {
  "a series": { compaction: WINDOWS, ttl: () => TTL },
  "a series with deletions": {
    compaction: WINDOWS,
    ttl: () => TTL,
    deletedAfter: (at) => (at % 5 === 0 ? 3 * ROWS : 0),
  },
  "a series with a view": { compaction: WINDOWS, ttl: () => TTL, hasView: true },
  "short and long TTLs": { compaction: WINDOWS, ttl: (at) => (at % 2 === 0 ? HOUR : TTL) },
  "lasting rows among expiring ones": { compaction: TIERS, ttl: (at) => (at % 50 === 0 ? 0 : TTL) },
  "a series beside overwritten rows": { compaction: TIERS, ttl: (at) => (at % 4 === 0 ? 0 : TTL), isOverwritten: true },
  "lasting rows that are deleted, with a view": {
    compaction: TIERS,
    ttl: (at) => (at % 10 === 0 ? 0 : TTL),
    deletedAfter: (at) => (at % 10 === 0 ? 4 * ROWS : 0),
    hasView: true,
  },
}

test.each(everyNth(Object.keys(LOADS), 3))("a cluster whose disks are all full frees itself: %s", async (name) => {
  const { compaction, ttl, deletedAfter = () => 0, hasView = false, isOverwritten = false } = LOADS[name]
  const { cluster, cql, prepare, many, stats } = await startScaled(3, 1 << 20, {
    storeOptions: { commitlogSegmentBytes: 128 << 10, commitlogTotalBytes: 512 << 10, memtableSpaceBytes: 1 << 20 },
    configure: () => ({ tokensPerNode: 1 }),
  })
  const options = `gc_grace_seconds = ${3 * HOUR} AND compaction = ${compaction}`
  await cql(`CREATE TABLE ks.t (k int, at int, g int, v blob, PRIMARY KEY (k, at)) WITH ${options}`)
  if (hasView)
    await cql(`CREATE MATERIALIZED VIEW ks.v AS SELECT * FROM ks.t
      WHERE k IS NOT NULL AND at IS NOT NULL AND g IS NOT NULL PRIMARY KEY (g, k, at) WITH ${options}`)
  const insert = await prepare("INSERT INTO ks.t (k, at, g, v) VALUES (?, ?, ?, ?) USING TTL ?")
  const remove = await prepare("DELETE FROM ks.t WHERE k = ? AND at = ?")
  const disks = [1, 2, 3].map((node) => cluster.simulation.disk(node))
  const [lasting, deleted, deletions] = [new Set<number>(), new Set<number>(), new Map<number, number[]>()]
  let next = 0
  const write = async (at) => {
    for (const old of deletions.get(at) ?? []) {
      lasting.delete(old)
      await remove(int(old % 20), int(old)).then(
        () => deleted.add(old),
        () => undefined,
      )
    }
    if (deletedAfter(at) > 0) deletions.set(at + deletedAfter(at), [at])
    const key = isOverwritten && ttl(at) === 0 ? at % 160 : at
    await insert(int(key % 20), int(key), int(at % 97), noise(at, ROW_BYTES), int(ttl(at)))
    if (ttl(at) === 0) lasting.add(key)
  }
  const full = new Set()
  const noteFull = () => {
    for (const { node, parts } of cluster.running) if (parts.reserve.isFull) full.add(node)
  }
  /** Returns how many writes of the last two hours were refused. */
  const load = async (hours) => {
    let refused = 0
    for (; hours > 0; hours -= 2) {
      refused = 0
      for (let left = ROWS; left > 0; left -= 10) await many(10, () => write(next++).catch(() => refused++))
      await cql(`SELECT at FROM ks.t WHERE k = ${hours % 20}`).catch(() => undefined)
      noteFull()
      await pass(cluster, 2 * HOUR)
    }
    return refused
  }
  await load(20)
  const level = stats("t").diskBytes * (hasView ? 2 : 1)
  for (const disk of disks) disk.capacityBytes = disk.usedBytes + level
  expect(await load(4)).toBe(0)

  cluster.kill(3)
  await cluster.sleep(15_000)
  expect(await load(24)).toBeGreaterThan(0)
  // The node has less room than it needs to catch up, even after its reserve has shrunk.
  const releasableBytes = disks[2].resizeFiller("node3/reserve", 0) - (8 << 20)
  disks[2].capacityBytes = disks[2].usedBytes - releasableBytes + Math.round(level / 8)
  await cluster.restart(3)
  for (let second = 0; second < 180 && full.size < 3; second++) {
    noteFull()
    await cluster.sleep(1000)
  }
  expect(full).toEqual(new Set([1, 2, 3]))

  await load(12)
  await pass(cluster, 48 * HOUR, 8)
  // Overwritten rows are in every file of node3, and need more than its room for purging. It may stay full, and must say why.
  const isStuck = isOverwritten && !cluster.node(3).parts.storeHealth.canStore
  const causes = cluster.node(3).store.operations.deadBytes(cluster.table("ks", "t").id)
  expect(causes.some(({ cause }) => cause === "disk_space")).toBe(isStuck)
  for (const node of isStuck ? [1, 2] : [1, 2, 3]) {
    expect(cluster.node(node).parts.storeHealth.canStore).toBe(true)
    for (const table of hasView ? ["t", "v"] : ["t"]) {
      const found = new Set((await run(cluster, node, `SELECT at FROM ks.${table}`, CONSISTENCY.one)).map(Number))
      expect(
        [...lasting].filter((at) => !found.has(at)),
        "lost",
      ).toEqual([])
      expect(
        [...deleted].filter((at) => found.has(at)),
        "returned",
      ).toEqual([])
      // capacity.md allows five times the live size for overwritten rows.
      expect(stats(table, node).diskBytes).toBeLessThan(level / 10 + (isOverwritten ? 5 : 1.5) * found.size * ROW_BYTES)
    }
  }
  expect(await load(2)).toBe(0)
})

test.each([[[3]], [[2, 3]]])(
  "nodes %j free a view that fills their disks, although they cannot store its updates",
  async (small) => {
    const { cluster, cql, prepare, many, stats } = await startScaled(3, 1 << 20, {
      storeOptions: { commitlogSegmentBytes: 128 << 10, commitlogTotalBytes: 512 << 10, memtableSpaceBytes: 1 << 20 },
      configure: () => ({ tokensPerNode: 1 }),
    })
    const options = `gc_grace_seconds = ${3 * HOUR} AND compaction = ${WINDOWS}`
    await cql(`CREATE TABLE ks.t (k int PRIMARY KEY, g int, v blob) WITH default_time_to_live = ${TTL} AND ${options}`)
    await cql(`CREATE MATERIALIZED VIEW ks.v AS SELECT * FROM ks.t
    WHERE k IS NOT NULL AND g IS NOT NULL PRIMARY KEY (g, k) WITH ${options}`)
    const insert = await prepare("INSERT INTO ks.t (k, g, v) VALUES (?, ?, ?)")
    const write = async (first, count) => {
      for (let k = first; k < first + count; k += 10) {
        await many(10, (more) => insert(int(k + more), int(more), noise(k + more, ROW_BYTES)).catch(() => undefined))
        await cluster.sleep(100)
      }
    }
    for (const disk of small.map((node) => cluster.simulation.disk(node)))
      disk.capacityBytes = disk.usedBytes + (4 << 20)
    await write(0, 300)
    expect(cluster.node(3).parts.storeHealth.canStore).toBe(false)
    await pass(cluster, 60 * HOUR, 30)
    const rowsOf = (node) => stats("t", node).diskRows + stats("v", node).diskRows
    expect([1, 2, 3].map(rowsOf)).toEqual([0, 0, 0])
    expect(cluster.node(3).parts.storeHealth.canStore).toBe(true)
  },
)
