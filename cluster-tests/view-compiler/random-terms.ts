// Random expressions, conditions and aggregates over the columns in a query's scope.
import type { Random } from "../../runtime/random.ts"

export interface Term {
  readonly text: string
  readonly type: string
  /** The column's name, if the term is only a column. */
  readonly name?: string
}

const NUMBERS = ["int", "bigint", "double", "decimal"]
const SCALARS = [...NUMBERS, "text", "timestamp", "boolean"]

export const isScalar = ({ type }: { readonly type: string }): boolean => SCALARS.includes(type)

export class RandomTerms {
  readonly #random: Random

  constructor(random: Random) {
    this.#random = random
  }

  chance(probability: number): boolean {
    return this.#random.float() < probability
  }

  between(min: number, max: number): number {
    return min + this.#random.below(max - min + 1)
  }

  pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)]!
  }

  /** Calls one of the functions, chosen by weight. */
  weighted<T>(...choices: readonly (readonly [number, () => T])[]): T {
    let left = this.#random.float() * choices.reduce((sum, [weight]) => sum + weight, 0)
    return choices.find(([weight]) => (left -= weight) < 0)![1]()
  }

  /** Between `min` and `max` different items in random order, or all of them if there are fewer. */
  some<T>(items: readonly T[], min: number, max: number): T[] {
    const left = [...items]
    const count = Math.min(left.length, this.between(min, max))
    return Array.from({ length: count }, () => left.splice(this.#random.below(left.length), 1)[0]!)
  }

  /** A column of one of the types, or any scalar column if the scope has none. */
  column(scope: readonly Term[], types: readonly string[] = SCALARS): Term {
    const lists = [scope.filter(({ type }) => types.includes(type)), scope.filter(isScalar), scope]
    return this.pick(lists.find((list) => list.length > 0)!)
  }

  literal(type: string): string {
    if (type === "text") return this.pick(["'a'", "'b'", "'c'"])
    if (type === "timestamp") return `'2024-01-01 00:00:0${this.between(0, 6)}+0000'`
    if (type === "boolean") return this.pick(["true", "false"])
    return type === "double" || type === "decimal" ? this.pick(["1.5", "2", "0.25"]) : String(this.between(0, 4))
  }

  /** An expression that is null if one of its inputs is, so that it can be part of a key. */
  strict(scope: readonly Term[]): Term {
    const { text, type } = this.column(scope)
    const other = this.column(scope, [type]).text
    if (type === "text") return { text: this.pick([`upper(${text})`, `lower(${text})`, `${text} || '!'`]), type }
    if (type === "timestamp") return { text: `floor(${text}, 2s)`, type }
    if (type === "boolean") return { text: `NOT ${text}`, type }
    return this.pick([
      { text: `${text} + 1`, type },
      { text: `${text} * ${other}`, type },
      { text: `(${text} - 1) * 2`, type },
      { text: `-${text}`, type },
      { text: `abs(${text})`, type },
      { text: `${text} % 2`, type },
      { text: `CAST(${text} AS bigint)`, type: "bigint" },
      { text: `${text}::text`, type: "text" },
    ])
  }

  expression(scope: readonly Term[]): Term {
    const { text, type } = this.column(scope)
    return this.weighted<Term>(
      [12, () => this.strict(scope)],
      [2, () => ({ text: `coalesce(${text}, ${this.literal(type)})`, type })],
      [1, () => ({ text: `nullif(${text}, ${this.literal(type)})`, type })],
      [2, () => ({ text: `CASE WHEN ${this.condition(scope)} THEN 'a' ELSE 'b' END`, type: "text" })],
      [1, () => ({ text: `${text} IS NULL`, type: "boolean" })],
      [1, () => ({ text: this.literal("int"), type: "int" })],
      [1, () => ({ text: this.literal("text"), type: "text" })],
    )
  }

  /** Usually a column, and otherwise an expression that can be part of a key. */
  keyTerm(scope: readonly Term[]): Term {
    return this.weighted(
      [10, () => this.column(scope, ["int", "text"])],
      [5, () => this.column(scope)],
      [3, () => this.strict(scope)],
      [0.5, () => this.expression(scope)],
    )
  }

  condition(scope: readonly Term[]): string {
    const { text, type } = this.column(scope)
    const value = (): string => this.literal(type)
    const operator = this.pick(["=", "!=", "<", "<=", ">", ">", ">=", ">="])
    const collection = scope.find((each) => /(set|list)<int/.test(each.type))
    const computed = (term: Term): string => `(${term.text}) ${operator} ${this.literal(term.type)}`
    return this.weighted(
      [8, () => `${text} ${operator} ${value()}`],
      [4, () => `${text} IS NOT NULL`],
      [1, () => `${text} IS NULL`],
      [1.5, () => `${text} ${operator} ${this.column(scope, [type]).text}`],
      [1.5, () => computed(this.strict(scope))],
      [1, () => `${text} ${this.pick(["IN", "NOT IN"])} (${value()}, ${value()})`],
      [NUMBERS.includes(type) ? 1 : 0, () => `${text} BETWEEN 1 AND 3`],
      [type === "text" ? 3 : 0, () => `${text} ${this.pick(["LIKE", "NOT LIKE", "ILIKE"])} 'a%'`],
      [collection === undefined ? 0 : 1, () => `${collection?.text} CONTAINS 1`],
      [0.5, () => `${text} IS DISTINCT FROM ${value()}`],
      [2, () => `(${this.condition(scope)} OR ${this.condition(scope)})`],
      [0.5, () => `NOT (${this.condition(scope)})`],
    )
  }

  aggregate(scope: readonly Term[]): Term {
    const any = this.chance(0.85) ? this.column(scope) : this.expression(scope)
    const number = this.column(scope, NUMBERS)
    const isNumber = NUMBERS.includes(number.type) ? 1 : 0
    const other = this.column(scope, [number.type]).text
    const filter = (): string => `FILTER (WHERE ${this.condition(scope)})`
    const count = (text: string): Term => ({ text, type: "bigint" })
    return this.weighted<Term>(
      [5, () => count("count(*)")],
      [1.5, () => count(`count(${any.text})`)],
      [1, () => count(`count(*) ${filter()}`)],
      [2, () => count(`count(DISTINCT ${this.keyTerm(scope).text})${this.chance(0.2) ? ` ${filter()}` : ""}`)],
      [0.3, () => count(`count(DISTINCT (${number.text}, ${this.column(scope).text}))`)],
      [3, () => ({ text: `${this.pick(["min", "max"])}(${any.text})`, type: any.type })],
      [1, () => ({ text: `${this.pick(["min_by", "max_by"])}(${any.text}, ${number.text})`, type: any.type })],
      [5 * isNumber, () => ({ text: `sum(${number.text})`, type: number.type })],
      [1.5 * isNumber, () => ({ text: `sum(${number.text} * ${other})`, type: number.type })],
      [0.5 * isNumber, () => ({ text: `sum(${number.text}) ${filter()}`, type: number.type })],
      [1.5 * isNumber, () => ({ text: `avg(${number.text})`, type: number.type })],
      [isNumber, () => ({ text: `max(${number.text}) - min(${other})`, type: number.type })],
      [0.7 * isNumber, () => ({ text: `${this.pick(["stddev", "var_pop"])}(${number.text})`, type: "double" })],
    )
  }
}
