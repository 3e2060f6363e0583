// Tests importing a snapshot while its table is truncated. The remainder of the import must not be written after the
// truncation.
import { expect, test } from "vitest"
import { type OperationResponse, OPERATIONS, type OperationParts } from "../../node/admin/operations.ts"
import { operationParts } from "../../node/admin/operation-parts.ts"
import { run as flush } from "../../storage/jobs/flush.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"

const ROWS = 1000

async function snapshotted(): Promise<{ cluster: SimulatedCluster; parts: OperationParts }> {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, simulation: { bodies: { flush } } })
  const client = cluster.client(1)
  for (const statement of [
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE ks.t (k int PRIMARY KEY, v int)",
  ]) {
    await cluster.wait(client.query(statement))
  }
  for (let k = 0; k < ROWS; k++) await cluster.wait(client.query(`INSERT INTO ks.t (k, v) VALUES (${k}, 1)`))
  const parts = operationParts(cluster.node(1).parts)
  await cluster.wait(
    parts.storage.snapshot("s", [{ id: cluster.table("ks", "t").id, createStatement: null }], { isFlushed: true }),
  )
  return { cluster, parts }
}

async function keysIn(cluster: SimulatedCluster): Promise<number> {
  return (await cluster.wait(cluster.client(1).query("SELECT k FROM ks.t"))).rows.length
}

async function startImport(parts: OperationParts): Promise<OperationResponse> {
  const { import: operation } = OPERATIONS
  if (operation === undefined) throw new Error("there is no import")
  return operation(parts, new URLSearchParams({ snapshot: "s", keyspace: "ks", table: "t" }))
}

test("a snapshot imported after a truncation restores all rows", async () => {
  const { cluster, parts } = await snapshotted()
  await cluster.wait(cluster.client(1).query("TRUNCATE ks.t"))
  expect(await keysIn(cluster)).toBe(0)
  expect(await cluster.wait(startImport(parts))).toEqual({ table: "ks.t", rows: ROWS })
  expect(await keysIn(cluster)).toBe(ROWS)
})

test("an import that a truncation interrupts fails and leaves no rows", async () => {
  const { cluster, parts } = await snapshotted()
  let imported = 0
  let truncation: Promise<unknown> | null = null
  const importing = startImport({
    ...parts,
    beginImport: () => {
      const write = parts.beginImport()
      return async (mutation) => {
        // The remaining rows are imported while the truncation is in progress, and after it.
        if (++imported === ROWS / 2) truncation = cluster.client(1).query("TRUNCATE ks.t")
        await cluster.simulation.clock.sleep(1)
        return write(mutation)
      }
    },
  })
  await cluster.wait(
    expect(importing).rejects.toThrow("ks.t was truncated or dropped while the snapshot was being imported"),
  )
  await cluster.wait(Promise.resolve(truncation))
  expect(await keysIn(cluster)).toBe(0)
})
