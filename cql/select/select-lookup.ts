// Decides how a SELECT computes its partition keys and slices from the bound values.
import type { CompileContext } from "../terms/term.ts"
import type { SelectDefinition } from "./run/select-definition.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { WhereClause } from "../where/select-where.ts"
import { equatesZeros, hasZeros, withEqualZeros } from "../where/equal-zeros.ts"
import { EqualValues } from "../where/equal-values.ts"

export function compileLookup(
  table: TableSchema,
  { keys, clustering, token }: WhereClause,
  { semantics }: CompileContext,
): Pick<SelectDefinition, "lookup" | "equalKey" | "equalClustering"> {
  if (
    equatesZeros(table, semantics) &&
    [...(keys ?? []), ...clustering].some(({ columns }) => columns.some(hasZeros))
  ) {
    const lookup = { keys: keys?.map(withEqualZeros) ?? null, clustering: clustering.map(withEqualZeros) }
    return { lookup, equalKey: null, equalClustering: null }
  }
  return {
    lookup: { keys, clustering },
    equalKey:
      keys === null || token !== null || table.keyForms.partition !== null
        ? null
        : EqualValues.of(keys, table.semantics === "sql"),
    equalClustering: clustering.length === 0 ? null : EqualValues.of(clustering),
  }
}
