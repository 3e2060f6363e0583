// The warnings of CREATE MATERIALIZED VIEW. Each names a case in which the view would silently differ from the same
// query in SQL, and suggests what to write instead.
import { isMultiCell } from "../../../data/cql-type.ts"
import { resolveTable } from "../../../data/resolve-schema.ts"
import type { ColumnSchema, Schema, TableDescriptor, TableSchema, ViewDescriptor } from "../../../data/schema.ts"
import { rowsTable } from "../../../data/shown-table.ts"
import { quoteIdentifier, typeName } from "../../../data/types/type-name.ts"
import { MAX_FROZEN_BYTES, MAX_FROZEN_ELEMENTS } from "../../../data/view-elements.ts"
import { baseColumnOf } from "../../../data/view-shape.ts"
import type { Relation } from "../../language/ast-relations.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { DETERMINISTIC_CONTEXT } from "../../select/computation.ts"
import { isNativeAggregate } from "../../select/select-having.ts"
import { SelectableCompiler, isTerm } from "../../select/selectable.ts"
import { groupsDefinition } from "../../select/view-aggregates.ts"
import { BindVariables } from "../../terms/bind-variables.ts"
import {
  columnsIn,
  expressionCql,
  nodesIn,
  parseExpression,
  replaceColumns,
  selectorName,
} from "../../terms/expression-tree.ts"
import { isElement } from "../bind/element-columns.ts"
import type { Layout } from "../place/layout.ts"
import { type Join, qualifiedCql } from "../plan/join.ts"
import { rejectsNull } from "../plan/null-inputs.ts"
import { nodesOf } from "../plan/operator.ts"
import type { JoinDefinition } from "./join-definition.ts"

const NARROW_INTEGERS: ReadonlySet<string> = new Set(["tinyint", "smallint", "int"])
export const NO_GROUP = ": null forms no group"
export const NO_RANK = ": they have no rank"

/** Returns the warnings for the groups or ranking of a view without a join. */
export function tableWarnings(layout: Layout, table: TableDescriptor, schema: Schema): string[] {
  const { groups, rank, selectors, where } = layout
  if ((groups ?? rank) === undefined) return []
  const [from, view] = [layout.source.table, resolveTable(table)]
  const selected = (selectors ?? []).map((each) => [selectorName(each), each.selectable] as const)
  const keys = [...(groups?.keys ?? selected.filter(([name]) => view.columnByName.get(name)?.kind !== "regular"))]
  const restricted = new Set(where.flatMap(nonNullColumns))
  const nullable = keys
    .flatMap(([name, node]) => (restricted.has(name) && !from.columnByName.has(name) ? [] : columnsIn(node)))
    .filter((name) => !restricted.has(name) && mayBeNull(from.columnByName.get(name) as ColumnSchema, from))
  const terms = keys.map(([, node]) => node)
  return [
    ...nullable.map((name) => nullWarning(view.name, quoteIdentifier(name), groups === undefined ? NO_RANK : NO_GROUP)),
    ...earlyDateWarnings(terms, { ...from, name: view.name }, schema, expressionCql),
    ...(groups === undefined ? [] : overflowWarnings([...groupsDefinition(view).nodes], view, schema, expressionCql)),
  ]
}

/** Warns about nullable key columns, because a side stores no row with a null there, and about groups or a ranking. */
export function joinWarnings(definition: JoinDefinition, join: Join, table: TableDescriptor, schema: Schema): string[] {
  const { partitionKey, clustering, where, outputs } = definition
  const { groups, ranking } = table.view as ViewDescriptor
  const nullable = (nodes: readonly Selectable[]): string[] =>
    nodes.flatMap(columnsIn).filter((name) => !where.excludesNull(join.named(name)))
  const despite = join.sides.slice(1).every(({ isOuter }) => isOuter) ? ", although it is a LEFT JOIN" : ""
  const ofKey = nullable(partitionKey.flatMap(({ expressions }) => expressions))
    .filter((name) => !join.isOuter(join.named(name).side))
    .map((name) => nullWarning(table.name, name, despite))
  if ((groups ?? ranking) === undefined) return ofKey
  const view = rowsTable(resolveTable(table))
  const overTables = (node: Selectable): string =>
    qualifiedCql(replaceColumns(node, (name) => outputs.find((each) => each.name === name)?.node as Selectable))
  return [
    ...ofKey,
    ...nullable(nodesOf(clustering)).map((name) =>
      nullWarning(table.name, name, groups === undefined ? NO_RANK : NO_GROUP),
    ),
    ...earlyDateWarnings(nodesOf(clustering), { ...join.table, name: table.name }, schema, qualifiedCql),
    ...(groups === undefined ? [] : overflowWarnings([...groupsDefinition(view).nodes], view, schema, overTables)),
  ]
}

/** Warns about the limits that a view puts on the frozen collection that it unnests. */
export function unnestWarnings({ name, view }: TableDescriptor, schema: Schema): string[] {
  if (view?.written?.unnest === undefined || view.unnest === undefined || view.unnest.hop !== undefined) return []
  const type = schema.tableById(view.baseTable)?.columnById[view.unnest.source]?.type
  if (type !== undefined && isMultiCell(type)) return []
  return [
    `Materialized view '${name}' limits ${view.written.unnest.argument} to ${MAX_FROZEN_ELEMENTS} elements and ${MAX_FROZEN_BYTES / 1024} KiB: ` +
      "larger writes are rejected, and larger existing values are left out. Non-frozen collections have no such limit",
  ]
}

function nonNullColumns(relation: Relation): string[] {
  if (relation.kind !== "predicate") return "column" in relation ? [relation.column] : []
  return columnsIn(relation.expression).filter((name) => rejectsNull(relation.expression, name))
}

/** Returns true if the column can be null. A view's column cannot be null if that view's WHERE clause restricts it. */
function mayBeNull({ kind, id, computed }: ColumnSchema, { view }: TableSchema): boolean {
  if (kind !== "regular" || isElement(id)) return false
  if (view === null) return true
  const inputs = (computed?.sources ?? [id]).map((each) => baseColumnOf(view, each) ?? -1)
  return !inputs.every((input) => isElement(input) || view.filters.some(({ column }) => column === input))
}

export function nullWarning(view: string, column: string, detail: string): string {
  return (
    `Materialized view '${view}' leaves out rows in which ${column} is null${detail}. ` +
    `Store a placeholder value to include them, or write WHERE ${column} IS NOT NULL to confirm`
  )
}

/**
 * Warns about floor() of a date without a third argument. It counts from 1970 and fails for earlier values, which are
 * common among dates. `view` has the view's name, and the columns that the keys read.
 */
export function earlyDateWarnings(
  keys: readonly Selectable[],
  view: TableSchema,
  schema: Schema,
  textOf: typeof expressionCql,
): string[] {
  return keys.flatMap(nodesIn).flatMap((node) => {
    if (node.kind !== "function" || node.name.name !== "floor" || node.arguments.length !== 2) return []
    if (typeOf(node, view, schema) !== "date") return []
    const started = `floor(${node.arguments.map(textOf).join(", ")}, '1900-01-01')`
    return [
      `Materialized view '${view.name}' leaves out dates before 1970, ` +
        `for which ${textOf(node)} fails. Write an earlier start: ${started}`,
    ]
  })
}

export function overflowWarnings(
  nodes: readonly Selectable[],
  view: TableSchema,
  schema: Schema,
  textOf: typeof expressionCql,
): string[] {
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
  }
  return typeName(new SelectableCompiler(table, context).compile(node).type)
}
