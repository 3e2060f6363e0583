// Reads what this node stores for one key, for the console's Replicas panel. It reads only the local store, so it works
// during a partition and repairs nothing.
import { encodeJson, parseJson } from "../../cql/values/json-values.ts"
import { viewPartitionKey } from "../../coordinator/views/entries/entry-mutation.ts"
import { readOneRow, readRowView } from "../../coordinator/views/entries/read-row.ts"
import { isHidden } from "../../data/logical-schema.ts"
import { ByteReader } from "../../data/bytes.ts"
import { MAX_KEY_SIZE, serializePartitionKey } from "../../data/partition-key.ts"
import { copyTombstone } from "../../data/range-tombstones.ts"
import { decodeRow, encodeClustering } from "../../data/row-format.ts"
import type { Deletion, RangeTombstone, Row } from "../../data/row.ts"
import type { ColumnId, TableDescriptor, TableId, TableSchema } from "../../data/schema.ts"
import { isBuiltInKeyspace } from "../../data/built-in-keyspaces.ts"
import { tokenOf } from "../../data/token.ts"
import { keysToNotify, projectEntry } from "../../data/view-entry.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import type { NodeParts } from "../wiring/wire-node.ts"
import { type Credentials, authorizeRead, logIn, withoutMaskedValues } from "./stored-rows-access.ts"

export interface ViewKey {
  readonly view: TableId
  readonly values: readonly Buffer[]
  /** The clustering of the base row. */
  readonly source: Uint8Array
}

export interface StoredRowsRequest {
  readonly credentials: Credentials | undefined
  readonly keyspace: string
  readonly table: string
  /** The partition key and any prefix of the clustering, as typed: plain text for a native type, and otherwise JSON. */
  readonly key: readonly string[]
  /** The rows to read from the table's views. */
  readonly viewKeys: readonly ViewKey[]
}

export interface StoredPartition {
  readonly table: TableDescriptor
  /** The position on the ring, from 0 to 1. */
  readonly place: number
  /** The internode endpoints of the partition's replicas. */
  readonly replicas: readonly string[]
  readonly nowSeconds: number
  readonly deletion: Deletion | null
  readonly rangeTombstones: readonly RangeTombstone[]
  readonly rows: readonly Row[]
  /** Whether the read reached a size limit, so that more rows may follow. */
  readonly isCut: boolean
}

export interface StoredViewRow extends StoredPartition {
  /** The entry that this node's base row produces at the view key, or null if there is no base row. */
  readonly derived: Row | null
}

export interface StoredRows {
  readonly epoch: number
  readonly base: StoredPartition
  /** The columns whose values the user may not see. If there are any, nothing of the views is returned. */
  readonly masked: readonly ColumnId[]
  /** The view rows that this node's base rows produce. */
  readonly viewKeys: readonly ViewKey[]
  /** One element for each requested view key, which is null if this node does not know the view. */
  readonly views: readonly (StoredViewRow | null)[]
}

const MAX_ROWS = 20
/** The most keys of one row in a view with UNNEST. It is more than the panel shows, so that the panel reports the cut. */
const MAX_KEYS_PER_ROW = 50
const MAX_BYTES = 256 * 1024

/** Rejects with an error whose message is meant for the user. */
export async function readStoredRows(node: NodeParts, request: StoredRowsRequest, remote: string): Promise<StoredRows> {
  const client = await logIn(node, request.credentials, remote)
  const { schema, epoch } = node.metadata.current()
  const table = schema.table(request.keyspace, request.table)
  if (table === null || (table.descriptor.stage ?? table.descriptor.isTransactionState) !== undefined)
    throw new Error(`table ${request.keyspace}.${request.table} does not exist`)
  if (table.kind !== "table" || isBuiltInKeyspace(table.keyspace))
    throw new Error(`${table.keyspace}.${table.name} is a view or a system table: choose one of your own tables`)
  const masked = authorizeRead(node, client, table)
  const values = parseKey(node, table, request.key)
  const key = serializePartitionKey(values.slice(0, table.partitionKey.length))
  const base = await readPartition(node, table, key, values)
  // A view's keys, filters and computed columns would reveal masked values.
  const views = masked.length > 0 ? [] : table.views.filter((view) => !isHidden(view))
  const viewKeys = base.rows.flatMap((row) => {
    const keyed = { row, key, token: tokenOf(key) }
    return views.flatMap((view) =>
      keysToNotify(table, view, null, keyed, keyed)
        .slice(0, MAX_KEYS_PER_ROW)
        .map((each) => ({
          view: view.id,
          values: each,
          source: row.clustering,
        })),
    )
  })
  const entries: (StoredViewRow | null)[] = []
  for (const wanted of request.viewKeys) {
    const view = views.find(({ id }) => id === wanted.view)
    entries.push(view === undefined ? null : await readViewRow(node, table, key, view, wanted))
  }
  const rows = base.rows.map((row) => withoutMaskedValues(row, masked))
  return { epoch, base: { ...base, rows }, masked, viewKeys, views: entries }
}

async function readViewRow(
  node: NodeParts,
  table: TableSchema,
  key: Buffer,
  view: TableSchema,
  { values, source }: ViewKey,
): Promise<StoredViewRow> {
  const baseRow = await readRowView(node.store, table, key, source)
  const stored = await readPartition(node, view, viewPartitionKey(view, values), values)
  return { ...stored, derived: baseRow === null ? null : projectEntry(table, view, baseRow, values) }
}

function parseKey({ ports }: NodeParts, { partitionKey, clustering }: TableSchema, texts: readonly string[]): Buffer[] {
  const columns = [...partitionKey, ...clustering]
  if (texts.length < partitionKey.length || texts.length > columns.length)
    throw new Error(
      `expected values for ${partitionKey.map(({ name }) => name).join(", ")}, and optionally for clustering columns`,
    )
  return columns.slice(0, texts.length).map(({ name, type }, index) => {
    const typed = texts[index] as string
    // Results show a timestamp with microseconds, which CQL does not accept.
    const text = type.kind === "native" && type.name === "timestamp" ? typed.replace(/(?<=\.\d{3})000/, "") : typed
    try {
      const value = encodeJson(type, type.kind === "native" ? text : parseJson(text), () => ports.clock.nowMicros())
      if (value === null || (value.length === 0 && index === 0 && partitionKey.length === 1))
        throw new Error("Key may not be empty")
      if (value.length > MAX_KEY_SIZE)
        throw new Error(`Key length of ${value.length} is longer than maximum of ${MAX_KEY_SIZE}`)
      return value
    } catch (error) {
      throw new Error(`${name}: ${(error as Error).message}`, { cause: error })
    }
  })
}

/** Reads the rows whose primary key starts with `values`. */
async function readPartition(
  { store, metadata, ports }: NodeParts,
  table: TableSchema,
  key: Buffer,
  values: readonly Buffer[],
): Promise<StoredPartition> {
  const nowSeconds = Math.floor(ports.clock.nowMicros() / 1_000_000)
  const rangeTombstones: RangeTombstone[] = []
  const rows: Row[] = []
  let deletion: Deletion | null = null
  let isCut = false
  await store.read(readOneRow(table, key, encodeClustering(values.slice(table.partitionKey.length)), nowSeconds), {
    maxBytes: MAX_BYTES,
    partition: (_token, _key, found) => void (deletion = found),
    rangeTombstone: (tombstone) => void rangeTombstones.push(copyTombstone(tombstone)),
    row(bytes, from, to) {
      isCut = rows.length === MAX_ROWS
      if (isCut) return false
      const stored = decodeRow(new ByteReader(Buffer.from(bytes.subarray(from, to))))
      const row = table.dropped === null ? stored : table.dropped.hidden.filter(stored)
      if (row !== null) rows.push(row)
      return true
    },
    partitionEnd: () => undefined,
    cut: (bound) => void (isCut ||= bound !== null && table.clustering.length > 0),
  })
  const { high, low } = tokenOf(key)
  const snapshot = metadata.current()
  const replicas = snapshot
    .placement(table.keyspace, high, low)
    .read.flatMap((id) => snapshot.nodes.get(id) ?? [])
    .map(({ listenAddress, listenPort }) => formatEndpoint(listenAddress, listenPort))
  const place = high / 2 ** 32 + 0.5
  return { table: table.descriptor, place, replicas, nowSeconds, deletion, rangeTombstones, rows, isCut }
}
