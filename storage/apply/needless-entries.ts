// Finds the view entries that a full disk need not store. A view purges only after its updates are delivered, so replicas
// that are full of its expired entries could otherwise wait for each other for ever.
//
// An entry is needless if the stored version already has all of it, or if both had died before the sender's purge cutoff
// for the base table. Skipping it is then like storing and purging it. The caller must refuse the older messages of its sender, which
// the entry would have superseded (rule F3 in docs/internals/views.md).
import { ByteReader } from "../../data/support/bytes.ts"
import type { RowSink, StoreEvents } from "../../data/store/local-store.ts"
import { mutationKey, mutationTokenHigh, mutationTokenLow, visitMutation } from "../../data/rows/mutation.ts"
import { purgeEntry } from "../../data/rows/purge-row.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/store/read-command.ts"
import { FLAG, decodeRow, itemFlags, rowBytes } from "../../data/rows/row-format.ts"
import type { Row } from "../../data/rows/row.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { isWitnessed, mergeEntries } from "../../data/entries/view-entry.ts"
import { Buffer, type MaybePromise, isPromise } from "../../runtime/pure.ts"
import type { TableStore } from "../tables/table-store.ts"

type Read = (command: ReadCommand, sink: RowSink) => MaybePromise<void>

/** REQUIRES: the mutation is valid, and updates only this view. */
export function isNeedlessEntry(
  mutation: Buffer,
  view: TableStore,
  cutoffSeconds: number,
  events: StoreEvents,
  read: Read,
): boolean {
  const { schema } = view
  // These may still bring older versions of the entry.
  if (view.damage.isMarked || view.activeStreams > 0 || view.buildFences.size > 0) return false
  const entry = onlyRowOf(mutation)
  const stored = entry === null ? null : storedVersions(schema, mutation, entry, read)
  if (entry === null || stored === null) return false
  if (stored.some((one) => rowBytes(mergeEntries(schema, [one, entry])).equals(rowBytes(one)))) return true
  // A refreshed view is read as of an earlier time.
  if ((events.refreshedAt?.(schema) ?? null) !== null) return false
  return [entry, ...stored].every((one) => isDeadBefore(schema, one, cutoffSeconds))
}

function onlyRowOf(mutation: Buffer): Row | null {
  let row: Row | null = null
  let isSingle = true as boolean
  visitMutation(new ByteReader(mutation), {
    update: (_, deletion, items) => void (isSingle &&= deletion === null && items === 1),
    item: (bytes, from) => {
      if ((itemFlags(bytes, from) & (FLAG.range | FLAG.static)) === 0) row = decodeRow(new ByteReader(bytes, from))
    },
  })
  return isSingle ? row : null
}

/** Returns the stored version of the entry, if there is one. Returns null if the read cannot end at once. */
function storedVersions(table: TableSchema, mutation: Buffer, { clustering }: Row, read: Read): Row[] | null {
  const token = { high: mutationTokenHigh(mutation), low: mutationTokenLow(mutation) }
  const bound = Buffer.from(clustering)
  const command: ReadCommand = {
    table,
    nowSeconds: 0,
    target: { kind: "partition", token, key: Buffer.from(mutationKey(mutation)) },
    slices: [{ start: bound, startInclusive: true, end: bound, endInclusive: true }],
    reversed: false,
    limit: NO_LIMIT,
    perPartitionLimit: NO_LIMIT,
    after: null,
  }
  const rows: Row[] = []
  const reading = read(command, {
    partition: () => undefined,
    rangeTombstone: () => undefined,
    row: (bytes, from, to) => rows.push(decodeRow(new ByteReader(Buffer.from(bytes.subarray(from, to))))) > 0,
    partitionEnd: () => undefined,
  })
  if (!isPromise(reading)) return rows
  reading.catch(() => undefined)
  return null
}

function isDeadBefore(view: TableSchema, entry: Row, cutoffSeconds: number): boolean {
  const canPurge = (_high: number, _low: number, second: number): boolean => second < cutoffSeconds
  // A null entry is purged like a retraction once its interval has ended. Other retractions may have live cells.
  return (
    purgeEntry(view, entry, { canPurge, shadowsNothing: () => true, purgesRetractions: isWitnessed(view, entry) }) ===
    null
  )
}
