// Decides when a view evaluates each predicate of its WHERE clause, and checks its key for the same problem with nulls
// (null-inputs.ts).
//
// If the view has no rows in which an input of the predicate is null, the predicate becomes a filter on a computed
// column, and rows that fail it are not stored. The other predicates form the read condition
// (cql/select/read-condition.ts).
import { type CqlType, isMultiCell } from "../../../data/cql-type.ts"
import type { ColumnSchema, ViewFilter } from "../../../data/schema.ts"
import { quoteIdentifier, typeName } from "../../../data/types/type-name.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { allOf, withoutParentheses } from "../../language/conditions.ts"
import { type RowConditions, presenceIn } from "../stored/key-inputs.ts"

const TRUE_BASE64 = "AQ=="

export interface ViewConditions {
  readonly filters: readonly ViewFilter[]
  /** The computed column that must be true when a row is read, if there is one. */
  readonly readCondition: ColumnSchema | null
}

export interface PredicateInput extends RowConditions {
  readonly key: readonly Pick<ColumnSchema, "id" | "name">[]
  /** The table's alias, for error messages. */
  readonly alias: string | undefined
}

/** Adds each predicate to the filters or to the read condition. Throws InvalidRequestError for an unusable key. */
export function placePredicates(input: PredicateInput): ViewConditions {
  const { source, key, predicates } = input
  const isPresent = presenceIn(input)
  for (const { id, name } of key) {
    const nullable = source.sourcesOf(id).filter((column) => !isPresent(column))
    if (nullable.length > 0) throw nullableKey(name, nullable, input)
  }
  const filters = [...input.filters]
  const deferred: Selectable[] = []
  for (const id of new Set(predicates)) {
    const inputs = source.sourcesOf(id)
    if (inputs.every((column) => isPresent(column) && !isMultiCell(column.type)))
      filters.push({ column: id, operator: "=", value: TRUE_BASE64 })
    else deferred.push(source.definitionOf(id))
  }
  return { filters, readCondition: deferred.length === 0 ? null : source.compute(allOf(deferred)) }
}

export function checkBoolean(type: CqlType, text: string): void {
  if (typeName(type) === "boolean") return
  throw new InvalidRequestError(`A condition must be of type boolean, not ${typeName(type)} (got ${text})`)
}

/** Returns the predicate in a form that can be printed between ANDs. */
export function asConjunct(predicate: Selectable): Selectable {
  const bare = withoutParentheses(predicate)
  return bare.kind === "sql" && bare.operator === "or" ? { kind: "tuple", elements: [bare] } : bare
}

function nullableKey(
  key: string,
  inputs: readonly ColumnSchema[],
  { source, alias }: PredicateInput,
): InvalidRequestError {
  const { from, base } = source
  const qualifier = alias === undefined || from.view !== null ? "" : `${quoteIdentifier(alias)}.`
  const names = inputs.map(({ name }) => qualifier + quoteIdentifier(name))
  const clause = from.view === null ? "WHERE" : `the WHERE of the view that selects from ${quoteIdentifier(base.name)}`
  return new InvalidRequestError(
    `A materialized view cannot be keyed or grouped by ${key}, which can have a value when ${names.join(" or ")} is null: ` +
      `add ${names.map((name) => `${name} IS NOT NULL`).join(" AND ")} to ${clause}, and store a placeholder instead of null to include such rows`,
  )
}
