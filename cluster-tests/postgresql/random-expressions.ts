// Random typed expressions in PostgreSQL's syntax. None can fail, because PostgreSQL's planner decides whether a failing
// expression is evaluated at all.
import type { Random } from "../../runtime/random.ts"
import { oneIn, pick } from "../../simulation/operator/draws.ts"
import { INTS, TIMESTAMPS, WORDS } from "../sql-views/harness/tables.ts"
import { sortTerm, timesAround } from "./random-times.ts"

export type Type = "int" | "decimal" | "double" | "text" | "boolean" | "timestamp"

export interface Typed {
  readonly sql: string
  readonly type: Type
}

/** What an expression can read. */
export interface Scope {
  readonly columns: readonly Typed[]
  /** Rows that are equal in these are equal in every column, so an order by them determines the result. */
  readonly key: readonly string[]
  readonly hasAggregates?: boolean
}

export const COMPARISONS = ["=", "<>", "<", "<=", ">", ">="]
const PATTERNS = ["LIKE 'a%'", "ILIKE 'a%'", "LIKE '%!_' ESCAPE '!'", "SIMILAR TO '(a|B)%'", "LIKE ANY ('{a%,_}')"]
const CONSTANTS: Readonly<Record<Type, readonly string[]>> = {
  // CQL reads `DISTINCT -3` as a subtraction from a column.
  int: INTS.map((text) => (text.startsWith("-") ? `(${text})` : text)),
  decimal: ["1.5", "2.00", "0.25"],
  double: ["2.5::float8", "0.25::float8"],
  text: WORDS,
  boolean: ["true", "false"],
  timestamp: ["'2024-01-01 00:00:03+00'::timestamptz", "'2024-01-01 12:00:00+00'::timestamptz"],
}

export class Expressions {
  readonly #random: Random
  readonly #nowMs: number

  constructor(random: Random, nowMs: number) {
    this.#random = random
    this.#nowMs = nowMs
  }

  /** An expression that reads a column, as a term of GROUP BY or ORDER BY must. */
  term(scope: Scope): Typed {
    const column = pick(this.#random, scope.columns)
    return oneIn(this.#random, 4) ? { ...column, sql: this.#around(column, scope, 0) } : column
  }

  value(scope: Scope, type: Type, depth = 1): string {
    const columns = scope.columns.filter((each) => each.type === type)
    if (columns.length > 0 && (depth === 0 || !oneIn(this.#random, 3))) return pick(this.#random, columns).sql
    if (depth === 0) return pick(this.#random, CONSTANTS[type])
    if (columns.length > 0 && oneIn(this.#random, 2))
      return this.#around({ sql: this.value(scope, type, depth - 1), type }, scope, depth - 1)
    return this.#converted(scope, type)
  }

  condition(scope: Scope, depth = 1): string {
    const random = this.#random
    const { sql, type } = depth === 0 ? pick(random, scope.columns) : this.term(scope)
    const constant = (): string => pick(random, CONSTANTS[type])
    const inner = (): string => this.condition(scope, depth - 1)
    const not = pick(random, ["", "NOT "])
    if (type === "timestamp" && oneIn(random, 2)) return `${sql} ${pick(random, ["<", ">", ">="])} ${this.#ago()}`
    if (depth > 0 && oneIn(random, 3)) return `${not}(${inner()} ${pick(random, ["OR", "OR", "AND"])} ${inner()})`
    return pick(random, [
      () => `${sql} ${pick(random, COMPARISONS)} ${constant()}`,
      () => `${sql} ${pick(random, ["<>", ">=", "<="])} ${constant()}`,
      () => `${sql} ${pick(random, COMPARISONS)} ${this.value(scope, type, 0)}`,
      () => `${sql} IS ${not}NULL`,
      () =>
        `${not}(${pick(random, compositeTests(sql, this.value(scope, type, 0), constant(), pick(random, COMPARISONS)))})`,
      () => `${sql} IS ${not}DISTINCT FROM ${this.value(scope, type, 0)}`,
      () => `${sql} ${not}IN (${constant()}, ${constant()})`,
      () =>
        type === "text"
          ? `${sql} ${not}${pick(random, PATTERNS)}`
          : `${sql} ${not}BETWEEN ${constant()} AND ${constant()}`,
    ])()
  }

  /** An ORDER BY list. A total one has no ties between different rows. */
  order(scope: Scope, isTotal: boolean): string {
    const direction = pick(this.#random, ["", "", " DESC", " DESC", " NULLS FIRST", " DESC NULLS LAST"])
    return [sortTerm(this.#random, this.term(scope)) + direction, ...(isTotal ? scope.key : [])].join(", ")
  }

  /** A moving time that passes a stored timestamp half an hour or an hour and a half from now. */
  #ago(): string {
    const minutes = Math.round((this.#nowMs - Number(pick(this.#random, TIMESTAMPS))) / 60_000)
    return `now() - interval '${minutes + pick(this.#random, [30, 90])} minutes'`
  }

  /** An expression that contains `sql` and has its type. */
  #around({ sql, type }: Typed, scope: Scope, depth: number): string {
    const random = this.#random
    const other = oneIn(random, 2) ? pick(random, CONSTANTS[type]) : this.value(scope, type, depth)
    const own: Record<Type, string[]> = {
      int: [
        `(${sql} + ${other})`,
        `(${sql} * 0.7)::int`,
        `(${sql} * 2)`,
        `(${sql} % 3)`,
        `abs(${sql})`,
        `(${sql} / nullif(${other}, 0))`,
      ],
      decimal: [`(${sql} * ${other})`, `(${sql} - 1)`, `round(${sql})`, `round(${sql} / 3, 2)`],
      double: [`(${sql} + ${other})`, `floor(${sql})`, `(${sql} / 2)`],
      text: [`lower(${sql})`, `(${sql} || ${other})`, `left(${sql}, 1)`, `concat(${sql}, ${other})`],
      boolean: [`(NOT ${sql})`, `(${sql} OR ${other})`],
      timestamp: [`date_trunc('day', ${sql})`, `date_trunc('month', ${sql})`, `(${sql} + interval '1 day')`],
    }
    return pick(random, [
      ...own[type],
      pick(random, throughComposites({ sql, type }, other)),
      ...timesAround(random, sql, type),
      `coalesce(${sql}, ${other})`,
      `${pick(random, ["nullif", "greatest", "least"])}(${sql}, ${other})`,
      `CASE WHEN ${this.condition(scope, 0)} THEN ${sql}${pick(random, ["", ` ELSE ${other}`])} END`,
    ])
  }

  /** An expression over values of other types. */
  #converted(scope: Scope, type: Type): string {
    const of = (from: Type): string => this.value(scope, from, 0)
    const [start, end] = [pick(this.#random, CONSTANTS.timestamp), of("timestamp")]
    const choices: Record<Type, () => string[]> = {
      int: () => [`length(${of("text")})`, `(${of("decimal")})::int`, `(${end}::date - ${start}::date)`],
      decimal: () => [`(${of("int")} * 0.5)`, `round(extract(epoch FROM ${end} - ${start}) / 86400, 3)`],
      double: () => [`(${of("int")})::float8`],
      text: () => [`(${of("int")})::text`, `to_char(${end}, 'YYYY-MM')`],
      boolean: () => [`(${this.condition(scope, 0)})`],
      timestamp: () => [`(${start} + ${of("int")} * interval '1 hour')`],
    }
    return pick(this.#random, choices[type]())
  }
}

/** Conditions on arrays, rows and JSON that are built from three values of one type. */
function compositeTests(a: string, b: string, constant: string, comparison: string): string[] {
  const [first, second] = [`ARRAY[${a}, ${b}]`, `ARRAY[${constant}, ${b}, ${a}]`]
  // A sum of integers counts as a decimal here, but PostgreSQL compares only arrays of the same type.
  const comparable = CONSTANTS.decimal.includes(constant) ? `${first}::numeric[]` : first
  return [
    `${constant} ${comparison} ANY (${first})`,
    `${a} ${comparison} ALL ((${second})[:2])`,
    `${a} = ANY (array_remove(${second}, ${a}))`,
    `${comparable} ${comparison} ${second}`,
    `${comparable} <@ ${second}`,
    `${comparable} && (${second})[1:1]`,
    `array_position(${first}, NULL) = 2`,
    `(${a}, ${b}) IS NULL`,
    `ROW(${a}, ${b}) IS NOT NULL`,
    `(${a}, ${b}) ${comparison} (${constant}, ${a})`,
    `jsonb_build_array(${a}, ${b}) @> jsonb_build_array(${constant})`,
    `jsonb_strip_nulls(jsonb_build_object('a', ${a})) ? 'a'`,
  ]
}

/** Expressions that put a value into an array or into JSON, and take one of the same type out. */
function throughComposites({ sql, type }: Typed, other: string): string[] {
  const cast = {
    int: "int",
    decimal: "numeric",
    double: "float8",
    text: "text",
    boolean: "boolean",
    timestamp: "timestamptz",
  }[type]
  const array = `ARRAY[${sql}, ${other}]`
  return [
    `(${array})[1]`,
    `(array_remove(${array}, NULL))[1]`,
    `(${array} || (${sql})::${cast})[3]`,
    `(${array}::text::${cast}[])[1]`,
    `(json_build_object('a', ${sql}) ->> 'a')::${cast}`,
    `((to_jsonb(${array}) - 1) #>> '{-1}')::${cast}`,
  ]
}
