// Periodically deletes stale entries from this node's secondary indexes. An entry maps an indexed value (a term) to a
// base row, and is stale once the row no longer has that value. Writes never remove index entries, so without the sweep
// the index of a frequently overwritten column would grow without bound.
//
// 1. Every SWEEP_MS, the sweeper scans each index that has grown enough since its last sweep. Entries are ordered by
//    term, so those of one large collection are scattered. The sweeper groups them by base row, up to `indexSweepBytes`
//    or the end of a shard (one partition of the index), and then reads each row once. It must read the row after its
//    entries, because an entry that is newer than the row as read would look stale.
// 2. If the local row no longer produces an entry, the sweeper deletes the entry with the entry's own timestamp. This
//    is safe: a value that lost to a newer cell or a deletion never wins again, and a later write of the same value
//    produces an entry with a later timestamp (data/indexes/index-terms.ts).
// 3. The deletions are written as mutations of the index's hidden table. Compaction purges them with the entries.
//
// INVARIANT: entries are deleted only where the node has all its rows: in ranges that it serves, and in tables without an
// incomplete range or a load. Elsewhere a missing row may return with its old timestamps, and the tombstone would hide it.
// Cleanup removes the entries of other ranges, without tombstones.
//
// The sweep is deliberately slow, since queries are correct with any number of stale entries.
import { readOfEntry } from "../../data/indexes/index-entry-read.ts"
import { decodeEntry, normalizeEntry } from "../../data/indexes/index-table.ts"
import { DEFAULT_SIZES, type InternalSizes } from "../../data/support/internal-sizes.ts"
import type { LocalStore } from "../../data/store/local-store.ts"
import { MutationWriter } from "../../data/rows/mutation.ts"
import type { Row } from "../../data/rows/row.ts"
import type { IndexSchema, TableId, TableSchema } from "../../data/schema/schema.ts"
import { FULL_RANGE } from "../../data/ring/token.ts"
import type { ReportBug } from "../../runtime/bugs.ts"
import type { Clock } from "../../runtime/clock.ts"
import { ScheduledTask } from "../../runtime/scheduled-task.ts"
import { ROW_BYTES_SHIFT } from "../../runtime/turn-budget.ts"
import { RowCollector, type StoredRow, entriesOf } from "./row-entries.ts"
import { SweptSizes, type SweptSizesOptions } from "./swept-sizes.ts"

const SWEEP_MS = 10 * 60_000
const ENTRIES_PER_STEP = 200
/**
 * The sweep pauses after this many units of work. Deriving an entry, deleting one and reading a KiB each count as one.
 */
const WORK_PER_STEP = 2000
const WORK_PER_READ = 10
/** The estimated memory overhead of a collected entry, in addition to its encoded size. */
const ENTRY_OVERHEAD_BYTES = 500
const PAUSE_MS = 5

export interface IndexSweeperOptions extends SweptSizesOptions {
  readonly self: number
  readonly store: () => LocalStore
  readonly clock: Clock
  readonly reportBug: ReportBug
  /** Overrides `indexGrowthBytes` in tests. */
  readonly minGrowthBytes?: number
  readonly sizes?: InternalSizes
  /** How far the clock has jumped ahead. Rows that look expired only because of that keep their entries. */
  readonly clockLagSeconds?: () => number
}

/** One sweep of one index. */
interface Sweep {
  readonly table: TableSchema
  readonly index: IndexSchema
  /** The entries still to be checked, grouped by base row. Each group is in index order. */
  readonly collected: Map<string, StoredRow[]>
  collectedBytes: number
  /** Units of work done since the last pause. */
  work: number
  deleted: number
}

export class IndexSweeper {
  readonly #options: IndexSweeperOptions
  /** The smallest size of each index since its last sweep. It shrinks only later, when compaction purges the entries. */
  readonly #swept: SweptSizes
  readonly #task: ScheduledTask

  constructor(options: IndexSweeperOptions) {
    this.#options = options
    this.#swept = new SweptSizes(options)
    const policy = { ...options, doing: "Sweep of indexes", periodMs: SWEEP_MS }
    this.#task = new ScheduledTask(options.clock, () => this.sweep(), policy)
  }

  start(): void {
    this.#task.runAfter(SWEEP_MS)
  }

  stop(): void {
    this.#task.stop()
  }

  /** Sweeps all indexes that have grown; resolves with the number of entries deleted. */
  async sweep(): Promise<number> {
    let deleted = 0
    for (const keyspace of this.#options.metadata.current().schema.keyspaces.values()) {
      for (const table of keyspace.tables.values()) {
        for (const index of table.indexes) if (!this.#task.isStopped) deleted += await this.#sweepIfGrown(table, index)
      }
    }
    return deleted
  }

  #bytes(id: TableId): number {
    const { memtableBytes, diskBytes } = this.#options.store().stats(id)
    return memtableBytes + diskBytes
  }

  async #sweepIfGrown(table: TableSchema, index: IndexSchema): Promise<number> {
    const { id } = index.table
    const [before, bytes] = [this.#swept.get(id), this.#bytes(id)]
    const { sizes = DEFAULT_SIZES, minGrowthBytes = sizes.indexGrowthBytes } = this.#options
    const smallest = Math.min(before, bytes)
    if (bytes - smallest >= Math.max(minGrowthBytes, smallest / 2)) return this.#sweepIndex(table, index)
    if (bytes < before) await this.#swept.set(id, bytes)
    return 0
  }

  async #sweepIndex(table: TableSchema, index: IndexSchema): Promise<number> {
    const { clock, sizes = DEFAULT_SIZES } = this.#options
    const cursor = this.#options.store().cursor(index.table.id, FULL_RANGE)
    const sink = new RowCollector()
    const sweep: Sweep = { table, index, collected: new Map(), collectedBytes: 0, work: 0, deleted: 0 }
    let shardKey: StoredRow["key"] | null = null
    try {
      for (let isMore = true; isMore;) {
        isMore = await cursor.next(ENTRIES_PER_STEP, sink)
        for (const entry of sink.take()) {
          const isNewShard = shardKey !== null && !shardKey.equals(entry.key)
          if (isNewShard || sweep.collectedBytes >= sizes.indexSweepBytes) await this.#checkCollected(sweep)
          shardKey = entry.key
          collect(sweep, entry)
        }
        await (isMore ? clock.sleep(PAUSE_MS) : this.#checkCollected(sweep))
        if (this.#isOver(sweep)) return sweep.deleted
      }
    } finally {
      cursor.close()
    }
    await this.#swept.set(index.table.id, this.#bytes(index.table.id))
    return sweep.deleted
  }

  /**
   * Whether the sweep must end because the sweeper was stopped or the index was dropped or truncated. After a TRUNCATE,
   * deleting old entries would shadow new ones that have lower timestamps.
   */
  #isOver({ index: { table } }: Sweep): boolean {
    const current = this.#options.metadata.current().schema.tableById(table.id)
    return this.#task.isStopped || current?.descriptor.truncationEpoch !== table.descriptor.truncationEpoch
  }

  #hasAllRows({ table }: Sweep, { row }: StoredRow): boolean {
    const { metadata, self, store } = this.#options
    if (store().damage.tables.has(table.id)) return false
    if (metadata.current().schema.tableById(table.id)?.descriptor.load !== undefined) return false
    const { high, low } = decodeEntry(row.clustering).token
    return metadata.current().placement(table.keyspace, high, low).read.includes(self)
  }

  async #checkCollected(sweep: Sweep): Promise<void> {
    for (const entries of sweep.collected.values()) {
      if (this.#isOver(sweep)) break
      if (!this.#hasAllRows(sweep, entries[0] as StoredRow)) continue
      for (const entry of await this.#staleOf(sweep, entries)) {
        if (this.#isOver(sweep) || !this.#hasAllRows(sweep, entry)) break
        await this.#delete(sweep.index, entry)
        sweep.deleted++
        await this.#spend(sweep, 1)
      }
    }
    sweep.collected.clear()
    sweep.collectedBytes = 0
  }

  /**
   * The entries that their base row no longer produces. REQUIRES: all entries belong to one row and are in index order.
   */
  async #staleOf(sweep: Sweep, entries: readonly StoredRow[]): Promise<StoredRow[]> {
    const { table, index } = sweep
    const form = table.keyForms.clustering
    const clusterings = entries.map(({ row }) =>
      form === null ? row.clustering : normalizeEntry(row.clustering, form),
    )
    const isStillProduced = new Uint8Array(entries.length)
    let at = -1
    const rows = await this.#rowsOf(sweep, entries[0] as StoredRow)
    if (rows === null) return []
    for (const stored of rows) {
      await this.#spend(sweep, stored.bytes >>> ROW_BYTES_SHIFT)
      for (const produced of entriesOf(table, { index, position: this.#options.store().lastPosition() }, stored)) {
        for (const { row } of produced) {
          at = indexOf(clusterings, row.clustering, index.table, at + 1)
          if (at >= 0) isStillProduced[at] = 1
        }
        await this.#spend(sweep, produced.length)
      }
    }
    await this.#spend(sweep, WORK_PER_READ)
    return entries.filter((_, place) => isStillProduced[place] === 0)
  }

  async #spend(sweep: Sweep, work: number): Promise<void> {
    sweep.work += work
    if (sweep.work < WORK_PER_STEP) return
    sweep.work = 0
    await this.#options.clock.sleep(PAUSE_MS)
  }

  /** Reads the local base rows that could have produced the entry. Returns null if the entry does not name them. */
  async #rowsOf({ table, index }: Sweep, { row }: StoredRow): Promise<StoredRow[] | null> {
    const nowSeconds = Math.floor(this.#options.clock.nowMicros() / 1e6) - (this.#options.clockLagSeconds?.() ?? 0)
    const command = readOfEntry(table, index, decodeEntry(row.clustering), nowSeconds)
    if (command === null) return null
    const sink = new RowCollector()
    await this.#options.store().read(command, sink)
    return sink.take()
  }

  async #delete(index: IndexSchema, { token: shardToken, key: shardKey, row }: StoredRow): Promise<void> {
    const { timestampHigh, timestampLow } = row.marker as NonNullable<Row["marker"]>
    const localDeletionTime = Math.floor(this.#options.clock.nowMicros() / 1e6)
    const writer = new MutationWriter(256)
    writer.beginWithToken(shardKey, 0, shardKey.length, shardToken.high, shardToken.low)
    writer.beginUpdate(index.table.id)
    writer.row({ ...row, marker: null, deletion: { timestampHigh, timestampLow, localDeletionTime } })
    writer.endUpdate()
    writer.end()
    await this.#options.store().apply(writer.out.view(), "stream", null)
  }
}

function collect(sweep: Sweep, entry: StoredRow): void {
  if (entry.row.marker === null) return
  const { key, clustering } = decodeEntry(entry.row.clustering)
  const name = `${key.length} ${key.toString("latin1")}${clustering.toString("latin1")}`
  const entries = sweep.collected.get(name)
  if (entries === undefined) sweep.collected.set(name, [entry])
  else entries.push(entry)
  sweep.collectedBytes += ENTRY_OVERHEAD_BYTES + entry.bytes + name.length
}

/**
 * Finds `wanted` by binary search, or returns -1. It compares by value, because equal values may have different bytes
 * (1.5 and 1.50). It tries `guess` first, because the elements of a set are looked up in order.
 */
function indexOf(sorted: readonly Uint8Array[], wanted: Uint8Array, table: TableSchema, guess: number): number {
  let middle = Math.min(guess, sorted.length - 1)
  for (let low = 0, high = sorted.length; low < high; middle = (low + high) >>> 1) {
    const one = sorted[middle] as Uint8Array
    const order = table.compareClustering(one, 0, one.length, wanted, 0, wanted.length)
    if (order === 0) return middle
    if (order < 0) low = middle + 1
    else high = middle
  }
  return -1
}
