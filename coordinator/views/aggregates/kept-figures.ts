// A replica's figures of all groups that have been read (docs/reference/aggregates.md). They are in memory, within a budget, and follow each
// write to an entry in the turn in which it is applied. Whatever cannot be followed drops the spans that it may have changed.
import { prefixOf } from "../../../cql/select/select-groups.ts"
import type { RowSink } from "../../../data/local-store.ts"
import type { ReadCommand } from "../../../data/read-command.ts"
import { itemSize } from "../../../data/row-format.ts"
import type { TableId, TableSchema } from "../../../data/schema.ts"
import { type EntryChange, type FigureSizes, GROUP_LEVEL, groupDepth } from "../../../data/view-groups.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import type { CoordinatorDeps } from "../../requests/coordinator-deps.ts"
import { FAILURE, Refusal } from "../../requests/failure.ts"
import { sendSpans, stretchOf } from "./figure-messages.ts"
import { EntryCounter } from "./figures.ts"
import { SpanWalk } from "./span-walk.ts"
import { FIGURE_SIZES, GroupSpans, rankOf } from "./spans.ts"

/** Smaller entries cannot make a span much larger than it was weighed. */
const LARGE_ENTRY_BYTES = 256

interface KeptView {
  readonly counter: EntryCounter
  readonly depth: number
  readonly groups: Map<string, KeptGroup>
  /** The newest form of the view that is known to have the columns of the counter's. */
  checked: TableSchema
}

interface KeptGroup {
  readonly view: KeptView
  readonly name: string
  readonly spans: GroupSpans
  /** Its part of `KeptFigures.bytes`. */
  bytes: number
}

export class KeptFigures {
  /** An estimate of their memory. */
  bytes = 0
  /** Entries that were read to answer requests, since the start. */
  entriesCounted = 0
  readonly #deps: CoordinatorDeps
  readonly #sizes: FigureSizes
  readonly #views = new Map<TableId, KeptView>()
  /** The least recently read first. */
  readonly #groups = new Set<KeptGroup>()

  constructor(deps: CoordinatorDeps) {
    this.#deps = deps
    this.#sizes = deps.figureSizes ?? FIGURE_SIZES
  }

  /** Answers a command for spans of `level` (figure-messages.ts). Throws what the store throws, and Refusal. */
  read(command: ReadCommand, level: number, sink: RowSink): void {
    const {
      store: { entries },
      router,
    } = this.#deps
    if (entries === undefined) throw new Refusal(FAILURE.unknown)
    const view = this.#viewOf(command.table)
    const stretch = stretchOf(command)
    const name = nameOf(view, stretch.key, stretch.prefix)
    const group = view.groups.get(name) ?? { view, name, spans: new GroupSpans(view.counter.view), bytes: 0 }
    // A walk that fails leaves nothing behind.
    const wasKept = this.#forget(group)
    group.spans.nowSeconds = command.nowSeconds
    const walk = new SpanWalk(entries, view.counter, group.spans, stretch, this.#sizes)
    sendSpans(walk.spans(level), sink)
    this.entriesCounted += walk.counted
    router.tracing.trace?.event(`Read the figures of a group, for which ${walk.counted} entries were counted`)
    // A few entries are counted as fast as a message is sent.
    if (!wasKept && walk.counted < 2 ** (this.#sizes.leafBits - 2)) return
    view.groups.set(name, group)
    this.#groups.add(group)
    this.#weigh(group)
    this.#makeRoom()
  }

  #viewOf(table: TableSchema): KeptView {
    const known = this.#views.get(table.id)
    if (known !== undefined && (known.checked === table || columnsText(known.checked) === columnsText(table))) {
      known.checked = table
      return known
    }
    this.#forgetView(table.id)
    const counter = EntryCounter.of(table, this.#deps.metadata.current().schema)
    const view: KeptView = { counter, depth: groupDepth(table), groups: new Map(), checked: table }
    this.#deps.store.entries?.observe(table.id, {
      changing: (key, clustering) => this.#changing(view, key, clustering),
      purged: () => this.#dropExpired(view),
      lost: () => this.#forgetView(table.id),
    })
    this.#views.set(table.id, view)
    return view
  }

  #changing(view: KeptView, key: Buffer, clustering: Buffer): EntryChange | null {
    const group = view.groups.size === 0 ? undefined : view.groups.get(nameOf(view, key, clustering))
    if (group === undefined) return null
    return {
      changed: (before, after) => {
        this.#follow(group, key, clustering, before, after)
        this.#weigh(group)
        this.#makeRoom()
      },
      unknown: () => {
        group.spans.change(clustering, () => false, false)
        this.#weigh(group)
      },
    }
  }

  #follow(
    { view: { counter }, spans }: KeptGroup,
    key: Buffer,
    clustering: Buffer,
    before: Buffer | null,
    after: Buffer | null,
  ): void {
    const removed = before === null ? null : counter.single(0, key, before, spans.nowSeconds)
    const added = after === null ? null : counter.single(1, key, after, spans.nowSeconds)
    // A new boundary cuts the spans below its rank in two. They are counted again when somebody needs them.
    const rank = before === null ? rankOf(counter.view.keyForms.clustering?.(clustering) ?? clustering, this.#sizes) : 0
    if (removed === null && added === null && rank === 0) return
    spans.change(
      clustering,
      (figures, level) => {
        if (level < rank || !figures.holdsAt(spans.nowSeconds)) return false
        // The new one first: a maximum that stays or rises is never missing then.
        if (added !== null) figures.merge(added, 1)
        return removed === null || figures.merge(removed, -1)
      },
      after !== null && itemSize(after, 0) > LARGE_ENTRY_BYTES,
    )
  }

  /** These count cells that may be gone now, and could not be subtracted. */
  #dropExpired(view: KeptView): void {
    const nowSeconds = this.#deps.clock.nowMicros() / 1e6
    for (const group of view.groups.values()) {
      group.spans.drop(({ untilSeconds }) => untilSeconds <= nowSeconds)
      this.#weigh(group)
    }
  }

  /** Low levels go first: they take most of the memory, and are needed only when replicas differ or a higher span was dropped. */
  #makeRoom(): void {
    const { mostBytes } = this.#sizes
    if (this.bytes <= mostBytes) return
    for (let lowest = 0; lowest <= GROUP_LEVEL; lowest++) {
      for (const group of this.#groups) {
        // Well below the budget, so that this is seldom done.
        if (this.bytes <= 0.75 * mostBytes) return
        group.spans.drop((_figures, level) => level === lowest)
        this.#weigh(group)
      }
    }
  }

  #weigh(group: KeptGroup): void {
    const bytes = 500 + group.name.length + group.spans.bytes
    this.bytes += bytes - group.bytes
    group.bytes = bytes
    if (group.spans.bytes === 0) this.#forget(group)
  }

  /** False: it was not kept. */
  #forget(group: KeptGroup): boolean {
    this.bytes -= group.bytes
    group.bytes = 0
    group.view.groups.delete(group.name)
    return this.#groups.delete(group)
  }

  #forgetView(id: TableId): void {
    for (const group of this.#views.get(id)?.groups.values() ?? []) this.#forget(group)
    this.#views.delete(id)
  }
}

/** The same for all entries of a group. */
function nameOf({ counter, depth }: KeptView, key: Buffer, clustering: Buffer): string {
  if (depth === 0) return key.toString("latin1")
  const prefix = prefixOf(clustering, 0, depth)
  return (counter.view.keyForms.clustering?.(prefix) ?? prefix).toString("latin1") + key.toString("latin1")
}

/** Each change of the schema makes all tables anew. Figures outlive those that leave this as it is. */
function columnsText({ descriptor }: TableSchema): string {
  return JSON.stringify([descriptor.columns, descriptor.droppedColumns])
}
