// Checks one local view entry against its base row, and repairs it safely under concurrent writes
// (docs/internals/views.md, section 6). The order of the steps matters:
//
// 1. Put a watch on the entry, which detects any later write or purge, and read the entry. Then read the base row from
//    all of its replicas (agreed-row.ts). In the opposite order, the entry could contain a write that the base read
//    missed, and the repair would remove that write.
// 2. Compare the two (scrub-verdict.ts). If the entry is behind, merge the missing data into it, but only if the watch
//    has seen nothing. Otherwise the merged data could resurrect something whose deletion arrived and was purged in the
//    meantime.
// 3. If the entry has data that the base row lacks, merging cannot repair it. The entry is held for twice the maximum
//    age of a view message (rule F3 in that document). If the watch has seen nothing by then, no older message can
//    still be in flight, and the entry is replaced from a fresh read of the base row. A fence (dirty-scrubs.ts) ends
//    the wait early.
import { shownFullName } from "../../../data/schema/logical-schema.ts"
import type { LocalStore, RowReplacement, RowSink, RowWatch, ScrubStore } from "../../../data/store/local-store.ts"
import { ByteReader } from "../../../data/support/bytes.ts"
import { normalizeViewKey, writtenPartitionKey } from "../../../data/schema/key-forms.ts"
import { partitionKeyValues, partitionKeyOf } from "../../../data/ring/partition-key.ts"
import type { Row } from "../../../data/rows/row.ts"
import { decodeClustering, decodeRow, encodeClustering } from "../../../data/rows/row-format.ts"
import type { ColumnId, TableId, TableSchema } from "../../../data/schema/schema.ts"
import { mergeEntries, projectEntry } from "../../../data/entries/view-entry.ts"
import { isImmediate } from "../../../data/views/view-maintenance.ts"
import { VIEW_PURGE_AFTER_SECONDS } from "../../../data/entries/view-message-age.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { Buffer, assert, isPromise } from "../../../runtime/pure.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import type { TruncationBarrier } from "../../cluster/truncation-barrier.ts"
import type { Mismatch } from "../../cluster/view-jobs.ts"
import { type AgreedRows, NotAgreedError } from "./agreed-row.ts"
import { readOneRow } from "../entries/read-row.ts"
import { type Verdict, judgeEntry, mismatchOf } from "./scrub-verdict.ts"
import { isUnchanged } from "../state/view-state.ts"
import { mutationOf } from "../entries/entry-mutation.ts"

/** The limit on held entries. Further wrong entries are left for the next pass. */
const MAX_HELD = 10_000
const MAX_HELD_KEY_BYTES = 8 << 20
/** The limit on the size of the replacement entries in one manifest change. */
const MAX_REPLACED_BYTES = 16 << 20
/** A margin for clock skew, because each replica purges tombstones by its own clock. */
const PURGE_SLACK_SECONDS = 60

/** Identifies an entry, which is a stored view row that may be invisible to readers (data/entries/view-entry.ts). */
export interface EntryKey {
  readonly view: TableSchema
  readonly key: Buffer
  readonly clustering: Buffer
}

/**
 * The result of checking an entry:
 *
 * - `right`: it matches the base row.
 * - `mended`: it was behind, and has been repaired.
 * - `held`: it must be replaced, and waits for that unless too many entries are held already.
 * - `wrong`: it differs, and the caller did not ask for a repair.
 * - `unsure`: a concurrent change interfered, or a replica did not respond.
 */
export type Outcome = "right" | "mended" | "held" | "wrong" | "unsure"

/** The outcome of a check, with the stored entry and the entry that the base row produces (`wanted`). */
export interface CheckResult {
  readonly outcome: Outcome
  readonly entry: Row | null
  readonly wanted: Row | null
}

export interface EntryScrubOptions {
  readonly store: () => LocalStore
  readonly rows: (view: TableSchema) => AgreedRows
  readonly metadata: ClusterMetadata
  readonly truncationBarrier: TruncationBarrier
  readonly clock: Clock
  /** Called when merging cannot repair an entry of an immediate view, which is a view that every base write updates. */
  readonly foundAhead: (entryKey: EntryKey) => void
}

interface Held {
  readonly place: EntryKey
  readonly watch: RowWatch
  readonly sinceMs: number
  /**
   * Whether a fence rejects all messages built before the entry was found, so that it can be replaced without waiting.
   */
  isFenced?: boolean
}

const UNSURE: CheckResult = { outcome: "unsure", entry: null, wanted: null }

export class EntryScrub {
  readonly #options: EntryScrubOptions
  readonly #held = new Map<string, Held>()
  #heldKeyBytes = 0
  #isReplacing = false

  constructor(options: EntryScrubOptions) {
    this.#options = options
  }

  /** Returns the number of the view's entries that are waiting to be replaced. */
  heldOf(view: TableId): number {
    let count = 0
    for (const { place: entryKey } of this.#held.values()) if (entryKey.view.id === view) count++
    return count
  }

  isHeld(entryKey: EntryKey): boolean {
    return this.#held.size > 0 && this.#held.has(nameOf(entryKey))
  }

  /** Returns the time, in seconds, before which some replica of the view or its table may have purged dead data. */
  purgeableBefore(scrubbed: TableSchema): number {
    const base = this.baseOf(scrubbed)
    const { rows, metadata } = this.#options
    let before =
      rows(scrubbed).nowSeconds -
      Math.min(base.options.gcGraceSeconds, scrubbed.options.gcGraceSeconds) +
      PURGE_SLACK_SECONDS
    // A non-immediate view, which only refreshes update, will be read as of the start of its refresh, so data that was
    // live then still counts.
    for (const { view, refresh } of metadata.current().viewJobs.jobs) {
      if (refresh !== undefined && base.views.some(({ id }) => id === view))
        before = Math.min(before, refresh.atSeconds)
    }
    return before
  }

  /**
   * Checks one entry, and repairs it if `shouldRepair` is set. A refresh (row-refresh.ts) passes the expected entry as
   * `expectedEntry`; otherwise it is derived from the current base row. Rejects with a RequestError if a read fails.
   */
  async check(entryKey: EntryKey, shouldRepair: boolean, expectedEntry: Row | null = null): Promise<CheckResult> {
    const { view, key, clustering } = entryKey
    const watch = this.#scrub.watch(view.id, key, clustering)
    let isHeld = false
    try {
      const checked = await this.#checkWatched(entryKey, watch, shouldRepair, expectedEntry)
      isHeld = checked.outcome === "held" && this.#hold(entryKey, watch)
      if (checked.outcome === "held" && isImmediate(view)) this.#options.foundAhead(entryKey)
      return checked
    } catch (error) {
      if (error instanceof NotAgreedError) return UNSURE
      throw error
    } finally {
      if (!isHeld) watch.close()
    }
  }

  /**
   * The common case of `check` with an expected entry, for a refresh: merges `mutation`, which holds that entry, if the
   * stored one is behind. Resolves with the mismatch that it repaired, or with null if the entry needs the full check.
   */
  async catchUp(entryKey: EntryKey, wanted: Row, mutation: Buffer): Promise<Mismatch | "right" | null> {
    const { view, key, clustering } = entryKey
    const { epoch } = this.#options.metadata.current()
    const purgeable = this.purgeableBefore(view)
    const watch = this.#scrub.watch(view.id, key, clustering)
    try {
      const sink = new EntrySink()
      const reading = this.#options.store().read(readOneRow(view, key, clustering, 0), sink)
      if (isPromise(reading)) await reading
      const verdict = judgeEntry(view, sink.entry, wanted, purgeable)
      if (verdict === "right") return verdict
      if (verdict === "ahead" || !this.#isUnchangedSince(view.id, epoch)) return null
      const applied = this.#scrub.applyUntouched(watch, mutation)
      if (isPromise(applied)) await applied
      return applied === null ? null : mismatchOf(view, sink.entry, wanted, purgeable)
    } finally {
      watch.close()
    }
  }

  async #checkWatched(
    entryKey: EntryKey,
    watch: RowWatch,
    shouldRepair: boolean,
    expectedEntry: Row | null,
  ): Promise<CheckResult> {
    const { view } = entryKey
    const { epoch } = this.#options.metadata.current()
    const base = this.baseOf(view)
    const entry = await this.readEntry(entryKey)
    const wanted = expectedEntry ?? (await this.#wanted(entryKey, base))
    const judge = (other: Row | null): Verdict => judgeEntry(view, entry, other, this.purgeableBefore(view))
    const verdict = judge(wanted)
    if (verdict === "right") return { outcome: "right", entry, wanted }
    // The expected entry was derived before the local one was read, so the local one may simply be newer.
    if (verdict === "ahead" && expectedEntry !== null && judge(await this.#wanted(entryKey, base)) !== "ahead")
      return UNSURE
    if (!this.#isUnchangedSince(view.id, epoch) || !watch.isUntouched) return UNSURE
    if (!shouldRepair) return { outcome: "wrong", entry, wanted }
    if (verdict === "ahead") return { outcome: "held", entry, wanted }
    assert(wanted !== null, "an entry that is behind has an expected value")
    // There must be no `await` between the checks above and this call.
    const applied = this.#scrub.applyUntouched(watch, mutationOf(entryKey, wanted))
    if (applied === null) return UNSURE
    await applied
    return { outcome: "mended", entry, wanted }
  }

  /**
   * A weaker check for an entry of an immediate view whose base row changes too often for `check`. Each call of the
   * returned function reads the entry and the base row again. It resolves with true if the entry has everything that
   * the row had at the first call, and nothing that the row lacks now. It rejects with a RequestError if a read fails.
   */
  follow(entryKey: EntryKey): () => Promise<boolean> {
    const { rows, metadata } = this.#options
    const { view } = entryKey
    const { epoch } = metadata.current()
    let first: Row | null | undefined
    return async () => {
      if (!this.#isUnchangedSince(view.id, epoch)) return false
      const base = this.baseOf(view)
      const { key, clustering } = baseKeyOf(base, entryKey)
      const entry = await this.readEntry(entryKey)
      const row = await rows(view).merged(base, key, clustering)
      const wanted = row === null ? null : projectEntry(base, view, row, viewKeyOf(entryKey))
      if (first === undefined) first = wanted
      const judge = (other: Row | null): Verdict => judgeEntry(view, entry, other, this.purgeableBefore(view))
      const completed = entry === null || first === null ? (entry ?? first) : mergeEntries(view, [entry, first])
      return judge(wanted) !== "ahead" && judge(completed) === "right" && this.#isUnchangedSince(view.id, epoch)
    }
  }

  /**
   * Calls `raise` to fence off all view messages built so far. If that succeeds, the entries of the view that are
   * currently held may be replaced without further waiting.
   */
  async fenceHeld(view: TableId, raise: () => Promise<boolean>): Promise<void> {
    const waiting = [...this.#held.values()].filter((held) => held.place.view.id === view && held.isFenced !== true)
    if (waiting.length > 0 && (await raise())) for (const held of waiting) held.isFenced = true
  }

  /** Replaces the entries that have been held long enough or are fenced. */
  async replaceHeld(): Promise<void> {
    if (this.#isReplacing) return
    this.#isReplacing = true
    try {
      const dueMs = this.#options.clock.monotonicMs() - VIEW_PURGE_AFTER_SECONDS * 1000
      const byView = new Map<TableId, Held[]>()
      for (const [name, held] of this.#held) {
        const { view } = held.place
        const isKnown = this.#options.metadata.current().schema.tableById(view.id) !== null
        // A write that reached the entry may have repaired it. If it did not, a later pass finds the entry again.
        if (!held.watch.isUntouched || !isKnown) this.#release(name, held)
        else if (held.sinceMs <= dueMs || held.isFenced === true) {
          const due = byView.get(view.id) ?? []
          due.push(held)
          byView.set(view.id, due)
        }
      }
      for (const [view, all] of byView) await this.#replace(view, all)
    } finally {
      this.#isReplacing = false
    }
  }

  async #replace(view: TableId, all: readonly Held[]): Promise<void> {
    const { epoch } = this.#options.metadata.current()
    const rows: RowReplacement[] = []
    let [count, bytes] = [0, 0]
    // Entries beyond the size limit stay held until the next call.
    while (count < all.length && bytes < MAX_REPLACED_BYTES) {
      const replacement = await this.#replacementOf(all[count++] as Held)
      if (replacement !== null) rows.push(replacement)
      bytes += replacement?.mutation?.length ?? 0
    }
    if (rows.length > 0 && this.#isUnchangedSince(view, epoch)) await this.#scrub.replace(view, rows)
    for (const held of all.slice(0, count)) this.#release(nameOf(held.place), held)
  }

  async #replacementOf({ place: entryKey, watch }: Held): Promise<RowReplacement | null> {
    const { view, key, clustering } = entryKey
    const base = this.baseOf(view)
    try {
      const entry = await this.readEntry(entryKey)
      const wanted = await this.#wanted(entryKey, base)
      if (judgeEntry(view, entry, wanted, this.purgeableBefore(view)) !== "ahead") return null
      return { watch, key, clustering, mutation: wanted === null ? null : mutationOf(entryKey, wanted) }
    } catch (error) {
      if (error instanceof NotAgreedError) return null
      throw error
    }
  }

  /** Returns the entry that the base row produces at this view key, or null if no replica has any trace of the row. */
  async #wanted(entryKey: EntryKey, base: TableSchema): Promise<Row | null> {
    const { key, clustering } = baseKeyOf(base, entryKey)
    // A non-immediate view does not need a row that all base replicas agree on. Its outdated entries are removed by the
    // next refresh, so it does not matter whether any base replica ever held this exact row. Using the merged row also
    // lets constantly changing rows be refreshed.
    const rows = this.#options.rows(entryKey.view)
    const row = await (isImmediate(entryKey.view)
      ? rows.agreed(base, key, clustering)
      : rows.merged(base, key, clustering))
    return row === null ? null : projectEntry(base, entryKey.view, row, viewKeyOf(entryKey))
  }

  async readEntry({ view, key, clustering }: EntryKey): Promise<Row | null> {
    const sink = new EntrySink()
    await this.#options.store().read(readOneRow(view, key, clustering, 0), sink)
    return sink.entry
  }

  baseOf(view: TableSchema): TableSchema {
    const base = view.view === null ? null : this.#options.metadata.current().schema.tableById(view.view.baseTable)
    if (base === null) throw new NotAgreedError(`${shownFullName(view)} was dropped`)
    return base
  }

  /**
   * Whether the view's definition and range ownership are unchanged since `epoch`, and no TRUNCATE was or is being
   * applied.
   */
  #isUnchangedSince(id: TableId, epoch: number): boolean {
    const snapshot = this.#options.metadata.current()
    const view = snapshot.schema.tableById(id)
    return view !== null && isUnchanged(snapshot, [view], epoch) && this.#options.truncationBarrier.epoch === 0
  }

  #hold({ view, key, clustering }: EntryKey, watch: RowWatch): boolean {
    // Keep only the key, because the caller's object may also reference the whole entry.
    const held: Held = { place: { view, key, clustering }, watch, sinceMs: this.#options.clock.monotonicMs() }
    const name = nameOf(held.place)
    const known = this.#held.get(name)
    if (known?.watch.isUntouched === true || this.#held.size >= MAX_HELD) return false
    if (known === undefined && this.#heldKeyBytes >= MAX_HELD_KEY_BYTES) return false
    if (known === undefined) this.#heldKeyBytes += name.length
    known?.watch.close()
    this.#held.set(name, held)
    return true
  }

  #release(name: string, held: Held): void {
    held.watch.close()
    if (this.#held.get(name) !== held) return
    this.#held.delete(name)
    this.#heldKeyBytes -= name.length
  }

  get #scrub(): ScrubStore {
    return this.#options.store().scrub
  }
}

/** Captures the single stored entry that a read returns, whether or not it is visible. */
class EntrySink implements RowSink {
  entry: Row | null = null
  partition(): void {}
  rangeTombstone(): void {}
  row(bytes: Uint8Array, from: number, to: number): boolean {
    this.entry = decodeRow(new ByteReader(Buffer.from(bytes.subarray(from, to))))
    return true
  }
  partitionEnd(): void {}
}

function nameOf({ view, key, clustering }: EntryKey): string {
  return `${view.id} ${key.length} ${key.toString("latin1")}${clustering.toString("latin1")}`
}

export function viewKeyOf({ view, key, clustering }: EntryKey): readonly Buffer[] {
  return normalizeViewKey(view, [
    ...partitionKeyValues(view, key),
    ...decodeClustering(clustering).slice(0, view.clustering.length),
  ])
}

/** Extracts the primary key of the entry's base row from the entry's view key. */
export function baseKeyOf(
  base: TableSchema,
  { view, key, clustering }: EntryKey,
): { readonly key: Buffer; readonly clustering: Buffer } {
  const values = [
    ...partitionKeyValues(view, writtenPartitionKey(view, key, clustering)),
    ...decodeClustering(clustering),
  ]
  // The key of a GROUP BY view may contain a column twice. The last occurrence has the value's original bytes.
  const keyColumns = view.view?.keyColumns ?? []
  const valueOf = ({ id }: { readonly id: ColumnId }): Buffer => values[keyColumns.lastIndexOf(id)] as Buffer
  return {
    key: partitionKeyOf(base, base.partitionKey.map(valueOf)),
    clustering: encodeClustering(base.clustering.map(valueOf)),
  }
}
