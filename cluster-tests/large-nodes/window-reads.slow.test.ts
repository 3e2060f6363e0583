// Counts the files that cold reads of a time series open, through its table, its view and its index.
import { expect, test } from "vitest"
import { int, startScaled } from "./scaled-cluster.ts"

const WINDOWS = "compaction = {'class': 'TimeWindowCompactionStrategy', 'timestamp_resolution': 'SECONDS'}"
const ROWS_PER_DAY = 12

test.each([15, 45])("reads of %i windows open only the files with their rows", async (days) => {
  const { cluster, cql, prepare, many, nodetool, stats } = await startScaled(1, 1 << 30)
  await cql(`CREATE TABLE ks.t (k int, at int, g int, v int, PRIMARY KEY (k, at)) WITH ${WINDOWS}`)
  await cql(`CREATE MATERIALIZED VIEW ks.v AS SELECT * FROM ks.t
    WHERE k IS NOT NULL AND at IS NOT NULL AND g IS NOT NULL PRIMARY KEY (g, at, k) WITH ${WINDOWS}`)
  await cql("CREATE INDEX ON ks.t (v)")
  for (let day = 0; day < days; day++) {
    const insert = await prepare(
      `INSERT INTO ks.t (k, at, g, v) VALUES (0, ?, 0, ${day}) USING TIMESTAMP ${day * 86_400 + 1}`,
    )
    await many(ROWS_PER_DAY, (at) => insert(int(day * ROWS_PER_DAY + at)))
    await nodetool("flush")
  }
  expect([stats("t").sstables, stats("v").sstables]).toEqual([days, days])
  for (const [name, clause, first] of [
    ["t", "k = 0", 0],
    ["t", "k = 0 ORDER BY at DESC", days * ROWS_PER_DAY - 1],
    ["t", "v = 7", 7 * ROWS_PER_DAY],
    ["v", "g = 0", 0],
    ["v", "g = 0 AND at >= 100", 100],
    ["v", "g = 0 ORDER BY at DESC", days * ROWS_PER_DAY - 1],
  ]) {
    cluster.kill(1)
    await cluster.restart(1)
    const opened = new Set()
    cluster.simulation.disk(1).onOperation = ({ kind, path }) => {
      if (kind.startsWith("read") && /tables\/\d{4}\//.test(path)) opened.add(path)
    }
    const { rows } = await cql(`SELECT at FROM ks.${name} WHERE ${clause} LIMIT 10`)
    expect([rows.length, rows[0][0].readInt32BE()]).toEqual([10, first])
    expect.soft(opened.size, clause).toBeOneOf([1, 2, 3, 4])
  }
})
