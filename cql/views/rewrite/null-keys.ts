// Keeps the rows that a view would leave out for a null in its key, by wrapping that part of the key
// (plan/nullable-keys.ts). Values that cannot be null stay as they are, and cost no stage.
import type { Selectable } from "../../language/ast-terms.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { callNode, columnNode, columnsIn } from "../../terms/expression-tree.ts"
import { coversKey, isAmong } from "../bind/join-keys.ts"
import { type Key, isGiven, withKeyNames } from "../bind/key.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Join } from "../plan/join.ts"
import { canBeNull, keyNameOf, keyValue, nullableKey, nullableKeys } from "../plan/nullable-keys.ts"
import { type Operator, type Output, nodesOf, replacedTerms } from "../plan/operator.ts"
import type { Project } from "../plan/project.ts"
import { Selection, takeName } from "../plan/selection.ts"
import { hasIntervals, sqlTypeOver } from "./sorted-terms.ts"
import { rowKeyOf } from "../stored/source.ts"
import { aggregating } from "./bare-columns.ts"
import { type Block, type Source, filterOf, isBlock, sourceOf } from "./merge.ts"
import { isWrappedJoinKey, equalTerm, hasDecimals, hasEqualValues, hasJsonb } from "./equal-terms.ts"
import { hasEqualRowKeys, isFloatingType } from "../../functions/sql/equal-keys.ts"

/** A view's key can add four columns to that of its table, and count(DISTINCT) needs one of them. */
const MAX_ADDED_TERMS = 3

export interface Keyed<Plan> {
  readonly plan: Plan
  readonly key: Key
}

export interface GroupRules {
  readonly view: string
  /** Whether the view is created with totals, which cannot have a min(). */
  readonly hasTotals: boolean
}

/** Returns an Aggregate in which nulls form groups. Throws InvalidRequestError. */
export function withNullGroups(aggregate: Aggregate, given: Key, rules: GroupRules): Keyed<Aggregate> {
  const [filter, source] = [filterOf(aggregate), sourceOf(aggregate) as Source]
  const equal = (node: Selectable): Selectable => equalTerm(node, filter)
  const losesValue = (node: Selectable): boolean =>
    hasIntervals(node, filter) || (!rules.hasTotals && hasJsonb(node, filter))
  const taken = new Set([...aggregate.names, ...source.names])
  const kept = aggregate.keys.filter(({ node }) => isGiven(given) || !isDetermined(node, aggregate))
  const added = kept.filter(
    ({ node }) => source instanceof Join || !isAmong(node, rowKeyOf(source.table).map(columnNode)),
  )
  const packed = added.length > MAX_ADDED_TERMS && !isGiven(given) ? added.slice(MAX_ADDED_TERMS - 1) : []
  const wrapped = new Map<string, Output>()
  const keys = kept.flatMap(({ name, node, ...rest }): Output[] => {
    if (packed.some((each) => each.name === name)) return []
    if (!needsWrapping(node, filter) && !hasEqualValues(node, filter)) return [{ name, node, ...rest }]
    wrapped.set(name, { name: takeName(keyNameOf(name), "group", taken), node: nullableKey(equal(node)) })
    return [wrapped.get(name) as Output]
  })
  if (packed.length > 0)
    keys.push({ name: takeName(keyNameOf("rest"), "group", taken), node: nullableKeys(nodesOf(packed).map(equal)) })
  if (wrapped.size === 0 && packed.length === 0 && kept.length === aggregate.keys.length)
    return { plan: new Aggregate(filter, aggregate.outputs, aggregate.groupBy, aggregate.having), key: given }
  // A term without its own place in the key has one value throughout a group, which is also its min().
  const overGroups = aggregating(aggregate, rules.view, (node) => {
    const term = aggregate.keys.find((each) => isAmong(node, [each.node]))
    if (term === undefined) return null
    if (wrapped.has(term.name) && !losesValue(term.node)) return keyValue(nullableKey(equal(term.node)))
    return keys.some(({ name }) => name === term.name) ? node : callNode("min", [withoutParentheses(node)])
  })
  const groupBy = keys.map(({ name }) => name)
  const values = aggregate.outputs.flatMap(({ name, node }) =>
    groupBy.includes(name) ? [] : { name, node: overGroups(node) },
  )
  return {
    plan: new Aggregate(filter, [...keys, ...values], groupBy, replacedTerms(aggregate.having, overGroups)),
    key: withKeyNames(given, (name) => wrapped.get(name)?.name ?? name),
  }
}

/** Returns a Project that has all its rows under the given key. */
export function withNullRows(plan: Project, written: Key): Keyed<Project> {
  if (!isGiven(written)) return { plan, key: written }
  const { block: project, key: given } = withKeyColumns(plan, written)
  const { partitionKey, clustering } = given.primaryKey
  const taken = new Set(project.names)
  const isByValue = (output: Output): boolean => hasEqualKeys(output, project, partitionKey)
  const wrapped = new Map(
    project.outputs
      .filter(({ name }) => [...partitionKey, ...clustering].includes(name))
      .filter((output) => needsWrapping(output.node, filterOf(project)) || isByValue(output))
      .map(({ name, node }) => [name, { name: takeName(keyNameOf(name), "row", taken), node: nullableKey(node) }]),
  )
  const key = withKeyNames(given, (name) => wrapped.get(name)?.name ?? name)
  // DESCRIBE names a wrapper itself if its column completes the key.
  const clusteringOrder = key.clusteringOrder.map((each, at) =>
    given.clusteringOrder.some(({ column }) => column === each.column) ? (given.clusteringOrder[at] ?? each) : each,
  )
  return {
    plan: wrapped.size === 0 ? project : project.selecting([...project.outputs, ...wrapped.values()]),
    key: { ...key, clusteringOrder },
  }
}

/** Selects the columns of a join that the key names, because the block will no longer read the join. */
export function withKeyColumns<Plan extends Block>(block: Plan, written: Key): { block: Plan; key: Key } {
  const shown = new Selection(sourceOf(block), block.outputs)
  // Without PRIMARY KEY, CLUSTERING ORDER BY may name key columns that have yet to be added.
  const key = withKeyNames(written, (name) =>
    isGiven(written) || sourceOf(block).names.includes(name) ? shown.keyName(name) : name,
  )
  return { block: block.selecting(shown.outputs) as Plan, key }
}

/** Whether equal values of a column of PRIMARY KEY would be different keys. Those of the table's key are different rows. */
function hasEqualKeys({ name, node }: Output, project: Project, partitionKey: readonly string[]): boolean {
  const source = sourceOf(project)
  const type = sqlTypeOver(node, source)
  if (type === null) return false
  if (source instanceof Join)
    return partitionKey.includes(name) && (isFloatingType(type) || isWrappedJoinKey(node, project))
  if (!isBlock(source) && isAmong(node, rowKeyOf((source as Source).table).map(columnNode))) return false
  return isFloatingType(type) || (partitionKey.includes(name) && hasDecimals(node, source))
}

function needsWrapping(node: Selectable, input: Operator): boolean {
  return canBeNull(node, input) || hasIntervals(node, input)
}

/** Whether the term can be null, and reads only a table whose whole key is among the other terms. */
function isDetermined(term: Selectable, aggregate: Aggregate): boolean {
  const source = sourceOf(aggregate) as Source
  const others = nodesOf(aggregate.keys).filter((node) => node !== term)
  if (columnsIn(term).length === 0 || !canBeNull(term, filterOf(aggregate))) return false
  const tables =
    source instanceof Join ? source.sidesOf(term).flatMap((side) => source.tables[side] ?? []) : [source.table]
  if (tables.some(hasEqualRowKeys)) return false
  if (source instanceof Join) return source.sidesOf(term).every((side) => coversKey(others, side, source))
  const { table } = source
  return (
    table.clustering.every(({ hidden }) => hidden === null) &&
    rowKeyOf(table).every((name) => isAmong(columnNode(name), others))
  )
}
