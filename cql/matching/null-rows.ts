// Proves that a query asks for no row in which a term is null, so that a view without those rows can answer it.
import type { Selectable, Window } from "../language/ast-terms.ts"
import { withoutParentheses } from "../language/conditions.ts"
import { isWindowCall } from "../language/parse-windows.ts"
import { columnNode } from "../terms/expression-tree.ts"
import { rejectsNull } from "../views/plan/null-inputs.ts"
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

/** Whether the condition is `term IS NOT NULL`, and holds for every row that counts in the query. */
export function impliesNotNull(query: Select, condition: Selectable): boolean {
  if (condition.kind !== "sql" || condition.operator !== "isNull" || condition.isNegated !== true) return false
  const term = withoutParentheses(condition.operands[0] as Selectable)
  if (isRejected(term, query.where)) return true
  if (!isReference(term)) return false
  const source = query.from.find((each) => isIn(term, [each]))
  return source?.isOuter === false && "table" in source.rows && source.rows.key?.includes(term.field) === true
}

/** Returns the SELECT or the branches of a subquery, and nothing for a table. */
export function selectsOf({ rows }: Source): readonly Select[] {
  return "table" in rows ? [] : "branches" in rows ? rows.branches : [rows]
}

/** Whether one of the conditions is never true while the term is null. */
function isRejected(term: Selectable, conditions: readonly Selectable[]): boolean {
  const marked = (node: Selectable): Selectable | null => (isAmong(node, [term]) ? columnNode(TERM) : null)
  return conditions.some((condition) => rejectsNull(replaceOwn(condition, marked), TERM))
}
