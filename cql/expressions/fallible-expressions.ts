// Decides whether an expression can fail under the semantics 'sql', where a view has to report that failure to readers.
//
// A wrong "yes" costs a read condition, so the common expressions are recognized. A wrong "no" lets one row stall a
// stage. The limits on the sizes of values do not count.
import type { TableSchema } from "../../data/schema/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import { arithmeticType } from "../functions/arithmetic.ts"
import { DURATION_LENGTH } from "../functions/sort-order.ts"
import { isAggregateName } from "../functions/view-function-names.ts"
import type { ArithmeticNode, CastNode, FunctionNode, Selectable, SqlNode } from "../language/ast-terms.ts"
import { withoutParentheses } from "../language/conditions.ts"
import { columnsIn, nodesIn, replaceNodes, isSqlCall } from "../terms/expression-tree.ts"
import { inheritedIn } from "../terms/inherited-expressions.ts"
import { isInteger, numericName } from "../values/numbers.ts"
import { typeIn } from "./computation.ts"
import { ARRAY_ELEMENT, ARRAY_SLICE, isQuantified, isSymbolOperator } from "../language/sql-symbols.ts"
import { isTerm } from "../language/term-nodes.ts"
import { isText } from "./sql-types.ts"
import { sqlTypeName, jsonFormOf } from "../values/json-type.ts"

const wordsOf = (text: string): ReadonlySet<string> => new Set(text.trim().split(/\s+/))

const TOTAL = wordsOf(`
  coalesce nullif greatest least floor ceil ceiling sign pi lower upper initcap length char_length character_length
  octet_length left right trim btrim ltrim rtrim replace strpos instr starts_with concat concat_ws reverse md5 translate
  cardinality array_length array_to_string string_to_array year month day hour minute second day_of_week
  array_lower array_upper array_positions ${ARRAY_ELEMENT} ${ARRAY_SLICE} token ${DURATION_LENGTH}`)
/** These fail only for an invalid unit, format or the like, which CREATE rejects if it is a constant. */
const TOTAL_WITH_CONSTANTS = wordsOf(`
  date_trunc date_part date_bin to_char timezone round trunc substr substring split_part regexp_like`)
const UNBOUNDED_TYPES = wordsOf("decimal varint text ascii timestamp time")

export function canFail(node: Selectable, table: TableSchema): boolean {
  if (table.semantics !== "sql") return false
  let isFound = false
  replaceNodes(node, (each) => {
    // An expression that is inherited from a view under 'cql' is null if it fails.
    if (isFound || inheritedIn(each)?.semantics === "cql") return each
    isFound = failsItself(each, table)
    return null
  })
  return isFound
}

/** Like `canFail`, but ignores constant parts such as `1 + 10`, which fail for all rows alike. */
export function canFailForSomeRows(node: Selectable, table: TableSchema): boolean {
  return canFail(node, table) && nodesIn(node).some((each) => isVariable(each) && failsItself(each, table))
}

/** Whether the node can fail although its operands do not. */
export function failsItself(node: Selectable, table: TableSchema): boolean {
  switch (node.kind) {
    case "arithmetic":
      return arithmeticFails(node, table)
    case "negation":
      return typeName(typeIn(node, table)).endsWith("int")
    case "cast":
      return castFails(node, table)
    case "function":
      return (
        callFails(node) || (isSqlCall(node) && mixesJsonAndText(node.arguments, table)) || sumsDurations(node, table)
      )
    case "sql":
      return operatorFails(node, table)
    default:
      return false
  }
}

function operatorFails(node: SqlNode, table: TableSchema): boolean {
  const { operator, operands } = node
  if (operator.endsWith("like")) return operands.slice(1).some((each) => isVariable(each) || each.kind === "function")
  if (mixesJsonAndText(operands, table)) return true
  if (isQuantified(operator)) return operator.includes("~")
  // The operators on JSON parse their operands, and `||` limits the size of its result.
  if (operator === "||") return sqlTypeName(typeIn(node, table)) !== "text"
  return isSymbolOperator(operator) && operands.some((each) => !isTerm(each) && isText(typeIn(each, table)))
}

/** A text column is parsed if it is compared with a jsonb column, or is an alternative to one. */
function mixesJsonAndText(operands: readonly Selectable[], table: TableSchema): boolean {
  const names = operands.flatMap(columnsIn)
  return new Set(names).size > 1 && names.some((name) => jsonFormOf(table.columnByName.get(name)?.type) === "jsonb")
}

function arithmeticFails(node: ArithmeticNode<Selectable>, table: TableSchema): boolean {
  const divisor = withoutParentheses(node.right)
  // A quotient can underflow.
  if (node.operator === "/" && ["float", "double"].includes(typeName(typeIn(node, table)))) return true
  if (node.operator === "/" || node.operator === "%") return divisor.kind !== "constant" || !(Number(divisor.text) >= 1)
  return !UNBOUNDED_TYPES.has(sqlTypeName(typeIn(node, table)))
}

function castFails(node: CastNode<Selectable>, table: TableSchema): boolean {
  if (node.type.kind !== "native" || node.type.name.startsWith("json")) return true
  if (withoutParentheses(node.operand).kind === "null") return false
  const [from, to] = [typeIn(node.operand, table), typeIn(node, table)]
  if (typeName(from) === typeName(to) || typeName(to) === "text") return false
  // A timestamp that was written in nanoseconds is beyond the last date.
  if (typeName(to) === "date") return true
  const [source, target] = [numericName(from), numericName(to)]
  if (source === null || target === null) return ["text", "ascii"].includes(typeName(from))
  return target !== "double" && !(isInteger(source) && arithmeticType(source, target) === target)
}

function callFails({ name, arguments: args }: FunctionNode<Selectable>): boolean {
  if (name.name.startsWith("json")) return true
  if (isAggregateName(name) || name.name.startsWith("key$")) return false
  if (TOTAL.has(name.name)) return name.name === "floor" && args.length > 1
  const data = name.name.startsWith("date_") || name.name === "timezone" ? 1 : 0
  return !TOTAL_WITH_CONSTANTS.has(name.name) || args.some((each, at) => at !== data && isVariable(each))
}

function sumsDurations(node: FunctionNode<Selectable>, table: TableSchema): boolean {
  return /^(sum|avg)(\$merge)?$/.test(node.name.name) && typeName(typeIn(node, table)) === "duration"
}

function isVariable(node: Selectable): boolean {
  return columnsIn(node).length > 0 || nodesIn(node).some(({ kind }) => kind === "countRows" || kind === "marker")
}
