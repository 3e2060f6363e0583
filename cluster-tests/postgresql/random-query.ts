// Random queries in PostgreSQL's syntax over the tables of sql-views. The generator knows SQL's rules, and nothing of
// how Belvedere compiles a view. Operators nest freely until the query's budget of further tables and SELECTs is spent.
import type { Random } from "../../runtime/random.ts"
import { oneIn, pick } from "../../simulation/operator/draws.ts"
import { ORDERS, POSTS, TABLES, columnsOf } from "../sql-views/harness/tables.ts"
import { Calls } from "./random-calls.ts"
import { COMPARISONS, Expressions, type Scope, type Type, type Typed } from "./random-expressions.ts"
import {
  type From,
  randomConstantRows,
  randomGroupingSets,
  randomOrderedRows,
  withRandomLateral,
} from "./random-clauses.ts"

/** Its columns are called c0, c1 and so on. */
interface Query {
  readonly sql: string
  readonly types: readonly Type[]
}

interface Shape {
  /** The types that the columns must have. */
  readonly types?: readonly Type[]
  /** The row of the enclosing query, which WHERE may refer to. */
  readonly outer?: Scope
  readonly isFinal?: boolean
}

/** Returns further conditions for a WHERE. */
type Restrict = (from: Scope) => string[]

const JOINS = ["JOIN", "JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"]
const SET_OPERATORS = ["UNION ALL", "UNION ALL", "UNION", "UNION", "INTERSECT", "EXCEPT", "INTERSECT ALL", "EXCEPT ALL"]

/** `hasEveryClause` adds trees of joins, functions in FROM, grouping sets, and results in the order of a subquery. */
export function randomQuery(
  random: Random,
  nowMs: number,
  hasEveryClause = false,
  restrict: Restrict = () => [],
): string {
  return new Queries(random, nowMs, hasEveryClause, restrict).draw()
}

class Queries {
  readonly #random: Random
  readonly #expressions: Expressions
  readonly #calls: Calls
  readonly #with: string[] = []
  readonly #hasEveryClause: boolean
  readonly #restrict: Restrict
  #budget: number
  #aliases = 0

  constructor(random: Random, nowMs: number, hasEveryClause: boolean, restrict: Restrict) {
    this.#restrict = restrict
    this.#hasEveryClause = hasEveryClause
    this.#random = random
    this.#expressions = new Expressions(random, nowMs)
    this.#calls = new Calls(random, this.#expressions)
    this.#budget = pick(random, [1, 1, 2, 2, 3])
  }

  draw(): string {
    const { sql } = this.#query({ isFinal: true })
    return this.#with.length === 0 ? sql : `WITH ${this.#with.join(", ")} ${sql}`
  }

  #spends(odds: number): boolean {
    return oneIn(this.#random, odds) && this.#budget-- > 0
  }

  #addsClause(odds: number): boolean {
    return this.#hasEveryClause && oneIn(this.#random, odds)
  }

  #some<T>(least: number, most: number, draw: (at: number) => T): T[] {
    return Array.from({ length: least + this.#random.below(most - least + 1) }, (_, at) => draw(at))
  }

  #query(shape: Shape): Query {
    if (oneIn(this.#random, 12)) {
      const { sql, types } = this.#query({ ...shape, isFinal: false })
      return { sql: `SELECT * FROM (${sql}) t${this.#aliases++}`, types }
    }
    if (!this.#spends(7)) return this.#select(shape)
    const left = this.#query({ ...shape, isFinal: false })
    const right = this.#select({ ...shape, isFinal: false, types: left.types })
    const [first, second] = [left, right].map(({ sql }) => (sql.includes("ORDER BY") ? `(${sql})` : sql))
    return { sql: `${first} ${pick(this.#random, SET_OPERATORS)} ${second}`, types: left.types }
  }

  #select({ types, outer, isFinal = false }: Shape): Query {
    const [random, expressions] = [this.#random, this.#expressions]
    const from = this.#from()
    const where = this.#where(from, outer)
    const groups = oneIn(random, 3) ? this.#groups(from) : null
    const rows = groups ?? from
    const ending = pick(random, ["", "", "", "", "", "", "order", "limit", "distinct", "distinctOn"])
    const isLast = isFinal && ending === ""
    const drawn = groups === null ? this.#some(1, 3, () => this.#value(from)) : groups.columns.slice(random.below(2))
    if (groups !== null) drawn.push(this.#calls.aggregate(from, isLast))
    if (oneIn(random, 4)) drawn.push(...this.#some(1, 2, (at) => this.#calls.window(rows, at === 0, isLast)))
    if (groups === null && this.#spends(6)) drawn.push(this.#scalar(from))
    const columns =
      types?.map((type) => ({ type, sql: expressions.value({ ...rows, columns: drawn }, type, 0) })) ?? drawn
    const list = columns.map(({ sql }, at) => `${sql} AS c${at}`).join(", ")
    // A ranking can change direction only twice.
    const [start, end] = [random.below(3), random.below(5)]
    const terms = columns.map(
      (_, at) => pick(random, [`c${at}`, `${at + 1}`]) + (at >= start && at < end ? " DESC" : ""),
    )
    const quantifier = { distinct: "DISTINCT ", distinctOn: "DISTINCT ON (c0) " }[ending] ?? ""
    const tail = {
      order: ` ORDER BY ${terms.at(-1)}`,
      limit: ` ORDER BY ${terms.toReversed().join(", ")} LIMIT ${pick(random, ["1", "3", "5", "4 OFFSET 1"])}`,
      distinctOn: ` ORDER BY ${terms.join(", ")}`,
    }[ending]
    const sql = `SELECT ${quantifier}${list} FROM ${from.sql}${where}${groups?.sql ?? ""}${tail ?? ""}`
    return { sql, types: columns.map(({ type }) => type) }
  }

  #value(scope: Scope): Typed {
    const { type } = pick(this.#random, scope.columns)
    return { type, sql: this.#expressions.value(scope, type, 2) }
  }

  #groups(from: Scope): From {
    const terms = oneIn(this.#random, 6) ? [] : this.#some(1, 2, () => this.#expressions.term(from))
    const key = terms.map(({ sql }) => sql)
    if (terms.length > 0 && this.#addsClause(2))
      return randomGroupingSets(this.#random, terms, this.#calls.aggregate(from, false))
    const scope = { columns: [...terms, this.#calls.aggregate(from, false)], key, hasAggregates: true }
    const having = oneIn(this.#random, 5) ? ` HAVING ${this.#expressions.condition(scope)}` : ""
    return { ...scope, sql: (key.length === 0 ? "" : ` GROUP BY ${key.join(", ")}`) + having }
  }

  #where(from: Scope, outer?: Scope): string {
    const random = this.#random
    const conditions = oneIn(random, 3) ? [this.#expressions.condition(from)] : []
    if (outer !== undefined && !oneIn(random, 4)) conditions.push(this.#link(from, outer, "="))
    if (outer !== undefined && oneIn(random, 6)) conditions.push(this.#link(from, outer, pick(random, COMPARISONS)))
    if (this.#spends(4)) {
      const test = this.#test(from)
      conditions.push(oneIn(random, 5) ? `(${test} OR ${this.#expressions.condition(from, 0)})` : test)
    }
    conditions.push(...this.#restrict(from))
    return conditions.length === 0 ? "" : ` WHERE ${conditions.join(" AND ")}`
  }

  /** A condition with a subquery. */
  #test(outer: Scope): string {
    const random = this.#random
    const comparison = pick(random, COMPARISONS)
    if (oneIn(random, 3)) return `${pick(random, ["", "NOT "])}EXISTS (${this.#query({ outer }).sql})`
    if (oneIn(random, 3)) {
      const { sql, type } = this.#scalar(outer)
      return `${this.#expressions.value(outer, type)} ${comparison} ${sql}`
    }
    const { sql, type } = this.#expressions.term(outer)
    const operator = pick(random, ["IN", "IN", "NOT IN", "NOT IN", `${comparison} ANY`, `${comparison} ALL`])
    return `${sql} ${operator} (${this.#query({ types: [type], ...(oneIn(random, 3) && { outer }) }).sql})`
  }

  #scalar(outer: Scope): Typed {
    if (oneIn(this.#random, 5)) return { sql: `(${this.#test(outer)})`, type: "boolean" }
    const from = this.#from()
    if (this.#addsClause(2)) {
      const list = `SELECT (${this.#expressions.term(from).sql}) IS NULL FROM ${from.sql}${this.#where(from, outer)}`
      return { sql: `ARRAY(${list} ORDER BY ${this.#expressions.order(from, true)})::text`, type: "text" }
    }
    const isFirst = oneIn(this.#random, 4)
    const { sql, type } = isFirst ? this.#expressions.term(from) : this.#calls.aggregate(from, false)
    const tail = isFirst ? ` ORDER BY ${this.#expressions.order(from, true)} LIMIT 1` : ""
    return { sql: `(SELECT ${sql} FROM ${from.sql}${this.#where(from, outer)}${tail})`, type }
  }

  /** Compares a value of each side. */
  #link(left: Scope, right: Scope, operator: string): string {
    const pairs = left.columns.flatMap((a) => right.columns.flatMap((b) => (a.type === b.type ? [[a, b]] : [])))
    if (pairs.length === 0)
      return [left, right].map(({ columns }) => `(${columns[0]!.sql} IS NULL)`).join(` ${operator} `)
    const operand = (column: Typed): string =>
      oneIn(this.#random, 3) ? this.#expressions.term({ columns: [column], key: [] }).sql : column.sql
    return pick(this.#random, pairs).map(operand).join(` ${operator} `)
  }

  #from(): From {
    let from = this.#unnested(this.#source())
    while (this.#spends(this.#hasEveryClause ? 2 : 3)) {
      const join = pick(this.#random, JOINS)
      const right = this.#addsClause(4)
        ? randomConstantRows(this.#random, `t${this.#aliases++}`)
        : this.#addsClause(3)
          ? this.#enclosed()
          : this.#source()
      const both = { columns: [...from.columns, ...right.columns], key: [...from.key, ...right.key] }
      const operator = join !== "FULL JOIN" && oneIn(this.#random, 12) ? "<" : "="
      const more = oneIn(this.#random, 4) ? ` AND ${this.#expressions.condition(both, 0)}` : ""
      const sql = `${from.sql} ${join} ${right.sql} ON ${this.#link(from, right, operator)}${more}`
      from = this.#unnested({ ...right, ...both, sql })
    }
    return from
  }

  #enclosed(): From {
    const [left, right] = [this.#source(), this.#source()]
    const sql = `(${left.sql} ${pick(this.#random, JOINS)} ${right.sql} ON ${this.#link(left, right, "=")})`
    return { sql, columns: [...left.columns, ...right.columns], key: [...left.key, ...right.key] }
  }

  #source(): From {
    const alias = `t${this.#aliases++}`
    if (this.#spends(4)) {
      const { sql, types } = this.#query({})
      const columns = types.map((type, at) => ({ type, sql: `${alias}.c${at}` }))
      const isNamed = oneIn(this.#random, 3)
      if (isNamed) this.#with.push(`${alias} AS (${sql})`)
      return { sql: isNamed ? alias : `(${sql}) ${alias}`, columns, key: columns.map((each) => each.sql) }
    }
    const table = pick(this.#random, [ORDERS, ...TABLES])
    const columns = columnsOf(table).flatMap(({ name, type }) =>
      type.includes("<") ? [] : { sql: `${alias}.${name}`, type: type.replace("bigint", "int") as Type },
    )
    const key = table.key.map(({ name }) => `${alias}.${name}`)
    if (this.#addsClause(8))
      return randomOrderedRows(this.#random, this.#expressions, { sql: `${table.name} ${alias}`, columns, key }, alias)
    return { sql: `${table.name} ${alias}`, columns, key, ...(table === POSTS && { posts: alias }) }
  }

  #unnested(from: From): From {
    if (this.#addsClause(6)) return withRandomLateral(this.#random, this.#expressions, from, `t${this.#aliases++}`)
    const { posts, columns, key } = from
    if (posts === undefined || !oneIn(this.#random, 3)) return from
    const collection = pick(this.#random, ["tags", "tags", "frozen_tags", "marks"])
    const element: Typed = { sql: `${posts}e`, type: collection === "marks" ? "int" : "text" }
    const sql = `${from.sql} CROSS JOIN unnest(${posts}.${collection}) AS ${element.sql}`
    return { sql, columns: [...columns, element, element], key: [...key, element.sql] }
  }
}
