// Checks that a join can have a key without a stage, and finds the side that provides each of its columns.
//
// The view's partition key consists of keys of the join (bind/join-keys.ts). Its clustering has the columns of each table in
// the order of FROM. As a result, matching rows of all sides are on the same replicas, and a nested loop over them
// produces the joined rows in the view's order.
import { keyFormOf } from "../../../data/types/key-form.ts"
import { conditionOf } from "../../language/conditions.ts"
import { columnNode, selectorName } from "../../terms/expression-tree.ts"
import { type JoinKey, isAmong, joinKeys, unjoinedKeyColumns } from "../bind/join-keys.ts"
import type { Join } from "../plan/join.ts"
import { wrappedIn } from "../plan/nullable-keys.ts"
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
  const unknown = [...rows.primaryKey.partitionKey, ...rows.primaryKey.clustering].find((name) =>
    outputs.every((each) => each.name !== name),
  )
  if (unknown !== undefined) return `cannot have ${unknown}, which the view lacks`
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
  const missing = unjoinedKeyColumns(join, partitionKey).filter(({ fullName }) => !clustered.has(fullName))
  if (missing.length > 0) {
    const byValue = partitionKey.flatMap(({ expressions }) => expressions.flatMap((each) => wrappedIn(each) ?? []))
    const joined = missing.find(
      ({ column, fullName }) => keyFormOf(column.type) !== null && isAmong(columnNode(fullName), byValue),
    )
    const reason =
      joined === undefined
        ? ""
        : `, because equal values of ${joined.fullName}, such as 1.5 and 1.50 or 0.0 and -0.0, are different rows that all match`
    return `must have the primary keys of ${join.tables.length === 2 ? "both" : "all"} tables${reason}`
  }
  if (clustering.some(({ side }, index) => side < (clustering[index - 1]?.side ?? 0)))
    return "must have the columns of the left table before those of the right one; swap the tables for the other order"
  return { partitionKey, clustering }
}
