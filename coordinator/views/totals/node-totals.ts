// The totals that this node keeps as a replica of users' tables (docs/internals/totals.md). It follows the schema, and
// holds all views within one limit of memory.
import type { RowObserver } from "../../../data/store/row-observer.ts"
import { collectFromTables } from "../../../data/schema/schema-changes.ts"
import type { TableId } from "../../../data/schema/schema.ts"
import { hasTotals } from "../../../data/views/view-forms.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import type { Random } from "../../../runtime/random.ts"
import type { JobThrottle } from "../state/job-throttle.ts"
import { RecentChanges } from "./recent-changes.ts"
import { RowCounter } from "./row-counter.ts"
import { TableTotals } from "./table-totals.ts"
import { type CountingDeps, ViewCounting } from "./view-counting.ts"
import { ViewRanges } from "./view-ranges.ts"
import { TotalsAdvice } from "./totals-advice.ts"
import type { Mismatch } from "../../cluster/view-jobs.ts"

export const MAX_TOTALS_BYTES = 256 << 20
const POLL_MS = 20
const EVICTION_ORDER = ["predecessor", "successor", undefined] as const

export interface NodeTotalsDeps extends CountingDeps {
  readonly random: Random
  /** Names the code that evaluates expressions. Totals that other code has saved are not used. */
  readonly release: string
  /** The memory for the groups of all views. */
  readonly maxBytes: number
}

/** Serialized as JSON in node reports; property names are part of the format. */
export interface TotalsReport {
  readonly bytes: number
  readonly hasOverflowed: boolean
  readonly mismatches: Readonly<Record<Mismatch, number>>
}

const countedViews = collectFromTables((table) => (hasTotals(table) ? [table] : []))

export class NodeTotals {
  readonly advice: TotalsAdvice
  readonly #deps: NodeTotalsDeps
  readonly #tables = new Map<TableId, TableTotals>()
  #unsubscribe: (() => void) | null = null

  constructor(deps: NodeTotalsDeps) {
    this.#deps = deps
    this.advice = new TotalsAdvice(deps)
  }

  get bytes(): number {
    return this.#views.reduce((sum, { ranges }) => sum + ranges.bytes, 0)
  }

  of(view: TableId): ViewCounting | null {
    for (const { views } of this.#tables.values()) if (views.has(view)) return views.get(view) as ViewCounting
    return null
  }

  /** By the id of the table whose groups are counted. */
  reports(): Record<TableId, TotalsReport> {
    return Object.fromEntries(
      this.#views.map(({ ranges, hasOverflowed, check }) => [
        ranges.counter.view.id,
        { bytes: ranges.bytes, hasOverflowed, mismatches: check.mismatches },
      ]),
    )
  }

  /** See `StoreEvents.restoreObserver`. */
  restore(table: TableId, summary: Buffer): RowObserver | null {
    if (this.#tables.size === 0) this.#addViews()
    this.#tables.get(table)?.load(summary)
    return this.#tables.get(table) ?? null
  }

  /** REQUIRES: the store is open, and has subscribed to the metadata. */
  start(): void {
    this.#unsubscribe = this.#deps.metadata.subscribe((next, previous) => {
      if (next.schema !== previous.schema || next.ringEpoch !== previous.ringEpoch) this.#follow()
    })
    this.#follow()
  }

  /** The totals still follow writes, because the store may yet flush. */
  stop(): void {
    this.#unsubscribe?.()
    for (const view of this.#views) view.stop()
  }

  /** See `ViewCounting.counted`. */
  async counted(view: TableId, throttle: JobThrottle): Promise<void> {
    await this.of(view)?.counted(throttle)
  }

  /** Like `counted`, for a range movement, which does not wait for the views whose builds cannot go on. */
  async allCounted(shouldContinue: () => boolean): Promise<void> {
    const awaited = new Set(this.#views)
    for (const view of awaited) void view.counted().then(() => awaited.delete(view))
    while (shouldContinue() && [...awaited].some((view) => !view.isHeldBack && !view.hasOverflowed))
      await this.#deps.clock.sleep(POLL_MS)
  }

  #follow(): void {
    const { metadata, store } = this.#deps
    const { schema } = metadata.current()
    this.#addViews()
    for (const [base, table] of this.#tables) {
      for (const [id, view] of table.views) {
        if (schema.tableById(id) !== null) view.hurry()
        else if (table.views.delete(id)) view.stop()
      }
      if (table.views.size === 0) this.#tables.delete(base)
      if (schema.tableById(base) !== null) store().rows.observe(base, this.#tables.get(base) ?? null)
    }
  }

  #addViews(): void {
    const { metadata, clock, random, release, reportBug } = this.#deps
    const { schema } = metadata.current()
    for (const view of countedViews(schema)) {
      const counter = RowCounter.of(view, schema)
      const table = this.#tables.get(counter.base.id) ?? new TableTotals(clock, release, reportBug)
      this.#tables.set(counter.base.id, table)
      const ranges = table.views.get(view.id)?.ranges
      if (ranges === undefined) {
        const added = new ViewRanges(counter, new RecentChanges(random.uint32() * 2 ** 20), reportBug)
        table.views.set(view.id, new ViewCounting(this.#deps, added, () => this.#checkMemory()))
      } else if (ranges.counter !== counter) {
        if (!table.signatureOf(counter).equals(table.signatureOf(ranges.counter))) ranges.lost(() => true)
        ranges.counter = counter
      }
    }
  }

  /** Hidden versions give way first, and then the largest view, so that one with too many groups does not slow the others. */
  #checkMemory(): void {
    const sizes = this.#views.map((view) => ({ view, bytes: view.ranges.groupBytes })).filter(({ bytes }) => bytes > 0)
    if (sizes.reduce((sum, { bytes }) => sum + bytes, 0) <= this.#deps.maxBytes) return
    const rankOf = ({ ranges }: ViewCounting): number => EVICTION_ORDER.indexOf(ranges.counter.view.view?.copy)
    sizes.sort((a, b) => rankOf(a.view) - rankOf(b.view) || b.bytes - a.bytes)[0]?.view.overflow()
  }

  get #views(): ViewCounting[] {
    return [...this.#tables.values()].flatMap(({ views }) => [...views.values()])
  }
}
