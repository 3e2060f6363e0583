// Validates the key and conditions of a view with JOIN.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { checkColumnName } from "../../catalog/columns.ts"
import { InvalidRequestError } from "../../errors.ts"
import { allOf, conditionOf } from "../../language/conditions.ts"
import { columnsIn, selectorName } from "../../terms/expression-tree.ts"
import { type JoinKey, isSameExpression, joinKeys, unjoinedKeyColumns } from "../bind/join-keys.ts"
import type { Rows } from "../place/layout.ts"
import { type Join, qualifiedCql } from "../plan/join.ts"
import { propagatesNull } from "../plan/null-inputs.ts"
import { isKeyName, wrappedIn } from "../plan/nullable-keys.ts"
import { type Output, nodesOf } from "../plan/operator.ts"
import { type JoinWhere, joinWhere } from "./join-where.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { canFail } from "../../expressions/fallible-expressions.ts"
import { FAILURE_COLUMN, evaluationCheck, failureCheck } from "../stored/failures.ts"
import { type JoinedKey, joinedKeyOf } from "../place/joined-key.ts"

export interface JoinDefinition extends JoinedKey {
  readonly outputs: readonly Output[]
  readonly where: JoinWhere
}

/** Throws InvalidRequestError. */
export function joinDefinition(view: string, rows: Rows, join: Join): JoinDefinition {
  const conditions = joinKeys(rows.where.map(conditionOf), join)
  const outputs = (rows.selectors ?? []).map((each) => ({ name: selectorName(each), node: each.selectable }))
  for (const { name } of outputs) checkColumnName(name)
  const key = joinedKeyOf(rows, join)
  if (typeof key === "string")
    throw new InvalidRequestError(
      `The PRIMARY KEY of materialized view '${view}' ${key}. ${suggestedKey(conditions.keys, outputs, join)}`,
    )
  const { partitionKey, clustering } = key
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
  const clustering = unjoinedKeyColumns(join, keys).map(({ fullName }) => fullName)
  for (const { expressions } of keys) {
    const usable = expressions.filter((_, side) => !join.isOuter(side))
    const plain = usable.find(({ kind }) => kind === "column")
    const selected = outputs.find(({ node: expression }) => usable.some((node) => isSameExpression(node, expression)))
    // A statement names the value, and not the wrapper that the compiler has added for it.
    const value = selected !== undefined && isKeyName(selected.name) ? wrappedIn(selected.node) : null
    if (plain !== undefined) names.push(qualifiedCql(plain))
    else if (value?.kind === "column" && !clustering.includes(value.name)) names.push(qualifiedCql(value))
    else if (selected !== undefined && value === null) names.push(quoteIdentifier(selected.name))
    else return "Omit PRIMARY KEY to have it derived"
  }
  return `Try: PRIMARY KEY (${[`(${names.join(", ")})`, ...clustering].join(", ")})`
}
