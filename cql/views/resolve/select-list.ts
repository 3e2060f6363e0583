// The select list of one SELECT, and the aliases and positions by which the other clauses refer to it.
import { InvalidRequestError } from "../../errors.ts"
import type { Selector } from "../../language/ast-dml.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import type { SelectQuery, Star } from "../../language/ast-view-query.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { selectorsOf, starsOf } from "../../language/query-tree.ts"
import { atPosition } from "../../language/source-spans.ts"
import { expressionCql } from "../../terms/expression-tree.ts"
import type { Output } from "../plan/operator.ts"
import { defaultName } from "../plan/selection.ts"
import { type Query, columnsOf, hasOwn, isAggregateCall, keyOf } from "../query/query.ts"
import { namedSelectors, sqlNameOf } from "./column-names.ts"
import { hasGroups } from "./direct.ts"
import { resolveExpression } from "./expressions.ts"
import type { Resolver, Use } from "./resolver.ts"
import { type Level, type Scope, rangeIn, unqualified } from "./scope.ts"

/** An item of the list, or a term of GROUP BY, which is resolved when it is first needed. */
interface Entry {
  readonly name: string
  readonly written?: Selectable
  node?: Selectable
  isStarted?: true
}

/** Each alias that is used before its definition is resolved by recursion. */
const MAX_FORWARD_ALIASES = 8

/** Methods throw InvalidRequestError. */
export class SelectList {
  readonly columns: readonly Output[]
  /** The names that the user sees, which may repeat. */
  readonly names: readonly string[]
  readonly #scope: Scope
  readonly #resolver: Resolver
  readonly #entries = new Map<string, Entry[]>()
  /** Whether a selector also sees the aliases after it. */
  readonly #isGrouped: boolean
  readonly #bySqlName = new Map<string | null, Selectable>()
  #depth = 0

  constructor(query: SelectQuery, scope: Scope, use: Use, resolver: Resolver) {
    const level = scope[0] as Level
    this.#scope = scope
    this.#resolver = resolver
    this.#isGrouped = query.isDistinct === true || hasGroups(query)
    const stars = new Map(starsOf(query).map((star) => [star, this.#starred(star, query, use)]))
    const starred = [...stars.values()].flat()
    const named = namedSelectors(query, level, starred, use, resolver.context)
    const entries = new Map(
      selectorsOf(query).map((each, at) => {
        const { alias, text } = named[at] as Selector
        return [each, { entry: this.#declare({ name: alias as string, written: each.selectable }), text }]
      }),
    )
    for (const written of query.groupBy) {
      const name = defaultName(unqualified(written, level))
      if (!this.#entries.has(name) && written.kind !== "constant") this.#declare({ name, written })
    }
    const columns = query.selectors.flatMap((each): Output[] => {
      if ("starOf" in each) return stars.get(each) ?? []
      const { entry, text } = entries.get(each) as { entry: Entry; text: string }
      const node = this.#nodeOf(entry) as Selectable
      const name = each.alias ?? nameOfSubquery(node) ?? entry.name
      if (name !== entry.name) this.#declare({ name, node })
      if (each.alias === null) this.#bySqlName.set(sqlNameOf(each.selectable), node)
      return [{ name, node, ...(resolver.context.isDirect && { spelling: text }) }]
    })
    if (columns.length === 0)
      throw new InvalidRequestError(
        `Materialized views cannot have an empty select list${atPosition(query)}: select a constant`,
      )
    this.names = columns.map(({ name }) => name)
    this.columns = withUniqueNames(columns, use.branch !== undefined)
  }

  expression(written: Selectable): Selectable {
    return resolveExpression(written, this.#scope, this.#resolver, this.#alias)
  }

  /** Resolves a term of ORDER BY or DISTINCT ON. */
  readonly orderTerm = (term: Selectable): Selectable => {
    if (term.kind !== "column") return this.#atPosition(term, "ORDER BY") ?? this.expression(term)
    return (
      this.#alias(term.name) ??
      (this.#columnCount(term.name) > 0 ? undefined : this.#bySqlName.get(term.name)) ??
      this.expression(term)
    )
  }

  readonly groupTerm = (term: Selectable): Selectable => {
    if (term.kind !== "column") return this.#atPosition(term, "GROUP BY") ?? this.expression(term)
    // PostgreSQL refuses a name that several tables have. The DESCRIBE of a view with 'cql' uses it for the alias.
    const aliased = this.#columnCount(term.name) === 1 ? undefined : this.#alias(term.name)
    return aliased === undefined || hasOwn(aliased, isAggregateCall) ? this.expression(term) : aliased
  }

  readonly #alias = (name: string): Selectable | undefined => {
    const entries = this.#entries.get(name) ?? []
    const [first, ...others] = entries.flatMap((each) => (this.#isGrouped ? this.#nodeOf(each) : each.node) ?? [])
    if (first === undefined || others.every((each) => keyOf(each) === keyOf(first))) return first
    throw new InvalidRequestError(
      `Name ${name} is ambiguous, because a SELECT has two columns ${name}: give one another name with AS`,
    )
  }

  #declare(entry: Entry): Entry {
    this.#entries.set(entry.name, [...(this.#entries.get(entry.name) ?? []), entry])
    return entry
  }

  /** Returns undefined for an entry that refers to itself. */
  #nodeOf(entry: Entry): Selectable | undefined {
    if (entry.written === undefined || entry.isStarted === true) return entry.node
    entry.isStarted = true
    if (++this.#depth > MAX_FORWARD_ALIASES)
      throw new InvalidRequestError(
        `Alias ${entry.name} is used before it is defined: move it forward in the select list`,
      )
    entry.node = this.expression(entry.written)
    this.#depth--
    return entry.node
  }

  #columnCount(name: string): number {
    return (this.#scope[0] as Level).columns.filter((each) => each.name === name).length
  }

  #atPosition(term: Selectable, clause: string): Selectable | null {
    // As in PostgreSQL, a query takes any constant for a mistaken position. Definitions have always allowed others.
    if (term.kind !== "constant" || (term.type !== "integer" && this.#resolver.catalog.preview?.isSelect !== true))
      return null
    const found = term.type === "integer" ? this.columns[Number(term.text) - 1] : undefined
    if (found !== undefined) return found.node
    throw new InvalidRequestError(`${clause} position ${expressionCql(term)} is not in the select list`)
  }

  /** Declares and returns the columns of a star. */
  #starred(star: Star, query: SelectQuery, { isPositional }: Use): Output[] {
    const level = this.#scope[0] as Level
    const all = star.starOf === null ? level.columns : rangeIn(this.#scope, star.starOf)?.columns
    if (all === undefined)
      throw new InvalidRequestError(
        `${star.starOf}.* must name a table in FROM: ${[...level.ranges.keys()].join(" or ")}`,
      )
    const omitted = level.outsideStar && keyOf(level.outsideStar)
    const columns = all.filter(({ node }) => omitted === undefined || keyOf(node) !== omitted)
    for (const { name, node } of columns) {
      if (this.#entries.has(name)) this.#resolver.catalog.expansions.addRepeatedName()
      this.#declare({ name, node })
    }
    this.#resolver.text.noteStar(star, query, level, columns, isPositional)
    return columns.map(({ name, node }) => ({ name, node }))
  }
}

/** A column that is selected twice under one name is returned once, unless `keepsAll`. */
function withUniqueNames(columns: readonly Output[], keepsAll: boolean): Output[] {
  const first = new Map(columns.toReversed().map((each) => [each.name, each]))
  return columns.map((each, at) => {
    const other = first.get(each.name) as Output
    return other === each || (!keepsAll && keyOf(other.node) === keyOf(each.node))
      ? each
      : { name: `${each.name}$column${at}`, node: each.node }
  })
}

/** A subquery gives its column the name that it has in PostgreSQL. */
function nameOfSubquery(resolved: Selectable): string | undefined {
  const node = withoutParentheses(resolved)
  if (node.kind !== "subquery" || typeof node.test === "object") return undefined
  return node.test ?? columnsOf(node.query as Query)[0]?.name
}
