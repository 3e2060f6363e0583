// Lays out an Aggregate over one table. The view stores one row for each matching base row, under a key that starts with
// the terms of GROUP BY. Aggregated values are only derived from the rows, so they are correct whenever the rows are.
import { unwrappedName } from "../../../data/schema/logical-columns.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { WHOLE_TABLE_KEY } from "../../../data/views/view-groups.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { GroupCondition } from "../../language/ast-dml.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { parseHaving } from "../../language/parse-select.ts"
import { parseCqlOrSql } from "../../language/sql-fallback.ts"
import { checkedType, rejectionOf } from "../../expressions/computation.ts"
import { isSortedCall } from "../../expressions/sorted-calls.ts"
import { bareColumns, havingOf, isNativeAggregate } from "../../select/run/select-having.ts"
import {
  columnNode,
  columnsIn,
  expressionCql,
  nodesIn,
  parseExpression,
  replaceNodes,
  selectorOf,
} from "../../terms/expression-tree.ts"
import { isSameExpression } from "../bind/join-keys.ts"
import { type Key, isGiven } from "../bind/key.ts"
import { rowKeyOf } from "../stored/source.ts"
import type { Aggregate } from "../plan/aggregate.ts"
import { type Term, nodesOf } from "../plan/operator.ts"
import type { Scan } from "../plan/scan.ts"
import { scanOf, takeName } from "../plan/selection.ts"
import type { Unnest } from "../plan/unnest.ts"
import { filterOf } from "../rewrite/merge.ts"
import { aggregating } from "../rewrite/bare-columns.ts"
import { type Groups, type Layout, type Misfit, type Rows, relationsIn } from "./layout.ts"
import { copySpans, reparsed } from "../../terms/reparse.ts"

/** Throws InvalidRequestError. */
export function groupsLayout(aggregate: Aggregate, source: Scan | Unnest, given: Key, view: string): Layout | Misfit {
  const { table } = source
  if (scanOf(source).branches.length > 0 && aggregate.expressions.flatMap(nodesIn).some(isSortedCall))
    return "A materialized view counts distinct values of UNION ALL from its stored rows: group by the argument too, and count the groups when reading"
  const keys = new Map(aggregate.keys.map(({ name, node }) => [name, node]))
  const isWhole = keys.size === 0
  if (isWhole && isGiven(given)) {
    if (aggregate.having.length === 0) for (const { node } of aggregate.outputs) checkedType(node, table, [])
    throw new InvalidRequestError(`Materialized view '${view}' with HAVING and a PRIMARY KEY needs GROUP BY`)
  }
  const textOf = storedTexts(aggregate, table, view)
  const values = aggregate.values.map((output) => {
    const text = textOf(output, [])
    return { selectable: reparsed(output.node, text), alias: output.name, text }
  })
  const having = aggregate.having.map((term) => {
    const text = textOf(term, aggregate.names)
    return { selectable: reparsed(term.node, text), text }
  })
  // The stored rows have the terms under their names, so a column of the same name has no place there.
  const isHidden = (name: string): boolean =>
    keys.has(name) && table.columnByName.has(name) && !isSameExpression(keys.get(name) as Selectable, columnNode(name))
  const hidden = namesRead({ values, having }).find(isHidden)
  if (hidden !== undefined) return `A term of GROUP BY hides the column ${hidden}: give it another name with AS`
  if (isWhole) {
    // Drivers assume that every view has a partition key.
    let name = "scope"
    while (table.columnByName.has(name) || aggregate.names.includes(name)) name += "_"
    keys.set(name, parseExpression(`(text) '${WHOLE_TABLE_KEY}'`))
  }
  const groups = { keys, key: keyOfGroups([...keys.keys()], given, view), values, having, isWhole }
  return { source, groups, where: relationsIn(filterOf(aggregate), keys.keys()), ...rowsOfGroups(groups, table) }
}

/** Throws InvalidRequestError. It precedes the check for bare columns, which a user-defined aggregate would fail. */
export function checkDeterministic(aggregate: Aggregate, userFunctions: readonly string[]): void {
  const { values, having } = aggregate
  for (const node of nodesOf([...values, ...having])) {
    const got = `(got ${expressionCql(node)})`
    for (const each of nodesIn(node)) {
      // The view's stored rows keep the timestamps and TTLs of the base cells, so writetime() and ttl() are allowed.
      const refusal = each.kind === "cellAttribute" ? null : rejectionOf(each, got, userFunctions)
      if (refusal !== null) throw new InvalidRequestError(refusal, each)
    }
  }
}

/** Returns the stored rows, whose key is that of the groups, then `sortedBy`, then the rest of the table's key. */
export function rowsOfGroups(
  groups: Groups,
  table: TableSchema,
  sortedBy: ReadonlyMap<string, Selectable> = new Map(),
): Omit<Rows, "where"> {
  const { keys, key } = groups
  const selected = new Map([...keys, ...sortedBy])
  const grouped = new Set([...keys.values()].map(expressionCql))
  const taken = new Set([
    ...table.columnByName.keys(),
    ...selected.keys(),
    ...groups.values.map(({ alias }) => alias as string),
  ])
  const rowKey = rowKeyOf(table).flatMap((column) => {
    if (grouped.has(expressionCql(columnNode(column)))) return []
    const name = keys.has(column) ? takeName(column, "row", taken) : column
    selected.set(name, columnNode(column))
    return [name]
  })
  for (const name of namesRead(groups)) if (!keys.has(name)) selected.set(name, columnNode(name))
  const rest = [...new Set([...sortedBy.keys(), ...rowKey])]
  const order = key.clusteringOrder.length === 0 ? [] : rest.map((column) => ({ column, descending: false }))
  return {
    selectors: [...selected].map(([name, node]) => selectorOf(node, name)),
    primaryKey: { ...key.primaryKey, clustering: [...key.primaryKey.clustering, ...rest] },
    clusteringOrder: [...key.clusteringOrder, ...order],
  }
}

/** Joins the conditions with AND, which binds more tightly than an OR among them. */
export function havingText(conditions: Groups["having"]): string {
  const isOr = (node: Selectable): boolean => node.kind === "sql" && node.operator === "or"
  return conditions
    .map(({ selectable, text }) => (conditions.length > 1 && isOr(selectable) ? `(${text})` : text))
    .join(" AND ")
}

/** Parses HAVING as readers will, and replaces its aliases. */
export function havingConditions({ values, having }: Pick<Groups, "values" | "having">): GroupCondition[] {
  if (having.length === 0) return []
  const parsed = parseCqlOrSql(`HAVING ${havingText(having)}`, (stream) => {
    const conditions = parseHaving(stream)
    stream.expectEnd()
    return conditions
  })
  const copies = (parsed.having ?? []).flatMap((condition) => [condition.operand, ...condition.values])
  copySpans(
    having.map(({ selectable }) => selectable),
    copies,
  )
  return havingOf({ ...parsed, selectors: values })
}

function namesRead(groups: Pick<Groups, "values" | "having">): string[] {
  const operands = havingConditions(groups).map(({ operand }) => operand)
  return [...groups.values.map(({ selectable }) => selectable), ...operands].flatMap(columnsIn)
}

/**
 * Returns a function that prints an expression over the stored rows, in which a group has its terms only under their
 * names: with `GROUP BY lower(s)`, `lower(s) <> 'x'` becomes `lower_s != 'x'`. The user's spelling is kept if it names
 * nothing else outside aggregates, apart from `aliases`.
 */
function storedTexts(
  aggregate: Aggregate,
  table: TableSchema,
  view: string,
): (term: Term, aliases: readonly string[]) => string {
  const keys = new Set(aggregate.groupBy)
  const names = new Map(aggregate.keys.map(({ name, node }) => [expressionCql(withoutParentheses(node)), name]))
  const asKey = (node: Selectable): Selectable | null => {
    const name = names.get(expressionCql(node))
    return name === undefined ? null : columnNode(name)
  }
  const overGroups = aggregating(aggregate, view, asKey)
  return ({ node, spelling }, aliases) => {
    if (spelling === undefined) return expressionCql(overGroups(node))
    const isResolved = (part: Selectable): boolean =>
      bareColumns(part).every((name) => keys.has(name) || aliases.includes(name))
    const written = parseExpression(spelling)
    const named = replaceNodes(written, (part) => (isNativeAggregate(part) || isResolved(part) ? part : asKey(part)))
    const inputs = nodesIn(named).filter(isNativeAggregate).flatMap(columnsIn)
    if (!isResolved(named) || !inputs.every((name) => keys.has(name) || table.columnByName.has(name)))
      return expressionCql(overGroups(node))
    return isResolved(written) ? spelling : expressionCql(named)
  }
}

/** Without PRIMARY KEY, the first term is the partition key, and the others are clustering columns. */
function keyOfGroups(names: readonly string[], given: Key, view: string): Key {
  const { primaryKey, clusteringOrder } = given
  if (!isGiven(given))
    return { primaryKey: { partitionKey: names.slice(0, 1), clustering: names.slice(1) }, clusteringOrder }
  const key = [...primaryKey.partitionKey, ...primaryKey.clustering]
  if (key.length === names.length && key.every((name) => names.includes(name))) return { primaryKey, clusteringOrder }
  throw new InvalidRequestError(
    `The PRIMARY KEY of materialized view '${view}' must be the columns of its GROUP BY (${names.map(unwrappedName).join(", ")})`,
  )
}
