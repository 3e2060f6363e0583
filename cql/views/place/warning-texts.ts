// The cases in which a view would silently differ from the same query in SQL. Each text suggests what to write instead.
import type { Schema, TableSchema } from "../../../data/schema/schema.ts"
import { typeName } from "../../../data/types/type-name.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { isNativeAggregate } from "../../select/run/select-having.ts"
import { SelectableCompiler, isTerm } from "../../expressions/selectable.ts"
import { BindVariables } from "../../terms/bind-variables.ts"
import { columnsIn, expressionCql, parseExpression } from "../../terms/expression-tree.ts"
import { DETERMINISTIC_CONTEXT } from "../../functions/context.ts"

const NARROW_INTEGERS: ReadonlySet<string> = new Set(["tinyint", "smallint", "int"])
export const NO_GROUP = ": null forms no group"
export const NO_RANK = ": they have no rank"
export const KEEP_NULLS = "Create it WITH semantics = 'sql' to include them"

/** `detail` is empty for the key of an inner join, whose nulls SQL leaves out too. */
export function nullWarning(view: string, column: string, detail: string): string {
  const remedy = detail === "" ? "Store a placeholder value to include them" : KEEP_NULLS
  return (
    `Materialized view '${view}' leaves out rows in which ${column} is null${detail}. ` +
    `${remedy}, or write WHERE ${column} IS NOT NULL to confirm`
  )
}

export function overflowWarnings(
  nodes: readonly Selectable[],
  view: TableSchema,
  schema: Schema,
  textOf: typeof expressionCql,
): string[] {
  if (view.semantics === "sql") return []
  const isNarrow = (node: Selectable): boolean => NARROW_INTEGERS.has(typeOf(node, view, schema))
  return nodes.flatMap((node) => {
    if (node.kind !== "function" || node.name.name !== "sum" || !isNativeAggregate(node)) return []
    const argument = node.arguments[0] as Selectable
    const type = typeOf(node, view, schema)
    if (type !== "bigint" && !NARROW_INTEGERS.has(type)) return []
    // A bigint can hold the sum of four billion ints, so no warning is needed.
    if (type === "bigint" && argument.kind === "cast" && isNarrow(argument.operand)) return []
    const isUntyped = columnsIn(argument).length === 0 && argument.kind !== "typeHint"
    const typed = isUntyped ? withTypeHint(argument, type) : argument
    const wider = type === "bigint" || isComputed(typed) ? "varint" : "bigint"
    return [
      `${textOf(node)} in materialized view '${view.name}' wraps around when it exceeds the range of ${type}. ` +
        `Write ${textOf({ ...node, arguments: [widened(typed, wider)] })} instead`,
    ]
  })
}

/** Adds a type hint, because CAST accepts a constant only if its type is explicit. */
function withTypeHint(term: Selectable, type: string): Selectable {
  const text = expressionCql(term)
  return parseExpression(`(${type}) ${term.kind === "constant" ? text : `(${text})`}`)
}

function isComputed(node: Selectable): boolean {
  return node.kind === "negation" ? isComputed(node.operand) : node.kind === "arithmetic" || node.kind === "tuple"
}

/** Casts the operands rather than the result, since a product can wrap around before it is summed. */
function widened(node: Selectable, type: string): Selectable {
  if (node.kind === "arithmetic") {
    const operand = (each: Selectable): Selectable => (isTerm(each) ? each : widened(each, type))
    return { ...node, left: operand(node.left), right: operand(node.right) }
  }
  if (node.kind === "negation") return { ...node, operand: widened(node.operand, type) }
  // The parser represents parentheses as a tuple of one element.
  if (node.kind === "tuple") return { ...node, elements: node.elements.map((each) => widened(each, type)) }
  return parseExpression(`CAST(${expressionCql(node)} AS ${type})`)
}

function typeOf(node: Selectable, table: TableSchema, schema: Schema): string {
  const context = {
    schema,
    keyspace: table.keyspace,
    table,
    variables: new BindVariables(),
    functions: DETERMINISTIC_CONTEXT,
    allowsSql: true,
    semantics: table.semantics,
  }
  return typeName(new SelectableCompiler(table, context).compile(node).type)
}
