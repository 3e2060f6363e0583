// Helpers that query tables and views of ints in a simulated cluster.
import { CONSISTENCY } from "../../cql/errors.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientOptions } from "../../simulation/cluster/simulated-client.ts"
import type { ModelRow } from "./random-views.ts"

/** Returns the rows of all pages. By default the query goes through node 1 at ALL. */
export async function intRows(
  cluster: SimulatedCluster,
  text: string,
  options: ClientOptions & { node?: number } = {},
): Promise<ModelRow[]> {
  const found: ModelRow[] = []
  let pagingState = options.pagingState ?? null
  for (let pages = 0; pages < 5000; pages++) {
    const page = await cluster.wait(
      cluster.client(options.node ?? 1).query(text, { consistency: CONSISTENCY.all, ...options, pagingState }),
    )
    for (const row of page.rows) {
      found.push(
        Object.fromEntries(
          row.map((value, at) => [page.metadata!.columns[at]!.name, value?.readInt32BE(value.length - 4) ?? null]),
        ),
      )
    }
    pagingState = page.pagingState
    if (pagingState === null) return found
  }
  throw new Error(`paging does not terminate for ${text}`)
}

/** Returns the rows in a canonical form, for comparing them regardless of order. */
export function sorted(rows: readonly ModelRow[]): string[] {
  return rows.map((row) => JSON.stringify(row, Object.keys(row).sort())).sort()
}

/** Whether all views are built and no view update or hint is pending. */
export function isDelivered(cluster: SimulatedCluster): boolean {
  return (
    cluster.isStable &&
    cluster.running.every(({ parts: { self }, views, hints, metadata }) => {
      const { schemaDescriptor, viewBuilds } = metadata.current()
      const all = schemaDescriptor.keyspaces.flatMap(({ tables }) => tables).filter(({ view }) => view !== null)
      const hasHints = cluster.running.some((peer) => hints.pendingBytes(peer.parts.self) > 0)
      return views.pending === 0 && !hasHints && all.every(({ id }) => viewBuilds.get(id)?.get(self) === "SUCCESS")
    })
  )
}

/** Runs the simulation until `isDelivered` holds. */
export async function delivered(cluster: SimulatedCluster): Promise<void> {
  for (let passedMs = 0; !isDelivered(cluster); passedMs += 200) {
    if (passedMs > 120_000) throw new Error("views are still being built, or view updates or hints are still pending")
    await cluster.sleep(200)
  }
}
