// Sends the rows of a restore in batches, several at a time, so that the nodes write while the command merges. Memory
// holds one unfinished batch for each node, and the batches in flight.
import { setImmediate } from "node:timers/promises"
import { ByteWriter } from "../../data/bytes.ts"
import type { Target } from "../../node/admin/admin-client.ts"
import type { BackupTable } from "./backup-rows.ts"
import type { Route } from "./restore-routes.ts"

export const BATCH_BYTES = 128 * 1024
/** A batch ends with a whole mutation, which can be as large as a cell. The limit is therefore in bytes. */
export const IN_FLIGHT_BYTES = 8 * BATCH_BYTES

/**
 * Resolves with the number of rows once every batch is acknowledged. After a failure it sends nothing more, and rejects
 * when no batch is in flight.
 */
export async function sendRows(
  tables: readonly BackupTable[],
  routeOf: (keyspace: string) => Route,
  send: (target: Target, batch: Buffer) => Promise<unknown>,
): Promise<number> {
  const inFlight = new Set<Promise<unknown>>()
  const failures: unknown[] = []
  let inFlightBytes = 0
  let rows = 0
  try {
    for (const { target, out, items } of batchesOf(tables, routeOf)) {
      const sending = send(target, out.view())
        .catch((error: unknown) => failures.push(error))
        .finally(() => {
          inFlight.delete(sending)
          inFlightBytes -= out.length
        })
      inFlight.add(sending)
      inFlightBytes += out.length
      rows += items
      // The merge is synchronous, and a request leaves only when the event loop runs.
      await setImmediate()
      while (inFlight.size > 0 && inFlightBytes >= IN_FLIGHT_BYTES) await Promise.race(inFlight)
      if (failures.length > 0) break
    }
  } finally {
    await Promise.all(inFlight)
  }
  if (failures.length > 0) throw failures[0]
  return rows
}

interface Batch {
  readonly target: Target
  readonly out: ByteWriter
  items: number
}

function* batchesOf(tables: readonly BackupTable[], routeOf: (keyspace: string) => Route): Generator<Batch> {
  const unfinished = new Map<Target, Batch>()
  for (const table of tables) {
    const route = routeOf(table.keyspace)
    for (const next of table.mutations()) {
      if (next === null) continue
      const target = route(next.mutation)
      let batch = unfinished.get(target)
      if (batch === undefined) unfinished.set(target, (batch = { target, out: new ByteWriter(BATCH_BYTES), items: 0 }))
      batch.out.copy(next.mutation, 0, next.mutation.length)
      batch.items += next.items
      if (batch.out.length < BATCH_BYTES) continue
      unfinished.delete(target)
      yield batch
    }
  }
  yield* unfinished.values()
}
