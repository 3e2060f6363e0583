// Refreshes a non-immediate view (on demand or periodic), one base row at a time (docs/views/refresh.md). The
// view's stored rows are called entries. An entry is witnessed if it states that the base row is at this view key; it
// may still be invisible, for example after a TTL. Otherwise it is a retraction, an ordinary write (not a tombstone)
// which states that the row is not there. See docs/reference/glossary.md.
//
// Writes send no updates to such a view, so its entries cannot be compared independently: a row whose view key changes
// between two comparisons would end up at both keys or at neither. Instead, the row's primary replica updates all of
// the row's entries together:
//
// 1. It collects the view keys at which its rows have entries (entry-locator.ts, located-keys.ts), and loads them
//    for one window of tokens at a time.
// 2. It reads each base row once, from all replicas, in batches that span many ranges (sparse-scan.ts).
// 3. From that one state it sends the view replicas the row's current entry, and then a retraction for each of the
//    row's other view keys.
//
// A view job that has a WHERE clause or only prunes ghost rows (entries without a matching base row) selects rows by
// their entries, and then updates all entries of each selected row.
//
// INVARIANT: a window contains every view key at which its remaining rows have an entry that the job needs to know of.
// Concurrent jobs on one view alternate batch by batch, and each adds the keys that it writes to the others' located
// keys and windows.
import { pushAll } from "../../../data/support/arrays.ts"
import type { InternalSizes } from "../../../data/support/internal-sizes.ts"
import type { KeyedRow } from "../../../data/store/local-store.ts"
import type { Row } from "../../../data/rows/row.ts"
import { encodeClustering } from "../../../data/rows/row-format.ts"
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import { MAX_TOKEN, MIN_TOKEN, commonRange, tokenOf } from "../../../data/ring/token.ts"
import type { Token, TokenRange } from "../../../data/ring/topology.ts"
import { entryVisible, isWitnessed } from "../../../data/entries/view-entry.ts"
import type { Disk } from "../../../runtime/disk.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { ALL_BUCKETS, bucketIndex } from "../../cluster/ring-buckets.ts"
import { type AgreedRows, NotAgreedError } from "../scrub/agreed-row.ts"
import type { EntryLocator } from "./entry-locator.ts"
import { viewPartitionKey } from "../entries/entry-mutation.ts"
import { type EntryKey, baseKeyOf, viewKeyOf } from "../scrub/entry-scrub.ts"
import type { FailedRows } from "../entries/failed-rows.ts"
import type { DirtyTokens } from "./dirty-tokens.ts"
import { LocatedKeys, removeTemporary } from "./located-keys.ts"
import { type BaseKey, LocationWindow } from "./location-window.ts"
import {
  MAX_BATCH_ENTRIES,
  type ScrubWalk,
  type WalkParams,
  filterConcurrently,
  projectedAt,
} from "../scrub/scrub-walk.ts"
import type { FoundEntry } from "../scrub/entry-page.ts"
import { SparseScan } from "./sparse-scan.ts"

/**
 * The page size for rows that have view entries but did not appear in the scan of the base table. Most of them are
 * deleted.
 */
const UNSCANNED_PER_PAGE = 100
/** The pages of base rows whose entries are sent together. Each batch costs the view replicas two commit log syncs. */
const PAGES_PER_BATCH = 8

export interface RowRefreshOptions {
  readonly rows: (view: TableSchema) => AgreedRows
  readonly locator: EntryLocator
  readonly walk: ScrubWalk
  readonly failedRows: FailedRows
  readonly disk: Disk
  /** The directory for temporary files. Its earlier content is removed. */
  readonly directory: string
  readonly sizes: InternalSizes
}

export interface RefreshParams extends WalkParams {
  readonly dirty: DirtyTokens
  /** Whether `wants` filters by the view's key, in which case it may accept only some of a row's entries. */
  readonly filtersByViewKey: boolean
  /** A job with a rate limit works page by page, so that its load is even. */
  readonly hasRateLimit: () => boolean
}

/** The state that all jobs on one view share on this node. */
interface Shared {
  /** The rounds that have begun to locate entries. */
  readonly locating: Set<RefreshRound>
  /** The tail of the queue that serializes the jobs' pages. It resolves when the last queued page is done. */
  queueTail: Promise<unknown>
  rounds: number
}

export class RowRefresh {
  readonly #options: RowRefreshOptions
  readonly #byView = new Map<TableId, Shared>()
  #lastRound = 0

  constructor(options: RowRefreshOptions) {
    this.#options = options
    removeTemporary(options.disk, options.directory)
  }

  /** Starts a round of a job on the view. The caller must close it. */
  round(base: TableSchema, view: TableSchema): RefreshRound {
    const shared = this.#byView.get(view.id) ?? { locating: new Set(), queueTail: Promise.resolve(), rounds: 0 }
    this.#byView.set(view.id, shared)
    shared.rounds++
    const options = { ...this.#options, directory: `${this.#options.directory}/${++this.#lastRound}` }
    return new RefreshRound(base, view, options, shared, () => {
      if (--shared.rounds === 0) this.#byView.delete(view.id)
    })
  }
}

/** One job's pass over ascending token ranges of the base table. */
export class RefreshRound {
  /** The round has read no row beyond this token. It can be ahead of the progress that `onPageDone` receives. */
  readUntil: Token = MIN_TOKEN
  readonly #base: TableSchema
  readonly #view: TableSchema
  readonly #options: RowRefreshOptions
  readonly #shared: Shared
  readonly #closed: () => void
  readonly #keys: LocatedKeys
  #window: LocationWindow | null = null

  constructor(base: TableSchema, view: TableSchema, options: RowRefreshOptions, shared: Shared, closed: () => void) {
    this.#base = base
    this.#view = view
    this.#options = options
    this.#shared = shared
    this.#closed = closed
    this.#keys = new LocatedKeys({ ...options, view, maxBytes: options.sizes.refreshWindowBytes })
  }

  close(): void {
    this.#shared.locating.delete(this)
    this.#keys.close()
    this.#closed()
  }

  /**
   * Refreshes the dirty rows of the ranges. Resolves with false if `params.onPageDone` stopped it. Rejects with a
   * RequestError, an error of the temporary file, or NotAgreedError if a view replica does not list its entries or
   * other jobs have overfilled the window. The round cannot continue in any of these cases. REQUIRES: this node is the
   * primary replica of the ranges, which are ascending and disjoint.
   */
  async walk(ranges: readonly TokenRange[], params: RefreshParams): Promise<boolean> {
    if (!(await this.#locate((ranges[0] as TokenRange).start, params))) return false
    for (let left = ranges; left.length > 0;) {
      const window = await this.#loadWindow((left[0] as TokenRange).start, params)
      if (window === null) return false
      const inWindow = left.flatMap((range) => commonRange(range, window.range) ?? [])
      for (const parts of params.dirty.partsOf(inWindow, this.#options.sizes.refreshStepEntries))
        if (!(await this.#walkWithin(window, parts, params))) return false
      left = left.flatMap((range) => commonRange(range, { start: window.range.end, end: MAX_TOKEN }) ?? [])
    }
    return true
  }

  async #locate(start: Token, params: RefreshParams): Promise<boolean> {
    // Wait for another job's current page, so that the entries it is writing have arrived before the scan starts.
    await this.#exclusively(async () => void this.#shared.locating.add(this))
    return this.#options.locator.locate(this.#view, {
      dirty: params.dirty,
      // A retraction matters to readers only if the row returns to its key, and the current key is always compared. So
      // only a job that compares everything revisits the retractions, of which a row leaves one with every move.
      skipsRetractions: params.only === "ghosts" || params.dirty.whole !== ALL_BUCKETS,
      range: { start, end: MAX_TOKEN },
      found: (entryKey) => {
        if (params.filtersByViewKey || params.wants?.(entryKey) !== false) this.#addLocated(entryKey)
      },
      pause: () => params.onPageDone(start, 0),
    })
  }

  #addLocated(entryKey: EntryKey): void {
    const row = baseKeyOf(this.#base, entryKey)
    this.#window?.add(row, viewKeyOf(entryKey))
    this.#keys.add(bucketIndex(tokenOf(row.key).high), entryKey)
  }

  /** Loads as many of the located keys after `start` as fit. Resolves with null if `params.onPageDone` stopped it. */
  async #loadWindow(start: Token, params: RefreshParams): Promise<LocationWindow | null> {
    const { refreshWindowBytes, refreshStepEntries } = this.#options.sizes
    const window = new LocationWindow(this.#base, { start, end: MAX_TOKEN }, refreshWindowBytes)
    this.#window = window
    let count = 0
    for (let bucket = bucketIndex(start.high); bucket <= bucketIndex(window.range.end.high); bucket++) {
      for (const entryKey of this.#keys.of(bucket)) {
        window.add(baseKeyOf(this.#base, entryKey), viewKeyOf(entryKey))
        if (++count % refreshStepEntries === 0 && !(await params.onPageDone(start, 0))) return null
      }
    }
    window.seal()
    return window
  }

  async #walkWithin(window: LocationWindow, ranges: readonly TokenRange[], params: RefreshParams): Promise<boolean> {
    const { walk, sizes } = this.#options
    const scan = new SparseScan(ranges, (range, from) => walk.readPage(this.#base, this.#view, range, from))
    while (!scan.isDone) {
      const count = await this.#exclusively(async () => {
        const maxRows = sizes.scrubPageRows * (params.hasRateLimit() ? 1 : PAGES_PER_BATCH)
        const rows = await scan.nextBatch(maxRows, sizes.scrubPageBytes)
        this.readUntil = scan.reached
        await this.#refreshRows(
          window,
          rows.map((row) => ({ key: row.key, clustering: row.row.clustering, row })),
          params,
        )
        return rows.length
      })
      if (!(await this.#refreshUnscanned(window, scan, params))) return false
      if (!(await params.onPageDone(scan.reached, count))) return false
    }
    return true
  }

  /**
   * Refreshes the located rows that the base scan passed without returning, because a partition or range deletion
   * covers them or they were purged.
   */
  async #refreshUnscanned(window: LocationWindow, scan: SparseScan, params: RefreshParams): Promise<boolean> {
    for (;;) {
      const untaken = window.untaken((token) => scan.hasPassed(token), UNSCANNED_PER_PAGE)
      if (untaken.length === 0) return true
      const keys = untaken.filter(({ token }) => scan.covers(token))
      const last = keys.at(-1)
      if (last === undefined) continue
      await this.#exclusively(async () => {
        const rows: ReadRow[] = []
        await filterConcurrently(keys, params.concurrency, async ({ key, clustering }) => {
          const row = await this.#options.rows(this.#view).merged(this.#base, Buffer.from(key), Buffer.from(clustering))
          rows.push({ key, clustering, row })
          return true
        })
        await this.#refreshRows(window, rows, params)
      })
      if (!(await params.onPageDone(last.token, keys.length))) return false
    }
  }

  /** Writes the current entries of these rows to the view replicas, and then retracts the rows' other view keys. */
  async #refreshRows(window: LocationWindow, rows: readonly ReadRow[], params: RefreshParams): Promise<void> {
    if (window.isOverfull) throw new NotAgreedError("another job has moved too many rows of the view")
    const wanted: FoundEntry[] = []
    for (const row of rows) {
      const located = window.take(row)
      const entries = this.#entriesOf(row, located)
      if (this.#isUpToDate(row, located.length, entries, params)) {
        this.#options.walk.countMatching(entries, params.counts)
        continue
      }
      const reasons = params.only === "ghosts" ? this.#ghostsOf(row, located) : entries
      if (reasons.some((entryKey) => params.wants?.(entryKey) !== false)) pushAll(wanted, entries)
      if (wanted.length >= MAX_BATCH_ENTRIES) await this.#write(wanted.splice(0), params)
    }
    await this.#write(wanted, params)
  }

  /**
   * Whether the view replicas need not look up the row's entries, which costs a random read for each. Digests say
   * nothing about retractions. A row that has gained or left a key since the comparison is updated as a whole.
   */
  #isUpToDate({ row }: ReadRow, locatedKeys: number, entries: readonly FoundEntry[], params: RefreshParams): boolean {
    const differences = params.differences?.get(this.#view.id)
    if (row === null || differences === undefined || entries.length !== locatedKeys) return false
    return entries.every(({ entry }) => differences.matchesEverywhere(row.token, entry))
  }

  /** REQUIRES: `wanted` has all entries of its rows. */
  async #write(wanted: readonly FoundEntry[], { counts }: RefreshParams): Promise<void> {
    const currentEntries = wanted.filter(({ entry }) => isWitnessed(this.#view, entry))
    for (const other of this.#shared.locating)
      if (other !== this) for (const entryKey of currentEntries) other.#addLocated(entryKey)
    const { walk } = this.#options
    const unsureBefore = counts.unsure
    await walk.forceEntries(currentEntries, counts)
    // `unsure` counts the entries that a view replica did not confirm. Do not retract a row's old keys until its new
    // entry is in place. The job's next round repeats the batch's token ranges (jobs/job-task.ts).
    if (counts.unsure > unsureBefore) return
    await walk.forceEntries(
      wanted.filter(({ entry }) => !isWitnessed(this.#view, entry)),
      counts,
    )
  }

  /** Returns the entries that the row produces at its current view keys, and its retractions at the other located keys. */
  #entriesOf({ row }: ReadRow, located: readonly (readonly Buffer[])[]): FoundEntry[] {
    const view = this.#view
    if (row === null) return located.map((viewKey) => nothingAt(view, viewKey))
    const viewKeys = [...this.#options.failedRows.keysToNotify(this.#base, view, null, row, row), ...located]
    const byName = new Map(viewKeys.map((viewKey) => [encodeClustering(viewKey).toString("latin1"), viewKey]))
    return [...byName.values()].map((viewKey) => projectedAt(this.#base, view, row, viewKey))
  }

  /** Returns the entries for the located keys at which the row should not be visible. */
  #ghostsOf({ row }: ReadRow, located: readonly (readonly Buffer[])[]): FoundEntry[] {
    const view = this.#view
    return located.flatMap((viewKey) => {
      const found = row === null ? nothingAt(view, viewKey) : projectedAt(this.#base, view, row, viewKey)
      return entryVisible(view, found.entry, viewKey, this.#options.rows(view).nowSeconds) ? [] : [found]
    })
  }

  /** Runs `work` while no other job on this view is processing a page. */
  #exclusively<T>(work: () => Promise<T>): Promise<T> {
    const turn = this.#shared.queueTail.then(work)
    this.#shared.queueTail = turn.catch(() => undefined)
    return turn
  }
}

interface ReadRow extends BaseKey {
  /** Null if no replica has any trace of the row. */
  readonly row: KeyedRow | null
}

/**
 * Returns an empty entry, for a base row that no longer exists. A view replica that shows a row at this key replaces it
 * (entry-scrub.ts).
 */
function nothingAt(view: TableSchema, viewKey: readonly Buffer[]): FoundEntry {
  const clustering = encodeClustering(viewKey.slice(view.partitionKey.length))
  const entry: Row = { isStatic: false, clustering, marker: null, deletion: null, complexDeletions: [], cells: [] }
  return { view, key: viewPartitionKey(view, viewKey), clustering, entry }
}
