// Where a view may differ from its base table although no obligation says so (docs/internals/views.md, section 5). By view, a set of buckets
// of the base's tokens, so that the file has 2 KiB a view at most. The states of a bucket:
//
//   clean    obligations say all that is owed
//   untold   obligations were dropped: its rows must be sent again                        `mark`
//   told     they were, but ghosts may remain at keys that the rows had before            `Claim.told`, `ownersAre`
//            or nothing was dropped, but the view is known to differ                      `suspect`
//   clean    a scrub in both directions, begun after the last mark, has left nothing      `Claim.scrubbed`
//
// INVARIANT: a bucket that is marked while it is being worked off stays as that mark left it.
import type { Epoch, TableId } from "../../../data/schema.ts"
import { ALL_BUCKETS, type Buckets, bucketsText } from "../../cluster/ring-buckets.ts"

export interface DirtyState {
  readonly dirty: Buckets
  /** Among the dirty ones. */
  readonly untold: Buckets
}

/** What was dirty when work on a view began. */
export interface Claim extends DirtyState {
  told(): Promise<void>
  scrubbed(): Promise<void>
}

/** A small file that is replaced as a whole; `read` gives null when there is none. */
export interface DirtyFile {
  read(): unknown
  write(value: unknown): Promise<void>
}

interface ViewRecord {
  dirty: Buckets
  untold: Buckets
  /** Since the last claim. Not saved: no claim outlives the process. */
  markedAgain: Buckets
  /** Of the owners that the marks account for; 0: not known yet. */
  ownersSince: Epoch
}

/** Claims are numbered from 1 at each start. */
export interface ClaimCounts {
  readonly lastClaim: number
  /** Everything that was marked before this claim is clean, or was marked again. */
  readonly lastScrubbedClaim: number
}

type Saved = Record<string, { readonly dirty: string; readonly untold: string; readonly ownersSince: Epoch }>

const CLEAN: DirtyState = { dirty: 0n, untold: 0n }

/** Every promise resolves when the change is durable, and rejects with a DiskError. */
export class DirtyRanges {
  readonly #file: DirtyFile
  readonly #views = new Map<TableId, ViewRecord>()
  readonly #claims = new Map<TableId, ClaimCounts>()
  #saving: Promise<void> = Promise.resolve()
  /** What the file holds; null: not known, after a write that failed. */
  #savedText: string | null

  constructor(file: DirtyFile) {
    this.#file = file
    const saved = (file.read() ?? {}) as Saved
    this.#savedText = JSON.stringify(saved)
    for (const [view, { dirty, untold, ownersSince }] of Object.entries(saved)) {
      this.#views.set(Number(view), { dirty: BigInt(dirty), untold: BigInt(untold), markedAgain: 0n, ownersSince })
    }
  }

  of(view: TableId): DirtyState {
    return this.#views.get(view) ?? CLEAN
  }

  /** Those with a dirty bucket. */
  get views(): TableId[] {
    return [...this.#views].filter(([, { dirty }]) => dirty !== 0n).map(([view]) => view)
  }

  claimsOf(view: TableId): ClaimCounts {
    return this.#claims.get(view) ?? { lastClaim: 0, lastScrubbedClaim: 0 }
  }

  mark(view: TableId, buckets: Buckets): Promise<void> {
    this.#record(view).untold |= buckets
    return this.suspect(view, buckets)
  }

  /** The buckets need a scrub, but their rows need not be sent again. */
  suspect(view: TableId, buckets: Buckets): Promise<void> {
    const record = this.#record(view)
    record.dirty |= buckets
    record.markedAgain |= buckets
    return this.#save()
  }

  /**
   * All views that there are, each with the epoch since which it has its owners. One whose owners have changed is dirty everywhere:
   * whoever has gone, or has given up base rows, took its obligations and its own marks along.
   */
  ownersAre(views: ReadonlyMap<TableId, Epoch>): Promise<void> {
    for (const view of this.#views.keys()) if (!views.has(view)) this.#views.delete(view)
    for (const [view, since] of views) {
      const record = this.#record(view)
      if (record.ownersSince !== 0 && record.ownersSince !== since) record.dirty = record.markedAgain = ALL_BUCKETS
      record.ownersSince = since
    }
    return this.#save()
  }

  /** REQUIRES: earlier claims of the view are used no more. */
  claim(view: TableId): Claim {
    const record = this.#record(view)
    record.markedAgain = 0n
    const keepNewMarks = (...sets: readonly (keyof DirtyState)[]): Promise<void> => {
      for (const set of sets) record[set] &= record.markedAgain
      return this.#save()
    }
    const { dirty, untold } = record
    const number = this.claimsOf(view).lastClaim + 1
    this.#claims.set(view, { ...this.claimsOf(view), lastClaim: number })
    const scrubbed = (): Promise<void> => {
      this.#claims.set(view, { ...this.claimsOf(view), lastScrubbedClaim: number })
      return keepNewMarks("untold", "dirty")
    }
    return { dirty, untold, told: () => keepNewMarks("untold"), scrubbed }
  }

  #record(view: TableId): ViewRecord {
    let record = this.#views.get(view)
    if (record === undefined) this.#views.set(view, (record = { ...CLEAN, markedAgain: 0n, ownersSince: 0 }))
    return record
  }

  /** One write at a time; those that wait behind it are served by the next. */
  #save(): Promise<void> {
    const write = async (): Promise<void> => {
      const saved: Saved = {}
      for (const [view, { dirty, untold, ownersSince }] of this.#views) {
        saved[view] = { dirty: bucketsText(dirty), untold: bucketsText(untold), ownersSince }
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
