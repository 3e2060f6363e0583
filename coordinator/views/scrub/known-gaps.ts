// Where this node's storage knows that a view may differ from its base table, although no obligation says so:
//
//   late writes   they came below a deletion that the table has purged and the view may still have (F6)
//   lost files    an SSTable of the view was left aside because it cannot be read
//
// Both count as dirty at once. They become dirty ranges (dirty-ranges.ts) when work on the view begins.
import type { LocalStore } from "../../../data/local-store.ts"
import type { TableId, TableSchema } from "../../../data/schema.ts"
import { isImmediate } from "../../../data/view-maintenance.ts"
import { ALL_BUCKETS, type Buckets, bucketsTouching } from "../../cluster/ring-buckets.ts"
import type { Claim, DirtyRanges } from "../outbox/dirty-ranges.ts"

export class KnownGaps {
  readonly #store: () => LocalStore
  readonly #dirty: DirtyRanges
  /** By view: how many of its lost files its dirty ranges account for. */
  readonly #markedFiles = new Map<TableId, number>()

  constructor(store: () => LocalStore, dirty: DirtyRanges) {
    this.#store = store
    this.#dirty = dirty
  }

  /** Of an immediate view; others have none. */
  of(view: TableSchema): Buckets {
    if (view.view === null || !isImmediate(view)) return 0n
    return this.hasLostFiles(view.id) ? ALL_BUCKETS : this.#lateIn(view.view.baseTable)
  }

  hasLostFiles(view: TableId): boolean {
    return this.#filesAside(view) > (this.#markedFiles.get(view) ?? 0)
  }

  /** Claims the view's dirty ranges with all gaps that are known when it resolves. Rejects with a DiskError. */
  async claim(base: TableSchema, view: TableId): Promise<Claim> {
    const { scrub } = this.#store()
    const markLate = (): Promise<unknown> => {
      const buckets = this.#lateIn(base.id)
      return Promise.all(buckets === 0n ? [] : base.immediateViews.map(({ id }) => this.#dirty.suspect(id, buckets)))
    }
    const late = scrub?.lateRanges(base.id) ?? []
    await markLate()
    // The store may forget only what is durable in the dirty ranges. What has come meanwhile is claimed, too.
    const saves = [markLate()]
    for (const range of late) scrub?.forgetLate(base.id, range)
    if (this.hasLostFiles(view)) saves.push(this.#dirty.suspect(view, ALL_BUCKETS))
    this.#markedFiles.set(view, this.#filesAside(view))
    const claim = this.#dirty.claim(view)
    await Promise.all(saves)
    return claim
  }

  #lateIn(base: TableId): Buckets {
    return (this.#store().scrub?.lateRanges(base) ?? []).reduce((all, range) => all | bucketsTouching(range), 0n)
  }

  #filesAside(view: TableId): number {
    return this.#store().scrub?.filesAside(view) ?? 0
  }
}
