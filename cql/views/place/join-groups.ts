// Lays out an Aggregate over a join whose key can start with the terms of GROUP BY (join-prefix.ts). A column that the
// key determines takes its value from the group's first row.
import type { PrimaryKeyDefinition } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { checkedType } from "../../expressions/computation.ts"
import { isSortedCall } from "../../expressions/sorted-calls.ts"
import { isNativeAggregate } from "../../select/run/select-having.ts"
import { columnNode, expressionCql, nodesIn, replaceColumns, replaceNodes } from "../../terms/expression-tree.ts"
import { type Key, isGiven, withKeyNames } from "../bind/key.ts"
import type { Aggregate } from "../plan/aggregate.ts"
import { type Join, qualifiedCql } from "../plan/join.ts"
import { replacedOutputs } from "../plan/operator.ts"
import { Selection } from "../plan/selection.ts"
import { filterOf, whereOf } from "../rewrite/merge.ts"
import { aggregating } from "../rewrite/bare-columns.ts"
import { JoinPrefix } from "./join-prefix.ts"
import { type Layout, type Misfit, relationsIn } from "./layout.ts"

/** Throws InvalidRequestError. REQUIRES: the tables have a common key. */
export function joinGroupsLayout(aggregate: Aggregate, join: Join, written: Key, view: string): Layout | Misfit {
  const distinct = aggregate.expressions.flatMap(nodesIn).find(isSortedCall)
  // The rows of a join are not stored, so they cannot be sorted by an argument.
  if (distinct !== undefined)
    return `A materialized view cannot compute ${qualifiedCql(distinct)} over a join: compute it in a view of the argument's table, grouped by the joined column`
  const shown = new Selection(join, replacedOutputs(aggregate.outputs, withoutParentheses))
  const terms = new Map(aggregate.groupBy.map((name) => [name, shown.columns.get(name) as Selectable]))
  // Determined terms are omitted from the key, so no later pass would report their mistakes.
  for (const node of terms.values()) if (node.kind !== "column") checkedType(node, join.table, [])
  const given = withKeyNames(written, (name) => shown.keyName(name))
  const prefix = new JoinPrefix(whereOf(aggregate), join)
  const primaryKey = isGiven(given) ? givenKey(given.primaryKey, terms, prefix, view) : derivedKey(terms, prefix, join)
  if (typeof primaryKey === "string") return primaryKey
  const { partitionKey, clustering } = primaryKey
  const keys = [...partitionKey, ...clustering].map((name) => ({ name, node: terms.get(name) as Selectable }))
  const others = prefix.complete(
    keys.slice(partitionKey.length).map(({ node }) => node),
    "group",
  )
  if (typeof others === "string") return others
  const rows = new Selection(join, keys, shown.columns.keys())
  const rest = others.map(({ fullName, column }) => ({
    column: rows.select(columnNode(fullName), fullName),
    descending: column.reversed,
  }))
  const aggregated = aggregating(aggregate, view)
  const overRows = (node: Selectable): Selectable => {
    const bare = replaceNodes(node, (each) => (isNativeAggregate(each) ? { kind: "null" } : null))
    const expression = prefix.undetermined(bare).length === 0 ? node : aggregated(node)
    return replaceColumns(expression, (name) => columnNode(rows.select(columnNode(name), name)))
  }
  const values = shown.outputs.flatMap(({ name, node }) => {
    if (keys.some((each) => each.name === name)) return []
    const selectable = overRows(node)
    return [{ selectable, alias: name, text: expressionCql(selectable) }]
  })
  const having = aggregate.having
    .map(({ node }) => overRows(node))
    .map((selectable) => ({ selectable, text: expressionCql(selectable) }))
  const key = { primaryKey, clusteringOrder: given.clusteringOrder }
  return {
    source: join,
    groups: { keys: new Map(keys.map(({ name, node }) => [name, node])), key, values, having, isWhole: false },
    selectors: rows.selectors,
    where: relationsIn(filterOf(aggregate), []),
    primaryKey: { partitionKey, clustering: [...clustering, ...rest.map(({ column }) => column)] },
    clusteringOrder: given.clusteringOrder.length === 0 ? [] : [...given.clusteringOrder, ...rest],
  }
}

/** Adds the statement's key to `prefix`. */
function givenKey(
  primaryKey: PrimaryKeyDefinition,
  terms: ReadonlyMap<string, Selectable>,
  prefix: JoinPrefix,
  view: string,
): PrimaryKeyDefinition | Misfit {
  const term = (name: string): Selectable => terms.get(name) as Selectable
  const key = [...primaryKey.partitionKey, ...primaryKey.clustering]
  const isGrouped = key.every((name) => terms.has(name)) && new Set(key).size === key.length
  if (isGrouped && primaryKey.partitionKey.every((name) => prefix.addJoinKey(term(name)))) {
    for (const name of primaryKey.clustering) prefix.add(expressionCql(term(name)))
    if (![...terms.values()].some((node) => prefix.addClustering(node))) return primaryKey
  }
  return (
    `The PRIMARY KEY of materialized view '${view}' must be the columns of its GROUP BY, ` +
    `with the join key (${prefix.keyText}) as the partition key: remove the clause`
  )
}

/** Derives the key of the groups, and adds it to `prefix`. */
function derivedKey(
  terms: ReadonlyMap<string, Selectable>,
  prefix: JoinPrefix,
  join: Join,
): PrimaryKeyDefinition | Misfit {
  const names = [...terms.keys()]
  const term = (name: string): Selectable => terms.get(name) as Selectable
  const partitionKey = names.filter((name) => prefix.addJoinKey(term(name)))
  if (partitionKey.length === 0)
    return `A materialized view can aggregate a join only by its join key: add ${prefix.keyText} to GROUP BY, and total the groups when reading`
  // The tables' key columns are added first, because they may determine other terms.
  const isKey = (node: Selectable): boolean => node.kind === "column" && join.named(node.name).column.position >= 0
  const keysFirst = [...names.filter((name) => isKey(term(name))), ...names]
  const added = new Set(keysFirst.filter((name) => prefix.addClustering(term(name))))
  const clustering = names.filter((name) => added.has(name))
  return { partitionKey, clustering: clustering.toSorted((a, b) => prefix.sideOf(term(a)) - prefix.sideOf(term(b))) }
}
