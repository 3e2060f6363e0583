// Which batches this node's system.batches may still have. Every finished batch leaves a tombstone there, and a look at the table walks
// through all of them: 0.35 s for a quarter of a million. So only those that were not removed in time are read, each by its id.
//
// INVARIANT: a live row whose write has ended is among the ids, or there is doubt, or a look is under way that will see it.
import { mutationKey } from "../../data/mutation.ts"
import { Buffer, type Maybe, isPromise } from "../../runtime/pure.ts"
import { ballotOfUuid } from "../paxos/ballot.ts"
import { isRemoval } from "./batch-rows.ts"

/** With more the whole table is looked at. They are gone through in one turn. */
const MOST_IDS = 10_000

export class KeptBatches {
  readonly #ids = new Set<string>()
  /** When batches came from their coordinators, by this node's clock. The time in an id is from another clock. */
  readonly #arrivals = new Map<string, number>()
  /** At first for what the table had at the start. */
  #isInDoubt = true

  /**
   * Calls `apply`, which writes a row or its removal to this node's table, and returns or throws what that does.
   * `arrivalMicros` is null for an imported row, which may be of any age.
   */
  around(mutation: Buffer, apply: () => Maybe<boolean>, arrivalMicros: number | null = null): Maybe<boolean> {
    const id = mutationKey(mutation).toString("latin1")
    const removes = isRemoval(mutation)
    // Now, since the row may be there long before its write ends; and then, since a look may have come too early for it.
    if (!removes) this.#add(id)
    if (!removes && arrivalMicros !== null && this.#arrivals.size < MOST_IDS) this.#arrivals.set(id, arrivalMicros)
    // A write that fails may have left its row, and a removal that fails its batch.
    const ended = (isApplied: boolean): boolean => {
      if (isApplied && removes) {
        this.#ids.delete(id)
        this.#arrivals.delete(id)
      } else this.#add(id)
      return isApplied
    }
    const failed = (error: unknown): never => {
      ended(false)
      throw error
    }
    let applied: Maybe<boolean>
    try {
      applied = apply()
    } catch (error) {
      return failed(error)
    }
    return isPromise(applied) ? applied.then(ended, failed) : ended(applied)
  }

  /** When the batch was written: by this node's clock if this process saw it arrive, else by its coordinator's. */
  writtenAtMicros(id: Buffer): number {
    return this.#arrivals.get(id.toString("latin1")) ?? ballotOfUuid(id).micros
  }

  /** A look meets the row at this moment. */
  seen(id: Buffer): void {
    this.#add(id.toString("latin1"))
  }
  /** The table may have batches of which nothing is known here. */
  doubt(): void {
    this.#isInDoubt = true
  }

  /** What to look for, which is forgotten here. REQUIRES: the look follows, and calls `doubt` if it fails. */
  takeOverdue(isOverdue: (id: Buffer) => boolean): Buffer[] | "all" {
    if (this.#isInDoubt) {
      this.#isInDoubt = false
      this.#ids.clear()
      return "all"
    }
    const overdue = [...this.#ids].map((id) => Buffer.from(id, "latin1")).filter(isOverdue)
    for (const id of overdue) this.#ids.delete(id.toString("latin1"))
    return overdue
  }

  #add(id: string): void {
    if (this.#ids.size < MOST_IDS) this.#ids.add(id)
    else this.doubt()
  }
}
