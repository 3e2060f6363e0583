// Aggregates one table of a join, the FACTS, before it is joined (eager aggregation). The join then has one row for each
// group of facts, so changing a row of another table costs the same however many facts refer to it.
//
// The facts are grouped by their join keys and their terms of GROUP BY. A null in either excludes a fact from the whole
// query too. Each aggregate becomes a partial one over the facts and a final one over the joined rows, whose result has
// exactly the same type and bytes. If any part of the query needs single facts, it is left as it is.
import { keyFormOf } from "../../../data/types/key-form.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { allOf, conjunctsOf, isComparison, sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { isListCall } from "../../language/parse-aggregate-calls.ts"
import { checkedType } from "../../expressions/computation.ts"
import { isNativeAggregate } from "../../select/run/select-having.ts"
import {
  asOperand,
  callNode,
  columnNode,
  columnsIn,
  expressionCql,
  parseExpression,
  replaceNodes,
} from "../../terms/expression-tree.ts"
import { coversKey, equalities, isAmong } from "../bind/join-keys.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import { Join, fullNameOf, innerConditions } from "../plan/join.ts"
import { propagatesNull, rejectsNull } from "../plan/null-inputs.ts"
import { isNullableKey } from "../plan/nullable-keys.ts"
import { type Output, nodesOf, replacedOutputs } from "../plan/operator.ts"
import { Scan } from "../plan/scan.ts"
import { takeName } from "../plan/selection.ts"
import { sourceOf, whereOf } from "./merge.ts"
import { canFailForSomeRows } from "../../expressions/fallible-expressions.ts"
import { withSpanOf } from "../../language/source-spans.ts"

type Call = Extract<Selectable, { kind: "function" | "countRows" }>
/** Stores an aggregate, and returns the Scan of its result. Throws InvalidRequestError. */
type Store = (facts: Aggregate) => Scan

const COUNT_ROWS: Call = { kind: "countRows" }
const EXACT_TYPES = ["tinyint", "smallint", "int", "bigint", "varint", "decimal"]
const EXTREMES = ["min", "max", "min_by", "max_by", "bool_and", "bool_or", "every"]

/** Returns `aggregate` itself if no table can be aggregated first. REQUIRES: its source is a Join. */
export function aggregatedFirst(aggregate: Aggregate, store: Store): Aggregate {
  for (const side of sourceOf(aggregate).inputs.keys()) {
    try {
      return new Facts(aggregate, side).aggregated(store)
    } catch (error) {
      // A mistake in the query is reported when the unchanged query is emitted.
      if (!(error instanceof InvalidRequestError)) throw error
    }
  }
  return aggregate
}

/** Methods throw InvalidRequestError if this table cannot be aggregated first. */
class Facts {
  readonly #aggregate: Aggregate
  readonly #join: Join
  readonly #side: number
  readonly #joinKeys: readonly Selectable[]
  /** The columns of the hidden view, by the text of their expressions. */
  readonly #columns = new Map<string, Output>()
  readonly #taken: Set<string>

  constructor(aggregate: Aggregate, side: number) {
    const join = sourceOf(aggregate) as Join
    this.#aggregate = aggregate
    this.#join = join
    this.#side = side
    this.#taken = new Set(join.tables[side]?.columnByName.keys())
    // The ON of another table's LEFT JOIN excludes no facts, unless its only equality becomes the partition key.
    const pairs = [...join.on, whereOf(aggregate)].flatMap((conjuncts, at) => {
      const found = equalities(conjuncts, join)
      return join.isOuter(at) && at !== side && found.length > 1 ? [] : found
    })
    this.#joinKeys = (pairs.length > 0 ? pairs.flat() : comparedColumns(join, aggregate)).filter((node) =>
      this.#isOwn(node),
    )
  }

  aggregated(store: Store): Aggregate {
    const [aggregate, join, side] = [this.#aggregate, this.#join, this.#side]
    const terms = nodesOf(aggregate.keys).filter((node) => this.#isOwn(node))
    const keys = [...this.#joinKeys, ...terms]
    onlyIf(this.#joinKeys.length > 0 && !coversKey(keys, side, join))
    // Groups are compared by value, but a join may compare bytes.
    onlyIf(this.#joinKeys.every((node) => keyFormOf(checkedType(node, join.table, [])) === null))
    // After LEFT JOIN, a stored expression is null in unmatched rows, and further keys would be null too.
    if (join.isOuter(side)) {
      const own = equalities(join.on[side] ?? [], join).flat()
      onlyIf(keys.every((node) => isAmong(node, own) && isStrict(node)))
    }
    for (const key of keys) this.#column(key)
    const groupBy = [...this.#columns.values()].map(({ name }) => name)
    const filters: Selectable[] = []
    const on = [...join.on, whereOf(aggregate)].map((conjuncts, at) =>
      conjuncts.flatMap((node) => {
        const isFilter = this.#isOwn(node) && (join.isOuter(side) ? at === side : !join.isOuter(at))
        if (isFilter) filters.push(join.unqualify(node))
        return isFilter ? [] : this.#overKeys(node)
      }),
    )
    const where = on.pop() as Selectable[]
    const final = aggregate.over(aggregate.inputs, (node) =>
      terms.includes(node) ? this.#column(node) : this.#overKeys(node),
    )
    const table = new Scan((join.inputs[side] as Scan).table)
    const outputs = replacedOutputs([...this.#columns.values()], (node) => join.unqualify(node))
    const facts = store(new Aggregate(Filter.of(table, filters), outputs, groupBy, []))
    const sides = join.sides.map(({ alias, isOuter }, at) => ({ alias, isOuter, on: on[at] as Selectable[] }))
    return final.over([Filter.of(new Join(join.inputs.with(side, facts), sides), where)], (node) => node)
  }

  /** Rewrites an expression that may read the facts only through their join keys and through aggregates. */
  #overKeys(expression: Selectable): Selectable {
    return replaceNodes(expression, (node) => {
      if (isNativeAggregate(node)) return this.#final(node as Call)
      if (isAmong(node, this.#joinKeys) || (isNullableKey(node) && this.#columns.has(expressionCql(node))))
        return this.#column(node)
      onlyIf(node.kind !== "column" || !this.#isOwn(node))
      return null
    })
  }

  #final(call: Call): Selectable {
    const [name, args] = call.kind === "function" ? [call.name.name, call.arguments] : ["count", []]
    onlyIf(call.kind === "countRows" || (call.orderBy === undefined && !isListCall(call)))
    const conditions = call.filter === undefined ? [] : conjunctsOf(call.filter)
    for (const node of [...args, ...conditions]) checkedType(node, this.#join.table, [])
    onlyIf(call.kind === "countRows" || args.length === (name.endsWith("_by") ? 2 : 1))
    const isOwn = args.every((node) => this.#isOwn(node))
    const overKeys = (nodes: readonly Selectable[]): Selectable[] => nodes.map((node) => this.#overKeys(node))
    // These do not depend on how often a row occurs.
    if (call.kind === "function" && (call.isDistinct === true || (EXTREMES.includes(name) && !isOwn)))
      return withSpanOf(call, filtered({ ...call, arguments: overKeys(args) }, overKeys(conditions)))
    const before = conditions.filter((node) => this.#isOwn(node))
    const after = overKeys(conditions.filter((node) => !before.includes(node)))
    const partial = (named: string, inputs: readonly Selectable[]): Selectable => this.#partial(named, inputs, before)
    const final = (named: string, inputs: Selectable[], more: Selectable[] = []): Selectable =>
      filtered(callNode(named, inputs), [...after, ...more])
    // Each level of sums widens the type, and a sum of nothing is null.
    if (name === "count") {
      const total = isOwn
        ? final("sum", [partial(name, args)])
        : final("sum", [partial(name, [])], [sqlNode("isNull", overKeys(args), true)])
      return callNode("coalesce", [asBigint(total), parseExpression("(bigint) 0")])
    }
    if (name.endsWith("_by")) return final(name, [partial(name, args), partial(name.slice(0, 3), args.slice(1))])
    const value = withoutParentheses(args[0] as Selectable)
    const type = typeName(checkedType(value, this.#join.table, []))
    const isExactSum = name === "sum" && EXACT_TYPES.includes(type)
    if (isOwn && EXTREMES.includes(name)) return final(name, [partial(name, args)])
    if (isOwn)
      return final(`${name}$merge`, [
        partial(`${name}$state`, args),
        parseExpression(`(${type}) ${type === "duration" ? "0s" : 0}`),
      ])
    // sum(fact * other) is the sum of sum(fact) * other, if both use the product's type.
    const factors = value.kind === "arithmetic" && value.operator === "*" ? [value.left, value.right] : []
    const own = factors.find((node) => this.#isOwn(node))
    const other = own === undefined ? value : (factors.find((node) => node !== own) as Selectable)
    onlyIf(isExactSum && columnsIn(other).length > 0)
    const one = parseExpression(`(${type}) 1`)
    const fact = own === undefined ? one : times(own, one)
    const hasValues = sqlNode(">", [partial("count", [fact]), parseExpression("0")])
    const total = final(name, [times(times(partial(name, [fact]), one), this.#overKeys(other))], [hasValues])
    return ["tinyint", "smallint", "int"].includes(type) ? asBigint(total) : total
  }

  #partial(name: string, args: readonly Selectable[], conditions: readonly Selectable[]): Selectable {
    const column = this.#column(filtered(args.length === 0 ? COUNT_ROWS : callNode(name, args), conditions))
    const skipsNulls =
      args.slice(-1).some(isStrict) ||
      conditions.some((node) => columnsIn(node).some((each) => rejectsNull(node, each)))
    if (!this.#join.isOuter(this.#side) || skipsNulls) return column
    // An unmatched row has no partial aggregates, and counts as one row.
    onlyIf(args.length === 0 && conditions.length === 0)
    return callNode("coalesce", [column, parseExpression("(bigint) 1")])
  }

  /** Selects an expression in the hidden view, and returns the column that has it. */
  #column(expression: Selectable): Selectable {
    const node = withoutParentheses(expression)
    const text = expressionCql(node)
    const name =
      this.#columns.get(text)?.name ??
      (node.kind === "column"
        ? this.#join.named(node.name).column.name
        : takeName(`part${this.#columns.size}`, "of", this.#taken))
    this.#columns.set(text, { name, node })
    return columnNode(fullNameOf(this.#join.aliases[this.#side] as string, name))
  }

  #isOwn(node: Selectable): boolean {
    const sides = this.#join.sidesOf(node)
    return sides.length === 1 && sides[0] === this.#side
  }
}

/** Without an equality, the facts are grouped by what is compared. A moving average then meets each value only once. */
function comparedColumns(join: Join, aggregate: Aggregate): Selectable[] {
  const where = whereOf(aggregate)
  if (equalities(join.expressions, join).length > 0 || join.hasMasks) return []
  // The comparison may be what excludes the facts for which an expression fails.
  if ([...aggregate.expressions, ...where, ...join.expressions].some((node) => canFailForSomeRows(node, join.table)))
    return []
  return innerConditions(join, where)
    .filter((node) => node.kind === "sql" && isComparison(node.operator) && join.sidesOf(node).length > 1)
    .flatMap((node) => columnsIn(node).filter((name) => join.named(name).side === 0 && rejectsNull(node, name)))
    .map(columnNode)
}

function onlyIf(condition: boolean): void {
  if (!condition) throw new InvalidRequestError("The table cannot be aggregated before the join")
}

/** Whether the expression is null if all its columns are. */
function isStrict(node: Selectable): boolean {
  return columnsIn(node).some((name) => propagatesNull(node, name))
}

function filtered(call: Call, conditions: readonly Selectable[]): Selectable {
  return conditions.length === 0 ? call : { ...call, filter: allOf(conditions) }
}

function asBigint(operand: Selectable): Selectable {
  return { kind: "cast", operand, type: { kind: "native", name: "bigint" } }
}

function times(left: Selectable, right: Selectable): Selectable {
  return { kind: "arithmetic", operator: "*", left: asOperand(left), right: asOperand(right) }
}
