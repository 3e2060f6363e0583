// The partitions and tables that one coordinator watches in this node's store. The first change is reported at the end
// of its turn of the event loop, and further ones together after a pause.
import type { TableId } from "../../data/schema.ts"
import type { Timer } from "../../runtime/clock.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import type { WatchTarget } from "./watch-messages.ts"

const PAUSE_MS = 10

interface WatchedTable {
  /** Target ids by the high half of their token, or under null for the whole table. A collision costs only a read. */
  readonly ids: Map<number | null, Set<number>>
  readonly stopListening: (() => void) | undefined
}

export class WatchedData {
  readonly #deps: Pick<CoordinatorDeps, "store" | "clock">
  readonly #report: (changed: readonly number[]) => void
  readonly #targets = new Map<number, WatchTarget>()
  readonly #tables = new Map<TableId, WatchedTable>()
  readonly #changed = new Set<number>()
  #isFlushScheduled = false
  #pause: Timer | null = null

  constructor(deps: Pick<CoordinatorDeps, "store" | "clock">, report: (changed: readonly number[]) => void) {
    this.#deps = deps
    this.#report = report
  }

  add(target: WatchTarget): void {
    this.#targets.set(target.id, target)
    const { ids } = this.#tables.get(target.table) ?? this.#listen(target.table)
    const key = target.token?.high ?? null
    ids.set(key, (ids.get(key) ?? new Set<number>()).add(target.id))
  }

  remove(id: number): void {
    const target = this.#targets.get(id)
    if (target === undefined) return
    this.#targets.delete(id)
    this.#changed.delete(id)
    const { ids, stopListening } = this.#tables.get(target.table) as WatchedTable
    const key = target.token?.high ?? null
    ids.get(key)?.delete(id)
    if (ids.get(key)?.size === 0) ids.delete(key)
    if (ids.size > 0) return
    stopListening?.()
    this.#tables.delete(target.table)
  }

  stop(): void {
    for (const id of this.#targets.keys()) this.remove(id)
    if (this.#pause !== null) this.#deps.clock.cancel(this.#pause)
  }

  #listen(id: TableId): WatchedTable {
    const ids: WatchedTable["ids"] = new Map()
    const stopListening = this.#deps.store.listen?.(id, {
      written: (write) => {
        this.#mark(ids.get(write.tokenHigh))
        this.#mark(ids.get(null))
      },
      anythingChanged: () => ids.forEach((each) => this.#mark(each)),
    })
    const table = { ids, stopListening }
    this.#tables.set(id, table)
    return table
  }

  #mark(ids: ReadonlySet<number> | undefined): void {
    if (ids === undefined) return
    for (const id of ids) this.#changed.add(id)
    if (this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    this.#deps.clock.atTurnEnd(this.#flush)
  }

  readonly #flush = (): void => {
    this.#pause = null
    this.#isFlushScheduled = this.#changed.size > 0
    if (!this.#isFlushScheduled) return
    this.#pause = this.#deps.clock.after(PAUSE_MS, this.#flush)
    const changed = [...this.#changed]
    this.#changed.clear()
    this.#report(changed)
  }
}
