// Proves that a query asks for no row in which a term is null, so that a view without those rows can answer it.
import type { Selectable, Window } from "../language/ast-terms.ts"
import { withoutParentheses } from "../language/conditions.ts"
import { isWindowCall } from "../language/parse-windows.ts"
import { columnNode } from "../terms/expression-tree.ts"
import { propagatesNull, rejectsNull } from "../views/plan/null-inputs.ts"
import { type Select, type Source, isIn, isReference, replaceOwn, resultsOf } from "../views/query/query.ts"
import { isAmong } from "./identity.ts"

const TERM = "term$"

/** Returns the windows of one SELECT, without those of its subqueries. */
export function windowsOf(select: Select): Window[] {
  const windows: Window[] = []
  const note = (node: Selectable): null => {
    if (isWindowCall(node)) windows.push(node.over)
    return null
  }
  for (const root of resultsOf(select)) replaceOwn(root, note)
  return windows
}

export function rankedTermsOf(select: Select): Selectable[] {
  return windowsOf(select).flatMap(({ partitionBy, orderBy }) => [
    ...partitionBy,
    ...orderBy.map(({ expression }) => expression),
  ])
}

/**
 * Whether the condition is `term IS NOT NULL`, and holds for every row that counts in the query. With `dropsNullKeys`, a row
 * does not count if it is grouped or ranked by a null.
 */
export function impliesNotNull(query: Select, condition: Selectable, dropsNullKeys: boolean): boolean {
  if (condition.kind !== "sql" || condition.operator !== "isNull" || condition.isNegated !== true) return false
  const term = withoutParentheses(condition.operands[0] as Selectable)
  if (isRejected(term, query.where) || (dropsNullKeys && nullifiesKey(term, query))) return true
  if (!isReference(term)) return false
  const source = query.from.find((each) => isIn(term, [each]))
  if (source === undefined || source.isOuter) return false
  if (dropsNullKeys && source.unnest?.names.includes(term.field) === true) return true
  if (dropsNullKeys && "branches" in source.rows) return isSafeKey(term, { ...query, from: [source] })
  return "table" in source.rows && source.rows.key?.includes(term.field) === true
}

/**
 * Whether a key with this term loses none of the rows that the query has under 'cql'. Those semantics already leave out
 * the rows with a null in a term by which the query groups, ranks or joins.
 */
export function isSafeKey(written: Selectable, query: Select): boolean {
  const term = withoutParentheses(written)
  if ((term.kind === "typeHint" ? term.operand : term).kind === "constant" || term.kind === "countRows") return true
  if (nullifiesKey(term, query)) return true
  if (isRejected(term, [...query.where, ...query.having])) return true
  if (query.from.some(({ on }) => on.some((condition) => joinsBy(condition, term)))) return true
  if (!isReference(term)) return false
  const source = query.from.find((each) => isIn(term, [each]))
  if (source === undefined) return false
  const { rows, unnest } = source
  if (unnest?.names.includes(term.field) === true) return true
  if ("table" in rows) return rows.key?.includes(term.field) === true
  return selectsOf(source).every((branch) =>
    branch.columns.some(({ name, node }) => name === term.field && isSafeKey(node, branch)),
  )
}

/** Returns the SELECT or the branches of a subquery, and nothing for a table. */
export function selectsOf({ rows }: Source): readonly Select[] {
  return "table" in rows ? [] : "branches" in rows ? rows.branches : [rows]
}

function joinsBy(condition: Selectable, term: Selectable): boolean {
  if (condition.kind !== "sql" || condition.operator !== "=") return false
  return isAmong(term, condition.operands) && condition.operands.every(({ kind }) => kind !== "constant")
}

function nullifiesKey(term: Selectable, query: Select): boolean {
  return [...query.groupBy, ...rankedTermsOf(query)].some((key) => propagatesNull(asColumn(term, key), TERM))
}

/** Whether one of the conditions is never true while the term is null. */
export function isRejected(term: Selectable, conditions: readonly Selectable[]): boolean {
  return conditions.some((condition) => rejectsNull(asColumn(term, condition), TERM))
}

/** Returns `root` with a column in place of each occurrence of the term. */
export function asColumn(term: Selectable, root: Selectable): Selectable {
  return replaceOwn(root, (node) => (isAmong(node, [term]) ? columnNode(TERM) : null))
}
