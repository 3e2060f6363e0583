// Validates the definition of a view with JOIN, and resolves its selected columns, its join columns, and the side that
// provides each key column.
//
// The view's partition key consists of keys of the join (join-keys.ts). Its clustering has the columns of each table in
// the order of FROM. As a result, matching rows of all sides are on the same replicas, and a nested loop over them
// produces the joined rows in the view's order.
import { InvalidRequestError } from "../../errors.ts"
import type { CreateViewStatement } from "../../language/ast-schema.ts"
import { checkColumnName } from "../../catalog/columns.ts"
import { columnNode, columnsIn } from "../../terms/expression-tree.ts"
import { type JoinColumn, type JoinScope, type Output, qualifiedCql } from "../join-scope.ts"
import { propagatesNull } from "../plan/null-inputs.ts"
import { twoColumns } from "./selection.ts"
import { type JoinWhere, joinWhere } from "./join-where.ts"
import { type JoinKey, isSameExpression, joinKeys, unjoinedKeyColumns } from "../place/join-keys.ts"
import { withoutJoinStar } from "../join-shorthands.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"

export interface JoinDefinition {
  readonly outputs: readonly Output[]
  readonly where: JoinWhere
  readonly partitionKey: readonly (Output & JoinKey)[]
  /** The clustering columns. If `descending` is undefined, the column keeps the order that it has in its table. */
  readonly clustering: readonly (Output & { readonly side: number; readonly descending: boolean | undefined })[]
}

/** Validates and resolves the select list, ON clause and primary key of a join. Throws InvalidRequestError. */
export function joinDefinition(statement: CreateViewStatement, scope: JoinScope): JoinDefinition {
  const conditions = joinKeys(statement.where, scope)
  const outputs = new Outputs(withoutJoinStar(statement, scope), scope)
  const refuse = (rule: string): never => {
    const advice = suggestedKey(conditions.keys, outputs.all, scope)
    throw new InvalidRequestError(`The PRIMARY KEY of materialized view '${statement.view.name}' ${rule}. ${advice}`)
  }
  const partitionKey = statement.primaryKey.partitionKey.map((name) => {
    const output = outputs.resolveKeyColumn(name)
    const key = conditions.keys.find(({ expressions }) =>
      expressions.some((node) => isSameExpression(node, output.expression)),
    )
    return { ...output, ...(key ?? refuse("must have the joined columns as its partition key")) }
  })
  if (new Set(partitionKey.map(({ expressions }) => expressions)).size < Math.max(partitionKey.length, 1))
    refuse("must have each joined column once in its partition key")
  const clustering = statement.primaryKey.clustering.map((name, index) => {
    const output = outputs.resolveKeyColumn(name)
    const [side = 0, other] = scope.sidesOf(output.expression)
    if (other !== undefined) refuse(`cannot have ${output.name}, which is computed from both tables`)
    return { ...output, side, descending: statement.clusteringOrder[index]?.descending }
  })
  const key = [...partitionKey, ...clustering]
  if (new Set(key.map(({ name }) => name)).size < key.length) refuse("has a column twice")
  if (partitionKey.some(({ expression }) => scope.sidesOf(expression).some((side) => scope.isOuter(side))))
    refuse("cannot be partitioned by the right table of a LEFT JOIN, whose columns may be null")
  const clustered = new Set(clustering.map(columnNameOf))
  if (!unjoinedKeyColumns(scope, partitionKey).every(({ fullName }) => clustered.has(fullName)))
    refuse(`must have the primary keys of ${scope.tables.length === 2 ? "both" : "all"} tables`)
  if (clustering.some(({ side }, index) => side < (clustering[index - 1]?.side ?? 0))) {
    refuse("must have the columns of the left table before those of the right one; swap the tables for the other order")
  }
  const ordered = statement.clusteringOrder.map(({ column }) => outputs.resolveKeyColumn(column).name)
  if (ordered.length > 0 && JSON.stringify(ordered) !== JSON.stringify(clustering.map(({ name }) => name))) {
    throw new InvalidRequestError("Clustering key columns must exactly match columns in CLUSTERING ORDER BY directive")
  }
  const where = joinWhere(statement, { ...conditions, keys: partitionKey }, scope)
  const definition = { outputs: outputs.all, where, partitionKey, clustering }
  checkUnmatchedKey(definition, scope)
  checkOuterClustering(definition, scope)
  return definition
}

/** In an unmatched row, the right side's clustering columns are null. An expression must agree with that. */
function checkUnmatchedKey({ clustering }: JoinDefinition, scope: JoinScope): void {
  for (const { side, expression } of clustering) {
    const inputs = [...new Set(columnsIn(expression))]
    if (!scope.isOuter(side) || inputs.some((name) => propagatesNull(expression, name))) continue
    throw new InvalidRequestError(
      `A materialized view cannot be grouped or ordered by ${qualifiedCql(expression)}, which can have a value when its LEFT JOIN finds no match: ` +
        `use ${inputs.join(", ")} instead, or an expression that is null in that case`,
    )
  }
}

/** A side stores no row with a null in its key. After LEFT JOIN, that row's partners would wrongly appear unmatched. */
function checkOuterClustering({ clustering, where }: JoinDefinition, scope: JoinScope): void {
  const nullable = clustering
    .flatMap(({ side, expression }) => (scope.isOuter(side) ? columnsIn(expression) : []))
    .find((name) => !where.excludesNull(scope.named(name)))
  if (nullable === undefined) return
  throw new InvalidRequestError(
    `A materialized view that is ordered by ${nullable} cannot match rows in which it is null: add AND ${nullable} IS NOT NULL to the ON of its LEFT JOIN`,
  )
}

function suggestedKey(keys: readonly JoinKey[], outputs: readonly Output[], scope: JoinScope): string {
  const names: string[] = []
  for (const { expressions } of keys) {
    const usable = expressions.filter((_, side) => !scope.isOuter(side))
    const plain = usable.find(({ kind }) => kind === "column")
    const selected = outputs.find(({ expression }) => usable.some((node) => isSameExpression(node, expression)))
    if (plain !== undefined) names.push(qualifiedCql(plain))
    else if (selected !== undefined) names.push(quoteIdentifier(selected.name))
    else return "Omit PRIMARY KEY to have it derived"
  }
  const clustering = unjoinedKeyColumns(scope, keys).map(({ fullName }) => fullName)
  return `Try: PRIMARY KEY (${[`(${names.join(", ")})`, ...clustering].join(", ")})`
}

/** The columns of the view: those in the select list, plus the key columns that the select list omits. */
class Outputs {
  readonly all: Output[] = []
  readonly #byName = new Map<string, Output>()
  /** The first output that selects each table column, keyed by the column's full name. */
  readonly #byColumn = new Map<string, Output>()
  readonly #view: string
  readonly #scope: JoinScope

  constructor({ selectors, view }: CreateViewStatement, scope: JoinScope) {
    this.#view = view.name
    this.#scope = scope
    for (const selector of selectors ?? []) this.#add(scope.outputOf(selector))
  }

  /**
   * Resolves a name in PRIMARY KEY, which refers to a column of the view or of one of the tables. A table column that
   * is not selected yet is added to the outputs.
   */
  resolveKeyColumn(written: string): Output {
    const own = this.#byName.get(written)
    if (own !== undefined) return own
    const column = this.#scope.find(written)
    return this.#byColumn.get(column.fullName) ?? this.#addColumn(column)
  }

  #addColumn({ column, fullName }: JoinColumn): Output {
    return this.#add({ name: column.name, expression: columnNode(fullName) })
  }

  #add(output: Output): Output {
    checkColumnName(output.name)
    if (this.#byName.has(output.name)) throw twoColumns(this.#view, output.name)
    this.#byName.set(output.name, output)
    if (!this.#byColumn.has(columnNameOf(output))) this.#byColumn.set(columnNameOf(output), output)
    this.all.push(output)
    return output
  }
}

/** Returns the full name of the table column that the output selects, or an empty string if the output is computed. */
function columnNameOf({ expression }: Output): string {
  return expression.kind === "column" ? expression.name : ""
}
