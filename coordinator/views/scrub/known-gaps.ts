// The places where this node's storage engine knows that a view may differ from its base table, although no obligation
// covers the difference:
//
//   late writes   a write is older than a deletion that the table has purged but the view may still have
//   lost files    the view has incomplete ranges (data/store/damage.ts), which a repair that begins afterwards clears
//
// Both count as dirty immediately. They are recorded as dirty ranges (token ranges that need repair; see
// outbox/dirty-ranges.ts) when a repair of the view begins. Late writes are the subject of rule F6 in
// docs/internals/views.md.
import type { LocalStore } from "../../../data/store/local-store.ts"
import { WHOLE_RING } from "../../../data/ring/range-set.ts"
import type { TableId, TableSchema } from "../../../data/schema/schema.ts"
import { isImmediate } from "../../../data/views/view-maintenance.ts"
import { ALL_BUCKETS, type Buckets, bucketsTouching } from "../../cluster/ring-buckets.ts"
import type { Claim, DirtyRanges } from "../outbox/dirty-ranges.ts"

export class KnownGaps {
  readonly #store: () => LocalStore
  readonly #dirty: DirtyRanges

  constructor(store: () => LocalStore, dirty: DirtyRanges) {
    this.#store = store
    this.#dirty = dirty
  }

  /**
   * Returns the base token buckets in which the view has known gaps. A view that is updated by refreshes, and not by
   * every write, has none.
   */
  of(view: TableSchema): Buckets {
    if (view.view === null || !isImmediate(view)) return 0n
    return this.hasLostFiles(view.id) ? ALL_BUCKETS : this.#lateIn(view.view.baseTable)
  }

  hasLostFiles(view: TableId): boolean {
    return this.#store().damage.tables.has(view)
  }

  /**
   * Records all known gaps as dirty ranges, and begins a repair by taking a snapshot (a claim) of the view's dirty
   * ranges. Rejects with a DiskError.
   */
  async claim(base: TableSchema, view: TableId): Promise<Claim> {
    const { scrub, damage } = this.#store()
    if (this.hasLostFiles(view)) await damage.settle(view)
    const markLate = (): Promise<unknown> => {
      const buckets = this.#lateIn(base.id)
      return Promise.all(buckets === 0n ? [] : base.immediateViews.map(({ id }) => this.#dirty.suspect(id, buckets)))
    }
    const late = scrub.lateRanges(base.id)
    await markLate()
    // The store may forget the ranges in `late` only now that their marks are durable. Mark again to include the late
    // writes that arrived during the wait.
    const saves = [markLate()]
    for (const range of late) scrub.forgetLate(base.id, range)
    if (this.hasLostFiles(view)) saves.push(this.#dirty.suspect(view, ALL_BUCKETS))
    const version = damage.versionOf(view)
    const claim = this.#dirty.claim(view)
    await Promise.all(saves)
    const scrubbed = async (): Promise<void> => {
      if (this.hasLostFiles(view) && damage.versionOf(view) === version) await damage.clear(view, WHOLE_RING)
      await claim.scrubbed()
    }
    return { ...claim, scrubbed }
  }

  #lateIn(base: TableId): Buckets {
    return this.#store()
      .scrub.lateRanges(base)
      .reduce((all, range) => all | bucketsTouching(range), 0n)
  }
}
