// Finds, for each use of an input in a query, the rows that can affect the result.
//
// INVARIANT: the query has the same result on any set of an input's rows that includes the wanted ones. It therefore
// needs no change, and the uses of an input can share their rows.
import type { Selectable, SortKey } from "../language/ast-terms.ts"
import { conjunctsOf, sqlNode, withoutParentheses } from "../language/conditions.ts"
import { isWindowCall } from "../language/parse-windows.ts"
import { columnsIn, nodesIn, replaceColumns } from "../terms/expression-tree.ts"
import { hasOpenName } from "../views/lower/pushdown.ts"
import { rejectsNull } from "../views/plan/null-inputs.ts"
import {
  type Query,
  type Reference,
  type Select,
  type Source,
  columnsOf,
  hasSubquery,
  isGrouped,
  isIn,
  isRanked,
  isReference,
  keyOf,
  mapSelect,
  reference,
  referencesOf,
  replaceOwn,
  resultsOf,
  sourceOf,
  withoutTables,
} from "../views/query/query.ts"
import { comparisonsIn } from "./comparisons.ts"
import type { Input } from "./inputs.ts"

/** Restricts the rows of an input or a subquery. Its expressions name their columns without a table. */
interface Restrictions {
  readonly conditions: readonly Selectable[]
  readonly joins: readonly JoinKey[]
}

/** The column equals one of a wanted row of an earlier use. */
export interface JoinKey {
  readonly column: string
  readonly origin: Origin
}

export interface Origin {
  readonly use: Use
  readonly column: string
}

export interface Use extends Restrictions {
  readonly input: Input
  limit?: WantedLimit
}

/** Only the first rows are wanted, for each value of the join keys. */
export interface WantedLimit {
  readonly orderBy: readonly SortKey[]
  /** Null stands for the limit of the whole query, which may be bound. */
  readonly count: number | null
  /** If false, a join or another condition may reject some of them, so a short result means that more are wanted. */
  readonly isExact: boolean
}

type Origins = (column: string) => Origin | undefined
/** By alias. */
type Scope = ReadonlyMap<string, Origins>

const UNRESTRICTED: Restrictions = { conditions: [], joins: [] }
const NO_ORIGINS: Origins = () => undefined

export class WantedRows {
  /** Each follows the uses whose join keys it takes. */
  readonly uses: Use[] = []
  readonly #inputs: ReadonlyMap<string, Input>
  readonly #root: Query

  /** `inputs` are keyed by their names in the query. */
  constructor(query: Query, inputs: ReadonlyMap<string, Input>) {
    this.#inputs = inputs
    this.#root = query
    this.#rows(query, UNRESTRICTED, new Map())
  }

  #rows(rows: Source["rows"], restrictions: Restrictions, outer: Scope): Origins {
    if ("table" in rows) {
      const input = this.#inputs.get(rows.table.name)
      if (input === undefined) return NO_ORIGINS
      const use = { input, ...restrictions }
      this.uses.push(use)
      return (column) => ({ use, column })
    }
    const names = columnsOf(rows).map(({ name }) => name)
    if (!("branches" in rows)) return this.#select(rows, names, restrictions, outer)
    const conditions = restrictions.conditions.filter(ignoresWidening)
    for (const branch of rows.branches) this.#select(branch, names, { ...restrictions, conditions }, outer)
    return NO_ORIGINS
  }

  #select(select: Select, names: readonly string[], given: Restrictions, outer: Scope): Origins {
    const columnOf = (name: string): Reference | undefined => asReference(select.columns[names.indexOf(name)]?.node)
    const passed = (name: string): Reference | undefined =>
      [columnOf(name)].find((node) => node && keepsApart(select, node))
    const { from, where } = withSemiJoins(select, outer.size)
    const inner = [
      ...where,
      ...from.flatMap(({ isOuter, on }) => (isOuter ? [] : on.flatMap(conjunctsOf))),
      ...given.conditions
        .filter((node) => columnsIn(node).every(passed))
        .map((node) => replaceColumns(node, (name) => passed(name) as Reference)),
    ]
    const scope = new Map([...outer].filter(([alias]) => !from.some((source) => source.alias === alias)))
    const restrictionsOf = (source: Source): Restrictions => {
      const { conditions, joins } = restrictionsOn(source, inner, scope)
      const inherited = given.joins.flatMap(({ column, origin }) => {
        const node = passed(column)
        return node !== undefined && isColumnOf(node, source) ? { column: node.field, origin } : []
      })
      return { conditions, joins: [...joins, ...inherited] }
    }
    for (let left = from; left.length > 0; left = left.filter(({ alias }) => !scope.has(alias))) {
      const ranks = left.map((source) => this.#rank(source, restrictionsOf(source), left))
      const source = left[ranks.indexOf(ranks.reduce((a, b) => Math.min(a, b)))] as Source
      const origins = this.#rows(source.rows, restrictionsOf(source), scope)
      scope.set(source.alias, (column) => (source.unnest?.names.includes(column) ? undefined : origins(column)))
      const use = left === from && "table" in source.rows ? origins("")?.use : undefined
      if (use !== undefined) this.#limit(use, source, select, inner.length)
    }
    const visit = (query: Query): Query => (this.#rows(query, UNRESTRICTED, scope), query)
    mapSelect({ ...select, where }, (node) => replaceOwn(node, () => null, visit))
    return (name) => originOf(columnOf(name), scope)
  }

  /** The source with the lowest rank probably has the fewest rows, and so supplies join keys to the others. */
  #rank({ rows, isOuter }: Source, { conditions, joins }: Restrictions, unread: readonly Source[]): number {
    const equal = conditions.flatMap(comparisonsIn).filter(({ operator }) => operator === "=")
    const known = new Set([...equal, ...joins].map(({ column }) => column))
    if (referencesOf(rows).some((node) => isIn(node, unread)) || (isOuter && joins.length === 0)) return 5
    if (!("table" in rows))
      return known.size > 0 || ("where" in rows && (rows.where.length > 0 || rows.ranking.limit !== undefined)) ? 1 : 4
    const input = this.#inputs.get(rows.table.name)
    return input?.partitionKey.every((name) => known.has(name)) === true ? 0 : known.size > 0 ? 2 : 3
  }

  /** `use` is that of the source which is read first. */
  #limit(use: Use, source: Source, select: Select, conditionCount: number): void {
    const { limit, orderBy = [], ...rest } = select.ranking
    if (limit?.withTies === true || isGrouped(select) || isRanked({ ...select, ranking: rest })) return
    const terms = orderBy.map(({ expression }) => asReference(expression))
    if (source.isOuter || !terms.every((node) => node !== undefined && isColumnOf(node, source))) return
    const isExact =
      source.unnest === undefined &&
      conditionCount === use.conditions.length + use.joins.length &&
      select.from.every((each) => each === source || each.isOuter)
    const order = orderBy.map((key) => ({ ...key, expression: withoutTables(withoutParentheses(key.expression)) }))
    if (select === this.#root) use.limit = { orderBy: order, count: null, isExact }
    else if (limit !== undefined && isExact) use.limit = { orderBy: order, count: limit.offset + limit.count, isExact }
  }
}

/** Restricting the right side of a LEFT JOIN leaves unmatched rows, which only some conditions reject as well. */
function restrictionsOn(source: Source, inner: readonly Selectable[], scope: Scope): Restrictions {
  const on = source.isOuter ? source.on.flatMap(conjunctsOf) : []
  const conditions = [...inner, ...on].flatMap((node) => {
    if (hasSubquery(node) || hasOpenName(node) || !referencesOf(node).every((each) => isColumnOf(each, source)))
      return []
    const own = withoutTables(node)
    return !source.isOuter || on.includes(node) || columnsIn(own).some((name) => rejectsNull(own, name)) ? own : []
  })
  const joins = [...inner, ...on].flatMap((node) => {
    const sides = node.kind === "sql" && node.operator === "=" ? node.operands.map(asReference) : []
    return sides.flatMap((own, at) => {
      const origin = originOf(sides[1 - at], scope)
      return own !== undefined && origin !== undefined && isColumnOf(own, source) ? { column: own.field, origin } : []
    })
  })
  return { conditions, joins }
}

/** `WHERE a IN (SELECT b …)` wants the same rows as a join on `a = b`. */
function withSemiJoins(select: Select, depth: number): Pick<Select, "from" | "where"> {
  const from = [...select.from]
  const where = select.where.flatMap(conjunctsOf).map((node) => {
    if (node.kind !== "subquery" || typeof node.test !== "object" || node.test.operator !== "=") return node
    const [query, alias] = [node.query as Query, `\0${depth} ${from.length}`]
    from.push(sourceOf(alias, query))
    return sqlNode("=", [node.test.operand, reference(alias, columnsOf(query)[0]?.name ?? "")])
  })
  return { from, where }
}

/** Whether each row of the result depends only on rows with its value in this column. */
function keepsApart(select: Select, column: Reference): boolean {
  const { limit, distinctOn } = select.ranking
  const windows = resultsOf(select).flatMap(nodesIn).filter(isWindowCall)
  const keys = [
    isGrouped(select) ? select.groupBy : undefined,
    distinctOn,
    ...windows.map(({ over }) => over.partitionBy),
  ]
  return limit === undefined && keys.every((terms) => terms?.some((term) => keyOf(term) === keyOf(column)) ?? true)
}

/** A branch may have a narrower type than its union, and would then compute otherwise or truncate a literal time. */
function ignoresWidening(condition: Selectable): boolean {
  const comparisons = comparisonsIn(condition)
  const hasString = nodesIn(condition).some((node) => node.kind === "constant" && node.type === "string")
  return comparisons.length > 0 && comparisons.every(({ operator }) => operator === "=" || !hasString)
}

function asReference(node: Selectable | undefined): Reference | undefined {
  return node && [withoutParentheses(node)].find(isReference)
}

function isColumnOf(node: Reference, source: Source): boolean {
  return isIn(node, [source]) && source.unnest?.names.includes(node.field) !== true
}

function originOf(node: Reference | undefined, scope: Scope): Origin | undefined {
  return node && scope.get(node.operand.name)?.(node.field)
}
