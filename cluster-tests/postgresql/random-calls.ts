// Random calls of aggregates and window functions, whose results do not depend on the order in which rows are read.
import type { Random } from "../../runtime/random.ts"
import { oneIn, pick } from "../../simulation/operator/draws.ts"
import type { Expressions, Scope, Typed } from "./random-expressions.ts"

const SPREADS = ["avg", "avg", "stddev", "variance", "var_pop", "stddev_pop"]
const FRAMES = [
  "UNBOUNDED PRECEDING",
  "BETWEEN 2 PRECEDING AND CURRENT ROW",
  "BETWEEN 1 PRECEDING AND 1 FOLLOWING",
  "BETWEEN 3 PRECEDING AND 1 PRECEDING",
  "BETWEEN 1 FOLLOWING AND 2 FOLLOWING",
  "BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING",
  "BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING",
]

/** `isFinal` tells that nothing computes with the result. It may then be a list, or differ in its last digits. */
export class Calls {
  readonly #random: Random
  readonly #expressions: Expressions

  constructor(random: Random, expressions: Expressions) {
    this.#random = random
    this.#expressions = expressions
  }

  aggregate(scope: Scope, isFinal: boolean): Typed {
    const random = this.#random
    if (!oneIn(random, 3)) return this.#plainAggregate(scope, "", isFinal)
    const { sql, type } = this.#expressions.term(scope)
    const filter = this.#filter(scope)
    const sorted = `WITHIN GROUP (ORDER BY ${sql}${pick(random, ["", " DESC"])})${filter}`
    const fraction = pick(random, ["0", "0.25", "0.5", "0.75", "1"])
    const list = (rest: string): string =>
      oneIn(random, 3)
        ? `(DISTINCT ${sql}${rest} ORDER BY ${sql})${filter}`
        : `(${sql}${rest} ORDER BY ${this.#expressions.order(scope, false)}, ${sql})${filter}`
    const calls: Typed[] = [
      { sql: `count(DISTINCT ${sql})${filter}`, type: "int" },
      { sql: `${pick(random, [`percentile_disc(${fraction})`, "mode()"])} ${sorted}`, type },
    ]
    if (type === "text") calls.push({ sql: `string_agg${list(", ','")}`, type })
    if (type === "text" || type === "int" || type === "boolean")
      calls.push(
        pick<Typed>(random, [
          { sql: `(${pick(random, ["json", "jsonb"])}_agg${list("")})::text`, type: "text" },
          { sql: `(array_agg${list("")})[1]`, type },
        ]),
      )
    if (isFinal && (type === "text" || type === "int")) calls.push({ sql: `array_agg${list("")}`, type })
    if (type === "int" || type === "decimal")
      calls.push(
        { sql: `sum(DISTINCT ${sql})${filter}`, type: "decimal" },
        inexact(`avg(DISTINCT ${sql})${filter}`, isFinal),
        inexact(`percentile_cont(${fraction}) ${sorted}`, isFinal),
      )
    return pick(random, calls)
  }

  /** Only one call of a SELECT `mayNumberRows`: two could number equal rows differently. */
  window(scope: Scope, mayNumberRows: boolean, isFinal: boolean): Typed {
    const random = this.#random
    const partition = oneIn(random, 4) ? "" : `PARTITION BY ${this.#expressions.term(scope).sql} `
    const isTotal = mayNumberRows && oneIn(random, 2)
    const over = (frame = ""): string =>
      ` OVER (${partition}ORDER BY ${this.#expressions.order(scope, isTotal)}${frame})`
    const framed = over(` ${isTotal ? "ROWS" : "GROUPS"} ${pick(random, FRAMES)}`)
    const { sql, type } = this.#expressions.term(scope)
    const calls = [this.#plainAggregate(scope, pick(random, [over(), framed]), isFinal)]
    if (isTotal) {
      const rest = pick(random, ["", ", 2", `, 1, ${sql}`])
      calls.push(
        { sql: pick(random, ["row_number()", "row_number()", "ntile(3)"]) + over(), type: "int" },
        { sql: `${pick(random, ["lag", "lead"])}(${sql}${rest})${over()}`, type },
        { sql: pick(random, [`first_value(${sql})`, `last_value(${sql})`, `nth_value(${sql}, 2)`]) + framed, type },
      )
      return pick(random, calls)
    }
    calls.push(
      { sql: pick(random, ["rank()", "dense_rank()"]) + over(), type: "int" },
      inexact(pick(random, ["percent_rank()", "cume_dist()"]) + over(), isFinal),
      this.#plainAggregate(scope, ` OVER (${partition})`, isFinal),
    )
    if (type === "int" || type === "timestamp") {
      const range = `RANGE ${type === "int" ? "2" : "interval '1 day'"} PRECEDING`
      calls.push(this.#plainAggregate(scope, ` OVER (${partition}ORDER BY ${sql} ${range})`, isFinal))
    }
    return pick(random, calls)
  }

  #plainAggregate(scope: Scope, over: string, isFinal: boolean): Typed {
    const random = this.#random
    const { sql, type } = this.#expressions.term(scope)
    const rest = this.#filter(scope) + over
    const extreme = pick(random, type === "boolean" ? ["bool_and", "bool_or"] : ["min", "max"])
    const calls: Typed[] = [
      { sql: `count(${pick(random, ["*", sql])})${rest}`, type: "int" },
      { sql: `${extreme}(${sql})${rest}`, type },
    ]
    if (type === "int" || type === "decimal" || type === "double")
      calls.push(
        { sql: `sum(${sql})${rest}`, type: type === "double" ? type : "decimal" },
        inexact(`${pick(random, SPREADS)}(${sql})${rest}`, isFinal),
      )
    return pick(random, calls)
  }

  #filter(scope: Scope): string {
    return oneIn(this.#random, 6) && !scope.hasAggregates
      ? ` FILTER (WHERE ${this.#expressions.condition(scope, 0)})`
      : ""
  }
}

function inexact(sql: string, isFinal: boolean): Typed {
  return { sql: isFinal ? sql : `round((${sql})::numeric, 3)`, type: "decimal" }
}
