// A large node with a nearly full disk goes through every kind of maintenance while clients write. The full run has a
// terabyte at a scale of 1:1024.
import { expect, test } from "vitest"
import { sampled } from "../tiers/sample.ts"
import { int, noise, startScaled } from "./scaled-cluster.ts"

const GIGABYTE = 1 << 20
const ROW_BYTES = 4096
const ROWS_PER_FLUSH = 16
/** Clients overwrite these rows, so that the table does not outgrow its disk. */
const BUSY_ROWS = 64

async function fullNode(gigabytes) {
  const scaled = await startScaled(1, GIGABYTE, {
    storeOptions: { commitlogSegmentBytes: 256 << 10, commitlogTotalBytes: 1 << 20 },
  })
  const { cluster, cql, prepare, many, stats } = scaled
  await cql("CREATE TABLE ks.t (k int PRIMARY KEY, v blob)")
  const insert = await prepare("INSERT INTO ks.t (k, v) VALUES (?, ?)")
  const [{ id }, { store }, disk] = [cluster.table("ks", "t"), cluster.node(1), cluster.simulation.disk(1)]
  const rows = (gigabytes * GIGABYTE) / ROW_BYTES
  const isIdle = () => store.compactions().length === 0
  for (let first = 0; first < rows; first += 64) {
    await many(64, (k) => insert(int(first + k), noise(first + k, ROW_BYTES)))
    await cluster.wait(store.flush(id))
    await cluster.simulation.run(isIdle, { maxMs: 60_000 })
  }
  disk.capacityBytes = disk.usedBytes + Math.round(stats("t").diskBytes / 9)
  store.operations.compactor.throughputBytes = GIGABYTE / 16

  /** Writes 4 MB a second until the condition holds. */
  const writeUntil = async (isDone) => {
    const seen = { refused: 0, largestStep: 0, maxFiles: 0, minFree: Infinity, seconds: 0 }
    for (; seen.seconds < 5 || !isDone(); seen.seconds++) {
      expect(seen.seconds).toBeLessThan(200 * gigabytes)
      insert(int(seen.seconds % BUSY_ROWS), noise(seen.seconds, ROW_BYTES)).catch(() => seen.refused++)
      await cluster.sleep(1000)
      seen.largestStep = Math.max(seen.largestStep, ...store.compactions().map(({ totalBytes }) => totalBytes))
      if (seen.seconds % ROWS_PER_FLUSH !== 0) continue
      void store.flush(id)
      seen.maxFiles = Math.max(seen.maxFiles, stats("t").sstables)
      seen.minFree = Math.min(seen.minFree, disk.freeBytes())
    }
    console.log(`${gigabytes} GB: ${JSON.stringify(seen)}`)
    expect(seen.refused).toBe(0)
    expect(seen.largestStep).toBeGreaterThan(GIGABYTE / 10)
    expect(seen.largestStep).toBeLessThanOrEqual(6 * GIGABYTE)
    expect(seen.minFree).toBeGreaterThan(0)
    expect(seen.maxFiles).toBeLessThan(15 * gigabytes)
    expect(scaled.warnings.filter((line) => /slowed|disk|ENOSPC/.test(line))).toEqual([])
  }
  return { ...scaled, id, store, rows, isIdle, writeUntil }
}

test.each(sampled([47], [47, 1023]))(
  "%i GB on a disk that is nine tenths full survive a change of strategy, a major compaction and a join",
  async (gigabytes) => {
    const { cluster, cql, stats, id, store, rows, isIdle, writeUntil } = await fullNode(gigabytes)
    await cql("ALTER TABLE ks.t WITH compaction = {'class': 'LeveledCompactionStrategy'}")
    expect(stats("t").sstablesBehind).toBeGreaterThan(2)
    await writeUntil(isIdle)
    expect(stats("t").sstablesBehind).toBe(0)

    let isMerged = false
    const major = store.compact(id).finally(() => (isMerged = true))
    await writeUntil(() => isMerged)
    await major

    const before = stats("t").diskBytes
    void cluster.startNode(2)
    await writeUntil(() => isIdle() && stats("t").diskBytes < 0.7 * before)
    expect((await cql("SELECT count(*) FROM ks.t")).rows[0][0].readBigInt64BE()).toBe(BigInt(rows))
  },
  sampled(600_000, 4 * 3_600_000),
)
