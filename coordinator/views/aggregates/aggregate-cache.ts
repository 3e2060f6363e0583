// A replica's cache of partial aggregates for the groups of GROUP BY views (docs/views/aggregates.md), which reads and
// cache-warmer.ts fill. Such a view stores one row, called an entry, for each base row. A partial aggregate
// is the state of the aggregate functions over a span, which is a run of consecutive entries of one group. Spans form
// levels, from short ones up to the whole group (spans.ts). The cache is in memory and has a size limit.
//
// Each write to a view entry updates the cached spans synchronously, so the cache is never stale. If a change cannot be
// applied incrementally, the spans that it may have affected are dropped, and the next read recomputes them.
//
// Scans over groups have a second, more compact cache, with the results of whole groups (group-blocks.ts).
import { prefixOf } from "../../../cql/select/run/select-groups.ts"
import type { RowSink } from "../../../data/store/local-store.ts"
import { overlaps } from "../../../data/ring/range-set.ts"
import type { ReadCommand } from "../../../data/store/read-command.ts"
import { itemSize } from "../../../data/rows/row-format.ts"
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import { rangeContains, tokenBefore, tokenOf } from "../../../data/ring/token.ts"
import type { TokenRange } from "../../../data/ring/topology.ts"
import {
  type EntryChange,
  type AggregateSizes,
  type EntryStore,
  GROUP_LEVEL,
  SCAN_LEVEL,
  groupDepth,
} from "../../../data/views/view-groups.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { CoordinatorDeps } from "../../requests/coordinator-deps.ts"
import { type EntryRange, sendSpans, entryRangeOf } from "./aggregate-messages.ts"
import { GroupBlocks } from "./group-blocks.ts"
import { GroupPageWalk, type PageWalkParts } from "./group-page-walk.ts"
import { type GroupPage, sendPage } from "./group-records.ts"
import { EntryAggregator, type PartialAggregate } from "./partial-aggregate.ts"
import { SpanWalk } from "./span-walk.ts"
import { type Boundary, DEFAULT_AGGREGATE_SIZES, GroupSpans, type Span, rankOf } from "./spans.ts"
import type { GroupPosition } from "./group-position.ts"
import { type SavedAggregates, loadBlock, loadGroup, saveBlock, saveGroup, sumUpperSpans } from "./saved-aggregates.ts"

/**
 * After a write of an entry larger than this, the memory use of its spans is estimated again. Smaller entries cannot
 * change it by much.
 */
const LARGE_ENTRY_BYTES = 256
/** Recounting fewer entries costs no more than updating their total. */
const MIN_TOTAL_ENTRIES = 6
/** What comes from a checkpoint is discarded after this time, so that restarts cannot preserve a wrong sum. */
const RESTORED_LIFETIME_MS = 86_400_000

interface CachedView {
  readonly aggregator: EntryAggregator
  readonly depth: number
  readonly groups: Map<string, CachedGroup>
  /** The newest schema of the view that is known to have the same columns as the aggregator's. */
  checked: TableSchema
  recountAtMs: number | null
}

interface CachedGroup {
  readonly view: CachedView
  readonly name: string
  readonly spans: GroupSpans
  /** This group's contribution to `AggregateCache.bytes`. */
  bytes: number
}

export class AggregateCache {
  /** The estimated memory use of the spans. */
  bytes = 0
  /** The number of entries that were read from storage to serve requests, since the node started. */
  entriesCounted = 0
  /** Called when aggregates of a view are discarded for another reason than a write, an expiry or lack of room. */
  onLost: (view: TableId) => void = () => undefined
  readonly blocks: GroupBlocks
  readonly #deps: CoordinatorDeps
  readonly #sizes: AggregateSizes
  readonly #views = new Map<TableId, CachedView>()
  /** All cached groups in LRU order, the least recently read first. */
  readonly #groups = new Set<CachedGroup>()

  constructor(deps: CoordinatorDeps) {
    this.#deps = deps
    this.#sizes = deps.aggregateSizes ?? DEFAULT_AGGREGATE_SIZES
    this.blocks = new GroupBlocks(this.#sizes.maxBytes, deps.random.child("group blocks"))
  }

  /**
   * Serves a request for the spans of `level` (aggregate-messages.ts) or for a page of groups (group-records.ts). Throws
   * the store's errors, or Refusal if the store cannot scan entries.
   */
  read(command: ReadCommand, level: number, sink: RowSink): void {
    const {
      store: { entries },
      router,
    } = this.#deps
    const view = this.#viewOf(command.table)
    if (level === SCAN_LEVEL) return this.#readPage(entries, view, command, sink)
    const { spans, counted } = this.#walkSpans(entries, view, entryRangeOf(command), level, command.nowSeconds)
    sendSpans(spans, sink, command.wantsExpiry)
    this.entriesCounted += counted
    router.tracing.trace?.event(`Read the partial aggregates of a group, scanning ${counted} entries`)
  }

  /** Returns a copy of the aggregate of the command's group, or null if it fails or takes more than one request. */
  wholeGroup(command: ReadCommand): PartialAggregate | null {
    const { entries } = this.#deps.store
    const view = this.#viewOf(command.table)
    const { spans, counted } = this.#walkSpans(entries, view, entryRangeOf(command), GROUP_LEVEL, command.nowSeconds)
    this.entriesCounted += counted
    const { end, aggregate } = spans[0] as Span
    return end === null && aggregate.failures === 0 ? view.aggregator.copy(aggregate) : null
  }

  /** Whether groups may be cached before any read needs them. */
  get hasSpareRoom(): boolean {
    return Math.max(this.bytes, this.blocks.bytes) < this.#sizes.maxBytes / 2
  }

  /** Caches and returns one page of groups. REQUIRES: `hasSpareRoom`. */
  warmPage(command: ReadCommand): GroupPage {
    return this.#pageWalk(this.#deps.store.entries as EntryStore, this.#viewOf(command.table), command).page()
  }

  /** Caches as much of the range as one request would, and returns the position reached. REQUIRES: `hasSpareRoom`. */
  warmGroup({ table, nowSeconds }: ReadCommand, range: EntryRange): Boundary {
    const entries = this.#deps.store.entries as EntryStore
    return (this.#walkSpans(entries, this.#viewOf(table), range, GROUP_LEVEL, nowSeconds).spans[0] as Span).end
  }

  /** Returns the blocks and groups that `fits` accepts. Views with fewer groups come first. */
  saved(fits: (part: unknown) => boolean): Map<TableId, SavedAggregates> {
    const { schema } = this.#deps.metadata.current()
    const saved = new Map<TableId, SavedAggregates>()
    const sizeOf = ({ checked, groups }: CachedView): number =>
      this.blocks.of(checked.id).reduce((sum, { count }) => sum + count, groups.size)
    for (const view of [...this.#views.values()].sort((a, b) => sizeOf(a) - sizeOf(b))) {
      const table = schema.tableById(view.checked.id)
      if (table === null || !this.#isCurrent(view, table)) continue
      for (const { spans } of view.groups.values()) sumUpperSpans(spans, view.aggregator, this.#sizes)
      const blocks = this.blocks.of(table.id).flatMap((block) => [saveBlock(block)].filter(fits))
      const groups = [...view.groups].flatMap(([name, { spans }]) => [saveGroup(name, spans)].filter(fits))
      saved.set(table.id, { recountAtMs: view.recountAtMs, blocks, groups })
    }
    return saved
  }

  /** REQUIRES: the view has the same columns and entries as when it was saved. */
  restore(table: TableSchema, { recountAtMs, blocks, groups }: SavedAggregates): void {
    this.forgetView(table.id)
    const view = this.#viewOf(table)
    const latestMs = Math.floor(this.#deps.clock.nowMicros() / 1000) + RESTORED_LIFETIME_MS
    view.recountAtMs = Math.min(recountAtMs ?? Infinity, latestMs)
    for (const block of blocks) this.blocks.keep(table, loadBlock(block))
    for (const group of groups)
      this.#keep({ view, name: group.name, spans: loadGroup(view.aggregator, group), bytes: 0 })
  }

  #readPage(store: EntryStore, view: CachedView, command: ReadCommand, sink: RowSink): void {
    const walk = this.#pageWalk(store, view, command)
    sendPage(walk.page(), sink)
    this.entriesCounted += walk.counted
    this.#deps.router.tracing.trace?.event(`Read the aggregates of a page of groups, scanning ${walk.counted} entries`)
  }

  #pageWalk(store: EntryStore, view: CachedView, command: ReadCommand): GroupPageWalk {
    const recount: PageWalkParts["recount"] = ({ token, key, prefix }) => {
      const range = { token, key, prefix, start: null, end: null }
      const { spans, counted } = this.#walkSpans(store, view, range, GROUP_LEVEL, command.nowSeconds)
      return { aggregate: spans[0]?.end === null ? spans[0].aggregate : null, counted }
    }
    const counted: PageWalkParts["counted"] = (group, aggregate, entries) => {
      if (view.aggregator.isIncremental && this.#hasRoomForTotal(entries))
        this.#keepTotal(view, group, view.aggregator.copy(aggregate), command.nowSeconds)
    }
    return new GroupPageWalk(
      { store, aggregator: view.aggregator, blocks: this.blocks, sizes: this.#sizes, recount, counted },
      command,
    )
  }

  #walkSpans(
    entries: EntryStore,
    view: CachedView,
    range: EntryRange,
    level: number,
    nowSeconds: number,
  ): { readonly spans: Span[]; readonly counted: number } {
    const name = groupKeyOf(view, range.key, range.prefix)
    const group = view.groups.get(name) ?? { view, name, spans: new GroupSpans(view.aggregator.view), bytes: 0 }
    // Take the group out of the cache during the walk, so that a walk that throws leaves no half-updated spans behind.
    const wasCached = this.#forget(group)
    group.spans.nowSeconds = nowSeconds
    const walk = new SpanWalk(entries, view.aggregator, group.spans, range, this.#sizes)
    const result = { spans: walk.spans(level), counted: walk.counted }
    if (!wasCached && walk.counted < 2 ** (this.#sizes.leafBits - 2)) {
      if (!this.#hasRoomForTotal(walk.counted)) return result
      // The lower spans of a small group would only repeat its total.
      group.spans.drop((_aggregate, each) => each < GROUP_LEVEL)
    }
    this.#keep(group)
    return result
  }

  /** A total alone spares recounting its group after each write. Such totals take at most half of the cache. */
  #hasRoomForTotal(entries: number): boolean {
    return entries >= MIN_TOTAL_ENTRIES && this.bytes < this.#sizes.maxBytes / 2
  }

  #keepTotal(view: CachedView, { key, prefix }: GroupPosition, aggregate: PartialAggregate, nowSeconds: number): void {
    const name = groupKeyOf(view, key, prefix)
    if (view.groups.has(name)) return
    const spans = new GroupSpans(view.aggregator.view)
    spans.nowSeconds = nowSeconds
    spans.keep(GROUP_LEVEL, { start: null, end: null, aggregate })
    this.#keep({ view, name, spans, bytes: 0 })
  }

  #keep(group: CachedGroup): void {
    group.view.groups.set(group.name, group)
    this.#groups.add(group)
    this.#updateSize(group)
    this.#makeRoom()
  }

  #viewOf(table: TableSchema): CachedView {
    const known = this.#views.get(table.id)
    if (known !== undefined && this.#isCurrent(known, table)) {
      known.checked = table
      return known
    }
    this.forgetView(table.id)
    const aggregator = EntryAggregator.of(table, this.#deps.metadata.current().schema)
    const view: CachedView = {
      aggregator,
      depth: groupDepth(table),
      groups: new Map(),
      checked: table,
      recountAtMs: null,
    }
    this.#deps.store.entries.observe(table.id, {
      changing: (key, clustering) => this.#changing(view, key, clustering),
      purged: () => this.#dropExpired(view),
      replaced: (ranges) => this.#forgetRanges(view, ranges),
      lost: () => this.forgetView(table.id),
    })
    this.#views.set(table.id, view)
    return view
  }

  #isCurrent({ checked, recountAtMs }: CachedView, table: TableSchema): boolean {
    if (recountAtMs !== null && this.#deps.clock.nowMicros() >= 1000 * recountAtMs) return false
    return checked === table || columnsText(checked) === columnsText(table)
  }

  #changing(view: CachedView, key: Buffer, clustering: Buffer): EntryChange | null {
    this.blocks.written(view.checked.id, key, clustering)
    const group = view.groups.size === 0 ? undefined : view.groups.get(groupKeyOf(view, key, clustering))
    if (group === undefined) return null
    if (!view.aggregator.isIncremental) {
      this.#dropSpansOf(group, clustering)
      return null
    }
    return {
      changed: (before, after) => {
        this.#applyChange(group, key, clustering, before, after)
        this.#updateSize(group)
        this.#makeRoom()
      },
      unknown: () => this.#dropSpansOf(group, clustering),
    }
  }

  #dropSpansOf(group: CachedGroup, clustering: Buffer): void {
    group.spans.change(clustering, () => false, false)
    this.#updateSize(group)
  }

  #applyChange(
    { view: { aggregator }, spans }: CachedGroup,
    key: Buffer,
    clustering: Buffer,
    before: Buffer | null,
    after: Buffer | null,
  ): void {
    const removed = before === null ? null : aggregator.single(0, key, before, spans.nowSeconds)
    const added = after === null ? null : aggregator.single(1, key, after, spans.nowSeconds)
    // A new entry may be a span boundary, which splits the spans on the levels below its rank. Those spans are dropped
    // and recomputed when a read needs them.
    const rank =
      before === null ? rankOf(aggregator.view.keyForms.clustering?.(clustering) ?? clustering, this.#sizes) : 0
    if (removed === null && added === null && rank === 0) return
    spans.change(
      clustering,
      (aggregate, level) => {
        if (level < rank || !aggregate.isValidAt(spans.nowSeconds)) return false
        aggregate.expiring?.written(removed)
        aggregate.expiring?.written(added)
        // Add before subtracting. Subtracting an entry that holds the span's maximum forces the span to be dropped,
        // which is unnecessary if the entry's new value is at least as high.
        if (added !== null) aggregate.merge(added, 1)
        return removed === null || aggregate.merge(removed, -1)
      },
      aggregator.hasLists || (after !== null && itemSize(after, 0) > LARGE_ENTRY_BYTES),
    )
  }

  /**
   * Drops the spans that include cells which have expired since. Compaction may have purged those cells, and a later
   * write could then not subtract them.
   */
  #dropExpired(view: CachedView): void {
    const nowSeconds = this.#deps.clock.nowMicros() / 1e6
    this.blocks.drop(view.checked.id, ({ untilSeconds }) => untilSeconds <= nowSeconds)
    for (const group of view.groups.values()) {
      group.spans.drop(({ untilSeconds }) => untilSeconds <= nowSeconds)
      this.#updateSize(group)
    }
  }

  /**
   * Evicts spans when the cache is over its limit. Low levels go first: they take most of the memory, and are needed
   * only when replicas differ or a higher span was dropped. Copies of expiring entries go before any span.
   */
  #makeRoom(): void {
    const { maxBytes } = this.#sizes
    if (this.bytes <= maxBytes) return
    for (let lowest = -1; lowest <= GROUP_LEVEL; lowest++) {
      for (const group of this.#groups) {
        // Evict to well below the limit, so that eviction runs rarely.
        if (this.bytes <= 0.75 * maxBytes) return
        if (lowest < 0) group.spans.dropExpiring()
        else group.spans.drop((_aggregate, level) => level === lowest)
        this.#updateSize(group)
      }
    }
  }

  /** Updates the estimate of the group's memory use, and removes the group if it has no spans left. */
  #updateSize(group: CachedGroup): void {
    const bytes = 500 + group.name.length + group.spans.bytes
    this.bytes += bytes - group.bytes
    group.bytes = bytes
    if (group.spans.bytes === 0) this.#forget(group)
  }

  /** Removes the group from the cache. Returns false if it was not cached. */
  #forget(group: CachedGroup): boolean {
    this.bytes -= group.bytes
    group.bytes = 0
    group.view.groups.delete(group.name)
    return this.#groups.delete(group)
  }

  #forgetRanges({ checked: { id }, groups, depth }: CachedView, ranges: readonly TokenRange[]): void {
    for (const group of groups.values()) {
      const name = Buffer.from(group.name, "latin1")
      const { high, low } = tokenOf(name.subarray(prefixOf(name, 0, depth).length))
      if (ranges.some((range) => rangeContains(range, high, low))) this.#forget(group)
    }
    this.blocks.drop(id, ({ start, end }) => overlaps(ranges, { start: tokenBefore(start.token), end: end.token }))
    this.onLost(id)
  }

  forgetView(id: TableId): void {
    for (const group of this.#views.get(id)?.groups.values() ?? []) this.#forget(group)
    this.blocks.drop(id, () => true)
    if (this.#views.delete(id)) this.onLost(id)
  }
}

/** Returns the cache key of the group that an entry belongs to. */
function groupKeyOf({ aggregator, depth }: CachedView, key: Buffer, clustering: Buffer): string {
  if (depth === 0) return key.toString("latin1")
  const prefix = prefixOf(clustering, 0, depth)
  return (aggregator.view.keyForms.clustering?.(prefix) ?? prefix).toString("latin1") + key.toString("latin1")
}

/**
 * Returns a text that changes with the table's columns or their compiler. Every schema change creates new TableSchema objects for all
 * tables, so the cache compares this text to survive unrelated changes.
 */
function columnsText({ descriptor }: TableSchema): string {
  return JSON.stringify([descriptor.columns, descriptor.droppedColumns, descriptor.featureLevel])
}
