// Tests that a request that waits for a slow disk copies its borrowed buffers. The simulator overwrites such a buffer
// as soon as the call returns (simulation/cluster/borrowed-buffers.ts).
import { expect, test } from "vitest"
import { Buffer } from "../../runtime/pure.ts"
import { lending } from "../../simulation/cluster/borrowed-buffers.ts"
import { SLOW_DISK } from "../../simulation/cluster/environment.ts"
import { rowsOf, run, startMembers } from "../simulated/members.ts"

test("a loan overwrites its copies, and not the originals", () => {
  const original = { parts: [{ bytes: Buffer.of(1, 2) }] }
  const kept = lending((loan) => {
    const copy = loan.deep(original)
    expect(copy).toEqual(original)
    return copy
  })
  expect([kept.parts[0]!.bytes.toString("hex"), original.parts[0]!.bytes.toString("hex")]).toEqual(["dddd", "0102"])
})

test.each([1, 3])("batches to a table with a view wait for a slow disk on %i nodes", async (nodes) => {
  const cluster = await startMembers({ seed: 1, nodes, factor: nodes, rows: 6, storeOptions: SLOW_DISK })
  for (const { store } of cluster.running) await cluster.wait(store.flush())
  const updates = [0, 1, 2, 3, 4, 5].map((k) => `UPDATE ks.t SET v = ${k + 10} WHERE k = ${k}`)
  await run(cluster, 1, `BEGIN UNLOGGED BATCH ${updates.join("; ")} APPLY BATCH`)
  await run(cluster, 1, "WAIT FOR VIEW ks.by_v")
  expect(await rowsOf(cluster, 1, "by_v")).toEqual([0, 1, 2, 3, 4, 5].map((k) => `${k} ${k + 10}`))
})
