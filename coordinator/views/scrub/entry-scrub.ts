// Looks at one entry of this node's part of a view, and mends it (docs/internals/views.md, section 6). In this order:
//
// 1. The entry is watched, then read; then the base row, from all of its replicas (agreed-row.ts). The other way round
//    the entry could know of a write that the base was not asked about, and lose it.
// 2. Judged (scrub-verdict.ts). What the entry lacks is merged into it if nothing has reached it since 1: otherwise
//    what is merged could be older than a deletion that came and was purged meanwhile.
// 3. An entry that says too much is held for twice the age of a message (F3). If nothing has reached it by then, no
//    message that was built before is under way, and the base row, read anew, takes its place. A fence
//    (dirty-scrubs.ts) ends the wait.
import type { LocalStore, RowReplacement, RowSink, RowWatch, ScrubStore } from "../../../data/local-store.ts"
import { ByteReader } from "../../../data/bytes.ts"
import { nameOfViewKey, writtenPartitionKey } from "../../../data/key-forms.ts"
import { partitionKeyValues, serializePartitionKey } from "../../../data/partition-key.ts"
import type { Row } from "../../../data/row.ts"
import { decodeClustering, decodeRow, encodeClustering } from "../../../data/row-format.ts"
import type { ColumnId, TableId, TableSchema } from "../../../data/schema.ts"
import { mergeEntries, projectEntry } from "../../../data/view-entry.ts"
import { isImmediate } from "../../../data/view-maintenance.ts"
import { VIEW_PURGE_AFTER_SECONDS } from "../../../data/view-message-age.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { Buffer, assert } from "../../../runtime/pure.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import type { VoidedTables } from "../../cluster/voided-tables.ts"
import { type AgreedRows, NotAgreedError } from "./agreed-row.ts"
import { readOneRow } from "../entries/read-row.ts"
import { type Verdict, judgeEntry } from "./scrub-verdict.ts"
import { isUnchanged } from "../state/view-state.ts"
import { mutationOf } from "../entries/entry-mutation.ts"

/** More are left for the next pass. */
const MAX_HELD = 10_000
const MAX_HELD_KEY_BYTES = 8 << 20
/** Of the entries that replace others in one change of the manifest. */
const MAX_REPLACED_BYTES = 16 << 20
/** Clocks of replicas differ, and they purge by their own. */
const PURGE_SLACK_SECONDS = 60

export interface EntryPlace {
  readonly view: TableSchema
  readonly key: Buffer
  readonly clustering: Buffer
}

/**
 * `wrong`: it differs, and was to be left as it is. `held`: it will be replaced. `unsure`: something came between, or a
 * replica does not answer.
 */
export type Outcome = "right" | "mended" | "held" | "wrong" | "unsure"

export interface Checked {
  readonly outcome: Outcome
  readonly entry: Row | null
  readonly wanted: Row | null
}

export interface EntryScrubOptions {
  readonly store: () => LocalStore
  readonly rows: AgreedRows
  readonly metadata: ClusterMetadata
  readonly voided: VoidedTables
  readonly clock: Clock
  /** An entry of an immediate view was found that merging cannot repair. */
  readonly foundAhead: (place: EntryPlace) => void
}

interface Held {
  readonly place: EntryPlace
  readonly watch: RowWatch
  readonly sinceMs: number
  /** No message that was built before it was found is accepted any more. */
  isFenced?: boolean
}

const UNSURE: Checked = { outcome: "unsure", entry: null, wanted: null }

export class EntryScrub {
  readonly #options: EntryScrubOptions
  readonly #held = new Map<string, Held>()
  #heldKeyBytes = 0
  #isReplacing = false

  constructor(options: EntryScrubOptions) {
    this.#options = options
  }

  /** Entries of the view that wait to be replaced. */
  heldOf(view: TableId): number {
    let count = 0
    for (const { place } of this.#held.values()) if (place.view.id === view) count++
    return count
  }

  /** What died before may be purged at any replica. */
  purgeableBefore(base: TableSchema): number {
    const { rows, metadata } = this.#options
    let before = rows.nowSeconds - base.options.gcGraceSeconds + PURGE_SLACK_SECONDS
    // A view will be read as of the start of its refresh: what was alive then counts.
    for (const { view, refresh } of metadata.current().viewJobs.jobs) {
      if (refresh !== undefined && base.views.some(({ id }) => id === view))
        before = Math.min(before, refresh.atSeconds)
    }
    return before
  }

  /**
   * Rejects with RequestErrors of reads. `given`: the entry that a refresh wants here (row-refresh.ts), in the place of
   * the one that the base row makes now.
   */
  async check(place: EntryPlace, mends: boolean, given: Row | null = null): Promise<Checked> {
    const { view, key, clustering } = place
    const watch = this.#scrub.watch(view.id, key, clustering)
    let isHeld = false
    try {
      const checked = await this.#checkWatched(place, watch, mends, given)
      isHeld = checked.outcome === "held" && this.#hold(place, watch)
      if (checked.outcome === "held" && isImmediate(view)) this.#options.foundAhead(place)
      return checked
    } catch (error) {
      if (error instanceof NotAgreedError) return UNSURE
      throw error
    } finally {
      if (!isHeld) watch.close()
    }
  }

  async #checkWatched(place: EntryPlace, watch: RowWatch, mends: boolean, given: Row | null): Promise<Checked> {
    const { view } = place
    const { epoch } = this.#options.metadata.current()
    const base = this.baseOf(view)
    const entry = await this.readEntry(place)
    const wanted = given ?? (await this.#wanted(place, base))
    const judge = (other: Row | null): Verdict => judgeEntry(view, entry, other, this.purgeableBefore(base))
    const verdict = judge(wanted)
    if (verdict === "right") return { outcome: "right", entry, wanted }
    // The given entry was read before this one, which may just be newer.
    if (verdict === "ahead" && given !== null && judge(await this.#wanted(place, base)) !== "ahead") return UNSURE
    if (!this.#isStill(view.id, epoch) || !watch.isUntouched) return UNSURE
    if (!mends) return { outcome: "wrong", entry, wanted }
    if (verdict === "ahead") return { outcome: "held", entry, wanted }
    assert(wanted !== null, "an entry is behind something")
    // Nothing may come between the looks above and this.
    const applied = this.#scrub.applyUntouched(watch, mutationOf(place, wanted))
    if (applied === null) return UNSURE
    await applied
    return { outcome: "mended", entry, wanted }
  }

  /**
   * For an entry of an immediate view whose row changes too often for `check`. The returned function reads both once
   * more, and says whether the entry has all that the row had at its first call, and nothing that the row lacks now.
   * It rejects with RequestErrors of reads.
   */
  follow(place: EntryPlace): () => Promise<boolean> {
    const { rows, metadata } = this.#options
    const { view } = place
    const { epoch } = metadata.current()
    let first: Row | null | undefined
    return async () => {
      if (!this.#isStill(view.id, epoch)) return false
      const base = this.baseOf(view)
      const { key, clustering } = baseKeyOf(base, place)
      const entry = await this.readEntry(place)
      const row = await rows.merged(base, key, clustering)
      const wanted = row === null ? null : projectEntry(base, view, row, viewKeyOf(place))
      if (first === undefined) first = wanted
      const judge = (other: Row | null): Verdict => judgeEntry(view, entry, other, this.purgeableBefore(base))
      const completed = entry === null || first === null ? (entry ?? first) : mergeEntries(view, [entry, first])
      return judge(wanted) !== "ahead" && judge(completed) === "right" && this.#isStill(view.id, epoch)
    }
  }

  /** `raise` fences off all messages built so far, if it can. Then the view's entries that are held now are due. */
  async fenceHeld(view: TableId, raise: () => Promise<boolean>): Promise<void> {
    const waiting = [...this.#held.values()].filter((held) => held.place.view.id === view && held.isFenced !== true)
    if (waiting.length > 0 && (await raise())) for (const held of waiting) held.isFenced = true
  }

  /** Replaces the entries that were held for long enough. */
  async replaceHeld(): Promise<void> {
    if (this.#isReplacing) return
    this.#isReplacing = true
    try {
      const dueMs = this.#options.clock.monotonicMs() - VIEW_PURGE_AFTER_SECONDS * 1000
      const byView = new Map<TableId, Held[]>()
      for (const [name, held] of this.#held) {
        const { view } = held.place
        const isKnown = this.#options.metadata.current().schema.tableById(view.id) !== null
        // Whatever has reached it may have mended it; if not, it is found again.
        if (!held.watch.isUntouched || !isKnown) this.#letGo(name, held)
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
    // The others stay held until the next call.
    while (count < all.length && bytes < MAX_REPLACED_BYTES) {
      const replacement = await this.#replacementOf(all[count++] as Held)
      if (replacement !== null) rows.push(replacement)
      bytes += replacement?.mutation?.length ?? 0
    }
    if (rows.length > 0 && this.#isStill(view, epoch)) await this.#scrub.replace(view, rows)
    for (const held of all.slice(0, count)) this.#letGo(nameOf(held.place), held)
  }

  async #replacementOf({ place, watch }: Held): Promise<RowReplacement | null> {
    const { view, key, clustering } = place
    const base = this.baseOf(view)
    try {
      const entry = await this.readEntry(place)
      const wanted = await this.#wanted(place, base)
      if (judgeEntry(view, entry, wanted, this.purgeableBefore(base)) !== "ahead") return null
      return { watch, key, clustering, mutation: wanted === null ? null : mutationOf(place, wanted) }
    } catch (error) {
      if (error instanceof NotAgreedError) return null
      throw error
    }
  }

  /** The entry that the base row makes at this place; null: nobody has a trace of the row. */
  async #wanted(place: EntryPlace, base: TableSchema): Promise<Row | null> {
    const { key, clustering } = baseKeyOf(base, place)
    // Where no replica tells the view anything, none need have held the row: the next refresh masks it, and busy rows
    // get refreshed too.
    const { rows } = this.#options
    const row = await (isImmediate(place.view)
      ? rows.agreed(base, key, clustering)
      : rows.merged(base, key, clustering))
    return row === null ? null : projectEntry(base, place.view, row, viewKeyOf(place))
  }

  async readEntry({ view, key, clustering }: EntryPlace): Promise<Row | null> {
    const sink = new EntrySink()
    await this.#options.store().read(readOneRow(view, key, clustering, 0), sink)
    return sink.entry
  }

  baseOf(view: TableSchema): TableSchema {
    const base = view.view === null ? null : this.#options.metadata.current().schema.tableById(view.view.baseTable)
    if (base === null) throw new NotAgreedError(`${view.keyspace}.${view.name} was dropped`)
    return base
  }

  #isStill(id: TableId, epoch: number): boolean {
    const snapshot = this.#options.metadata.current()
    const view = snapshot.schema.tableById(id)
    return view !== null && isUnchanged(snapshot, this.baseOf(view), epoch) && this.#options.voided.epoch === 0
  }

  #hold({ view, key, clustering }: EntryPlace, watch: RowWatch): boolean {
    // The caller's place may carry the whole entry.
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

  #letGo(name: string, held: Held): void {
    held.watch.close()
    if (this.#held.get(name) !== held) return
    this.#held.delete(name)
    this.#heldKeyBytes -= name.length
  }

  get #scrub(): ScrubStore {
    const { scrub } = this.#options.store()
    assert(scrub !== undefined, "views are scrubbed where the store can")
    return scrub
  }
}

/** The one row of a read, as it lies there. */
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

function nameOf({ view, key, clustering }: EntryPlace): string {
  return `${view.id} ${key.length} ${key.toString("latin1")}${clustering.toString("latin1")}`
}

export function viewKeyOf({ view, key, clustering }: EntryPlace): readonly Buffer[] {
  return nameOfViewKey(view, [
    ...partitionKeyValues(view, key),
    ...decodeClustering(clustering).slice(0, view.clustering.length),
  ])
}

/** Of the base row that the entry is of. */
export function baseKeyOf(
  base: TableSchema,
  { view, key, clustering }: EntryPlace,
): { readonly key: Buffer; readonly clustering: Buffer } {
  const values = [
    ...partitionKeyValues(view, writtenPartitionKey(view, key, clustering)),
    ...decodeClustering(clustering),
  ]
  // A view with groups may hold a column twice; the last one has its exact bytes.
  const keyColumns = view.view?.keyColumns ?? []
  const valueOf = ({ id }: { readonly id: ColumnId }): Buffer => values[keyColumns.lastIndexOf(id)] as Buffer
  return {
    key: serializePartitionKey(base.partitionKey.map(valueOf)),
    clustering: encodeClustering(base.clustering.map(valueOf)),
  }
}
