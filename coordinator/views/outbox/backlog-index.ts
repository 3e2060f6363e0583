// Indexes the outbox's obligations in memory by view and by the replica that lacks them, so that timers, status reports and
// waits never walk the backlog.
//
// Each view has a heap for each replica, with a gap for every obligation that the replica lacks. Most obligations complete
// within milliseconds, and the write path should not pay for heaps. A new or changed obligation is therefore only put on a
// list. The list is moved into the heaps by the next query, or when it is full. A query thus visits only the obligations
// that have changed since the previous query, and at most MAX_UNINDEXED of them.
//
// INVARIANT: an open obligation is either on the list, or has a gap for each replica that lacks it.
import type { TableId } from "../../../data/schema/schema.ts"
import { minOf } from "../../../data/support/arrays.ts"
import { assert } from "../../../runtime/pure.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { baseOf, tokenHighOf, tokenLowOf, viewOf } from "../entries/obligation.ts"
import type { Gap, Obligation } from "./outbox-obligation.ts"
import { VersionHeap } from "./version-heap.ts"

/** More than a replica's window of entries, so that a healthy cluster's obligations never reach the heaps. */
export const MAX_UNINDEXED = 10_000

export interface InMemoryBacklog {
  /** The number of obligations in memory. `bytes` is the total size of their records. */
  readonly rows: number
  readonly bytes: number
  /** The outbox version of the oldest write that some view replica has not acknowledged, or null if there is none. */
  readonly oldestVersion: number | null
}

/** The obligations of one view that one replica lacks. */
export interface ReplicaGaps {
  readonly size: number
  /** The replica has all versions below this one. */
  readonly oldestVersion: number
}

/** Counts only the obligations that are not on the list. */
interface IndexedView {
  readonly base: TableId
  rows: number
  bytes: number
  readonly byReplica: Map<number, VersionHeap<Gap>>
  /** The indexed obligations that a view builder waits for. */
  readonly built: Set<Obligation>
}

export class BacklogIndex {
  readonly #current: () => Snapshot
  /** A view stays here without obligations until `forgetIdleViews`, so that its heaps are reused. */
  readonly #views = new Map<TableId, IndexedView>()
  readonly #unindexed: Obligation[] = []

  constructor(current: () => Snapshot) {
    this.#current = current
  }

  /** The views that have obligations. */
  get views(): TableId[] {
    this.#indexAll()
    return [...this.#views].flatMap(([view, { rows }]) => (rows > 0 ? view : []))
  }

  add(obligation: Obligation): void {
    if (this.#unindexed.length >= MAX_UNINDEXED) this.#indexAll()
    obligation.unindexedAt = this.#unindexed.push(obligation) - 1
  }

  /** REQUIRES: the obligation has the record with which it was added. */
  remove(obligation: Obligation): void {
    if (obligation.unindexedAt < 0) return this.#unindex(obligation)
    const last = this.#unindexed.pop() as Obligation
    if (last !== obligation) this.#unindexed[(last.unindexedAt = obligation.unindexedAt)] = last
    obligation.unindexedAt = -1
  }

  /** Call it after a change to the obligation's replicas, or to what they have acknowledged. */
  changed(obligation: Obligation): void {
    if (obligation.unindexedAt >= 0 || !obligation.isOpen) return
    this.#unindex(obligation)
    this.add(obligation)
  }

  /** Frees what was kept for views without obligations. */
  forgetIdleViews(): void {
    for (const [view, { rows }] of this.#views) if (rows === 0) this.#views.delete(view)
  }

  rowsOf(view: TableId): number {
    this.#indexAll()
    return this.#views.get(view)?.rows ?? 0
  }

  ofView(view: TableId): InMemoryBacklog {
    const oldest = minOf(Array.from(this.byReplica(view).values(), ({ oldestVersion }) => oldestVersion))
    const { rows = 0, bytes = 0 } = this.#views.get(view) ?? {}
    return { rows, bytes, oldestVersion: oldest === Infinity ? null : oldest }
  }

  /** Has only the replicas that lack something. The values are valid until the outbox changes. */
  byReplica(view: TableId): ReadonlyMap<number, ReplicaGaps> {
    this.#indexAll()
    return new Map([...(this.#views.get(view)?.byReplica ?? [])].filter(([, { size }]) => size > 0))
  }

  /**
   * Returns the base table's obligations that some replica lacks up to `version`, and those of view builders at any
   * version. Returns null if there are more than `limit`.
   */
  ofBase(base: TableId, version: number, limit: number): ReadonlySet<Obligation> | null {
    this.#indexAll()
    const found = new Set<Obligation>()
    for (const view of this.#views.values()) {
      if (view.base !== base) continue
      for (const obligation of view.built) if (found.add(obligation).size > limit) return null
      for (const heap of view.byReplica.values())
        for (const { obligation } of heap.upTo(version)) if (found.add(obligation).size > limit) return null
    }
    return found
  }

  /** Asserts the invariant for an open obligation. */
  check(obligation: Obligation): void {
    if (obligation.unindexedAt >= 0)
      return assert(this.#unindexed[obligation.unindexedAt] === obligation, "an obligation knows its place on the list")
    const { byReplica } = this.#viewOf(obligation)
    let gap = obligation.gaps
    for (const node of this.#lacking(obligation).toReversed()) {
      const isRight = gap?.version === obligation.oldestLackedBy(node) && gap.heap === byReplica.get(node)
      assert(isRight, "an indexed obligation has a gap for each replica that lacks it")
      gap = gap?.next ?? null
    }
    assert(gap === null, "an indexed obligation has no gap for a replica that has it")
  }

  #indexAll(): void {
    for (const obligation of this.#unindexed) this.#index(obligation)
    this.#unindexed.length = 0
  }

  #index(obligation: Obligation): void {
    const view = this.#viewOf(obligation)
    view.rows++
    view.bytes += obligation.bytes.length
    if (obligation.onDone !== null) view.built.add(obligation)
    obligation.unindexedAt = -1
    for (const node of this.#lacking(obligation)) {
      let heap = view.byReplica.get(node)
      if (heap === undefined) view.byReplica.set(node, (heap = new VersionHeap()))
      obligation.gaps = { version: obligation.oldestLackedBy(node), at: 0, obligation, heap, next: obligation.gaps }
      heap.add(obligation.gaps)
    }
  }

  #unindex(obligation: Obligation): void {
    const view = this.#viewOf(obligation)
    view.rows--
    view.bytes -= obligation.bytes.length
    view.built.delete(obligation)
    for (let gap = obligation.gaps; gap !== null; gap = gap.next) gap.heap.remove(gap)
    obligation.gaps = null
  }

  /** Every replica of the view key may lack an unresolved obligation. */
  #lacking({ isUnresolved, missing, bytes }: Obligation): readonly number[] {
    if (!isUnresolved) return missing
    const snapshot = this.#current()
    const view = snapshot.schema.tableById(viewOf(bytes))
    return view === null
      ? []
      : snapshot.scopeOf(view).placement(view.keyspace, tokenHighOf(bytes), tokenLowOf(bytes)).write
  }

  #viewOf({ bytes }: Obligation): IndexedView {
    let view = this.#views.get(viewOf(bytes))
    if (view === undefined) {
      view = { base: baseOf(bytes), rows: 0, bytes: 0, byReplica: new Map(), built: new Set() }
      this.#views.set(viewOf(bytes), view)
    }
    return view
  }
}
