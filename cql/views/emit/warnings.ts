// The warnings of CREATE MATERIALIZED VIEW. Each names a case in which the view would silently differ from the same
// query in SQL, and suggests what to write instead.
import { resolveTable } from "../../../data/resolve-schema.ts"
import type { ColumnSchema, Schema, TableDescriptor, TableSchema } from "../../../data/schema.ts"
import { quoteIdentifier, typeName } from "../../../data/types/type-name.ts"
import { baseColumnOf } from "../../../data/view-shape.ts"
import type { CreateViewStatement } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { groupKeysOf, isGrouped } from "./groups.ts"
import { isNativeAggregate } from "../../select/select-having.ts"
import { SelectableCompiler, isTerm } from "../../select/selectable.ts"
import { groupsDefinition } from "../../select/view-aggregates.ts"
import { BindVariables } from "../../terms/bind-variables.ts"
import { DETERMINISTIC_CONTEXT } from "../../select/computation.ts"
import { columnsIn, expressionCql, nodesIn, parseExpression, selectorName } from "../../terms/expression-tree.ts"
import { rowsTable } from "../../../data/shown-table.ts"
import { overJoinedTables } from "../over-join.ts"
import { JoinScope, qualifiedCql } from "../join-scope.ts"
import { rejectsNull } from "../plan/null-inputs.ts"
import { isElement } from "../bind/element-columns.ts"
import { isMultiCell } from "../../../data/cql-type.ts"
import { MAX_FROZEN_BYTES, MAX_FROZEN_ELEMENTS } from "../../../data/view-elements.ts"
import { joinSides } from "../../../data/join-sides.ts"
import { joinDefinition } from "./join-definition.ts"

const NARROW_INTEGERS: ReadonlySet<string> = new Set(["tinyint", "smallint", "int"])

/** A new view with aggregates or a ranking. */
interface GroupedView {
  readonly statement: CreateViewStatement
  /** The table or view in the FROM clause. */
  readonly from: TableSchema
  /** The expressions that it groups or ranks by, keyed by their column names in the view. */
  readonly keys: ReadonlyMap<string, Selectable>
  readonly view: TableSchema
  readonly schema: Schema
}

/**
 * Returns the warnings for a new view. `from` is the table or view in the FROM clause. REQUIRES: `view` was created
 * from `statement`.
 */
export function viewWarnings(
  statement: CreateViewStatement,
  from: TableDescriptor,
  view: TableDescriptor,
  schema: Schema,
): string[] {
  const { join } = statement
  if (join !== undefined) {
    const tables = joinSides(view).map(({ base }) => (schema.tableById(base) as TableSchema).descriptor)
    const scope = new JoinScope(tables, join)
    return [
      ...joinWarnings(statement, scope),
      ...overJoinWarnings(statement, scope, rowsTable(resolveTable(view)), schema),
    ]
  }
  if (view.view?.ranking !== undefined)
    return rankingWarnings(statement, resolveTable(from), resolveTable(view), schema)
  if (!isGrouped(statement)) return []
  const source = resolveTable(from)
  const grouped = { statement, from: source, keys: groupKeysOf(statement, source), view: resolveTable(view), schema }
  return [
    ...new Set([
      ...nullKeyWarnings(grouped, ": null forms no group"),
      ...floorWarnings(grouped),
      ...sumWarnings(grouped),
    ]),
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

/**
 * Warns about nullable join columns. They form the partition key of all sides, so a row with a null there is not
 * stored.
 */
function joinWarnings(statement: CreateViewStatement, scope: JoinScope): string[] {
  const { partitionKey, where } = joinDefinition(statement, scope)
  const nullable = [...new Set(partitionKey.flatMap(({ expressions }) => expressions.flatMap(columnsIn)))]
    .map((name) => scope.named(name))
    .filter((joined) => !scope.isOuter(joined.side) && !where.excludesNull(joined))
  const despite = scope.tables.every((_, side) => side === 0 || scope.isOuter(side))
    ? ", although it is a LEFT JOIN"
    : ""
  return nullable.map(({ fullName }) => nullWarning(statement.view.name, fullName, despite))
}

/** Warns about the groups or ranking of a join. `view` is the schema of the joined rows. */
function overJoinWarnings(
  statement: CreateViewStatement,
  scope: JoinScope,
  view: TableSchema,
  schema: Schema,
): string[] {
  if (view.view === null || (view.view.groups ?? view.view.ranking) === undefined) return []
  const isRanked = view.view.groups === undefined
  const { clustering, where } = joinDefinition(statement, scope)
  const keys = new Map(clustering.map(({ name, expression }) => [name, expression]))
  const grouped = { statement, from: scope.both, keys, view, schema }
  const nullable = [...keys.values()].flatMap(columnsIn).filter((name) => !where.excludesNull(scope.named(name)))
  const overTables = overJoinedTables(view.view)
  return [
    ...new Set([
      ...nullable.map((name) =>
        nullWarning(view.name, name, isRanked ? ": they have no rank" : ": null forms no group"),
      ),
      ...floorWarnings(grouped, qualifiedCql),
      ...(isRanked ? [] : sumWarnings(grouped, (node) => expressionCql(overTables(node)))),
    ]),
  ]
}

function rankingWarnings(
  statement: CreateViewStatement,
  from: TableSchema,
  view: TableSchema,
  schema: Schema,
): string[] {
  const selected = (statement.selectors ?? []).map((each) => [selectorName(each), each.selectable] as const)
  const keys = new Map(selected.filter(([name]) => view.columnByName.get(name)?.kind !== "regular"))
  const ranked = { statement, from, keys, view, schema }
  return [...new Set([...nullKeyWarnings(ranked, ": they have no rank"), ...floorWarnings(ranked)])]
}

function nullKeyWarnings({ statement, from, keys }: GroupedView, detail: string): string[] {
  const restricted = new Set(statement.where.flatMap(nonNullColumns))
  const unrestricted = [...keys].filter(([name]) => !restricted.has(name) || from.columnByName.has(name))
  return unrestricted
    .flatMap(([, expression]) => columnsIn(expression))
    .filter((name) => !restricted.has(name) && mayBeNull(from.columnByName.get(name) as ColumnSchema, from))
    .map((name) => nullWarning(statement.view.name, quoteIdentifier(name), detail))
}

function nonNullColumns(relation: CreateViewStatement["where"][number]): string[] {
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
 * common among dates.
 */
function floorWarnings({ statement, from, keys, schema }: GroupedView, textOf = expressionCql): string[] {
  return earlyDateWarnings([...keys.values()], { ...from, name: statement.view.name }, schema, textOf)
}

/** `view` has the view's name, and the columns that the keys read. */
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

function sumWarnings({ view, schema }: GroupedView, textOf = expressionCql): string[] {
  return overflowWarnings([...groupsDefinition(view).nodes], view, schema, textOf)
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
