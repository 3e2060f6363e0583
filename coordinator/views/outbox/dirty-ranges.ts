// The durable record of where a view may differ from its base table although no obligation covers the difference
// (docs/internals/views.md, section 5). For each view it stores sets of base token buckets (4,096 equal slices of the
// ring), which bounds the file at 12 KiB per view. jobs/dirty-range-repair.ts repairs them.
//
// A bucket is in one of three states:
//
//   state         meaning                                                     entered through
//   clean         obligations cover every pending update                      `Claim.scrubbed`
//   needs resend  obligations were dropped, so its rows must be sent again    `mark`
//   needs scrub   the rows were sent again, but ghost rows may remain at      `Claim.resent`, `updateOwners`
//                 their old keys; or the view is otherwise known to differ    `suspect`
//
// A bucket becomes clean when a view scrub (a comparison of the view with its table, in both directions), begun after
// the last mark, leaves nothing unresolved. A ghost row is a view row that has no matching base row.
//
// Until then, the bucket also records the consistency levels that its dropped obligations had not met. A synchronous
// view cannot acknowledge writes to the bucket at those levels. The view also records which of its replicas may lack
// acknowledged writes, so that a wait for a quorum can do with the others.
//
// INVARIANT: if a bucket is marked while it is being repaired, that repair does not clear the new mark.
import { CONSISTENCY, type Consistency } from "../../../cql/errors.ts"
import type { Epoch, TableId } from "../../../data/schema/schema.ts"
import { assert } from "../../../runtime/pure.ts"
import type { StateFile } from "../../../runtime/state-file.ts"
import { ALL_BUCKETS, type Buckets, bucketsText } from "../../cluster/ring-buckets.ts"
import { WAITING_LEVELS } from "./view-quorums.ts"

export interface DirtyState {
  readonly dirty: Buckets
  /** The subset of `dirty` whose rows must be sent again. The name is also a key of the saved file. */
  readonly untold: Buckets
}

/** Why buckets are dirty. A bucket can be in both sets. */
export interface DirtyCauses {
  /** The entries of the base rows in these buckets may be wrong. */
  readonly marked: Buckets
  /** These buckets have changed owners. The entries of their base rows, and the entries stored in them, may be wrong. */
  readonly moved: Buckets
}

/** The view replicas that may lack acknowledged writes, or null if any may. */
export type Lacking = readonly number[] | null

/** A view's range ownership. */
export interface Owners {
  /** The epoch of its last change. */
  readonly since: Epoch
  /** An earlier value of `since`, and the buckets that have changed owners after it. */
  readonly before: Epoch
  readonly moved: Buckets
  /** The replicas that this change may have left without updates. */
  readonly lacking: Lacking
}

/**
 * A snapshot of a view's dirty buckets, taken when a repair begins. The repair calls `resent` after sending the rows
 * again and `scrubbed` after the scrub. Both leave buckets that were marked after the claim untouched.
 */
export interface Claim extends DirtyState, DirtyCauses {
  resent(): Promise<void>
  scrubbed(): Promise<void>
}

interface ViewRecord {
  dirty: Buckets
  untold: Buckets
  /** Their union is `dirty`. */
  marked: Buckets
  moved: Buckets
  /** For each consistency level, the subset of `dirty` in which a dropped obligation had not met it. */
  readonly unmet: Map<Consistency, Buckets>
  /** The buckets marked since the last claim. They are not saved, because no claim outlives the process. */
  markedAgain: Buckets
  /** Covers all marks since the view was last clean. */
  lacking: Lacking
  /** The epoch of the range ownership that the marks account for, or 0 if it is not known yet. */
  ownersSince: Epoch
}

/**
 * Lets WAIT FOR VIEW track the progress of repairs. Claims are numbered from 1 after each start. Serialized as JSON in
 * node reports; property names are part of the format.
 */
export interface ClaimCounts {
  readonly lastClaim: number
  /**
   * The latest claim whose scrub has finished. Every bucket marked before that claim is clean or has been marked again.
   */
  readonly lastScrubbedClaim: number
}

/** The content of the file, by view id. Serialized as JSON; property names are part of the format. */
type Saved = Record<string, SavedView>

interface SavedView {
  readonly dirty: string
  readonly untold: string
  readonly ownersSince: Epoch
  /** Absent if nothing has moved. With these two, `dirty` has all buckets. */
  readonly moved?: string
  readonly marked?: string
  /** Absent if the view is clean or any replica may lack writes. */
  readonly lacking?: readonly number[]
  /** Pairs of a consistency level's protocol code and its buckets. Absent if none is recorded. */
  readonly unmet?: readonly (readonly [Consistency, string])[]
}

const CLEAN: DirtyState = { dirty: 0n, untold: 0n }

/**
 * The dirty token buckets of all views on this node. Each method that changes them returns a promise that resolves when
 * the change is durable, or rejects with a DiskError.
 */
export class DirtyRanges {
  readonly #file: StateFile
  readonly #views = new Map<TableId, ViewRecord>()
  readonly #claims = new Map<TableId, ClaimCounts>()
  #saving: Promise<void> = Promise.resolve()
  /** The current content of the file, or null if it is unknown after a failed write. */
  #savedText: string | null

  constructor(file: StateFile) {
    this.#file = file
    const saved = (file.read() ?? {}) as Saved
    this.#savedText = JSON.stringify(saved)
    for (const [
      view,
      { dirty, untold: unsent, ownersSince, moved = "0", marked = dirty, unmet = [], lacking = null },
    ] of Object.entries(saved)) {
      this.#views.set(Number(view), {
        dirty: BigInt(marked) | BigInt(moved),
        untold: BigInt(unsent),
        marked: BigInt(marked),
        moved: BigInt(moved),
        unmet: new Map(unmet.map(([level, text]) => [level, BigInt(text)])),
        markedAgain: 0n,
        lacking: BigInt(dirty) === 0n ? [] : lacking,
        ownersSince,
      })
    }
  }

  of(view: TableId): DirtyState {
    return this.#views.get(view) ?? CLEAN
  }

  lackingIn(view: TableId): Lacking {
    const record = this.#views.get(view)
    if (record === undefined) return []
    // Streaming is sure to find only the updates that a quorum has.
    return record.moved !== 0n && (record.unmet.get(CONSISTENCY.quorum) ?? 0n) !== 0n ? null : record.lacking
  }

  /** Whether some buckets are dirty because their owners have changed. */
  hasMoved(view: TableId): boolean {
    return (this.#views.get(view)?.moved ?? 0n) !== 0n
  }

  /** The views that have at least one dirty bucket. */
  get views(): TableId[] {
    return [...this.#views].filter(([, { dirty }]) => dirty !== 0n).map(([view]) => view)
  }

  /** Whether a dropped obligation of this view and base token bucket may fall short of `level`. */
  mayBeUnmet(view: TableId, bucket: number, level: Consistency): boolean {
    const buckets = this.#views.get(view)?.unmet.get(level) ?? 0n
    return buckets !== 0n && ((buckets >> BigInt(bucket)) & 1n) === 1n
  }

  claimsOf(view: TableId): ClaimCounts {
    return this.#claims.get(view) ?? { lastClaim: 0, lastScrubbedClaim: 0 }
  }

  /**
   * Marks buckets whose obligations are being dropped. Their rows must be sent again, and then scrubbed. `unmet` gives,
   * for each consistency level, the buckets among them in which an obligation has not met it.
   */
  mark(
    view: TableId,
    buckets: Buckets,
    unmet: ReadonlyMap<Consistency, Buckets> = new Map(),
    lacking: Lacking = null,
  ): Promise<void> {
    const record = this.#record(view)
    record.untold |= buckets
    for (const [level, more] of unmet) record.unmet.set(level, (record.unmet.get(level) ?? 0n) | more)
    return this.suspect(view, buckets, lacking)
  }

  /** Marks buckets that need a scrub, but whose rows need not be sent again. */
  suspect(view: TableId, buckets: Buckets, lacking: Lacking = null): Promise<void> {
    const record = this.#record(view)
    record.dirty |= buckets
    record.marked |= buckets
    record.markedAgain |= buckets
    if (buckets !== 0n) addLacking(record, lacking)
    return this.#save()
  }

  /**
   * Takes all views that are updated by every write, and forgets any others. Buckets whose owners have changed become
   * dirty, because a node that left or gave up rows took its obligations and marks with it. If this node has missed a
   * change, all buckets do.
   */
  updateOwners(views: ReadonlyMap<TableId, Owners>): Promise<void> {
    for (const view of this.#views.keys()) if (!views.has(view)) this.#views.delete(view)
    for (const [view, { since, before, moved, lacking }] of views) {
      const record = this.#record(view)
      if (record.ownersSince !== 0 && record.ownersSince !== since) {
        record.moved |= record.ownersSince === before ? moved : ALL_BUCKETS
        record.dirty |= record.moved
        // A repair in progress has divided its work among the previous owners, so it must clear nothing.
        record.markedAgain = record.dirty
        if (record.ownersSince !== before) record.lacking = null
      }
      if (record.moved !== 0n) addLacking(record, lacking)
      record.ownersSince = since
    }
    return this.#save()
  }

  /** Begins a repair of the view. REQUIRES: earlier claims of the view are no longer used. */
  claim(view: TableId): Claim {
    const record = this.#record(view)
    record.markedAgain = 0n
    const keepNewMarks = (...sets: readonly (keyof DirtyState | keyof DirtyCauses)[]): Promise<void> => {
      assert(this.claimsOf(view).lastClaim === number, "only the latest claim clears marks")
      for (const set of sets) record[set] &= record.markedAgain
      if (record.dirty === 0n) record.lacking = []
      return this.#save()
    }
    const { dirty, untold: unsent, marked, moved } = record
    const number = this.claimsOf(view).lastClaim + 1
    this.#claims.set(view, { ...this.claimsOf(view), lastClaim: number })
    const scrubbed = (): Promise<void> => {
      this.#claims.set(view, { ...this.claimsOf(view), lastScrubbedClaim: number })
      for (const [level, buckets] of record.unmet) record.unmet.set(level, buckets & record.markedAgain)
      return keepNewMarks("untold", "dirty", "marked", "moved")
    }
    return { dirty, untold: unsent, marked, moved, resent: () => keepNewMarks("untold"), scrubbed }
  }

  #record(view: TableId): ViewRecord {
    let record = this.#views.get(view)
    if (record === undefined)
      this.#views.set(
        view,
        (record = { ...CLEAN, marked: 0n, moved: 0n, unmet: new Map(), markedAgain: 0n, lacking: [], ownersSince: 0 }),
      )
    return record
  }

  /** Saves the current state. Writes are serialized, and one write covers all changes made while it was waiting. */
  #save(): Promise<void> {
    const write = async (): Promise<void> => {
      const saved: Saved = {}
      for (const [view, { dirty, untold: unsent, ownersSince, moved, marked, unmet, lacking }] of this.#views) {
        const levels = [...unmet]
          .filter(([, buckets]) => buckets !== 0n)
          .map(([level, buckets]) => [level, bucketsText(buckets)] as const)
        saved[view] = {
          dirty: bucketsText(moved === 0n ? dirty : ALL_BUCKETS),
          untold: bucketsText(unsent),
          ownersSince,
          ...(moved === 0n ? {} : { moved: bucketsText(moved), marked: bucketsText(marked) }),
          ...(levels.length === 0 ? {} : { unmet: levels }),
          ...(dirty === 0n || lacking === null ? {} : { lacking }),
        }
      }
      const text = JSON.stringify(saved)
      if (text === this.#savedText) return
      this.#savedText = null
      await this.#file.write(saved)
      this.#savedText = text
    }
    this.#saving = this.#saving.then(write, write)
    return this.#saving
  }
}

function addLacking(record: ViewRecord, more: Lacking): void {
  record.lacking = record.lacking && more && [...new Set([...record.lacking, ...more])]
}

/** Returns the content of a file in which every bucket of the views is dirty for every reason. */
export function allDirty(views: readonly { readonly id: TableId }[]): Saved {
  const all = bucketsText(ALL_BUCKETS)
  const unmet = WAITING_LEVELS.map((level) => [level, all] as const)
  const view: SavedView = { dirty: all, untold: all, ownersSince: 0, moved: all, marked: all, unmet }
  return Object.fromEntries(views.map(({ id }) => [id, view]))
}
