// The two walks that make up one node's part of a view scrub, which compares a view with its base table
// (docs/internals/views.md, section 6):
//
// - From the view: every local entry is compared with its base row. This finds stale rows, and ghost rows, which have
//   no matching base row.
// - From the base: for every row in this node's primary ranges, the view replicas are asked whether they have the row's
//   entry. This finds missing rows.
//
// Both begin with a cheap comparison, because an entry that was read before its base row and matches it needs nothing
// more. Only an entry that differs gets the full check (entry-scrub.ts), on the node that stores it.
//
// Given the result of a digest comparison (view-digests.ts), both walks skip what it has found to match.
import { CONSISTENCY } from "../../../cql/errors.ts"
import { ByteReader } from "../../../data/support/bytes.ts"
import type { InternalSizes } from "../../../data/support/internal-sizes.ts"
import { type LocalStore, type KeyedRow, allDurable } from "../../../data/store/local-store.ts"
import { mutationKey, visitMutation } from "../../../data/rows/mutation.ts"
import { decodeRow } from "../../../data/rows/row-format.ts"
import type { Row } from "../../../data/rows/row.ts"
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import { tokenOf } from "../../../data/ring/token.ts"
import type { Token, TokenRange } from "../../../data/ring/topology.ts"
import { keysToNotify, projectEntry } from "../../../data/entries/view-entry.ts"
import { isImmediate } from "../../../data/views/view-maintenance.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { type Buckets, bucketOf } from "../../cluster/ring-buckets.ts"
import type { Mismatch } from "../../cluster/view-jobs.ts"
import type { ReadPosition } from "../../reads/read-position.ts"
import { ScanPage } from "../../reads/scan-page.ts"
import type { AgreedRows } from "./agreed-row.ts"
import type { Differences } from "./differences.ts"
import { partsIn } from "./leaves.ts"
import { type FoundEntry, UnsettledPage } from "./entry-page.ts"
import { mutationOf, viewPartitionKey } from "../entries/entry-mutation.ts"
import { type CheckResult, type EntryKey, type EntryScrub, baseKeyOf, viewKeyOf } from "./entry-scrub.ts"
import { KeyedRowSink } from "../entries/row-walk.ts"
import { findingText, mismatchIn } from "./scrub-finding.ts"
import { SCRUB_REQUEST, type ScrubMessages } from "../../requests/scrub-messages.ts"
import { isCoveredBy, judgeEntry, mismatchOf } from "./scrub-verdict.ts"

const DEFAULT_CONCURRENCY = 8
/** Rate limits count this many entries that a walk skips as one row. */
const SKIPPED_PER_ROW = 100
/**
 * The pauses before an entry that differs and was not repaired is checked again. They give view updates that are in
 * flight time to arrive.
 */
const RECHECK_DELAYS_MS = [100, 500, 2000]
const HAS_PENDING_TIMEOUT_MS = 1000
/**
 * The flags of SCRUB_REQUEST.compare. With `given`, the view replica takes the sent entries as authoritative and does
 * not read their base rows.
 */
const COMPARE = { shouldRepair: 1, onlyAbsent: 2, given: 4 } as const
const COMPARE_TIMEOUT_MS = 30_000
/** With UNNEST, a page of base rows can have any number of entries. They are compared in batches within these limits. */
export const MAX_BATCH_ENTRIES = 2000
const MAX_BATCH_BYTES = 16 << 20
export const MAX_FINDINGS = 10_000
/** Findings quote whole rows, so their total size is limited too. Characters are counted as bytes. */
export const MAX_FINDINGS_BYTES = 16 << 20

/**
 * The results of a scrub. `mended` counts the entries repaired by a merge, and `held` those that wait to be replaced.
 * Serialized as JSON; property names are part of the format.
 */
export interface ScrubCounts {
  checked: number
  mended: number
  held: number
  /** The number of entries that could not be compared, because they kept changing or a replica did not respond. */
  unsure: number
  readonly mismatches: Record<Mismatch, number>
  /** The mismatches as lines of JSON (scrub-finding.ts), up to MAX_FINDINGS and MAX_FINDINGS_BYTES. */
  readonly findings: string[]
  /** The total size of `findings`. Absent means 0. */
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

export function addCounts(
  to: ScrubCounts,
  { checked, mended: repaired, held, unsure, mismatches, findings }: ScrubCounts,
): void {
  to.checked += checked
  to.mended += repaired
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
  readonly rows: (view: TableSchema) => AgreedRows
  readonly entries: EntryScrub
  readonly messages: ScrubMessages
  readonly sizes: Pick<InternalSizes, "scrubDigestRows" | "scrubPageRows" | "scrubPageBytes">
  sleep(ms: number): Promise<void>
}

export interface WalkParams {
  /** Whether to repair differences. If false, they are only reported. */
  readonly shouldRepair: boolean
  readonly counts: ScrubCounts
  /** Entries whose base rows are outside these token buckets are skipped. */
  readonly within: Buckets
  /** The results of digest comparisons, by view. A view without one is compared entry by entry. */
  readonly differences?: ReadonlyMap<TableId, Differences> | undefined
  /** A filter. Entries for which it returns false are skipped. */
  readonly wants?: (entryKey: EntryKey) => boolean
  /**
   * With `ghosts`, the walk looks only for ghost rows. With `absent`, view replicas skip the entries that they have,
   * because their own walk from the view covers those.
   */
  readonly only?: "ghosts" | "absent"
  /** The number of base rows read concurrently. */
  readonly concurrency?: number | undefined
  /** Awaited before each entry of the view is compared, so that the caller can yield to the event loop. */
  readonly yieldToClients?: (() => Promise<void>) | undefined
  /** Called after each page with the token reached. It may wait, and resolves with whether to continue. */
  onPageDone(reached: Token, rows: number): Promise<boolean>
}

interface SentEntry extends FoundEntry {
  readonly mutation: Buffer
}

export interface BasePage {
  readonly rows: readonly KeyedRow[]
  /** The position at which the next page starts, or null if the range has no more rows. */
  readonly end: ReadPosition | null
}

export class ScrubWalk {
  readonly #options: ScrubWalkOptions
  readonly #found = new Map<TableId, Record<Mismatch, number>>()

  constructor(options: ScrubWalkOptions) {
    this.#options = options
    options.messages.answer(SCRUB_REQUEST.compare, async (payload) =>
      Buffer.from(JSON.stringify(await this.#compare(payload))),
    )
  }

  /**
   * Returns how many wrong entries of an immediate view (one that every base write updates) this node has repaired or
   * held since it started.
   */
  foundIn(view: TableId): Record<Mismatch, number> {
    return this.#found.get(view) ?? noCounts().mismatches
  }

  /**
   * Checks the local view entries in the range against their base rows. Resolves with false if `onPageDone` stopped the
   * walk.
   */
  async fromView(view: TableSchema, range: TokenRange, params: WalkParams): Promise<boolean> {
    const { store, sizes } = this.#options
    const differences = params.differences?.get(view.id)
    const matching = differences?.matchesIn(range) ?? null
    if (matching !== null) {
      params.counts.checked += matching
      return params.onPageDone(range.end, 0)
    }
    const limit = Math.max(sizes.scrubPageRows, params.concurrency ?? 0)
    const cursor = store().cursor(view.id, range)
    try {
      for (;;) {
        const page = new UnsettledPage(view, differences, limit)
        const isMore = await cursor.next(differences === undefined ? limit : sizes.scrubDigestRows, page)
        const { matches, outside } = page.skipped
        params.counts.checked += matches
        await this.#settle(await this.#suspectsAmong(page, params), params)
        const rows = page.entries.length + (matches + outside) / SKIPPED_PER_ROW
        if (!(await params.onPageDone(page.token ?? range.end, rows))) return false
        if (!isMore) return true
      }
    } finally {
      cursor.close()
    }
  }

  /** Returns the entries that appear to differ from their base rows. With UNNEST, entries of one row share its read. */
  async #suspectsAmong(page: UnsettledPage, params: WalkParams): Promise<FoundEntry[]> {
    const { entries, rows } = this.#options
    const byRow = Map.groupBy(page.entries, (found) => {
      if (found.view.view?.unnest === undefined) return found
      const { key, clustering } = baseKeyOf(entries.baseOf(found.view), found)
      return `${key.length} ${key.toString("latin1")}${clustering.toString("latin1")}`
    })
    const suspects: FoundEntry[] = []
    await filterConcurrently([...byRow.values()], params.concurrency, async (ofRow) => {
      let row: KeyedRow | null | undefined
      let ofOneReplica: KeyedRow | null | undefined
      for (const found of ofRow) {
        const base = entries.baseOf(found.view)
        const { key, clustering } = baseKeyOf(base, found)
        if ((params.within & bucketOf(tokenOf(key).high)) === 0n || params.wants?.(found) === false) continue
        params.counts.checked++
        await params.yieldToClients?.()
        if (page.retractions.has(found)) {
          // It is wrong only if it is newer than the row on every replica, which one replica can disprove.
          if (ofOneReplica === undefined)
            ofOneReplica = await rows(found.view).merged(base, key, clustering, CONSISTENCY.one)
          const wanted = ofOneReplica === null ? null : projectEntry(base, found.view, ofOneReplica, viewKeyOf(found))
          if (wanted !== null && isCoveredBy(found.view, found.entry, wanted)) continue
        }
        if (row === undefined) row = await rows(found.view).merged(base, key, clustering)
        if (this.#isSuspect(base, row, found, params)) suspects.push(found)
      }
      return true
    })
    return suspects
  }

  #isSuspect(base: TableSchema, row: KeyedRow | null, found: FoundEntry, params: WalkParams): boolean {
    const { entries } = this.#options
    const { view, entry } = found
    const wanted = row === null ? null : projectEntry(base, view, row, viewKeyOf(found))
    const purgeable = entries.purgeableBefore(view)
    if (judgeEntry(view, entry, wanted, purgeable) === "right") return false
    return params.only !== "ghosts" || mismatchOf(view, entry, wanted, purgeable) === "ghost"
  }

  /**
   * Runs the full check on the suspects, and repeats it after a pause for those that an update in flight could explain.
   */
  async #settle(
    suspects: readonly FoundEntry[],
    params: Pick<WalkParams, "shouldRepair" | "counts" | "concurrency">,
    isGiven = false,
  ): Promise<void> {
    const { entries, sleep } = this.#options
    const earlier = new Map<EntryKey, string>()
    const followed = new Map<EntryKey, () => Promise<boolean>>()
    const keepsUp = (entryKey: EntryKey): Promise<boolean> => {
      const attempt = followed.get(entryKey) ?? entries.follow(entryKey)
      followed.set(entryKey, attempt)
      return attempt()
    }
    let isDelivered = false
    for (let [recheck, open] = [0, suspects]; open.length > 0; recheck++) {
      const pauseMs = RECHECK_DELAYS_MS[recheck]
      open = await filterConcurrently(open, params.concurrency, async (entryKey) => {
        const checked = await entries.check(entryKey, params.shouldRepair, isGiven ? entryKey.entry : null)
        const { outcome } = checked
        if (outcome === "right") return false
        if (outcome === "unsure" && isImmediate(entryKey.view) && (await keepsUp(entryKey))) return false
        const finding = outcome === "unsure" ? "" : this.#findingOf(entryKey, checked)
        const isAsBefore = earlier.get(entryKey) === finding
        earlier.set(entryKey, finding)
        // If a difference is the same before and after a moment when no node had pending view updates, no message in
        // flight will resolve it.
        const isCertain =
          outcome === "wrong" ? isAsBefore && (isDelivered || pauseMs === undefined) : outcome !== "unsure"
        if (isCertain) this.#count(entryKey, outcome, finding, params.counts)
        else if (pauseMs === undefined) params.counts.unsure++
        return !isCertain
      })
      if (open.length === 0 || pauseMs === undefined) return
      isDelivered = !params.shouldRepair && (await this.#isAllDelivered((open[0] as FoundEntry).view))
      if (!isDelivered || recheck > 0) await sleep(pauseMs)
    }
  }

  #findingOf(entryKey: EntryKey, checked: CheckResult): string {
    const { entries, self, current } = this.#options
    const mismatch = mismatchOf(entryKey.view, checked.entry, checked.wanted, entries.purgeableBefore(entryKey.view))
    return findingText(entryKey, checked, mismatch, current().nodes.get(self)?.nativeAddress ?? "")
  }

  #count({ view }: EntryKey, outcome: CheckResult["outcome"], finding: string, counts: ScrubCounts): void {
    const mismatch = mismatchIn(finding)
    if (outcome === "mended") counts.mended++
    else if (outcome === "held") counts.held++
    counts.mismatches[mismatch]++
    addFinding(counts, finding)
    if (outcome === "wrong" || !isImmediate(view)) return
    const found = this.foundIn(view.id)
    this.#found.set(view.id, { ...found, [mismatch]: found[mismatch] + 1 })
  }

  async #isAllDelivered(view: TableSchema): Promise<boolean> {
    const { messages, current } = this.#options
    const answers = await Promise.all(
      [...current().scopeOf(view).nodes.keys()].map((node) =>
        messages.ask(node, SCRUB_REQUEST.hasPending, Buffer.alloc(0), HAS_PENDING_TIMEOUT_MS),
      ),
    )
    return answers.every((answer) => answer?.payload[0] === 0)
  }

  /**
   * Checks that the view replicas have the entries for the base rows in the range. Resolves with false if `onPageDone`
   * stopped the walk. Rejects with a RequestError if a base replica does not respond. REQUIRES: the views have one scope.
   */
  async fromBase(
    base: TableSchema,
    views: readonly TableSchema[],
    range: TokenRange,
    params: WalkParams,
  ): Promise<boolean> {
    const differing = views.flatMap(({ id }) => params.differences?.get(id)?.anywhere ?? [])
    if (differing.length < views.length) return this.#fromBasePart(base, views, range, params)
    for (const part of partsIn(differing, range))
      if (!(await this.#fromBasePart(base, views, part, params))) return false
    return params.onPageDone(range.end, 0)
  }

  async #fromBasePart(
    base: TableSchema,
    views: readonly TableSchema[],
    range: TokenRange,
    params: WalkParams,
  ): Promise<boolean> {
    for (let from: ReadPosition | null = null; ;) {
      const page: BasePage = await this.readPage(base, views[0] as TableSchema, range, from)
      from = page.end
      await this.#askOwners(base, views, page.rows, params)
      if (!(await params.onPageDone(from?.token ?? range.end, page.rows.length))) return false
      if (from === null) return true
    }
  }

  /** Reads the next page of base rows at ALL, in the view's scope. Rejects with a RequestError. */
  async readPage(
    base: TableSchema,
    view: TableSchema,
    range: TokenRange,
    from: ReadPosition | null,
  ): Promise<BasePage> {
    const rows = this.#options.rows(view)
    const { scrubPageRows: limit, scrubPageBytes: pageBytes } = this.#options.sizes
    const found: KeyedRow[] = []
    const options = { table: base, nowSeconds: rows.nowSeconds, range, limit, pageBytes }
    const page = new ScanPage(options, from, new KeyedRowSink(base, (row) => found.push(row)))
    await rows.read(page.command, page)
    return { rows: found, end: page.end }
  }

  async #askOwners(
    base: TableSchema,
    views: readonly TableSchema[],
    rows: readonly KeyedRow[],
    params: WalkParams,
  ): Promise<void> {
    const { shouldRepair, counts, wants, only } = params
    const flags = (shouldRepair ? COMPARE.shouldRepair : 0) | (only === "absent" ? COMPARE.onlyAbsent : 0)
    const wanted: FoundEntry[] = []
    for (const row of rows) {
      for (const view of views) {
        if (params.differences?.get(view.id)?.anywhere.hasToken(row.token.high) === false) continue
        for (const viewKey of keysToNotify(base, view, null, row, row)) {
          const entry = projectedAt(base, view, row, viewKey)
          if (wants?.(entry) !== false) wanted.push(entry)
          if (wanted.length >= MAX_BATCH_ENTRIES) await this.#send(wanted.splice(0), flags, counts)
        }
      }
    }
    await this.#send(wanted, flags, counts)
  }

  /**
   * Makes all view replicas store these entries durably. Entries that a replica could not apply are counted as unsure
   * or held.
   */
  forceEntries(wanted: readonly FoundEntry[], counts: ScrubCounts): Promise<void> {
    return this.#send(wanted, COMPARE.shouldRepair | COMPARE.given, counts)
  }

  /** Counts entries that are known to match as checked, once for each replica. */
  countMatching(entries: readonly EntryKey[], counts: ScrubCounts): void {
    for (const { view, key } of entries) {
      const { high, low } = tokenOf(key)
      counts.checked += this.#options.current().scopeOf(view).placement(view.keyspace, high, low).read.length
    }
  }

  async #send(wanted: readonly FoundEntry[], flagBits: number, counts: ScrubCounts): Promise<void> {
    const batch: SentEntry[] = []
    let bytes = 0
    for (const found of wanted) {
      const mutation = mutationOf(found, found.entry)
      batch.push({ ...found, mutation })
      bytes += mutation.length
      if (batch.length < MAX_BATCH_ENTRIES && bytes < MAX_BATCH_BYTES) continue
      await this.#sendBatch(batch.splice(0), flagBits, counts)
      bytes = 0
    }
    await this.#sendBatch(batch, flagBits, counts)
  }

  async #sendBatch(batch: readonly SentEntry[], flagBits: number, counts: ScrubCounts): Promise<void> {
    const flags = Buffer.from([flagBits])
    const snapshot = this.#options.current()
    const byOwner = new Map<number, Buffer[]>()
    for (const found of batch) {
      const { high, low } = tokenOf(found.key)
      for (const owner of snapshot.scopeOf(found.view).placement(found.view.keyspace, high, low).read) {
        const entries = byOwner.get(owner) ?? []
        entries.push(found.mutation)
        byOwner.set(owner, entries)
      }
    }
    await Promise.all(
      [...byOwner].map(async ([owner, entries]) => {
        for (const part of inMessages(entries, this.#options.sizes.scrubPageBytes)) {
          const payload = Buffer.concat([flags, ...part])
          const answer = await this.#options.messages.ask(owner, SCRUB_REQUEST.compare, payload, COMPARE_TIMEOUT_MS)
          if (answer === null) counts.unsure += part.length
          else addCounts(counts, JSON.parse(answer.payload.toString()) as ScrubCounts)
        }
      }),
    )
  }

  /**
   * Serves a compare request. Unless the `given` flag is set, the sent entries only select what to check and are never
   * applied.
   */
  async #compare(payload: Buffer): Promise<ScrubCounts> {
    const counts = noCounts()
    const wanted: SentEntry[] = []
    for (let at = 1; at < payload.length; at += payload.readUInt32BE(at)) {
      const found = entryOf(payload.subarray(at, at + payload.readUInt32BE(at)), (id) =>
        this.#options.current().schema.tableById(id),
      )
      if (found === null) counts.unsure++
      else wanted.push(found)
    }
    const { entries, store } = this.#options
    const flags = payload.readUInt8(0)
    const suspects = await filterConcurrently(wanted, DEFAULT_CONCURRENCY, async (found) => {
      if ((flags & COMPARE.given) !== 0 && !isImmediate(found.view)) {
        const outcome = await entries.catchUp(found, found.entry, found.mutation)
        counts.checked++
        if (outcome === null || outcome === "right") return outcome === null
        counts.mended++
        counts.mismatches[outcome]++
        return false
      }
      const entry = await entries.readEntry(found)
      if (entry !== null && (flags & COMPARE.onlyAbsent) !== 0) return false
      counts.checked++
      return judgeEntry(found.view, entry, found.entry, entries.purgeableBefore(found.view)) !== "right"
    })
    await this.#settle(
      suspects,
      { shouldRepair: (flags & COMPARE.shouldRepair) !== 0, counts },
      (flags & COMPARE.given) !== 0,
    )
    // Make the repairs durable before responding, because the requester will not return to these rows.
    if (counts.mended > 0) await allDurable(store())
    return counts
  }
}

/**
 * Returns the entry that the base row produces at the view key. If the row does not belong at that key, the entry is a
 * retraction, which records just that.
 */
export function projectedAt(
  base: TableSchema,
  view: TableSchema,
  row: KeyedRow,
  viewKey: readonly Buffer[],
): FoundEntry {
  const entry = projectEntry(base, view, row, viewKey)
  return { view, key: viewPartitionKey(view, viewKey), clustering: Buffer.from(entry.clustering), entry }
}

/** Splits entries into lists of at most `maxBytes`. A larger entry gets a list of its own. */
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

/** Decodes the entry in a mutation. Returns null if this node does not know its view. */
function entryOf(mutation: Buffer, tableOf: (id: TableId) => TableSchema | null): SentEntry | null {
  let view = null as TableSchema | null
  let entry = null as Row | null
  visitMutation(new ByteReader(mutation), {
    update: (table) => void (view = tableOf(table)),
    item: (bytes, from) => void (entry = decodeRow(new ByteReader(bytes, from))),
  })
  if (view === null || entry === null) return null
  return {
    view,
    key: Buffer.from(mutationKey(mutation)),
    clustering: Buffer.from(entry.clustering),
    entry,
    mutation,
  }
}

/**
 * Filters the items with an asynchronous predicate, running up to `concurrency` calls at a time. The result is in order
 * of completion. After a call rejects, no more are started.
 */
export async function filterConcurrently<T>(
  items: readonly T[],
  concurrency: number | undefined,
  passes: (item: T) => Promise<boolean>,
): Promise<T[]> {
  const waiting = [...items]
  const passed: T[] = []
  const worker = async (): Promise<void> => {
    for (let item = waiting.shift(); item !== undefined; item = waiting.shift())
      if (await passes(item)) passed.push(item)
  }
  await Promise.all(Array.from({ length: Math.min(concurrency ?? DEFAULT_CONCURRENCY, items.length) }, worker)).finally(
    () => (waiting.length = 0),
  )
  return passed
}
