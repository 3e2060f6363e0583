// CQL allows a value of zero bytes in every type, and gocql writes one for Go's zero time. In an extended view, such a cell is
// null unless its type has a value of that size. The cell itself is stored and merged like any other, and keeps its row alive.
import type { ColumnDescriptor, ViewDescriptor } from "../schema/schema.ts"

const WITH_EMPTY_VALUE: ReadonlySet<string> = new Set(["text", "ascii", "blob"])

/** `column` belongs to the view, or to a table that it reads. A primary key has no nulls. */
export function isNullIfEmpty(
  view: Pick<ViewDescriptor, "nullsEmptyValues"> | null,
  column: Pick<ColumnDescriptor, "type" | "position"> | null | undefined,
): boolean {
  if (view?.nullsEmptyValues !== true || !column || column.position >= 0) return false
  return column.type.kind === "native" && !WITH_EMPTY_VALUE.has(column.type.name)
}
