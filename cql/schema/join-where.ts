// Divides the WHERE clause of a join. A condition that one side can store as a filter (view-predicates.ts) goes to that
// side. The others form the join's read condition, which is applied to the joined rows, so a side never has its own.
import { isMultiCell } from "../../data/cql-type.ts"
import { InvalidRequestError } from "../errors.ts"
import type { Relation } from "../language/ast-relations.ts"
import type { CreateViewStatement, JoinClause } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { allOf, conditionOf } from "../language/conditions.ts"
import { columnsIn, expressionCql } from "../select/expression-tree.ts"
import { type BySide, type JoinColumn, type JoinScope, qualifiedCql } from "./join-scope.ts"
import { rejectsNull } from "./null-inputs.ts"
import { isPredicate } from "./sql-features.ts"
import { asConjunct } from "./view-predicates.ts"
import { checkedRelation } from "./view-where.ts"
import type { ViewRelation } from "./where-text.ts"

export interface JoinWhere {
  readonly text: string
  /** The conditions of each side, over the columns of its table. */
  readonly sides: BySide<readonly Relation[]>
  /** It refers to columns by their full names. */
  readonly readCondition: Selectable | null
}

/** Throws InvalidRequestError. */
export function joinWhere(statement: CreateViewStatement, { isOuter }: JoinClause, scope: JoinScope): JoinWhere {
  const sides: BySide<Relation[]> = { left: [], right: [] }
  const predicates: Selectable[] = []
  const restricted = new Set<JoinColumn>()
  const texts = statement.where.map((given) => {
    if (isPredicate(given) || comparesElements(given, scope)) {
      const predicate = asConjunct(scope.qualify(conditionOf(given)))
      predicates.push(predicate)
      return qualifiedCql(predicate)
    }
    const relation = checkedRelation(statement, given)
    const found = scope.find(relation.column)
    if (isOuter && found.side === "right") {
      throw new InvalidRequestError(
        `A condition on ${found.fullName} would filter out the unmatched rows that LEFT JOIN keeps: use JOIN`,
      )
    }
    restricted.add(found)
    sides[found.side].push({ ...relation, column: found.column.name })
    return relationCql(relation, found)
  })
  const deferred: Selectable[] = []
  for (const predicate of predicates) {
    const inputs = columnsIn(predicate).map((name) => scope.named(name))
    const side = isOuter ? "left" : (inputs[0]?.side ?? "left")
    const isPresent = (input: JoinColumn): boolean =>
      input.column.position >= 0 || restricted.has(input) || rejectsNull(predicate, input.fullName)
    if (inputs.every((input) => input.side === side && isPresent(input) && !isMultiCell(input.column.type)))
      sides[side].push({ kind: "predicate", expression: scope.unqualify(predicate) })
    else deferred.push(predicate)
  }
  return { text: texts.join(" AND "), sides, readCondition: deferred.length === 0 ? null : allOf(deferred) }
}

function comparesElements(relation: Relation, scope: JoinScope): boolean {
  return (
    (relation.kind === "comparison" || relation.kind === "in") && isMultiCell(scope.find(relation.column).column.type)
  )
}

function relationCql(relation: ViewRelation, { fullName }: JoinColumn): string {
  if (relation.kind === "isNotNull") return `${fullName} IS NOT NULL`
  if (relation.kind === "comparison") return `${fullName} ${relation.operator} ${expressionCql(relation.value)}`
  const { values } = relation
  return `${fullName} IN ${expressionCql(values.kind === "marker" ? values.marker : { kind: "tuple", elements: values.values })}`
}
