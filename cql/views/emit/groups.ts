// CREATE MATERIALIZED VIEW with aggregates.
//
// An aggregate view is stored as an ordinary view with one row per matching base row, under a key that starts with
// the GROUP BY expressions. `rowsOfGroups` defines that row-level view, and `withGroups` adds the columns that readers
// see for each group. Aggregated values are never replicated, only derived from the rows, so they are correct whenever
// the rows are.
import { resolveTable } from "../../../data/resolve-schema.ts"
import type {
  ColumnDescriptor,
  TableDescriptor,
  TableSchema,
  ViewDescriptor,
  ViewGroups,
} from "../../../data/schema.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { WHOLE_TABLE_KEY } from "../../../data/view-groups.ts"
import { InvalidRequestError } from "../../errors.ts"
import { isAddition } from "../../functions/registry.ts"
import type { Selector } from "../../language/ast-dml.ts"
import type { CreateViewStatement, PrimaryKeyDefinition } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { bareColumns, compileHaving, hasAggregate, havingOf } from "../../select/select-having.ts"
import { SelectableCompiler } from "../../select/selectable.ts"
import { BindVariables, NO_VALUES } from "../../terms/bind-variables.ts"
import { undefinedColumn } from "../../terms/find-table.ts"
import { DETERMINISTIC_CONTEXT, rejectionOf } from "../../select/computation.ts"
import {
  columnNode,
  columnsIn,
  expressionCql,
  nodesIn,
  parseExpression,
  selectorName,
  selectorOf,
} from "../../terms/expression-tree.ts"
import { twoColumns } from "./selection.ts"
import { rowKeyOf, userFunctionNames } from "./source.ts"
import { checkColumnName } from "../../catalog/columns.ts"
import type { WhereScope } from "./where.ts"
import { needsSqlTyping } from "../../select/sql-types.ts"

interface Grouped {
  /** The GROUP BY expressions, keyed by their column names in the view. */
  readonly keys: ReadonlyMap<string, Selectable>
  /** The remaining selectors, which compute the aggregates. */
  readonly computed: readonly Selector[]
}

/**
 * Returns true if the statement defines an aggregate view: it has GROUP BY, HAVING, or no PRIMARY KEY. Otherwise it
 * defines a plain view, in which an aggregate function is an error.
 */
export function isGrouped({ groupBy, having, primaryKey }: CreateViewStatement): boolean {
  return groupBy.length > 0 || having !== undefined || primaryKey.partitionKey.length === 0
}

/**
 * Rewrites the statement into one that creates the row-level view. Its key is the group key followed by `sortedBy` and
 * the rest of the base table's primary key. Throws InvalidRequestError.
 */
export function rowsOfGroups(
  statement: CreateViewStatement,
  from: TableSchema,
  sortedBy: ReadonlyMap<string, Selectable> = new Map(),
): CreateViewStatement {
  const { keys, computed } = groupedOf(statement, from)
  const groupKey = keyOfGroups(statement, [...keys.keys()])
  const grouped = new Set([...keys.values()].map((node) => expressionCql(node)))
  const rowKey = rowKeyOf(from).filter((name) => !grouped.has(expressionCql(columnNode(name))))
  const rest = [...new Set([...sortedBy.keys(), ...rowKey])]
  const selected = new Map([...keys, ...sortedBy])
  const read = [...computed.map(({ selectable }) => selectable), ...operandsOf(statement, computed)].flatMap(columnsIn)
  for (const name of [...rowKey, ...read]) {
    const key = keys.get(name)
    if (key === undefined && !from.columnByName.has(name)) throw undefinedColumn(name, from)
    if (key === undefined) selected.set(name, columnNode(name))
    else if (from.columnByName.has(name) && !isSame(key, columnNode(name))) throw twoColumns(statement.view.name, name)
  }
  const { clusteringOrder } = statement
  return {
    ...statement,
    groupBy: [],
    selectors: [...selected].map(([name, node]) => selectorOf(node, name)),
    primaryKey: { partitionKey: groupKey.partitionKey, clustering: [...groupKey.clustering, ...rest] },
    clusteringOrder:
      clusteringOrder.length === 0
        ? []
        : [...clusteringOrder, ...rest.map((column) => ({ column, descending: false }))],
  }
}

/**
 * Validates the aggregates and HAVING, and adds their definition to `rows`, the view created from the result of
 * `rowsOfGroups`. Throws InvalidRequestError.
 */
export function withGroups(
  rows: TableDescriptor,
  statement: CreateViewStatement,
  from: TableSchema,
  { schema }: WhereScope,
): TableDescriptor {
  const table = resolveTable(rows)
  const { keys, computed } = groupedOf(statement, from)
  const having = havingOf({ ...statement, selectors: named(computed) })
  const userFunctions = userFunctionNames(schema, table.keyspace)
  const expressions = [
    ...computed.map(({ selectable }) => selectable),
    ...having.flatMap(({ operand, values }) => [operand, ...values]),
  ]
  // Over a join, the key may determine further columns. grouped-join.ts has checked those.
  const isJoin = statement.join !== undefined
  for (const node of expressions) {
    checkDeterministic(node, userFunctions)
    const bare = bareColumns(node).find((name) => !keys.has(name))
    if (bare !== undefined && !isJoin) throw notAggregated(bare, table)
  }
  const context = {
    schema,
    keyspace: null,
    table,
    variables: new BindVariables(),
    functions: DETERMINISTIC_CONTEXT,
    allowsSql: true,
  }
  const compiler = new SelectableCompiler(table, context)
  const key = [...table.partitionKey, ...table.clustering].slice(0, keys.size)
  const columns = key.map(shownKeyColumn)
  const names = new Set(columns.map(({ name }) => name))
  for (const selector of computed) {
    const name = selectorName(selector)
    const { type } = compiler.compile(selector.selectable)
    if (!hasAggregate(selector.selectable) && !isJoin) throw notAggregated(selector.text, table)
    if (names.has(name)) throw twoColumns(table.name, name)
    names.add(name)
    checkColumnName(name)
    columns.push({ id: columns.length, name, type, kind: "regular", position: -1, reversed: false, hidden: null })
  }
  const operands = having.map(({ operand }) => compiler.compile(operand))
  const isSqlTyped = operands.some(({ type }, at) =>
    having[at]?.values.some((value) => needsSqlTyping(value, type, context)),
  )
  // Evaluate the constants once, so that an error in them fails this statement instead of every read.
  for (const filter of compileHaving(table, having, operands, context)) filter(NO_VALUES)
  for (const term of compiler.terms) term.value(NO_VALUES)
  const additions = expressions
    .flatMap(nodesIn)
    .flatMap((node) => (node.kind === "function" && isAddition(node.name) ? [node.name.name] : []))
  // Earlier releases would call the user-defined function.
  const needsSqlViews = isSqlTyped || additions.some((name) => userFunctions.includes(name))
  const groups: ViewGroups = {
    columns,
    selectors: [...key.map(({ name }) => quoteIdentifier(name)), ...computed.map(({ text }) => text)],
    ...(having.length === 0 ? {} : { having: having.map(({ text }) => text).join(" AND ") }),
    ...(statement.groupBy.length === 0 ? { isWhole: true } : {}),
    ...(additions.length === 0 ? {} : { callsNative: true }),
  }
  return { ...rows, view: { ...(rows.view as ViewDescriptor), groups, ...(needsSqlViews ? { needsSqlViews } : {}) } }
}

/** Returns the GROUP BY expressions, keyed by their column names in the view. Throws InvalidRequestError. */
export function groupKeysOf(statement: CreateViewStatement, from: TableSchema): ReadonlyMap<string, Selectable> {
  return groupedOf(statement, from).keys
}

/**
 * Splits the selectors into group keys and aggregates. A name in GROUP BY refers to the non-aggregate selector with
 * that name if there is one, and otherwise to a column.
 */
function groupedOf({ groupBy, selectors, view, isDistinct }: CreateViewStatement, from: TableSchema): Grouped {
  if (selectors === null) {
    throw new InvalidRequestError(
      `Materialized view '${view.name}' with GROUP BY must select what it computes, such as count(*)`,
    )
  }
  const keys = new Map<string, Selectable>()
  const plain = selectors.filter(({ selectable }) => !hasAggregate(selectable))
  if (isDistinct === true && plain.length < selectors.length)
    throw new InvalidRequestError(
      "A materialized view cannot combine SELECT DISTINCT with aggregates: remove DISTINCT, and group by the other columns",
    )
  // If several selectors have the same name or text, the first one wins.
  const byName = new Map(plain.toReversed().map((selector) => [selectorName(selector), selector]))
  const byText = new Map(plain.toReversed().map((selector) => [expressionCql(selector.selectable), selector]))
  const used = new Set<Selector>()
  for (const node of groupBy) {
    const text = expressionCql(node)
    const aliased = node.kind === "column" ? byName.get(node.name) : undefined
    const selector = aliased ?? byText.get(text) ?? { selectable: node, alias: null, text }
    if (keys.has(selectorName(selector))) throw twoColumns(view.name, selectorName(selector))
    keys.set(selectorName(selector), selector.selectable)
    used.add(selector)
  }
  if (groupBy.length === 0) {
    // Drivers assume that every view has a partition key, so a view without GROUP BY gets a constant one.
    let name = "scope"
    const taken = new Set([...from.columnByName.keys(), ...selectors.map(selectorName)])
    while (taken.has(name)) name += "_"
    keys.set(name, parseExpression(`(text) '${WHOLE_TABLE_KEY}'`))
  }
  return { keys, computed: selectors.filter((selector) => !used.has(selector)) }
}

/**
 * Returns the primary key of the groups: the statement's PRIMARY KEY if it has one. Otherwise the first GROUP BY column
 * is the partition key, and the others are clustering columns.
 */
function keyOfGroups(
  { groupBy, primaryKey, view }: CreateViewStatement,
  names: readonly string[],
): PrimaryKeyDefinition {
  if (primaryKey.partitionKey.length === 0) return { partitionKey: names.slice(0, 1), clustering: names.slice(1) }
  if (groupBy.length === 0)
    throw new InvalidRequestError(`Materialized view '${view.name}' with HAVING and a PRIMARY KEY needs GROUP BY`)
  const key = [...primaryKey.partitionKey, ...primaryKey.clustering]
  const grouped = new Set(names)
  if (key.length === names.length && key.every((name) => grouped.has(name))) return primaryKey
  throw new InvalidRequestError(
    `The PRIMARY KEY of materialized view '${view.name}' must be the columns of its GROUP BY (${names.join(", ")})`,
  )
}

function shownKeyColumn({ name, type, kind, position, reversed }: ColumnDescriptor, id: number): ColumnDescriptor {
  return { id, name, type, kind, position, reversed, hidden: null }
}

function operandsOf(statement: CreateViewStatement, computed: readonly Selector[]): Selectable[] {
  return havingOf({ ...statement, selectors: named(computed) }).map(({ operand }) => operand)
}

function named(selectors: readonly Selector[]): Selector[] {
  return selectors.map((selector) => ({ ...selector, alias: selectorName(selector) }))
}

function checkDeterministic(node: Selectable, userFunctions: readonly string[]): void {
  for (const each of nodesIn(node)) {
    // writetime() and ttl() are allowed here, because the view's stored rows keep the timestamps and TTLs of the base
    // cells.
    const refusal =
      each.kind === "cellAttribute" ? null : rejectionOf(each, `(got ${expressionCql(node)})`, userFunctions)
    if (refusal !== null) throw new InvalidRequestError(refusal)
  }
}

function notAggregated(text: string, { name }: TableSchema): InvalidRequestError {
  return new InvalidRequestError(
    `${text} must be in the GROUP BY of materialized view '${name}', or within an aggregate function`,
  )
}

function isSame(a: Selectable, b: Selectable): boolean {
  return expressionCql(a) === expressionCql(b)
}
