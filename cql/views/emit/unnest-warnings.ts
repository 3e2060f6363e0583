import { isMultiCell } from "../../../data/types/cql-type.ts"
import { frozenLimitsOf } from "../../../data/entries/frozen-elements.ts"
import type { Schema, TableDescriptor } from "../../../data/schema/schema.ts"

/** Warns about the limits that a view puts on the frozen collection that it unnests. */
export function unnestWarnings({ name, view }: TableDescriptor, schema: Schema): string[] {
  if (view?.written?.unnest === undefined || view.unnest === undefined || view.unnest.hop !== undefined) return []
  const base = schema.tableById(view.baseTable)
  const type = base?.columnById[view.unnest.source]?.type
  if (type !== undefined && isMultiCell(type)) return []
  // The user wrote no such list. Reads report it if one is too long.
  if (view.written.unnest.argument.includes("$") && base?.descriptor.stage !== undefined) return []
  const { elements, bytes } = frozenLimitsOf(view.unnest)
  return [
    `Materialized view '${name}' limits ${view.written.unnest.argument} to ${elements} elements and ${bytes / 1024} KiB: ` +
      (base?.descriptor.stage === undefined
        ? "larger writes are rejected, and larger existing values are left out. Non-frozen collections have no such limit"
        : "it is frozen in a stage, and larger values are left out. To avoid the limit, unnest a non-frozen column in the SELECT that reads its table"),
  ]
}
