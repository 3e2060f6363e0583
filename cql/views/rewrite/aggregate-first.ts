// Aggregates one table of a join, the FACTS, before it is joined (eager aggregation). The join then has one row for each
// group of facts, so changing a row of another table costs the same however many facts refer to it.
//
// The facts are grouped by their join keys and their terms of GROUP BY. A null in either excludes a fact from the whole
// query too. Each aggregate becomes a partial one over the facts and a final one over the joined rows, whose result has
// exactly the same type and bytes. If any part of the query needs single facts, it is left as it is.
import { keyFormOf } from "../../../data/types/key-form.ts"
import { quoteIdentifier, typeName } from "../../../data/types/type-name.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { ViewQuery } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { allOf, conjunctsOf, relationsOf, sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { checkedType } from "../../select/computation.ts"
import {
  columnNode,
  columnsIn,
  expressionCql,
  parseExpression,
  replaceColumns,
  replaceNodes,
  selectorOf,
} from "../../terms/expression-tree.ts"
import { isNativeAggregate } from "../../select/select-having.ts"
import { takeName } from "../place/derived-key.ts"
import type { JoinScope } from "../join-scope.ts"
import { propagatesNull, rejectsNull } from "../plan/null-inputs.ts"
import { type ResolvedJoin, type Stages, callNode, coversKey, equalities, isAmong } from "../resolved-join.ts"
import { joinSteps } from "../split-join.ts"
import { asOperand } from "../emit/source.ts"

type Aggregate = Extract<Selectable, { kind: "function" | "countRows" }>

const COUNT_ROWS: Aggregate = { kind: "countRows" }
const EXACT_TYPES = ["tinyint", "smallint", "int", "bigint", "varint", "decimal"]
const EXTREMES = ["min", "max", "min_by", "max_by"]

export function withPartialAggregates(join: ResolvedJoin, stages: Stages): ResolvedJoin {
  for (const side of join.isGrouped ? join.scope.tables.keys() : []) {
    try {
      return new Facts(join, side).aggregated(stages)
    } catch (error) {
      // A mistake in the query is reported when the unchanged query is built.
      if (!(error instanceof InvalidRequestError)) throw error
    }
  }
  return join
}

/** Methods throw InvalidRequestError if this table cannot be aggregated first. */
class Facts {
  readonly #join: ResolvedJoin
  readonly #scope: JoinScope
  readonly #side: number
  readonly #joinKeys: readonly Selectable[]
  /** The columns of the hidden view, by the text of their expressions. */
  readonly #columns = new Map<string, { name: string; node: Selectable }>()
  readonly #taken: Set<string>

  constructor(join: ResolvedJoin, side: number) {
    const { scope, where } = join
    this.#join = join
    this.#scope = scope
    this.#side = side
    this.#taken = new Set(scope.tables[side]?.columnByName.keys())
    // The ON of another table's LEFT JOIN excludes no facts, unless its only equality becomes the partition key.
    const pairs = [...scope.on, where].flatMap((conjuncts, at) => {
      const found = equalities(conjuncts, scope)
      return scope.isOuter(at) && at !== side && found.length > 1 ? [] : found
    })
    this.#joinKeys = pairs.flat().filter((node) => this.#isOwn(node))
  }

  aggregated(stages: Stages): ResolvedJoin {
    const [join, scope, side] = [this.#join, this.#scope, this.#side]
    const terms = join.groupBy.map((name) => join.columns.get(name) as Selectable).filter((node) => this.#isOwn(node))
    const keys = [...this.#joinKeys, ...terms]
    onlyIf(this.#joinKeys.length > 0 && !coversKey(keys, side, scope))
    // Groups are compared by value, but a join may compare bytes.
    onlyIf(this.#joinKeys.every((node) => keyFormOf(checkedType(node, scope.both, [])) === null))
    // After LEFT JOIN, a stored expression is null in unmatched rows, and further keys would be null too.
    if (scope.isOuter(side)) {
      const own = equalities(scope.on[side] ?? [], scope).flat()
      onlyIf(keys.every((node) => isAmong(node, own) && isStrict(node)))
    }
    for (const key of keys) this.#column(key)
    const groupBy = [...this.#columns.values()].map(({ name }) => columnNode(name))
    const filters: Selectable[] = []
    const on = [...scope.on, join.where].map((conjuncts, at) =>
      conjuncts.flatMap((node) => {
        const isFilter = this.#isOwn(node) && (scope.isOuter(side) ? at === side : !scope.isOuter(at))
        if (isFilter) filters.push(scope.unqualify(node))
        return isFilter ? [] : this.#overKeys(node)
      }),
    )
    const where = on.pop() as Selectable[]
    const final = (node: Selectable): Selectable => (terms.includes(node) ? this.#column(node) : this.#overKeys(node))
    const columns = new Map([...join.columns].map(([name, node]) => [name, final(node)]))
    const having = join.having.map(final)
    const facts: ViewQuery = {
      selectors: [...this.#columns.values()].map(({ name, node }) => selectorOf(scope.unqualify(node), name)),
      baseTable: { keyspace: null, name: scope.tables[side]?.name as string },
      alias: takeName("facts", "of", this.#taken),
      where: filters.flatMap(relationsOf),
      groupBy,
    }
    const table = stages.store(facts)
    const written = on.map((conjuncts) => conjuncts.map((node) => replaceColumns(node, parseExpression)))
    const steps = joinSteps(scope, written).map((step, at) => (at + 1 === side ? { ...step, table } : step))
    const baseTable = side === 0 ? table : { keyspace: null, name: scope.both.name }
    const joined = { ...facts, baseTable, join: { leftAlias: scope.aliases[0] as string, steps } }
    return { ...join, scope: stages.scopeOf(joined), columns, where, having }
  }

  /** Rewrites an expression that may read the facts only through their join keys and through aggregates. */
  #overKeys(expression: Selectable): Selectable {
    return replaceNodes(expression, (node) => {
      if (isNativeAggregate(node)) return this.#final(node as Aggregate)
      if (isAmong(node, this.#joinKeys)) return this.#column(node)
      onlyIf(node.kind !== "column" || !this.#isOwn(node))
      return null
    })
  }

  #final(call: Aggregate): Selectable {
    const [name, args] = call.kind === "function" ? [call.name.name, call.arguments] : ["count", []]
    const conditions = call.filter === undefined ? [] : conjunctsOf(call.filter)
    for (const node of [...args, ...conditions]) checkedType(node, this.#scope.both, [])
    onlyIf(call.kind === "countRows" || args.length === (name.endsWith("_by") ? 2 : 1))
    const isOwn = args.every((node) => this.#isOwn(node))
    const overKeys = (nodes: readonly Selectable[]): Selectable[] => nodes.map((node) => this.#overKeys(node))
    // These do not depend on how often a row occurs.
    if (call.kind === "function" && (call.isDistinct === true || (EXTREMES.includes(name) && !isOwn)))
      return filtered({ ...call, arguments: overKeys(args) }, overKeys(conditions))
    const before = conditions.filter((node) => this.#isOwn(node))
    const after = overKeys(conditions.filter((node) => !before.includes(node)))
    const partial = (named: string, inputs: readonly Selectable[]): Selectable => this.#partial(named, inputs, before)
    const final = (named: string, inputs: Selectable[], more: Selectable[] = []): Selectable =>
      filtered(callNode(named, inputs), [...after, ...more])
    if (name === "count")
      return isOwn
        ? final("sum", [partial(name, args)])
        : final("sum", [partial(name, [])], [sqlNode("isNull", overKeys(args), true)])
    if (name.endsWith("_by")) return final(name, [partial(name, args), partial(name.slice(0, 3), args.slice(1))])
    const value = withoutParentheses(args[0] as Selectable)
    const type = typeName(checkedType(value, this.#scope.both, []))
    const isExactSum = name === "sum" && EXACT_TYPES.includes(type)
    if (isOwn && (isExactSum || EXTREMES.includes(name))) return final(name, [partial(name, args)])
    if (isOwn) return final(`${name}$merge`, [partial(`${name}$state`, args), parseExpression(`(${type}) 0`)])
    // sum(fact * other) is the sum of sum(fact) * other, also where integers wrap, if both use the product's type.
    const factors = value.kind === "arithmetic" && value.operator === "*" ? [value.left, value.right] : []
    const own = factors.find((node) => this.#isOwn(node))
    const other = own === undefined ? value : (factors.find((node) => node !== own) as Selectable)
    onlyIf(isExactSum && columnsIn(other).length > 0)
    // A sum of decimals has no negative scale. Moving the point keeps that from adding zeros to the product.
    const [down, up] = (type === "decimal" ? ["1e-100", "1e100"] : ["1", "1"]).map((text) =>
      parseExpression(`(${type}) ${text}`),
    ) as [Selectable, Selectable]
    const fact = own === undefined ? down : times(own, down)
    const hasValues = sqlNode(">", [partial("count", [fact]), parseExpression("0")])
    return final(name, [times(times(partial(name, [fact]), up), this.#overKeys(other))], [hasValues])
  }

  #partial(name: string, args: readonly Selectable[], conditions: readonly Selectable[]): Selectable {
    const column = this.#column(filtered(args.length === 0 ? COUNT_ROWS : callNode(name, args), conditions))
    const skipsNulls =
      args.slice(-1).some(isStrict) ||
      conditions.some((node) => columnsIn(node).some((each) => rejectsNull(node, each)))
    if (!this.#scope.isOuter(this.#side) || skipsNulls) return column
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
        ? this.#scope.named(node.name).column.name
        : takeName(`part${this.#columns.size}`, "of", this.#taken))
    this.#columns.set(text, { name, node })
    return columnNode(`${quoteIdentifier(this.#scope.aliases[this.#side] as string)}.${quoteIdentifier(name)}`)
  }

  #isOwn(node: Selectable): boolean {
    const sides = this.#scope.sidesOf(node)
    return sides.length === 1 && sides[0] === this.#side
  }
}

function onlyIf(condition: boolean): void {
  if (!condition) throw new InvalidRequestError("The table cannot be aggregated before the join")
}

/** Whether the expression is null if all its columns are. */
function isStrict(node: Selectable): boolean {
  return columnsIn(node).some((name) => propagatesNull(node, name))
}

function filtered(call: Aggregate, conditions: readonly Selectable[]): Selectable {
  return conditions.length === 0 ? call : { ...call, filter: allOf(conditions) }
}

function times(left: Selectable, right: Selectable): Selectable {
  return { kind: "arithmetic", operator: "*", left: asOperand(left), right: asOperand(right) }
}
