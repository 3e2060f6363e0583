// Counts the base rows that a view leaves out because an expression of its key or of its WHERE failed for them.
import { failedComputations } from "../../../cql/select/computation.ts"
import type { RowView } from "../../../data/local-store.ts"
import type { TableId, TableSchema } from "../../../data/schema.ts"
import { keysToNotify } from "../../../data/view-entry.ts"

/** Of one node, since it started. A row counts each time it is written, built or refreshed. */
export class FailedRows {
  readonly #byView = new Map<TableId, number>()

  of(view: TableId): number {
    return this.#byView.get(view) ?? 0
  }

  /** As `keysToNotify`, and counts the row if the view leaves out its merged state because of a failure. */
  keysToNotify(
    base: TableSchema,
    view: TableSchema,
    existing: RowView | null,
    incoming: RowView,
    merged: RowView,
  ): ReturnType<typeof keysToNotify> {
    const failuresBefore = failedComputations()
    const keys = keysToNotify(base, view, existing, incoming, merged)
    // The failure may be of an earlier state of the row. It is rare, so only then is the merged state computed again.
    if (failedComputations() > failuresBefore && failsFor(base, view, merged)) {
      this.#byView.set(view.id, this.of(view.id) + 1)
    }
    return keys
  }
}

function failsFor(base: TableSchema, view: TableSchema, state: RowView): boolean {
  const { marker, cells } = state.row
  const isDeleted = marker === null && cells.every(({ value }) => value === null)
  if (isDeleted) return false
  const failuresBefore = failedComputations()
  keysToNotify(base, view, null, state, state)
  return failedComputations() > failuresBefore
}
