// A year of steady load on three nodes with default settings: an expiring time series, overwritten profiles and a queue,
// each with a view and an index. The live data stays the same, so every cost must level off.
import { expect, test } from "vitest"
import { pass } from "../simulated/purging.ts"
import { int, memoryInUse, noise, startScaled } from "./scaled-cluster.ts"

const DAYS = 365
const TTL_DAYS = 30
const ROWS_PER_DAY = 40
const TABLES = {
  readings: `WITH CLUSTERING ORDER BY (at DESC) AND default_time_to_live = ${TTL_DAYS * 86_400}`,
  windows: `WITH CLUSTERING ORDER BY (at DESC) AND default_time_to_live = ${TTL_DAYS * 86_400}
    AND compaction = {'class': 'TimeWindowCompactionStrategy'}`,
  profiles: "",
  queue: "",
}

test("disk use, files, memory and the cost of reads level off", async () => {
  const { cluster, cql, prepare, many, nodetool } = await startScaled(3, 128 << 10, {
    storeOptions: { commitlogSegmentBytes: 128 << 10, commitlogTotalBytes: 1 << 20, blockCacheBytes: 1 << 20 },
    configure: () => ({ tokensPerNode: 2 }),
  })
  const inserts = {}
  for (const [name, options] of Object.entries(TABLES)) {
    await cql(`CREATE TABLE ks.${name} (k int, at int, g int, v blob, PRIMARY KEY (k, at)) ${options}`)
    await cql(`CREATE MATERIALIZED VIEW ks.${name}_view AS SELECT * FROM ks.${name}
      WHERE k IS NOT NULL AND at IS NOT NULL AND g IS NOT NULL PRIMARY KEY (g, k, at)`)
    await cql(`CREATE INDEX ON ks.${name} (g)`)
    inserts[name] = await prepare(`INSERT INTO ks.${name} (k, at, g, v) VALUES (?, ?, ?, ?)`)
  }
  const remove = await prepare("DELETE FROM ks.queue WHERE k = ? AND at = ?")
  const history = new Map<string, number[]>()
  const note = (name, value) => history.set(name, [...(history.get(name) ?? []), value])
  const sum = (measure) => cluster.running.reduce((total, { store }) => total + measure(store), 0)

  for (let [day, next] = [0, 0]; day < DAYS; day++) {
    const isHeavy = day % 20 >= 18
    for (let flush = 0; flush < (isHeavy ? 4 : 1); flush++) {
      await many(ROWS_PER_DAY, () => {
        const at = next++
        const value = noise(at, 100)
        const group = int(value.readUInt16BE() % 5000)
        return Promise.all([
          ...["readings", "windows", "queue"].map((name) => inserts[name](int(at % 20), int(at), group, value)),
          inserts.profiles(int(value.readUInt16BE(2) % (5 * ROWS_PER_DAY)), int(0), group, value),
          remove(int(at % 20), int(at - 2 * ROWS_PER_DAY)),
        ])
      })
      await nodetool("flush")
    }
    await pass(cluster, 86_400)
    for (const name of Object.keys(TABLES)) {
      const table = cluster.table("ks", name)
      const stored = {
        [name]: table.id,
        [`${name} view`]: table.views[0].id,
        [`${name} index`]: table.indexes[0].table.id,
      }
      for (const [label, id] of Object.entries(stored)) {
        note(
          `${label}: bytes`,
          sum((store) => store.stats(id).diskBytes),
        )
        note(
          `${label}: files`,
          sum((store) => store.stats(id).sstables),
        )
      }
      const examined = () => sum((store) => Object.values(stored).reduce((rows, id) => rows + store.rowsMerged(id), 0))
      const before = examined()
      await cql(`SELECT * FROM ks.${name} WHERE k = 1 LIMIT 10`)
      await cql(`SELECT * FROM ks.${name}_view LIMIT 10`)
      await cql(`SELECT * FROM ks.${name} WHERE g = ${day} LIMIT 10`)
      note(`${name}: rows read`, examined() - before)
    }
    if (day % 10 === 0) {
      const { heapUsed, arrayBuffers } = memoryInUse()
      note("heap", heapUsed)
      note("buffers", arrayBuffers)
    }
    note(
      "disks",
      cluster.running.reduce((bytes, { node }) => bytes + cluster.simulation.disk(node).usedBytes, 0),
    )
  }

  // A cost that grows in proportion to time would be two thirds higher in the last third than in the second.
  for (const [name, values] of history) {
    const third = Math.floor(values.length / 3)
    const means = [0, 1, 2].map((at) => values.slice(at * third, (at + 1) * third).reduce((a, b) => a + b) / third)
    console.log(`${name}: ${means.map(Math.round).join(", ")}`)
    expect.soft(means[2] / means[1], name).toBeLessThan(1.15)
  }
})
