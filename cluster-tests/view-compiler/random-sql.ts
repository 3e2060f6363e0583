// A random SELECT with the constructs that the compiler lowers to simpler ones: subqueries in expressions, outer and
// lateral joins, set operators and exact stars. It reuses the names of columns as aliases, to exercise name resolution.
import { type RandomTerms, type Term, isScalar } from "./random-terms.ts"
import { TABLES } from "./sample-schema.ts"

interface Source {
  readonly text: string
  readonly alias: string
  readonly scope: readonly Term[]
}

const ALIASES = ["id", "k", "v", "w", "n", "amount", '"Total"']
const RELATIONS = TABLES.filter(({ name }) => name !== "r")

export class RandomSql {
  readonly #terms: RandomTerms
  #sources = 0

  constructor(terms: RandomTerms) {
    this.#terms = terms
  }

  query(): string {
    return this.#terms.weighted([8, () => this.#select()], [1, () => this.#setOperation()])
  }

  #select(): string {
    const terms = this.#terms
    const { text, alias, scope } = this.#from()
    const where = terms.weighted(
      [3, () => ""],
      [1, () => ` WHERE ${terms.condition(scope)}`],
      [3, () => ` WHERE ${this.#subqueryTest(scope)}`],
    )
    const from = `FROM ${text}${where}`
    const [first, second] = terms.some(ALIASES, 2, 2)
    const key = terms.keyTerm(scope).text
    const select = (value: string): string =>
      `SELECT ${terms.chance(0.1) ? "DISTINCT " : ""}${key} AS ${first}, ${value}${terms.chance(0.9) ? ` AS ${second}` : ""} ${from}`
    const having = (): string =>
      terms.pick(["", "", ` HAVING ${second} > 1`, " HAVING count(*) > 1", ` HAVING count(*) < ${this.#scalar([])}`])
    return terms.weighted(
      [3, () => select(terms.expression(scope).text)],
      [2, () => select(this.#scalar(scope))],
      [1, () => `${select(this.#int(scope))} ORDER BY ${terms.pick(["2", second!])} DESC, 1 LIMIT 3`],
      [1, () => select(`sum(${this.#int(scope)}) OVER (PARTITION BY ${key})`)],
      [4, () => `${select(`sum(${this.#int(scope)})`)} GROUP BY ${terms.pick([key, key, "1", first!])}${having()}`],
      [1, () => `${select(terms.aggregate(scope).text)} GROUP BY (${key}, ${this.#int(scope)})`],
      [2, () => `SELECT ${terms.pick(["*", `${key} AS extra, ${alias}.*`, `DISTINCT ${alias}.*`])} ${from}`],
    )
  }

  #setOperation(): string {
    const branch = (): string => {
      const { text, scope } = this.#source()
      return `SELECT ${this.#int(scope)} AS k, ${this.#int(scope)} % 2 AS v FROM ${text}`
    }
    let text = branch()
    for (let left = this.#terms.between(1, 2); left > 0; left--)
      text += ` ${this.#terms.pick(["UNION", "INTERSECT", "EXCEPT"])}${this.#terms.pick(["", " ALL"])} ${branch()}`
    return text
  }

  #from(): Source {
    const terms = this.#terms
    let from = this.#source()
    for (let left = terms.pick([0, 0, 1, 1, 1, 2]); left > 0; left--) {
      const isLateral = terms.chance(0.1)
      const right = isLateral ? this.#derived(from.scope) : this.#source()
      const join = `${terms.pick(["", "LEFT ", "RIGHT ", "RIGHT ", "FULL "])}JOIN ${right.text}`
      const shared = right.scope.filter((each) => from.scope.some(({ name }) => name === each.name))
      const step = isLateral
        ? `${terms.pick(["", "LEFT "])}JOIN LATERAL ${right.text} ON true`
        : terms.weighted(
            [3, () => `${join} ON ${this.#int(from.scope)} = ${this.#int(right.scope)}`],
            [shared.length > 0 ? 2 : 0, () => `${join} USING (${terms.pick(shared).name})`],
            [shared.length > 0 ? 1 : 0, () => `NATURAL ${join}`],
          )
      from = { ...right, text: `${from.text} ${step}`, scope: [...from.scope, ...right.scope] }
    }
    return terms.chance(0.2) ? { ...from, scope: from.scope.map((each) => ({ ...each, text: each.name! })) } : from
  }

  #source(): Source {
    return this.#terms.chance(0.3) ? this.#derived([]) : this.#table()
  }

  #table(): Source {
    const { name, columns } = this.#terms.pick(RELATIONS)
    return this.#aliased(name, columns.filter(isScalar))
  }

  /** A subquery in FROM with a column list. */
  #derived(outer: readonly Term[]): Source {
    const { from, value } = this.#inner(outer)
    const query = this.#terms.pick([
      `SELECT ${value} AS a, ${value} % 2 AS b ${from}`,
      `SELECT ${value}, count(*)::int ${from} GROUP BY 1`,
    ])
    const names = this.#terms.some(ALIASES, 2, 2)
    const source = this.#aliased(
      `(${query})`,
      names.map((name) => ({ name, type: "int" })),
    )
    return { ...source, text: `${source.text} (${names.join(", ")})` }
  }

  #aliased(text: string, columns: readonly Omit<Term, "text">[]): Source {
    const alias = `z${++this.#sources}`
    return {
      text: `${text} ${alias}`,
      alias,
      scope: columns.map((each) => ({ ...each, text: `${alias}.${each.name}` })),
    }
  }

  #subqueryTest(outer: readonly Term[]): string {
    const terms = this.#terms
    const { from, value } = this.#inner(outer)
    return terms.weighted(
      [2, () => `${terms.pick(["", "NOT "])}EXISTS (SELECT 1 ${from})`],
      [3, () => `${this.#int(outer)} ${terms.pick(["IN", "NOT IN", "< ANY", ">= ALL"])} (SELECT ${value} ${from})`],
      [1, () => `${this.#int(outer)} <= ${this.#scalar(outer)}`],
    )
  }

  #scalar(outer: readonly Term[]): string {
    const { from, value } = this.#inner(outer)
    return `(SELECT ${this.#terms.pick(["max", "sum", "count"])}(${value}) ${from})`
  }

  /** The parts of a subquery, which is usually correlated with `outer`. */
  #inner(outer: readonly Term[]): { from: string; value: string } {
    const { text, scope } = this.#table()
    const where = outer.length > 0 && this.#terms.chance(0.7) ? ` WHERE ${this.#int(scope)} = ${this.#int(outer)}` : ""
    return { from: `FROM ${text}${where}`, value: this.#int(scope) }
  }

  #int(scope: readonly Term[]): string {
    return this.#terms.column(scope, ["int"]).text
  }
}
