// Finds the base columns that every row of a view has. A stored condition can read only those (plan/null-inputs.ts),
// and so can a key, unless it keeps their nulls in a wrapper.
import type { ColumnId, ColumnSchema, ViewFilter } from "../../../data/schema/schema.ts"
import { isElement } from "../../../data/entries/view-shape.ts"
import { isStrictByDefinition, propagatesNull, rejectsNull } from "../plan/null-inputs.ts"
import type { ViewSource } from "./source.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { inheritedIn } from "../../terms/inherited-expressions.ts"
import { isNullableKey } from "../plan/nullable-keys.ts"
import { canFail } from "../../expressions/fallible-expressions.ts"
import { columnsIn } from "../../terms/expression-tree.ts"

/** The maximum number of regular base columns in a view's key. With N of them, one write may update 2^N view keys. */
export const MAX_NEW_KEY_COLUMNS = 4
/** Over a stage's result, most of them only wrap that result's key, and so never change. */
export const MAX_NEW_KEY_COLUMNS_OF_RESULT = 8

export interface RowConditions {
  readonly source: ViewSource
  readonly key: readonly Pick<ColumnSchema, "id">[]
  readonly filters: readonly ViewFilter[]
  /** The ids of boolean computed columns. */
  readonly predicates: readonly ColumnId[]
}

/** Returns a function that tells whether a base column has a value in every row of the view. */
export function presenceIn({ source, key, filters, predicates }: RowConditions): (column: ColumnSchema) => boolean {
  const inputsOf = (id: ColumnId, isRequired: typeof rejectsNull): ColumnSchema[] => {
    const node = source.definitionOf(id)
    return source.sourcesOf(id).filter(({ name }) => isRequired(node, name))
  }
  const required = new Set([
    ...filters.flatMap(({ column }) => source.sourcesOf(column)),
    ...predicates.flatMap((id) => inputsOf(id, rejectsNull)),
    ...key.flatMap(({ id }) =>
      inputsOf(id, (node, name) => isStrictByDefinition(node, source.from.semantics) || propagatesNull(node, name)),
    ),
  ])
  return (column) => column.position >= 0 || isElement(column.id) || required.has(column)
}

/**
 * Whether a part of the key holds a null whenever the column is null, so that its rows can be stored as null entries
 * (data/entries/null-entry.ts).
 */
export function keepsNull(source: ViewSource, id: ColumnId, { name, kind }: ColumnSchema): boolean {
  const definition = source.definitionOf(id)
  const key = withoutParentheses(inheritedIn(definition)?.node ?? definition)
  if (!isNullableKey(key) || source.unnest !== null || kind !== "regular") return false
  // The placeholder for a failure of the other columns would replace the null.
  if (source.sourcesOf(id).length > 1 && canFail(definition, source.base)) return false
  return key.arguments.every((node) => !columnsIn(node).includes(name) || propagatesNull(node, name))
}
