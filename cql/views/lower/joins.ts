// Builds the FROM of one SELECT: its own sources, and a LEFT JOIN for each of its subqueries. A subquery's join has at
// most one partner for each row, so it changes no row but adds columns.
import type { Selectable } from "../../language/ast-terms.ts"
import { sqlNode } from "../../language/conditions.ts"
import { nodesOf } from "../plan/operator.ts"
import type { Context } from "../query/context.ts"
import { type Domain, correlationOf, decorrelated, joinConditions } from "./decorrelate.ts"
import {
  type Query,
  type Select,
  type Source,
  hasSubquery,
  isIn,
  isReference,
  keyOf,
  reference,
} from "../query/query.ts"
import { referencesOf, replaceReferences, selectOf } from "../query/query.ts"

const PAIRS_WARNING =
  "A subquery that is correlated by more than equalities is evaluated for each distinct combination of the outer columns that it uses: " +
  "a write to its tables costs as much as the combinations that it affects. Add an equality with the outer query to narrow them"

/** Methods throw InvalidRequestError. */
export class Joins {
  readonly from: Source[] = []
  readonly #context: Context
  readonly #where: readonly Selectable[]
  /** The position in `from` of each query that is joined, by its text. */
  readonly #joined = new Map<string, number>()

  constructor(where: readonly Selectable[], context: Context) {
    this.#where = where.filter((node) => !hasSubquery(node))
    this.#context = context
  }

  /** Adds a source. If it refers to earlier ones, it is joined by those references too. */
  add(source: Source, omitsEmpty = false): void {
    if ("table" in source.rows) return void this.from.push(source)
    const { query, keys } = decorrelated(source.rows, this.#domain, this.#context, omitsEmpty)
    this.from.push({ ...source, rows: query, on: [...joinConditions(source.alias, keys), ...source.on] })
  }

  /** Returns a column with an aggregate of a query's rows. Without rows, it may be null. Aggregates share their join. */
  aggregate({ from, where }: Select, node: Selectable): Selectable {
    const isCorrelated = referencesOf(node).some((each) => !isIn(each, from))
    const text = this.#context.measure([from, where, isCorrelated ? node : null])
    const column = { name: this.#context.name("value"), node }
    const isNew = !this.#joined.has(text)
    const at = this.#join(text, selectOf({ columns: [column], from, where }))
    const source = this.from[at] as Source
    const rows = source.rows as Select
    const known =
      isNew || isCorrelated ? rows.columns.at(-1) : rows.columns.find((each) => keyOf(each.node) === keyOf(node))
    if (known === undefined) this.from[at] = { ...source, rows: { ...rows, columns: [...rows.columns, column] } }
    return reference(source.alias, (known ?? column).name)
  }

  /** Returns the alias under which a query is joined. REQUIRES: it has at most one row. */
  single(query: Query): string {
    return (this.from[this.#join(this.#context.measure(query), query)] as Source).alias
  }

  /**
   * Joins a table itself, which needs no stage, if equalities with the outer query give its whole primary key. Returns
   * whether the row exists, and a function that adapts the query's expressions to the join. Returns null otherwise.
   */
  byKey({ from, where }: Select): { found: Selectable; adapt: (node: Selectable) => Selectable } | null {
    const [source, other] = from
    if (source === undefined || other !== undefined || source.unnest !== undefined || where.some(hasSubquery))
      return null
    const key = "table" in source.rows && source.rows.hasEqualKeys !== true ? source.rows.key : null
    const equal = where.flatMap((node) => {
      const found = correlationOf(node, from)
      return found?.operator === "=" && !found.matchesNull && isReference(found.inner) ? found.inner.field : []
    })
    if (key === null || !key.every((name) => equal.includes(name))) return null
    const text = this.#context.measure([from, where])
    const at = this.#joined.get(text) ?? this.from.length
    const alias = this.from[at]?.alias ?? this.#context.name(source.alias)
    const adapt = (node: Selectable): Selectable =>
      replaceReferences(node, (each) => (isIn(each, from) ? reference(alias, each.field) : null))
    this.from[at] = { ...source, alias, isOuter: true, on: where.map(adapt) }
    this.#joined.set(text, at)
    return { found: sqlNode("isNull", [reference(alias, key[0] as string)], true), adapt }
  }

  /** Whether a source stands for a subquery. */
  isAdded(at: number): boolean {
    return [...this.#joined.values()].includes(at)
  }

  #join(text: string, rows: Query): number {
    if (!this.#joined.has(text)) {
      this.add({ alias: this.#context.name("subquery"), rows, isOuter: true, on: [] }, true)
      this.#joined.set(text, this.from.length - 1)
    }
    return this.#joined.get(text) as number
  }

  /** A domain may have values that no row of the result has, so it reads as few tables as it can. */
  readonly #domain: Domain = (references, names) => {
    this.#context.warnings.add(PAIRS_WARNING)
    const used = this.from.filter((source) => references.some((each) => isIn(each, [source])))
    const last = used.at(-1) as Source
    const from =
      used.length === 1 && !last.isOuter ? [{ ...last, on: [] }] : this.from.slice(0, this.from.indexOf(last) + 1)
    const where = this.#where.filter((node) => referencesOf(node).every((each) => isIn(each, from)))
    const columns = references.map((node, at) => ({ name: names[at] as string, node }))
    return selectOf({ columns, from, where, groupBy: nodesOf(columns) })
  }
}
