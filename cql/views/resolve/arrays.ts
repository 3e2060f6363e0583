// `a || b` is null for a null text, but not for a null array. The passes that reason about nulls have no types, so a
// concatenation that may be one of arrays becomes a call, which they know to tolerate nulls. A wrong guess can cost a
// stage, and changes no result.
import type { Selectable, SqlNode } from "../../language/ast-terms.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { ARRAY_CONCAT } from "../../language/sql-symbols.ts"
import { callNode } from "../../terms/expression-tree.ts"
import { type Query, hasOwn, isReference, replaceOwn } from "../query/query.ts"

const RETURNS_ARRAY =
  /^(array_(agg|append|prepend|cat|remove|replace|positions)|array\$\w+|\w+_to_array|regexp_match(es)?|map_\w+|percentile_\w+)$/
const RETURNS_ARGUMENT =
  /^(coalesce|nullif|greatest|least|(min|max)(_by)?|mode|lag|lead|(first|last|nth)_value|unnest)$/

/** `root` is resolved, and `arrays` has the names of all columns that may hold arrays. */
export function withArrayConcatenations(root: Selectable, arrays: ReadonlySet<string>): Selectable {
  const isOfArrays = (node: Selectable): node is SqlNode =>
    node.kind === "sql" && node.operator === "||" && mayBeArray(node, arrays)
  if (!hasOwn(root, isOfArrays)) return root
  return replaceOwn(root, (node) =>
    isOfArrays(node)
      ? callNode(
          ARRAY_CONCAT,
          node.operands.map((each) => withArrayConcatenations(each, arrays)),
        )
      : null,
  )
}

/** Whether the column of a resolved query at this position may hold arrays. */
export function mayReturnArrays(query: Query, at: number, arrays: ReadonlySet<string>): boolean {
  return ("branches" in query ? query.branches : [query]).some(
    ({ columns }) => columns[at] !== undefined && mayBeArray(columns[at].node, arrays),
  )
}

function mayBeArray(written: Selectable, arrays: ReadonlySet<string>): boolean {
  const node = withoutParentheses(written)
  const isArray = (each: Selectable): boolean => mayBeArray(each, arrays)
  switch (node.kind) {
    case "field":
      return !isReference(node) || arrays.has(node.field)
    case "element":
    case "slice":
      return isArray(node.operand)
    case "cast":
    case "typeHint":
      return node.type.kind !== "native"
    case "function":
      return (
        RETURNS_ARRAY.test(node.name.name) || (RETURNS_ARGUMENT.test(node.name.name) && node.arguments.some(isArray))
      )
    case "sql":
      return ["case", "caseOf", "||"].includes(node.operator) && node.operands.some(isArray)
    case "subquery":
      return mayReturnArrays(node.query as Query, 0, arrays)
    default:
      return node.kind === "list" || node.kind === "set"
  }
}
