// Checks that a join can have a key without a stage, and finds the side that provides each of its columns.
//
// The view's partition key consists of keys of the join (bind/join-keys.ts). Its clustering has the columns of each table in
// the order of FROM. As a result, matching rows of all sides are on the same replicas, and a nested loop over them
// produces the joined rows in the view's order.
import { conditionOf } from "../../language/conditions.ts"
import { selectorName } from "../../terms/expression-tree.ts"
import { type JoinKey, isAmong, joinKeys, unjoinedKeyColumns } from "../bind/join-keys.ts"
import type { Join } from "../plan/join.ts"
import type { Output } from "../plan/operator.ts"
import type { Rows } from "./layout.ts"

export interface JoinedKey {
  readonly partitionKey: readonly (Output & JoinKey)[]
  /** The clustering columns. If `descending` is undefined, the column keeps the order that it has in its table. */
  readonly clustering: readonly (Output & { readonly side: number; readonly descending: boolean | undefined })[]
}

/** Returns the key, or the rule that it breaks. */
export function joinedKeyOf(rows: Rows, join: Join): JoinedKey | string {
  const { keys } = joinKeys(rows.where.map(conditionOf), join)
  const outputs = (rows.selectors ?? []).map((each) => ({ name: selectorName(each), node: each.selectable }))
  const outputOf = (name: string): Output => outputs.find((each) => each.name === name) as Output
  const partitionKey = rows.primaryKey.partitionKey.map(outputOf).flatMap((output) => {
    const key = keys.find(({ expressions }) => isAmong(output.node, expressions))
    return key === undefined ? [] : { ...output, ...key }
  })
  if (partitionKey.length < rows.primaryKey.partitionKey.length)
    return "must have the joined columns as its partition key"
  if (new Set(partitionKey.map(({ expressions }) => expressions)).size < Math.max(partitionKey.length, 1))
    return "must have each joined column once in its partition key"
  const clustering = rows.primaryKey.clustering.map(outputOf).map((output, index) => ({
    ...output,
    side: join.sidesOf(output.node)[0] ?? 0,
    descending: rows.clusteringOrder[index]?.descending,
  }))
  const mixed = clustering.find(({ node }) => join.sidesOf(node).length > 1)
  if (mixed !== undefined) return `cannot have ${mixed.name}, which is computed from both tables`
  const key = [...partitionKey, ...clustering]
  if (new Set(key.map(({ name }) => name)).size < key.length) return "has a column twice"
  if (partitionKey.some(({ node }) => join.sidesOf(node).some((side) => join.isOuter(side))))
    return "cannot be partitioned by the right table of a LEFT JOIN, whose columns may be null"
  const clustered = new Set(clustering.map(({ node }) => (node.kind === "column" ? node.name : "")))
  if (!unjoinedKeyColumns(join, partitionKey).every(({ fullName }) => clustered.has(fullName)))
    return `must have the primary keys of ${join.tables.length === 2 ? "both" : "all"} tables`
  if (clustering.some(({ side }, index) => side < (clustering[index - 1]?.side ?? 0)))
    return "must have the columns of the left table before those of the right one; swap the tables for the other order"
  return { partitionKey, clustering }
}
