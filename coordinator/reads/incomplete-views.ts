// Reads of a view while a replica is incomplete: it has quarantined one of the view's SSTables, and no repair or
// refresh that began afterwards has finished.
//
// Such a replica flags its responses, and skips the local fast paths when it coordinates. The coordinator asks a spare
// replica for each flagged response (read-exchange.ts). The flag travels with the data, so it cannot be out of date.
//
// INVARIANT: a flagged response is used only if no spare is left, and the client then gets a warning. Failing the read
// would defeat disk_failure_policy best_effort, by which the operator has chosen availability.
import type { TableId, TableSchema } from "../../data/schema.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"

/** The envelope flag of VERB.readData and VERB.readDigest. Older releases ignore it. */
export const INCOMPLETE_FLAG = 1

/** Whether this node is an incomplete replica of the table. */
export function isIncompleteHere({ store, isViewRestored }: CoordinatorDeps, { kind, id }: TableSchema): boolean {
  return kind === "view" && (store.scrub?.quarantinedFiles(id) ?? 0) > 0 && isViewRestored?.(id) !== true
}

/** Tracks the reads that had to use flagged responses. Concurrent statements on the same view share the warning. */
export class IncompleteReads {
  count = 0
  readonly #latest = new Map<TableId, number>()

  add({ id, view }: TableSchema): void {
    this.#latest.set(view?.partOf ?? id, ++this.count)
  }

  /** Returns the warning, if any, for a statement that began when `count` had the given value. */
  warningSince(table: TableId, count: number): string | null {
    if (count === this.count || (this.#latest.get(table) ?? 0) <= count) return null
    return "The result may lack rows or be stale: a replica that it needed has lost a file of the materialized view"
  }
}
