// Validates the key of a view with JOIN, and finds the side that provides each of its columns.
//
// The view's partition key consists of keys of the join (bind/join-keys.ts). Its clustering has the columns of each table in
// the order of FROM. As a result, matching rows of all sides are on the same replicas, and a nested loop over them
// produces the joined rows in the view's order.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { checkColumnName } from "../../catalog/columns.ts"
import { InvalidRequestError } from "../../errors.ts"
import { allOf, conditionOf } from "../../language/conditions.ts"
import { columnsIn, selectorName } from "../../terms/expression-tree.ts"
import { type JoinKey, isSameExpression, joinKeys, unjoinedKeyColumns } from "../bind/join-keys.ts"
import type { Rows } from "../place/layout.ts"
import { type Join, qualifiedCql } from "../plan/join.ts"
import { propagatesNull } from "../plan/null-inputs.ts"
import { type Output, nodesOf } from "../plan/operator.ts"
import { type JoinWhere, joinWhere } from "./join-where.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { canFail } from "../../expressions/fallible-expressions.ts"
import { FAILURE_COLUMN, evaluationCheck, failureCheck } from "../stored/failures.ts"

export interface JoinDefinition {
  readonly outputs: readonly Output[]
  readonly where: JoinWhere
  readonly partitionKey: readonly (Output & JoinKey)[]
  /** The clustering columns. If `descending` is undefined, the column keeps the order that it has in its table. */
  readonly clustering: readonly (Output & { readonly side: number; readonly descending: boolean | undefined })[]
}

/** Throws InvalidRequestError. */
export function joinDefinition(view: string, rows: Rows, join: Join): JoinDefinition {
  const conditions = joinKeys(rows.where.map(conditionOf), join)
  const outputs = (rows.selectors ?? []).map((each) => ({ name: selectorName(each), node: each.selectable }))
  for (const { name } of outputs) checkColumnName(name)
  const outputOf = (name: string): Output => outputs.find((each) => each.name === name) as Output
  const refuse = (rule: string): never => {
    const advice = suggestedKey(conditions.keys, outputs, join)
    throw new InvalidRequestError(`The PRIMARY KEY of materialized view '${view}' ${rule}. ${advice}`)
  }
  const partitionKey = rows.primaryKey.partitionKey.map((name) => {
    const output = outputOf(name)
    const key = conditions.keys.find(({ expressions }) =>
      expressions.some((node) => isSameExpression(node, output.node)),
    )
    return { ...output, ...(key ?? refuse("must have the joined columns as its partition key")) }
  })
  if (new Set(partitionKey.map(({ expressions }) => expressions)).size < Math.max(partitionKey.length, 1))
    refuse("must have each joined column once in its partition key")
  const clustering = rows.primaryKey.clustering.map((name, index) => {
    const output = outputOf(name)
    const [side = 0, other] = join.sidesOf(output.node)
    if (other !== undefined) refuse(`cannot have ${output.name}, which is computed from both tables`)
    return { ...output, side, descending: rows.clusteringOrder[index]?.descending }
  })
  const key = [...partitionKey, ...clustering]
  if (new Set(key.map(({ name }) => name)).size < key.length) refuse("has a column twice")
  if (partitionKey.some(({ node }) => join.sidesOf(node).some((side) => join.isOuter(side))))
    refuse("cannot be partitioned by the right table of a LEFT JOIN, whose columns may be null")
  const clustered = new Set(clustering.map(({ node }) => (node.kind === "column" ? node.name : "")))
  if (!unjoinedKeyColumns(join, partitionKey).every(({ fullName }) => clustered.has(fullName)))
    refuse(`must have the primary keys of ${join.tables.length === 2 ? "both" : "all"} tables`)
  if (clustering.some(({ side }, index) => side < (clustering[index - 1]?.side ?? 0))) {
    refuse("must have the columns of the left table before those of the right one; swap the tables for the other order")
  }
  const ordered = rows.clusteringOrder.map(({ column }) => column)
  if (ordered.length > 0 && JSON.stringify(ordered) !== JSON.stringify(clustering.map(({ name }) => name))) {
    throw new InvalidRequestError("Clustering key columns must exactly match columns in CLUSTERING ORDER BY directive")
  }
  const keyTerms = [...partitionKey.flatMap(({ expressions }) => expressions), ...nodesOf(clustering)]
  const where = withFailureChecks(joinWhere(view, { ...conditions, keys: partitionKey }, join), keyTerms, join)
  const definition = { outputs, where, partitionKey, clustering }
  checkUnmatchedKey(definition, join)
  checkOuterClustering(definition, join)
  return definition
}

/** Makes the read condition raise the failures of earlier stages, and those of the key. */
function withFailureChecks(where: JoinWhere, keyTerms: readonly Selectable[], join: Join): JoinWhere {
  const conditions = [
    ...join.columns
      .filter(({ column }) => column.name === FAILURE_COLUMN)
      .map(({ fullName }) => failureCheck(fullName)),
    ...keyTerms.filter((node) => canFail(node, join.table)).map(evaluationCheck),
  ]
  if (conditions.length === 0) return where
  return { ...where, readCondition: allOf(conditions.concat(where.readCondition ?? [])) }
}

/** In an unmatched row, the right side's clustering columns are null. An expression must agree with that. */
function checkUnmatchedKey({ clustering }: JoinDefinition, join: Join): void {
  for (const { side, node: expression } of clustering) {
    const inputs = [...new Set(columnsIn(expression))]
    if (!join.isOuter(side) || inputs.some((name) => propagatesNull(expression, name))) continue
    throw new InvalidRequestError(
      `A materialized view cannot be grouped or ordered by ${qualifiedCql(expression)}, which can have a value when its LEFT JOIN finds no match: ` +
        `use ${inputs.join(", ")} instead, or an expression that is null in that case`,
    )
  }
}

/** A side stores no row with a null in its key. After LEFT JOIN, that row's partners would wrongly appear unmatched. */
function checkOuterClustering({ clustering, where }: JoinDefinition, join: Join): void {
  const nullable = clustering
    .flatMap(({ side, node: expression }) => (join.isOuter(side) ? columnsIn(expression) : []))
    .find((name) => !where.excludesNull(join.named(name)))
  if (nullable === undefined) return
  throw new InvalidRequestError(
    `A materialized view that is ordered by ${nullable} cannot match rows in which it is null: add AND ${nullable} IS NOT NULL to the ON of its LEFT JOIN`,
  )
}

function suggestedKey(keys: readonly JoinKey[], outputs: readonly Output[], join: Join): string {
  const names: string[] = []
  for (const { expressions } of keys) {
    const usable = expressions.filter((_, side) => !join.isOuter(side))
    const plain = usable.find(({ kind }) => kind === "column")
    const selected = outputs.find(({ node: expression }) => usable.some((node) => isSameExpression(node, expression)))
    if (plain !== undefined) names.push(qualifiedCql(plain))
    else if (selected !== undefined) names.push(quoteIdentifier(selected.name))
    else return "Omit PRIMARY KEY to have it derived"
  }
  const clustering = unjoinedKeyColumns(join, keys).map(({ fullName }) => fullName)
  return `Try: PRIMARY KEY (${[`(${names.join(", ")})`, ...clustering].join(", ")})`
}
