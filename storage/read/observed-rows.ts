// The store's side of data/row-observer.ts.
import { copyOf } from "../../data/bytes.ts"
import { clusteringEnd, clusteringStart, itemSize } from "../../data/row-format.ts"
import type { ObservableRows, RowObserver, RowPosition, StoredRow } from "../../data/row-observer.ts"
import type { TableId } from "../../data/schema.ts"
import { MIN_TOKEN, equalTokens, rangeContains } from "../../data/token.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import { Buffer, type MaybePromise } from "../../runtime/pure.ts"
import { EVERY_ROW, PartitionMerge, STEP } from "../merge/partition-merge.ts"
import { PartitionWalk } from "../merge/partition-walk.ts"
import { warm } from "../sstable/missing-blocks.ts"
import type { StoreState } from "../tables/store-state.ts"
import { readSummary, removeSummary } from "../tables/summary-file.ts"
import type { TableFiles } from "../tables/table-files.ts"
import type { TableStore } from "../tables/table-store.ts"
import { ObservedWrites } from "./observed-writes.ts"
import { slicesAfter } from "./read-run.ts"

/** Gives the stored summaries their observers. REQUIRES: the commit log has not been replayed yet. */
export function restoreObservers(state: StoreState): void {
  for (const { id, summary } of state.manifest.state.tables) {
    const table = state.tables.get(id)
    if (table === undefined || summary === undefined) continue
    const bytes = readSummary(state, id, summary)
    setObserver(state, table, (bytes && state.events.restoreObserver?.(id, bytes)) ?? null)
  }
}

export class ObservedRows implements ObservableRows {
  readonly #state: StoreState
  readonly #files: TableFiles
  readonly #table: (id: TableId) => TableStore
  readonly #merge = new PartitionMerge()

  constructor(state: StoreState, files: TableFiles, table: (id: TableId) => TableStore) {
    this.#state = state
    this.#files = files
    this.#table = table
  }

  unreported(id: TableId): Promise<void> | null {
    const { deferred } = this.#table(id)
    return deferred.memtable && deferred.settled()
  }

  isSaved(id: TableId): boolean {
    return this.#state.manifest.state.tables.some((table) => table.id === id && table.summary !== undefined)
  }

  observe(id: TableId, observer: RowObserver | null): void {
    setObserver(this.#state, this.#table(id), observer)
  }

  prefetch(id: TableId, { high, low }: Token, rows: number): MaybePromise<void> {
    if (this.#state.readPolicy.shouldReadAsync()) return warm(this.#table(id).sstables, high, low, rows)
  }

  scan(
    id: TableId,
    range: TokenRange,
    after: RowPosition | null,
    limit: number,
    visit: (row: StoredRow) => void,
    maxBytes = Infinity,
  ): RowPosition | null {
    const table = this.#table(id)
    const { schema } = table
    const merge = this.#merge
    const walk = new PartitionWalk(table.storedCursors())
    let visitedBytes = 0
    const isFull = (): boolean => merge.work >= limit || visitedBytes >= maxBytes
    try {
      if (after === null) walk.seek(range.start.high, range.start.low, null, !equalTokens(range.start, MIN_TOKEN))
      else walk.seek(after.high, after.low, after.key, after.clustering === null)
      for (merge.work = 0; walk.next() && rangeContains(range, walk.tokenHigh, walk.tokenLow); merge.close()) {
        const { tokenHigh: high, tokenLow: low, key } = walk
        const resumed = after?.low === low && after.key.equals(key) ? after.clustering : null
        const workBefore = merge.work
        walk.open(merge, schema)
        merge.begin(resumed === null ? EVERY_ROW : slicesAfter(EVERY_ROW, resumed, false, schema), false, table)
        for (let step = merge.step(); step !== STEP.end; step = merge.step()) {
          if (step === STEP.row) {
            visitedBytes += itemSize(merge.bytes, merge.at)
            visit({ high, low, key, bytes: merge.bytes, at: merge.at })
          }
          if (!isFull() || schema.clustering.length === 0) continue
          const { placeBytes: bytes, placeAt: at } = merge
          return {
            high,
            low,
            key: Buffer.from(key),
            clustering: copyOf(bytes, clusteringStart(at), clusteringEnd(bytes, at)),
          }
        }
        if (merge.work === workBefore) merge.work++
        if (isFull()) return { high, low, key: Buffer.from(key), clustering: null }
      }
      return null
    } catch (error) {
      throw this.#files.damage.report(error)
    } finally {
      merge.close()
      walk.close()
    }
  }

  checkpoint(id: TableId): Promise<void> {
    return this.#files.flush(this.#table(id), "even if empty")
  }
}

function setObserver(state: StoreState, table: TableStore, observer: RowObserver | null): void {
  table.observed = observer && new ObservedWrites(table, observer, state.options.rowsPerChunk)
  if (observer !== null) return
  table.unreportedChanges++
  removeSummary(state, table.id)
}
