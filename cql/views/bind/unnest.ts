// UNNEST, hop() and tumble(). The view is compiled like any other, against a table that has one row for each element:
// the element's columns are added, and its path extends the primary key. Groups and rankings therefore need no cases of
// their own.
import { resolveTable, underSemantics } from "../../../data/schema/resolve-schema.ts"
import type { ColumnDescriptor, Schema, TableDescriptor, TableSchema } from "../../../data/schema/schema.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { ELEMENT_PATH, ELEMENT_VALUE, WINDOW_END } from "../../../data/entries/view-shape.ts"
import { assert } from "../../../runtime/pure.ts"
import { checkColumnName } from "../../catalog/columns.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { UnnestClause } from "../../language/ast-view-query.ts"
import { expressionCql } from "../../terms/expression-tree.ts"
import { type Unnesting, ViewSource } from "../stored/source.ts"
import { elementsOf, withNullElements } from "./element-columns.ts"
import { positionColumns } from "../stored/list-positions.ts"

/** Returns `from` with the columns that the clause adds. Throws InvalidRequestError. */
export function unnested(
  clause: UnnestClause,
  from: TableSchema,
  schema: Schema,
): { table: TableSchema; unnesting: Unnesting } {
  assert(from.view?.unnest === undefined, "a view that has UNNEST is stored before it is unnested again")
  const source = new ViewSource(from, schema, null)
  const { id, type } = checkedArgument(clause, source)
  // A client cannot write a null into a list.
  const isComputed = source.computation(id) !== null || source.base.descriptor.stage !== undefined
  const keepsNulls = type.kind === "list" && isComputed
  const { columns, ...hop } = keepsNulls ? withNullElements(elementsOf(clause, type)) : elementsOf(clause, type)
  const positions = positionColumns(source.base, schema).map((column) => column.id)
  return {
    table: underSemantics(resolveTable(widened(from, columns)), from.semantics),
    unnesting: {
      ...hop,
      ...(positions.length > 0 && clause.hop === undefined && { positions }),
      columns: columns.filter(({ id }) => id !== WINDOW_END).toSorted((a, b) => a.id - b.id),
      written: { argument: expressionCql(clause.argument), names: clause.names },
    },
  }
}

function checkedArgument({ argument, names }: UnnestClause, source: ViewSource): ColumnDescriptor {
  const { from, base } = source
  if (base.descriptor.nextColumnId > WINDOW_END)
    throw new InvalidRequestError(`UNNEST and windows need a table with at most ${WINDOW_END} columns`)
  for (const [at, name] of names.entries()) {
    checkColumnName(name)
    if (from.columnByName.has(name) || names.indexOf(name) < at)
      throw new InvalidRequestError(
        `FROM has two columns ${quoteIdentifier(name)}: choose another name, or select from a view that renames the column`,
      )
  }
  const column = source.resolve(argument, "")
  const inputs = source.sourcesOf(column.id)
  if (inputs.length === 0 && from.view?.isBranch === true)
    throw new InvalidRequestError(
      `UNNEST and windows cannot use ${expressionCql(argument)}, which is a constant in a branch of UNION ALL: use them inside the other branches`,
    )
  if (inputs.length === 0 || inputs.some(({ kind }) => kind === "static"))
    throw new InvalidRequestError(
      `UNNEST and windows cannot use a constant or a static column (got ${expressionCql(argument)}): use a regular column`,
    )
  return column
}

function widened({ descriptor, clustering }: TableSchema, elements: readonly ColumnDescriptor[]): TableDescriptor {
  const added = elements.map((column): ColumnDescriptor =>
    column.id === ELEMENT_PATH ? { ...column, kind: "clustering", position: clustering.length } : column,
  )
  return { ...descriptor, columns: [...descriptor.columns, ...added], nextColumnId: ELEMENT_VALUE + 1 }
}
