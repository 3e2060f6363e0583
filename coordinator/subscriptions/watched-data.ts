// The targets that one coordinator watches in this node's store. The first change is reported at the end of its turn of
// the event loop, and further ones together after a pause.
import { ByteReader } from "../../data/support/bytes.ts"
import type { TableId } from "../../data/schema/schema.ts"
import type { PartitionWrite } from "../../data/store/table-changes.ts"
import type { Timer } from "../../runtime/clock.ts"
import { decodeSlices } from "../reads/read-command-codec.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { SliceIndex } from "./slice-index.ts"
import type { WatchTarget } from "./watch-messages.ts"

const PAUSE_MS = 10

type Deps = Pick<CoordinatorDeps, "store" | "clock" | "metadata">

interface WatchedTable {
  /** Targets by the high half of their token, or under null for the whole table. A collision costs only a read. */
  readonly ids: Map<number | null, SliceIndex>
  readonly stopListening: () => void
}

export class WatchedData {
  readonly #deps: Deps
  readonly #report: (changed: readonly number[]) => void
  readonly #targets = new Map<number, WatchTarget>()
  readonly #tables = new Map<TableId, WatchedTable>()
  readonly #changed = new Set<number>()
  #isFlushScheduled = false
  #pause: Timer | null = null

  constructor(deps: Deps, report: (changed: readonly number[]) => void) {
    this.#deps = deps
    this.#report = report
  }

  add(target: WatchTarget): void {
    this.#targets.set(target.id, target)
    const { ids } = this.#tables.get(target.table) ?? this.#listen(target.table)
    const key = target.token?.high ?? null
    const slices = target.slices === undefined ? null : decodeSlices(new ByteReader(target.slices))
    const targets = ids.get(key) ?? new SliceIndex()
    targets.add(target.id, slices)
    ids.set(key, targets)
  }

  remove(id: number): void {
    const target = this.#targets.get(id)
    if (target === undefined) return
    this.#targets.delete(id)
    this.#changed.delete(id)
    const { ids, stopListening } = this.#tables.get(target.table) as WatchedTable
    const key = target.token?.high ?? null
    ids.get(key)?.remove(id)
    if (ids.get(key)?.isEmpty === true) ids.delete(key)
    if (ids.size > 0) return
    stopListening()
    this.#tables.delete(target.table)
  }

  stop(): void {
    for (const id of this.#targets.keys()) this.remove(id)
    if (this.#pause !== null) this.#deps.clock.cancel(this.#pause)
  }

  #listen(id: TableId): WatchedTable {
    const ids: WatchedTable["ids"] = new Map()
    const stopListening = this.#deps.store.listen(id, {
      written: (write) => {
        this.#written(id, ids.get(write.tokenHigh), write)
        this.#written(id, ids.get(null), write)
      },
      anythingChanged: () => ids.forEach(({ whole, sliced }) => this.#mark([...whole, ...sliced])),
    })
    const table = { ids, stopListening }
    this.#tables.set(id, table)
    return table
  }

  #written(id: TableId, targets: SliceIndex | undefined, write: PartitionWrite): void {
    if (targets === undefined) return
    this.#mark(targets.whole)
    if (!targets.hasSlices) return
    const table = this.#deps.metadata.current().schema.tableById(id)
    const rows = write.clusterings()
    this.#mark(table === null || rows === null ? targets.sliced : targets.containing(rows, table.compareClustering))
  }

  #mark(ids: Iterable<number>): void {
    for (const id of ids) this.#changed.add(id)
    if (this.#isFlushScheduled || this.#changed.size === 0) return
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
