// Loads rows from files into tables, for `restore` and `import --sstables`. node/admin/load-controls.ts is the other side.
//
// Each row goes to one of its owners, which writes it at ALL with its original timestamps, deletions and expiry times. That
// is idempotent, so a rerun may repeat the rows since the last progress that the cluster has recorded.
import { mutationTokenHigh, mutationTokenLow } from "../../data/rows/mutation.ts"
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import type { RowMutation } from "../../data/rows/row-parts.ts"
import type { LoadProgress, TableDescriptor, TableId, TableSchema } from "../../data/schema/schema.ts"
import { formatToken, parseToken } from "../../data/ring/token.ts"
import type { Token } from "../../data/ring/topology.ts"
import { type Parameters, type Target, UnreachableError, askNode } from "../../node/admin/admin-client.ts"
import type { LoadState } from "../../node/admin/load-controls.ts"
import { adminEndpoints, routesOf } from "./routes.ts"
import { sendRows } from "./send-rows.ts"
import { type CommandPorts, THIS_MACHINE } from "../client/command-ports.ts"
import { endLoad } from "./end-load.ts"

export interface LoadSource {
  readonly keyspace: string
  readonly table: string
  /** The size of one copy of the rows, if `loadTables` is to check for space. */
  readonly bytes?: number
  /**
   * Yields the merged partitions from the token `from` on, in token order, with the id and the column ids of `table`. It may
   * yield null for a row that is entirely deleted.
   */
  mutations(table: TableSchema, from: Token | null): Iterable<RowMutation | null>
}

export interface LoadOptions {
  /** Names the input for operators. A run with the same id continues an interrupted one. */
  readonly id: string
  /** Accepts tables that have rows. */
  readonly isMerge: boolean
  /** See `adminEndpoints`. */
  readonly hosts: readonly Target[] | null
}

/** A load whose tables are ready for rows. */
export interface BegunLoad extends LoadState {
  readonly admin: Target
  readonly endpoints: ReadonlyMap<string, Target>
  readonly progressBytes?: number
  readonly ports?: CommandPorts
}

/** Loads existing tables. Resolves with the number of rows and tombstones that this run has written. */
export async function loadTables(
  admin: Target,
  sources: readonly LoadSource[],
  { id, isMerge, hosts }: LoadOptions,
): Promise<number> {
  const endpoints = await adminEndpoints(admin, hosts)
  const parameters: Parameters = [["id", id], ...(isMerge ? [["merge", ""] as const] : [])]
  const names = jsonBody(sources.map(({ keyspace, table, bytes = 0 }) => [keyspace, table, bytes]))
  const state = (await askNode(admin, "loadbegin", parameters, names)) as LoadState
  const rows = await loadRows({ ...state, admin, endpoints }, sources)
  await endLoad(admin, endpoints, "loadend", parameters)
  return rows
}

/** Sends the rows that the tables still lack, and records that they are complete. Resolves with their number. */
export async function loadRows(begun: BegunLoad, sources: readonly LoadSource[]): Promise<number> {
  const { admin, endpoints, ring, tables, ports = THIS_MACHINE, progressBytes = ports.sizes.loadProgressBytes } = begun
  const routes = routesOf(ring, endpoints)
  const id = tables[0]?.load?.id
  const reached: Record<TableId, LoadProgress> = {}
  const record = async (): Promise<unknown> =>
    id !== undefined && askNode(admin, "loadprogress", [["id", id]], jsonBody(reached))
  let [rows, bytes] = [0, 0]
  for (const source of sources) {
    const table = tables.find(
      ({ keyspace, name }) => keyspace === source.keyspace && name === source.table,
    ) as TableDescriptor
    const { keyspace, name, truncationEpoch, load } = table
    const from = load?.progress?.truncationEpoch === truncationEpoch ? load.progress.from : null
    if (from !== null) ports.print(`${keyspace}.${name}: continuing at ${percentOf(from)} %\n`)
    const mutations =
      from === "end" ? [] : source.mutations(resolveTable(table), from === null ? null : parseToken(from))
    rows += await sendRows(
      mutations,
      routes.get(keyspace) ?? (() => admin),
      (to, batch) => sendBatch(to, admin, batch),
      {
        isDue: ({ length }) => (bytes += length) > progressBytes,
        reached: async (next, count) => {
          const token = formatToken({ high: mutationTokenHigh(next), low: mutationTokenLow(next) })
          if (load !== undefined) reached[table.id] = { from: token, truncationEpoch }
          bytes = 0
          await record()
          ports.print(`${keyspace}.${name}: ${percentOf(token)} %, ${count} rows\n`)
        },
      },
      ports,
    )
    if (load !== undefined) reached[table.id] = { from: "end", truncationEpoch }
  }
  await record()
  return rows
}

export function jsonBody(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value))
}

function percentOf(token: string): number {
  return token === "end" ? 100 : Math.floor(50 + (50 * Number(token)) / 2 ** 63)
}

/** If the connection fails, as when a node closes an idle one at that moment, sends the batch to `fallback`. */
async function sendBatch(target: Target, fallback: Target, batch: Buffer): Promise<void> {
  try {
    await askNode(target, "restorerows", [], batch)
  } catch (error) {
    if (!(error instanceof UnreachableError)) throw error
    await askNode(fallback, "restorerows", [], batch)
  }
}
