import { afterEach, expect, test, vi } from "vitest"
import { DigestTask } from "../../coordinator/views/scrub/digest-task.ts"
import { int, startScaled } from "./scaled-cluster.ts"

afterEach(() => void vi.restoreAllMocks())

test.each([500, 1500])("rows that are appended while a scrub hashes %i others make no leaf differ", async (rows) => {
  const { cluster, cql, prepare, many } = await startScaled(3, 1 << 30, { configure: () => ({ tokensPerNode: 2 }) })
  await cql("CREATE TABLE ks.t (k int, at int, g int, PRIMARY KEY (k, at)) WITH default_time_to_live = 86400")
  await cql(`CREATE MATERIALIZED VIEW ks.v AS SELECT * FROM ks.t
    WHERE k IS NOT NULL AND at IS NOT NULL AND g IS NOT NULL PRIMARY KEY (g, k, at)`)
  const insert = await prepare("INSERT INTO ks.t (k, at, g) VALUES (?, ?, ?)")
  const append = (at) => insert(int(at % 20), int(at), int(at))
  await many(rows, append)
  const [scan, result] = ["scan", "result"].map((name) => vi.spyOn(DigestTask.prototype, name))
  await cluster.simulation.run(() => scan.mock.calls.length > 0, { maxMs: 120_000 })
  let appended = 0
  while (result.mock.calls.length === 0 && appended < 1000) {
    await cluster.wait(append(rows + appended++))
    await cluster.sleep(20)
  }
  expect(appended).toBeGreaterThan(20)
  expect(result.mock.calls[0]).toEqual([""])
})
