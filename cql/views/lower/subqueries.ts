// Replaces each subquery in an expression with an expression over the columns of joins (joins.ts).
import { InvalidRequestError } from "../../errors.ts"
import { SINGLE_VALUE } from "../../functions/single-value.ts"
import type { ComparisonOperator } from "../../language/ast-relations.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { TRUE_NODE, allOf, sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { asOperand, callNode, parseExpression } from "../../terms/expression-tree.ts"
import { type Output, nodesOf } from "../plan/operator.ts"
import type { Context } from "../query/context.ts"
import { correlationOf, isTotal, withCorrelatedWhere, withoutFrom } from "./decorrelate.ts"
import type { Joins } from "./joins.ts"
import { type Query, type Select, type Source, type Subquery, columnsOf, isAggregateCall } from "../query/query.ts"
import {
  isGrouped,
  isIn,
  isRanked,
  isReference,
  reference,
  referencesOf,
  replaceOwn,
  selectFrom,
} from "../query/query.ts"
import { branchesOf, integer } from "./set-operators.ts"

const COUNT: Selectable = { kind: "countRows" }
const NULL: Selectable = { kind: "null" }
const FALSE = parseExpression("false")
const ZERO = integer(0)
/** The aggregates that decide whether any value compares so with another one. */
const EXTREMES = { "<": ["min"], "<=": ["min"], ">": ["max"], ">=": ["max"], "!=": ["min", "max"] } as const

/** Methods throw InvalidRequestError. */
export class Subqueries {
  readonly #joins: Joins
  readonly #context: Context
  readonly #done = new Map<string, Selectable>()

  constructor(joins: Joins, context: Context) {
    this.#joins = joins
    this.#context = context
  }

  readonly value = (root: Selectable): Selectable =>
    replaceOwn(root, (node) => (node.kind === "subquery" ? this.#replaced(node as Subquery, false) : null))

  /** Like `value`, where null means the same as false. IN then needs no count of nulls. */
  readonly condition = (written: Selectable): Selectable => {
    const node = withoutParentheses(written)
    if (node.kind === "subquery") return this.#replaced(node as Subquery, true)
    if (node.kind !== "sql" || (node.operator !== "and" && node.operator !== "or")) return this.value(node)
    return { ...node, operands: node.operands.map((each) => asOperand(this.condition(each))) }
  }

  /** Equal subqueries become equal expressions, which GROUP BY relies on. */
  #replaced(node: Subquery, isCondition: boolean): Selectable {
    const text = this.#context.measure([node, isCondition])
    if (!this.#done.has(text)) this.#done.set(text, this.#joined(node, isCondition))
    return this.#done.get(text) as Selectable
  }

  #joined({ query, test }: Subquery, isCondition: boolean): Selectable {
    if (test === "exists") return this.#exists(query)
    const operand = test && withoutParentheses(this.value(test.operand))
    const operands = operand?.kind === "tuple" && columnsOf(query).length > 1 ? operand.elements : [operand ?? NULL]
    const { length } = columnsOf(query)
    if (length !== operands.length)
      throw new InvalidRequestError(
        test === undefined
          ? "subquery must return only one column"
          : `subquery has too ${length > operands.length ? "many" : "few"} columns`,
      )
    return test === undefined ? this.#scalar(query) : this.#any(operands, test.operator, query, isCondition)
  }

  #scalar(query: Query): Selectable {
    const [{ name, node }] = columnsOf(query) as [Output]
    const row = singleRowOf(query)
    if (row !== null && isAggregateCall(node) && (query as Select).having.length === 0)
      return this.#aggregate(query as Select, node)
    if (row !== null) return this.value(onlyIf(row.where, (row.columns[0] as Output).node))
    const limit = "ranking" in query ? query.ranking.limit : undefined
    // The first join of a SELECT without FROM has to supply its row.
    if (limit?.count === 1 && !limit.withTies && this.#joins.from.length > 0)
      return reference(this.#joins.single(query), name)
    const rows = this.#rowsOf(query)
    const value = (rows.columns[0] as Output).node
    const keyed = this.#joins.byKey(rows)
    if (keyed !== null) {
      const isColumn = isReference(value) && isIn(value, rows.from)
      return this.value(onlyIf(isColumn ? [] : [keyed.found], keyed.adapt(value)))
    }
    const isRepeated = this.#joins.aggregate(rows, sqlNode(">", [COUNT, integer(1)]))
    return callNode(SINGLE_VALUE, [this.#joins.aggregate(rows, callNode("min", [value])), isTrue(isRepeated)])
  }

  /** An outer row without inner rows finds no group, so its count is null until it is replaced. */
  #aggregate(rows: Select, call: Selectable): Selectable {
    const name = call.kind === "function" ? call.name.name : "count"
    if (name.endsWith("count")) return callNode("coalesce", [this.#joins.aggregate(rows, call), ZERO])
    return this.#joins.aggregate(rows, call)
  }

  #exists(query: Query): Selectable {
    if ("branches" in query) return anyOf(query.branches.map((branch) => this.#exists(branch)))
    const row = singleRowOf(query)
    if (row !== null) return row.where.length === 0 ? TRUE_NODE : isTrue(this.value(allOf(row.where)))
    const { limit } = query.ranking
    const isLimitMoot = limit !== undefined && limit.count > 0 && limit.offset === 0
    const { limit: _, ...unlimited } = query.ranking
    const rows = this.#rowsOf(withoutDistinct(isLimitMoot ? { ...query, ranking: unlimited } : query))
    const keyed = this.#joins.byKey(rows)
    if (keyed !== null) return keyed.found
    const { from, where } = rows
    const isOuter = (node: Selectable): boolean => referencesOf(node).some((each) => !isIn(each, from))
    const [last, other] = where.filter((node) => isOuter(node) && correlationOf(node, from)?.operator !== "=")
    const compared = last === undefined || other !== undefined ? null : correlationOf(last, from)
    // The stored result is a boolean rather than a count, so that it changes as seldom as possible.
    if (compared === null || compared.operator === "=")
      return isTrue(this.#joins.aggregate(rows, sqlNode(">", [COUNT, ZERO])))
    const { inner, operator, outer } = compared
    const rest = { ...rows, where: where.filter((node) => node !== last) }
    const extremes = EXTREMES[operator].map((name) => this.#joins.aggregate(rest, callNode(name, [inner])))
    return isTrue(anyOf(extremes.map((extreme) => compare(extreme, operator, outer))))
  }

  /** True if the comparison is true for some row, and otherwise null if it is null for some row. */
  #any(operands: readonly Selectable[], operator: ComparisonOperator, query: Query, isCondition: boolean): Selectable {
    if (operands.length > 1 && operator !== "=")
      throw new InvalidRequestError(
        "Materialized views can compare several values with a subquery only by IN or NOT IN",
      )
    const comparisons = ({ columns }: Select): Selectable[] =>
      columns.map(({ node }, at) => compare(operands[at] as Selectable, operator, node))
    const row = singleRowOf(query)
    if (row !== null) {
      const value = allOf(comparisons(row))
      return this.value(row.where.length === 0 ? value : sqlNode("case", [allOf(row.where), value, FALSE]))
    }
    const rows = this.#rowsOf("branches" in query ? query : withoutDistinct(query))
    const matching = (conditions: readonly Selectable[]): Selectable =>
      this.#exists({ ...rows, where: [...rows.where, ...conditions] })
    const found = matching(comparisons(rows))
    const values = nodesOf(rows.columns).filter((node) => !isNeverNull(node, rows.from))
    const nullable = operands.filter((node) => !isNeverNull(node, this.#joins.from))
    if (isCondition || values.length + nullable.length === 0) return found
    const ofRows = (node: Selectable): Selectable => isTrue(this.#joins.aggregate(rows, sqlNode(">", [COUNT, node])))
    const unknown =
      operands.length > 1
        ? [matching(comparisons(rows).map((node) => sqlNode("isFalse", [asOperand(node)], true)))]
        : [
            ...values.map((node) => ofRows(callNode("count", [node]))),
            ...nullable.map((node) => allOf([sqlNode("isNull", [asOperand(node)]), ofRows(ZERO)])),
          ]
    return sqlNode("case", [found, TRUE_NODE, anyOf(unknown), NULL, FALSE])
  }

  /** Returns an equivalent SELECT that neither groups nor ranks, so that conditions and aggregates can be added. */
  #rowsOf(query: Query): Select {
    const isPlain = "from" in query && !isGrouped(query) && !isRanked(query)
    return isPlain
      ? withCorrelatedWhere({ ...query, ranking: {} })
      : selectFrom(this.#context.name("rows"), named(query))
  }
}

/** Returns a SELECT without FROM that has the same result, if the query is one, or a total. */
export function singleRowOf(query: Query): Select | null {
  if ("branches" in query || (query.from.length > 0 && !isTotal(query))) return null
  const { limit, qualify } = query.ranking
  if (limit !== undefined && (limit.count < 1 || limit.offset > 0)) return null
  const select = { ...query, ranking: {} }
  if (qualify !== undefined || isRanked(select)) return null
  return isTotal(query) ? withoutFrom(select) : select
}

export function onlyIf(conditions: readonly Selectable[], value: Selectable): Selectable {
  return conditions.length === 0 ? value : sqlNode("case", [allOf(conditions), value])
}

/** Duplicates do not affect EXISTS or ANY. */
function withoutDistinct(select: Select): Select {
  const isDistinct = !isRanked(select) && !isGrouped({ ...select, groupBy: [], ranking: {} })
  return isDistinct ? { ...select, groupBy: [], ranking: {} } : select
}

/** The columns of a subquery in an expression need no different names, but those of a subquery in FROM do. */
function named(query: Query): Query {
  const branches = branchesOf(query).map((branch) => ({
    ...branch,
    columns: branch.columns.map(({ node }, at) => ({ name: `column$${at}`, node })),
  }))
  return "branches" in query ? { branches } : (branches[0] as Select)
}

function isNeverNull(node: Selectable, from: readonly Source[]): boolean {
  if (!isReference(node)) return node.kind === "constant"
  const source = from.find((each) => isIn(node, [each]))
  return source?.isOuter === false && "table" in source.rows && source.rows.key?.includes(node.field) === true
}

function compare(left: Selectable, operator: ComparisonOperator, right: Selectable): Selectable {
  return sqlNode(operator, [asOperand(left), asOperand(right)])
}

function isTrue(node: Selectable): Selectable {
  return sqlNode("isTrue", [asOperand(node)])
}

function anyOf(conditions: readonly Selectable[]): Selectable {
  return conditions.length === 1 ? (conditions[0] as Selectable) : sqlNode("or", conditions.map(asOperand))
}
