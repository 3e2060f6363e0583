// The targets that one coordinator watches in this node's store. The first change is reported at the end of its turn of
// the event loop, and further ones together after a pause.
import { partitionPoint } from "../../data/arrays.ts"
import { ByteReader } from "../../data/bytes.ts"
import { compareToBound, sliceStart } from "../../data/range-tombstones.ts"
import { type ClusteringSlice, isInSlice } from "../../data/read-command.ts"
import type { TableId, TableSchema } from "../../data/schema.ts"
import type { PartitionWrite } from "../../data/table-changes.ts"
import type { Timer } from "../../runtime/clock.ts"
import { decodeSlices } from "../reads/read-command-codec.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import type { WatchTarget } from "./watch-messages.ts"

const PAUSE_MS = 10

type Deps = Pick<CoordinatorDeps, "store" | "clock" | "metadata">
/** The slices of targets by their ids. Null stands for all rows. */
type Targets = Map<number, readonly ClusteringSlice[] | null>

interface WatchedTable {
  /** Targets by the high half of their token, or under null for the whole table. A collision costs only a read. */
  readonly ids: Map<number | null, Targets>
  readonly stopListening: (() => void) | undefined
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
    ids.set(key, (ids.get(key) ?? new Map()).set(target.id, slices))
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
        const ofPartition = ids.get(write.tokenHigh)
        if (ofPartition !== undefined)
          this.#mark(ofPartition, overlapTest(this.#deps.metadata.current().schema.tableById(id), write))
        this.#mark(ids.get(null))
      },
      anythingChanged: () => ids.forEach((each) => this.#mark(each)),
    })
    const table = { ids, stopListening }
    this.#tables.set(id, table)
    return table
  }

  #mark(targets: Targets | undefined, overlaps: (slice: ClusteringSlice) => boolean = () => true): void {
    targets?.forEach((slices, id) => {
      if (!this.#changed.has(id) && (slices === null || slices.some(overlaps))) this.#changed.add(id)
    })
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

/** Returns a function that tells whether the write can affect a slice. It decodes the rows when it first needs them. */
function overlapTest(table: TableSchema | null, write: PartitionWrite): (slice: ClusteringSlice) => boolean {
  if (table === null) return () => true
  const compare = table.compareClustering
  let rows: Uint8Array[] | null | undefined
  return (slice) => {
    if (rows === undefined) rows = write.clusterings()?.sort((a, b) => compare(a, 0, a.length, b, 0, b.length)) ?? null
    if (rows === null) return true
    const { prefix, side } = sliceStart(slice)
    const first = rows[partitionPoint(rows, (row) => compareToBound(row, 0, row.length, prefix, side, compare) < 0)]
    return first !== undefined && isInSlice(table, first, slice)
  }
}
