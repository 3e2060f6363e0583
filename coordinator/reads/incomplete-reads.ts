// Reads that reach an incomplete replica (data/store/damage.ts). The replica refuses them, and the coordinator asks a spare.
//
// Under disk_failure_policy best_effort, the refusal offers the replica as a last resort. If a client's SELECT cannot
// succeed otherwise, its coordinator asks again with VERB.readIncomplete.
//
// INVARIANT: such a response reaches the client with a warning, and causes no read repair.
import type { LocalStore } from "../../data/store/local-store.ts"
import type { ReadCommand } from "../../data/store/read-command.ts"
import type { TableId } from "../../data/schema/schema-ids.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { isPromise } from "../../runtime/pure.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { incompleteRefusal } from "../requests/failure.ts"

/** Wraps the reads that this node serves as a replica. They throw Refusal if they need a marked range. */
export function unlessIncomplete(
  { store, servesIncomplete }: CoordinatorDeps,
  read: LocalStore["read"],
): LocalStore["read"] {
  const check = (command: ReadCommand): void => {
    if (store.damage.affects(command) && command.ignoresMarks !== true)
      // A stream takes the offer only if an operator has accepted the loss.
      throw incompleteRefusal(servesIncomplete === true || command.isBulk === true)
  }
  return (command, sink) => {
    check(command)
    const reading = read(command, sink)
    // A file can be lost while the read waits for the disk.
    return isPromise(reading) ? reading.then(check.bind(null, command)) : undefined
  }
}

/** Whether this node may read the table on its fast paths, from which no other replica can take over. */
export function isSoundHere({ store }: Pick<CoordinatorDeps, "store">, { id }: TableSchema): boolean {
  return store.damage.isSound(id)
}

/** Tracks the reads that had to use an incomplete replica. Concurrent statements on the same table share the warning. */
export class IncompleteReads {
  count = 0
  /** Set once a replica has offered itself as a last resort, which the metadata does not show without a majority. */
  hasMetLastResort = false
  readonly #latest = new Map<TableId, number>()

  add({ id, view }: TableSchema): void {
    this.#latest.set(view?.partOf ?? id, ++this.count)
  }

  /** Returns the warning, if any, for a statement that began when `count` had the given value. */
  warningSince(table: TableId, count: number): string | null {
    if (count === this.count || (this.#latest.get(table) ?? 0) <= count) return null
    return "The result may lack rows, or have stale or deleted ones: a replica that it needed has lost a file"
  }
}
