// Validates the definition of a view with JOIN, and resolves its selected columns, its join columns, and the side that
// provides each key column.
//
// The view's partition key must be the join columns. Its clustering has columns of the left table first, then columns
// of the right table. As a result, matching rows of both sides are on the same replicas, and a nested loop over them
// produces the joined rows in the view's order.
import type { JoinSide } from "../../data/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { CreateViewStatement, JoinClause } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { checkColumnName } from "./columns.ts"
import { columnNode, columnsIn, selectorName } from "../select/expression-tree.ts"
import type { BySide, JoinColumn, JoinScope } from "./join-scope.ts"
import { twoColumns } from "./view-selection.ts"
import { type JoinWhere, joinWhere } from "./join-where.ts"

/** A column of the view. Its expression refers to columns by their full names, such as `o.id`. */
export interface Output {
  readonly name: string
  readonly expression: Selectable
}

export interface JoinDefinition {
  readonly outputs: readonly Output[]
  readonly where: JoinWhere
  readonly partitionKey: readonly (Output & BySide<JoinColumn>)[]
  /** The clustering columns. If `descending` is undefined, the column keeps the order that it has in its table. */
  readonly clustering: readonly (Output & { readonly side: JoinSide; readonly descending: boolean | undefined })[]
}

/** Validates and resolves the select list, ON clause and primary key of a join. Throws InvalidRequestError. */
export function joinDefinition(statement: CreateViewStatement, join: JoinClause, scope: JoinScope): JoinDefinition {
  const pairs = joinedPairs(join, scope)
  const pairOf = new Map(
    pairs.flatMap(
      (pair) =>
        [
          [pair.left.fullName, pair],
          [pair.right.fullName, pair],
        ] as const,
    ),
  )
  const unjoinedKey = scope.columns.filter(({ column, fullName }) => column.position >= 0 && !pairOf.has(fullName))
  const unmatched = unjoinedKey.filter(({ side }) => side === "right")
  if (join.isOuter && unmatched.length > 0) {
    throw new InvalidRequestError(
      `LEFT JOIN needs the whole primary key of its right table in ON (missing ${namesOf(unmatched)}): add it, or use JOIN`,
    )
  }
  const refuse = (rule: string): never => {
    const key = [`(${namesOf(pairs.map(({ left }) => left))})`, ...unjoinedKey.map(({ fullName }) => fullName)].join(
      ", ",
    )
    throw new InvalidRequestError(
      `The PRIMARY KEY of materialized view '${statement.view.name}' ${rule}. Try: PRIMARY KEY (${key})`,
    )
  }
  const outputs = new Outputs(statement, scope, pairs)
  const partitionKey = statement.primaryKey.partitionKey.map((name) => {
    const output = outputs.resolveKeyColumn(name)
    const pair = pairOf.get(columnNameOf(output))
    return { ...output, ...(pair ?? refuse("must have the joined columns as its partition key")) }
  })
  if (partitionKey.length !== pairs.length || new Set(partitionKey.map(({ left }) => left)).size !== pairs.length) {
    refuse("must have each joined column once in its partition key")
  }
  const sidesOf = ({ expression }: Output): JoinSide[] => [
    ...new Set(columnsIn(expression).map((name) => scope.named(name).side)),
  ]
  const clustering = statement.primaryKey.clustering.map((name, index) => {
    const output = outputs.resolveKeyColumn(name)
    const [side = "left", other] = sidesOf(output)
    if (other !== undefined) refuse(`cannot have ${output.name}, which is computed from both tables`)
    return { ...output, side, descending: statement.clusteringOrder[index]?.descending }
  })
  const key = [...partitionKey, ...clustering]
  if (new Set(key.map(({ name }) => name)).size < key.length) refuse("has a column twice")
  if (join.isOuter && key.flatMap(sidesOf).includes("right"))
    refuse("cannot have columns of the right table of a LEFT JOIN, which may be null")
  const clustered = new Set(clustering.map(columnNameOf))
  if (!unjoinedKey.every(({ fullName }) => clustered.has(fullName))) refuse("must have the primary keys of both tables")
  if (clustering.some(({ side }, index) => side === "left" && clustering[index - 1]?.side === "right")) {
    refuse("must have the columns of the left table before those of the right one; swap the tables for the other order")
  }
  const ordered = statement.clusteringOrder.map(({ column }) => outputs.resolveKeyColumn(column).name)
  if (ordered.length > 0 && JSON.stringify(ordered) !== JSON.stringify(clustering.map(({ name }) => name))) {
    throw new InvalidRequestError("Clustering key columns must exactly match columns in CLUSTERING ORDER BY directive")
  }
  return { outputs: outputs.all, where: joinWhere(statement, join, scope), partitionKey, clustering }
}

function joinedPairs({ on }: JoinClause, scope: JoinScope): BySide<JoinColumn>[] {
  const seen = new Set<JoinColumn>()
  return on.map((names) => {
    const [a, b] = [scope.find(names[0]), scope.find(names[1])]
    const got = `(got ${a.fullName} = ${b.fullName})`
    if (a.side === b.side)
      throw new InvalidRequestError(`ON must compare a column of one table with a column of the other ${got}`)
    const [first, second] = [typeName(a.column.type), typeName(b.column.type)]
    if (first !== second)
      throw new InvalidRequestError(`Joined columns must be of the same type, not ${first} and ${second} ${got}`)
    if (seen.has(a) || seen.has(b)) throw new InvalidRequestError(`A column can be joined only once ${got}`)
    seen.add(a).add(b)
    return a.side === "left" ? { left: a, right: b } : { left: b, right: a }
  })
}

/** The columns of the view: those in the select list, plus the key columns that the select list omits. */
class Outputs {
  readonly all: Output[] = []
  readonly #byName = new Map<string, Output>()
  /** The first output that selects each table column, keyed by the column's full name. */
  readonly #byColumn = new Map<string, Output>()
  readonly #view: string
  readonly #scope: JoinScope

  constructor({ selectors, view }: CreateViewStatement, scope: JoinScope, pairs: readonly BySide<JoinColumn>[]) {
    this.#view = view.name
    this.#scope = scope
    const repeated = new Set(pairs.map(({ right }) => right))
    if (selectors === null) for (const column of scope.columns) if (!repeated.has(column)) this.#addColumn(column)
    for (const selector of selectors ?? []) {
      const expression = scope.qualify(selector.selectable)
      this.#add({ name: selectorName({ ...selector, selectable: scope.unqualify(expression) }), expression })
    }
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

function namesOf(columns: readonly JoinColumn[]): string {
  return columns.map(({ fullName }) => fullName).join(", ")
}
