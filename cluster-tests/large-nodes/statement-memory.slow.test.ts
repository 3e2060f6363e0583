// Statements that are compiled at different times stay cached for months, and must not retain the buffers around them.
import { expect, test } from "vitest"
import { memoryInUse, startScaled } from "./scaled-cluster.ts"

const STATEMENTS = 300

test.each(["cql", "prepare"])("a statement cached by %s retains no buffer pool", async (method) => {
  const scaled = await startScaled(1, 1 << 20)
  await scaled.cql("CREATE TABLE ks.t (k int, c text, v int, PRIMARY KEY (k, c))")
  await scaled.cql("CREATE INDEX ON ks.t (v)")
  await scaled.cql("INSERT INTO ks.t (k, c, v) VALUES (1, 'b', 1)")
  const before = memoryInUse().arrayBuffers
  for (let limit = 1; limit <= STATEMENTS; limit++) {
    for (const where of ["k = 1 AND c > 'a'", "k IN (1, 2)", "v = 1"])
      await scaled[method](`SELECT * FROM ks.t WHERE ${where} LIMIT ${limit}`)
    // Other requests use up the rest of the pool.
    for (let part = 0; part < 4; part++) Buffer.allocUnsafe(Buffer.poolSize / 4)
  }
  expect((memoryInUse().arrayBuffers - before) / STATEMENTS).toBeLessThan(4000)
})
