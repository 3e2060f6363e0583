// CREATE MATERIALIZED VIEW with a GROUP BY over a join. It is a join whose key starts with the group key
// (join-prefix.ts), and whose rows are aggregated when it is read. Replicas cache no partial aggregates, because only the
// coordinator sees joined rows. A column that the key determines takes its value from the group's first row.
import { resolveTable } from "../../data/resolve-schema.ts"
import type { ViewDescriptor, ViewGroups } from "../../data/schema.ts"
import { rowsTable } from "../../data/shown-table.ts"
import { InvalidRequestError, NeedsStageError } from "../errors.ts"
import type { CreateViewStatement, PrimaryKeyDefinition, ViewQuery } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { withoutParentheses } from "../language/conditions.ts"
import { parseHaving } from "../language/parse-select.ts"
import { parseCqlOrSql } from "../language/sql-fallback.ts"
import { checkExpressionLength, checkedType } from "../select/computation.ts"
import { columnNode, expressionCql, parseExpression, replaceNodes, selectorOf } from "../terms/expression-tree.ts"
import { isNativeAggregate } from "../select/select-having.ts"
import { withGroups } from "./emit/groups.ts"
import { JoinPrefix } from "./place/join-prefix.ts"
import type { JoinScope } from "./join-scope.ts"
import { JoinSelection, type OverJoin, defaultName, qualifyWith } from "./over-join.ts"
import { twoColumns } from "./emit/selection.ts"
import { withKeyNames } from "./view-shorthands.ts"
import { asOperand } from "./emit/source.ts"
import type { WhereScope } from "./emit/where.ts"

/** Throws InvalidRequestError. REQUIRES: `withoutJoinStar` was applied. */
export function groupedJoin(written: CreateViewStatement, scope: JoinScope, whereScope: WhereScope): OverJoin {
  const shown = new JoinSelection(scope, selectList(written, scope))
  const conditions = havingConditions(written, scope, shown)
  const terms = groupTerms(written, scope, shown)
  const { having: _, ...statement } = withKeyNames(written, (name) => shown.keyName(name))
  const prefix = new JoinPrefix(statement, scope)
  const { partitionKey, clustering } = groupKey(statement, terms, prefix, scope)
  const key = new Map([...partitionKey, ...clustering].map((name) => [name, terms.get(name) as Selectable]))
  const rows = new JoinSelection(scope, key, shown.columns.keys())
  const rest = prefix.complete([...key.values()].slice(partitionKey.length), "group").map(({ fullName, column }) => ({
    column: rows.select(columnNode(fullName), fullName),
    descending: column.reversed,
  }))
  const overRows = (expression: Selectable): Selectable => {
    checkAggregated(expression, prefix, statement.view.name)
    return replaceNodes(expression, (node) =>
      node.kind === "column" ? columnNode(rows.select(node, node.name)) : null,
    )
  }
  const selectors = [...shown.columns].map(([name, node]) =>
    selectorOf(key.has(name) ? columnNode(name) : overRows(node), name),
  )
  const having = storedHaving(conditions.map(overRows))
  return {
    definition: {
      ...statement,
      isSql: true,
      selectors: rows.selectors,
      groupBy: [],
      primaryKey: { partitionKey, clustering: [...clustering, ...rest.map(({ column }) => column)] },
      clusteringOrder: statement.clusteringOrder.length === 0 ? [] : [...statement.clusteringOrder, ...rest],
    },
    finish(table) {
      const joined = rowsTable(resolveTable(table))
      const grouped = { ...statement, selectors, groupBy: [...key.keys()].map(columnNode), ...having }
      const groups = withGroups(joined.descriptor, grouped, joined, whereScope).view?.groups as ViewGroups
      return { ...table, view: { ...(table.view as ViewDescriptor), groups } }
    },
  }
}

function selectList({ selectors, view }: CreateViewStatement, scope: JoinScope): Map<string, Selectable> {
  const columns = new Map<string, Selectable>()
  for (const { selectable, alias } of selectors ?? []) {
    const node = withoutParentheses(scope.qualify(selectable))
    const name = alias ?? defaultName(node, scope)
    if (columns.has(name)) throw twoColumns(view.name, name)
    columns.set(name, node)
  }
  return columns
}

/** Returns the terms of GROUP BY by their names in the view, and adds the unselected ones to `shown`. */
export function groupTerms({ groupBy }: ViewQuery, scope: JoinScope, shown: JoinSelection): Map<string, Selectable> {
  const selected = [...shown.columns.keys()]
  const nameOf = (node: Selectable): string => {
    if (node.kind === "column" && selected.includes(node.name)) return node.name
    if (node.kind !== "constant" || node.type !== "integer")
      return shown.select(withoutParentheses(scope.qualify(node)))
    const name = selected[Number(node.text) - 1]
    if (name === undefined) throw new InvalidRequestError(`GROUP BY position ${node.text} is not in the select list`)
    return name
  }
  const terms = new Map(groupBy.map(nameOf).map((name) => [name, shown.columns.get(name) as Selectable]))
  for (const node of terms.values()) if (node.kind !== "column") checkedType(node, scope.both, [])
  return terms
}

/** Returns the primary key of the groups, and adds it to `prefix`. */
function groupKey(
  { primaryKey, view }: CreateViewStatement,
  terms: ReadonlyMap<string, Selectable>,
  prefix: JoinPrefix,
  scope: JoinScope,
): PrimaryKeyDefinition {
  const names = [...terms.keys()]
  const term = (name: string): Selectable => terms.get(name) as Selectable
  if (primaryKey.partitionKey.length > 0) {
    const key = [...primaryKey.partitionKey, ...primaryKey.clustering]
    const isGrouped = key.every((name) => terms.has(name)) && new Set(key).size === key.length
    if (isGrouped && primaryKey.partitionKey.every((name) => prefix.addJoinKey(term(name)))) {
      for (const name of primaryKey.clustering) prefix.add(expressionCql(term(name)))
      if (!names.some((name) => prefix.addClustering(term(name)))) return primaryKey
    }
    throw new NeedsStageError(
      `The PRIMARY KEY of materialized view '${view.name}' must be the columns of its GROUP BY, ` +
        `with the join key (${prefix.keyText}) as the partition key: remove the clause`,
    )
  }
  const partitionKey = names.filter((name) => prefix.addJoinKey(term(name)))
  if (partitionKey.length === 0)
    throw new NeedsStageError(
      `A materialized view can aggregate a join only by its join key: add ${prefix.keyText} to GROUP BY, and total the groups when reading`,
    )
  // The tables' key columns are added first, because they may determine other terms.
  const isKey = (node: Selectable): boolean => node.kind === "column" && scope.named(node.name).column.position >= 0
  const keysFirst = [...names.filter((name) => isKey(term(name))), ...names]
  const added = new Set(keysFirst.filter((name) => prefix.addClustering(term(name))))
  const clustering = names.filter((name) => added.has(name))
  return { partitionKey, clustering: clustering.toSorted((a, b) => prefix.sideOf(term(a)) - prefix.sideOf(term(b))) }
}

/** Outside an aggregate, a name refers to the select list first. */
export function havingConditions({ having = [] }: ViewQuery, scope: JoinScope, shown: JoinSelection): Selectable[] {
  let length = 0
  return having.map(({ text }) =>
    qualifyWith(parseExpression(text), scope, (node) => {
      if (isNativeAggregate(node)) return scope.qualify(node)
      const selected = node.kind === "column" ? shown.columns.get(node.name) : undefined
      if (selected === undefined) return null
      checkExpressionLength((length += expressionCql(selected).length))
      return asOperand(selected)
    }),
  )
}

/** Parses the conditions from the text that is stored, so that they are validated as they will be read. */
export function storedHaving(conditions: readonly Selectable[]): Pick<CreateViewStatement, "having"> {
  if (conditions.length === 0) return {}
  return parseCqlOrSql(`HAVING ${conditions.map(expressionCql).join(" AND ")}`, (stream) => {
    const having = parseHaving(stream)
    stream.expectEnd()
    return having
  })
}

function checkAggregated(expression: Selectable, prefix: JoinPrefix, view: string): void {
  const [bare] = prefix.undetermined(
    replaceNodes(expression, (node) => (isNativeAggregate(node) ? { kind: "null" } : null)),
  )
  if (bare === undefined) return
  throw new InvalidRequestError(
    `${bare.fullName} must be in the GROUP BY of materialized view '${view}', or within an aggregate function`,
  )
}
