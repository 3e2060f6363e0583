// One node's share of a scrub: two walks (docs/internals/views.md, section 6).
//
//   from the view   every entry that lies here is compared with its base row: ghosts, and rows that are stale
//   from the base   every row of the ranges of which this node is the first replica; the owners of its view key are
//                   asked whether they
//                   have what it says: rows that are missing
//
// Both look quickly first: an entry that was read before the base row and is right needs nothing. Only what differs is
// looked at with care (entry-scrub.ts), by the node that has it.
import { ByteReader } from "../../../data/bytes.ts"
import type { InternalSizes } from "../../../data/internal-sizes.ts"
import type { LocalStore, RowSink, RowView } from "../../../data/local-store.ts"
import { mutationKey, visitMutation } from "../../../data/mutation.ts"
import { decodeRow } from "../../../data/row-format.ts"
import type { Row } from "../../../data/row.ts"
import type { TableId, TableSchema } from "../../../data/schema.ts"
import { tokenOf } from "../../../data/token.ts"
import type { Token, TokenRange } from "../../../data/topology.ts"
import { keysToNotify, projectEntry } from "../../../data/view-entry.ts"
import { isImmediate } from "../../../data/view-maintenance.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { type Buckets, bucketOf } from "../../cluster/ring-buckets.ts"
import type { Mismatch } from "../../cluster/view-jobs.ts"
import type { ReadPosition } from "../../reads/read-position.ts"
import { ScanPage } from "../../reads/scan-page.ts"
import type { AgreedRows } from "./agreed-row.ts"
import { mutationOf, viewPartitionKey } from "../entries/entry-mutation.ts"
import { type Checked, type EntryPlace, type EntryScrub, baseKeyOf, viewKeyOf } from "./entry-scrub.ts"
import { RowViewSink } from "../entries/row-walk.ts"
import { findingText, mismatchIn } from "./scrub-finding.ts"
import { QUESTION, type ScrubMessages } from "./scrub-messages.ts"
import { judgeEntry, mismatchOf } from "./scrub-verdict.ts"

const AT_ONCE = 8
/**
 * Pauses before entries that differ and are not mended are looked at again: what is under way gets these chances to
 * arrive.
 */
const LOOKS_MS = [100, 500, 2000]
const OWES_TIMEOUT_MS = 1000
/** Flags of QUESTION.compare. `given`: the entries count as they are, and the owner does not read their base rows. */
const COMPARE = { mends: 1, onlyAbsent: 2, given: 4 } as const
const COMPARE_TIMEOUT_MS = 30_000
export const MAX_FINDINGS = 10_000
/** Findings quote whole rows. Characters count as bytes. */
export const MAX_FINDINGS_BYTES = 16 << 20

/** What was found. */
export interface ScrubCounts {
  checked: number
  mended: number
  held: number
  /** Entries that could not be compared: they change all the time, or a replica did not answer. */
  unsure: number
  readonly mismatches: Record<Mismatch, number>
  /** Lines of JSON (scrub-finding.ts), up to MAX_FINDINGS and MAX_FINDINGS_BYTES. */
  readonly findings: string[]
  /** Absent: 0. */
  findingsBytes?: number
}

export function noCounts(): ScrubCounts {
  return {
    checked: 0,
    mended: 0,
    held: 0,
    unsure: 0,
    mismatches: { missing: 0, ghost: 0, stale: 0, hiding: 0 },
    findings: [],
  }
}

export function addCounts(to: ScrubCounts, { checked, mended, held, unsure, mismatches, findings }: ScrubCounts): void {
  to.checked += checked
  to.mended += mended
  to.held += held
  to.unsure += unsure
  for (const kind of Object.keys(mismatches) as Mismatch[]) to.mismatches[kind] += mismatches[kind]
  for (const finding of findings) addFinding(to, finding)
}

function addFinding(to: ScrubCounts, finding: string): void {
  const bytes = to.findingsBytes ?? 0
  if (to.findings.length >= MAX_FINDINGS || bytes >= MAX_FINDINGS_BYTES) return
  to.findings.push(finding)
  to.findingsBytes = bytes + finding.length
}

export interface ScrubWalkOptions {
  readonly self: number
  readonly store: () => LocalStore
  readonly current: () => Snapshot
  readonly rows: AgreedRows
  readonly entries: EntryScrub
  readonly messages: ScrubMessages
  readonly sizes: Pick<InternalSizes, "scrubPageRows" | "scrubPageBytes">
  sleep(ms: number): Promise<void>
}

export interface WalkOrder {
  /** Else what differs is only told. */
  readonly mends: boolean
  readonly counts: ScrubCounts
  /** Entries of base rows outside of these buckets are passed over. */
  readonly within: Buckets
  /** False: the entry is passed over. */
  readonly wants?: (place: EntryPlace) => boolean
  /**
   * `ghosts`: nothing else is looked for. `absent`: owners pass over the entries that they have, since they walk these
   * themselves.
   */
  readonly only?: "ghosts" | "absent"
  /** Base rows read at once. */
  readonly concurrency?: number | undefined
  /** Is waited for before each entry of the view is compared. */
  readonly giveWay?: (() => Promise<void>) | undefined
  /** After each page, with the place reached: waits, and says whether to go on. */
  page(reached: Token, rows: number): Promise<boolean>
}

export interface FoundEntry extends EntryPlace {
  readonly entry: Row
}

export interface BasePage {
  readonly rows: readonly RowView[]
  /** Null: the range has no more rows. */
  readonly end: ReadPosition | null
}

export class ScrubWalk {
  readonly #options: ScrubWalkOptions
  readonly #found = new Map<TableId, Record<Mismatch, number>>()

  constructor(options: ScrubWalkOptions) {
    this.#options = options
    options.messages.answer(QUESTION.compare, async (payload) =>
      Buffer.from(JSON.stringify(await this.#compare(payload))),
    )
  }

  /** Wrong entries of an immediate view that were mended or held here since the start. */
  foundIn(view: TableId): Record<Mismatch, number> {
    return this.#found.get(view) ?? noCounts().mismatches
  }

  /** Entries of the range that lie here. False: told to stop. */
  async fromView(view: TableSchema, range: TokenRange, order: WalkOrder): Promise<boolean> {
    const found = new EntryPage(view)
    const cursor = this.#options.store().cursor(view.id, range, null)
    try {
      for (;;) {
        found.entries = []
        const isMore = await cursor.next(Math.max(this.#options.sizes.scrubPageRows, order.concurrency ?? 0), found)
        await this.#settle(
          await filterAtOnce(found.entries, order.concurrency, (entry) => this.#isSuspect(entry, order)),
          order,
        )
        if (!(await order.page(found.token ?? range.end, found.entries.length))) return false
        if (!isMore) return true
      }
    } finally {
      cursor.close()
    }
  }

  async #isSuspect(found: FoundEntry, order: WalkOrder): Promise<boolean> {
    const { entries, rows } = this.#options
    const { view, entry } = found
    const base = entries.baseOf(view)
    const { key, clustering } = baseKeyOf(base, found)
    if ((order.within & bucketOf(tokenOf(key).high)) === 0n || order.wants?.(found) === false) return false
    order.counts.checked++
    await order.giveWay?.()
    const row = await rows.merged(base, key, clustering)
    const wanted = row === null ? null : projectEntry(base, view, row, viewKeyOf(found))
    const purgeable = entries.purgeableBefore(base)
    if (judgeEntry(view, entry, wanted, purgeable) === "right") return false
    return order.only !== "ghosts" || mismatchOf(view, entry, wanted, purgeable) === "ghost"
  }

  /** The careful look, again and again for those entries that a message under way may explain. */
  async #settle(
    suspects: readonly FoundEntry[],
    order: Pick<WalkOrder, "mends" | "counts" | "concurrency">,
    isGiven = false,
  ): Promise<void> {
    const { entries, sleep } = this.#options
    const earlier = new Map<EntryPlace, string>()
    const followed = new Map<EntryPlace, () => Promise<boolean>>()
    const keepsUp = (place: EntryPlace): Promise<boolean> => {
      const look = followed.get(place) ?? entries.follow(place)
      followed.set(place, look)
      return look()
    }
    let isDelivered = false
    for (let [look, open] = [0, suspects]; open.length > 0; look++) {
      const pauseMs = LOOKS_MS[look]
      open = await filterAtOnce(open, order.concurrency, async (place) => {
        const checked = await entries.check(place, order.mends, isGiven ? place.entry : null)
        const { outcome } = checked
        if (outcome === "right") return false
        if (outcome === "unsure" && isImmediate(place.view) && (await keepsUp(place))) return false
        const finding = outcome === "unsure" ? "" : this.#findingOf(place, checked)
        const isAsBefore = earlier.get(place) === finding
        earlier.set(place, finding)
        // The same difference before and after a moment at which nobody owed anything is none that a message will end.
        const isCertain =
          outcome === "wrong" ? isAsBefore && (isDelivered || pauseMs === undefined) : outcome !== "unsure"
        if (isCertain) this.#count(place, outcome, finding, order.counts)
        else if (pauseMs === undefined) order.counts.unsure++
        return !isCertain
      })
      if (open.length === 0 || pauseMs === undefined) return
      isDelivered = !order.mends && (await this.#isAllDelivered())
      if (!isDelivered || look > 0) await sleep(pauseMs)
    }
  }

  #findingOf(place: EntryPlace, checked: Checked): string {
    const { entries, self, current } = this.#options
    const mismatch = mismatchOf(
      place.view,
      checked.entry,
      checked.wanted,
      entries.purgeableBefore(entries.baseOf(place.view)),
    )
    return findingText(place, checked, mismatch, current().nodes.get(self)?.nativeAddress ?? "")
  }

  #count({ view }: EntryPlace, outcome: Checked["outcome"], finding: string, counts: ScrubCounts): void {
    const mismatch = mismatchIn(finding)
    if (outcome === "mended") counts.mended++
    else if (outcome === "held") counts.held++
    counts.mismatches[mismatch]++
    addFinding(counts, finding)
    if (outcome === "wrong" || !isImmediate(view)) return
    const found = this.foundIn(view.id)
    this.#found.set(view.id, { ...found, [mismatch]: found[mismatch] + 1 })
  }

  async #isAllDelivered(): Promise<boolean> {
    const { messages, current } = this.#options
    const answers = await Promise.all(
      [...current().nodes.keys()].map((node) => messages.ask(node, QUESTION.owes, Buffer.alloc(0), OWES_TIMEOUT_MS)),
    )
    return answers.every((answer) => answer?.payload[0] === 0)
  }

  /** Rows of the base table, for these of its views. Rejects with a RequestError when a replica does not answer. */
  async fromBase(
    base: TableSchema,
    views: readonly TableSchema[],
    range: TokenRange,
    order: WalkOrder,
  ): Promise<boolean> {
    for (let from: ReadPosition | null = null; ;) {
      const page: BasePage = await this.readPage(base, range, from)
      from = page.end
      await this.#askOwners(base, views, page.rows, order)
      if (!(await order.page(from?.token ?? range.end, page.rows.length))) return false
      if (from === null) return true
    }
  }

  /** The next rows of the range, merged from all replicas. Rejects with a RequestError when one does not answer. */
  async readPage(base: TableSchema, range: TokenRange, from: ReadPosition | null): Promise<BasePage> {
    const {
      rows,
      sizes: { scrubPageRows: limit, scrubPageBytes: pageBytes },
    } = this.#options
    const found: RowView[] = []
    const options = { table: base, nowSeconds: rows.nowSeconds, range, limit, pageBytes }
    const page = new ScanPage(options, from, new RowViewSink(base, (row) => found.push(row)))
    await rows.read(page.command, page)
    return { rows: found, end: page.end }
  }

  async #askOwners(
    base: TableSchema,
    views: readonly TableSchema[],
    rows: readonly RowView[],
    order: WalkOrder,
  ): Promise<void> {
    const { mends, counts, wants, only } = order
    const wanted: FoundEntry[] = []
    for (const row of rows) {
      for (const view of views) {
        for (const viewKey of keysToNotify(base, view, null, row, row)) {
          const entry = projectedAt(base, view, row, viewKey)
          if (wants?.(entry) !== false) wanted.push(entry)
        }
      }
    }
    await this.#send(wanted, (mends ? COMPARE.mends : 0) | (only === "absent" ? COMPARE.onlyAbsent : 0), counts)
  }

  /** Makes all owners hold these entries, durably. Those that they could not take are counted as unsure or held. */
  impose(wanted: readonly FoundEntry[], counts: ScrubCounts): Promise<void> {
    return this.#send(wanted, COMPARE.mends | COMPARE.given, counts)
  }

  async #send(wanted: readonly FoundEntry[], flagBits: number, counts: ScrubCounts): Promise<void> {
    const flags = Buffer.from([flagBits])
    const snapshot = this.#options.current()
    const byOwner = new Map<number, Buffer[]>()
    for (const found of wanted) {
      const mutation = mutationOf(found, found.entry)
      const { high, low } = tokenOf(found.key)
      for (const owner of snapshot.placement(found.view.keyspace, high, low).read) {
        const entries = byOwner.get(owner) ?? []
        entries.push(mutation)
        byOwner.set(owner, entries)
      }
    }
    await Promise.all(
      [...byOwner].map(async ([owner, entries]) => {
        for (const part of inMessages(entries, this.#options.sizes.scrubPageBytes)) {
          const payload = Buffer.concat([flags, ...part])
          const answer = await this.#options.messages.ask(owner, QUESTION.compare, payload, COMPARE_TIMEOUT_MS)
          if (answer === null) counts.unsure += part.length
          else addCounts(counts, JSON.parse(answer.payload.toString()) as ScrubCounts)
        }
      }),
    )
  }

  /** Unless they are given, the entries of the question are only a reason to look: none of them is applied. */
  async #compare(payload: Buffer): Promise<ScrubCounts> {
    const counts = noCounts()
    const wanted: FoundEntry[] = []
    for (let at = 1; at < payload.length; at += payload.readUInt32BE(at)) {
      const found = entryOf(payload.subarray(at, at + payload.readUInt32BE(at)), (id) =>
        this.#options.current().schema.tableById(id),
      )
      if (found === null) counts.unsure++
      else wanted.push(found)
    }
    const { entries, store } = this.#options
    const flags = payload.readUInt8(0)
    const suspects = await filterAtOnce(wanted, AT_ONCE, async (found) => {
      const entry = await entries.readEntry(found)
      if (entry !== null && (flags & COMPARE.onlyAbsent) !== 0) return false
      counts.checked++
      return judgeEntry(found.view, entry, found.entry, entries.purgeableBefore(entries.baseOf(found.view))) !== "right"
    })
    await this.#settle(suspects, { mends: (flags & COMPARE.mends) !== 0, counts }, (flags & COMPARE.given) !== 0)
    // Whoever asks will not come back to these rows.
    if (counts.mended > 0) await new Promise<void>((resolve) => store().onDurable(store().lastPosition(), resolve))
    return counts
  }
}

/** The entry or mask that the base row makes at the view key. */
export function projectedAt(
  base: TableSchema,
  view: TableSchema,
  row: RowView,
  viewKey: readonly Buffer[],
): FoundEntry {
  const entry = projectEntry(base, view, row, viewKey)
  return { view, key: viewPartitionKey(view, viewKey), clustering: Buffer.from(entry.clustering), entry }
}

/** Splits entries into lists of at most `maxBytes`. A larger entry goes alone. */
function* inMessages(entries: readonly Buffer[], maxBytes: number): Generator<Buffer[]> {
  let part: Buffer[] = []
  let bytes = 0
  for (const entry of entries) {
    if (part.length > 0 && bytes + entry.length > maxBytes) {
      yield part
      part = []
      bytes = 0
    }
    part.push(entry)
    bytes += entry.length
  }
  if (part.length > 0) yield part
}

/** Null for a view that is not known here. */
function entryOf(mutation: Buffer, tableOf: (id: TableId) => TableSchema | null): FoundEntry | null {
  let view: TableSchema | null = null
  let entry: Row | null = null
  visitMutation(new ByteReader(mutation), {
    update: (table) => void (view = tableOf(table)),
    item: (bytes, from) => void (entry = decodeRow(new ByteReader(bytes, from))),
  })
  if (view === null || entry === null) return null
  const row = entry as Row
  return { view, key: Buffer.from(mutationKey(mutation)), clustering: Buffer.from(row.clustering), entry: row }
}

/** The items that pass a test of which several run at once. When one fails, no more are begun. */
export async function filterAtOnce<T>(
  items: readonly T[],
  atOnce: number | undefined,
  passes: (item: T) => Promise<boolean>,
): Promise<T[]> {
  const waiting = [...items]
  const passed: T[] = []
  const worker = async (): Promise<void> => {
    for (let item = waiting.shift(); item !== undefined; item = waiting.shift())
      if (await passes(item)) passed.push(item)
  }
  await Promise.all(Array.from({ length: Math.min(atOnce ?? AT_ONCE, items.length) }, worker)).finally(
    () => (waiting.length = 0),
  )
  return passed
}

export class EntryPage implements RowSink {
  entries: FoundEntry[] = []
  token: Token | null = null
  readonly #view: TableSchema
  readonly #takesAll: boolean
  #key: Buffer = Buffer.alloc(0)

  constructor(view: TableSchema, takes: "all" | "visible" = "all") {
    this.#takesAll = takes === "all"
    this.#view = view
  }
  partition(token: Token, key: Uint8Array): void {
    this.token = { high: token.high, low: token.low }
    this.#key = Buffer.from(key)
  }
  rangeTombstone(): void {}
  row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    if (!live && !this.#takesAll) return true
    const entry = decodeRow(new ByteReader(Buffer.from(bytes.subarray(from, to))))
    this.entries.push({ view: this.#view, key: this.#key, clustering: Buffer.from(entry.clustering), entry })
    return true
  }
  partitionEnd(): void {}
}
