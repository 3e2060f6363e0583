// Fits GROUP BY, or the window of a ranking, to the order in which a join produces its rows.
//
// Readers aggregate or number the joined rows as they arrive, without sorting them. The terms must therefore be a prefix
// of the join's key: joined expressions, then columns of each table in the order of FROM. A term that the prefix
// DETERMINES has one value for all rows with that prefix. It needs no place in the key, and so may be null.
import { keyFormOf } from "../../../data/types/key-form.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { checkedType } from "../../expressions/computation.ts"
import { columnNode, columnsIn, expressionCql, replaceNodes } from "../../terms/expression-tree.ts"
import { joinKeys } from "../bind/join-keys.ts"
import { type Join, type JoinColumn, qualifiedCql } from "../plan/join.ts"
import { hasEqualEncodingsAsKeys } from "../../functions/sql/equal-keys.ts"
import type { Misfit } from "./layout.ts"

/** Expressions use full names. Methods throw InvalidRequestError. */
export class JoinPrefix {
  readonly #join: Join
  /** The spelling of each join key on each side. */
  readonly #keys: readonly (readonly Selectable[])[]
  /** The texts of all spellings of the join keys in the partition key. */
  readonly #joined = new Set<string>()
  /** The terms of the prefix and the expressions that equal them, by text. */
  readonly #known = new Set<string>()
  /** The sides that contribute the same row, or no row, to all joined rows with the prefix. */
  readonly #fixedSides = new Set<number>()

  constructor(where: readonly Selectable[], join: Join) {
    this.#join = join
    this.#keys = joinKeys(where, join).keys.map(({ expressions }) => expressions)
  }

  /** The join key, for error messages. */
  get keyText(): string {
    return this.#keys.map(([first]) => qualifiedCql(first as Selectable)).join(", ")
  }

  /** Adds the term to the partition key and returns true, if it is a join key that the prefix lacks. */
  addJoinKey(term: Selectable): boolean {
    const text = expressionCql(term)
    // On the right of a LEFT JOIN, the key is null in unmatched rows.
    const inner = (key: readonly Selectable[]): string[] =>
      key.filter((_, side) => !this.#join.isOuter(side)).map(expressionCql)
    const key = this.#keys.find((each) => inner(each).includes(text))
    if (key === undefined || this.#joined.has(text)) return false
    for (const spelling of key) this.#joined.add(expressionCql(spelling))
    for (const spelling of inner(key)) this.add(spelling)
    return true
  }

  /** Adds the term to the clustering and returns true, unless the prefix determines it. */
  addClustering(term: Selectable): boolean {
    if (this.#known.has(expressionCql(term))) return false
    // Equal values can give different results: 1.5 and 1.50 have different texts.
    const hasOneForm = (node: Selectable): boolean => keyFormOf(checkedType(node, this.#join.table, [])) === null
    if (this.undetermined(term, hasOneForm).length === 0) return false
    this.add(expressionCql(term))
    return true
  }

  /** Adds the term with this text, even if the prefix determines it. */
  add(text: string): void {
    this.#known.add(text)
    for (const side of this.#join.tables.keys()) if (this.#isFixed(side)) this.#fixedSides.add(side)
  }

  /** Returns the columns of the expression that may differ between rows with the same prefix. */
  undetermined(expression: Selectable, counts = (_term: Selectable): boolean => true): JoinColumn[] {
    const rest = replaceNodes(expression, (node) =>
      this.#known.has(expressionCql(node)) && counts(node) ? { kind: "null" } : null,
    )
    return columnsIn(rest)
      .map((name) => this.#join.named(name))
      .filter(({ side }) => !this.#fixedSides.has(side))
  }

  /** The last table that the term reads. */
  sideOf(term: Selectable): number {
    return columnsIn(term).reduce((last, name) => Math.max(last, this.#join.named(name).side), 0)
  }

  /** Checks the added clustering terms in their final order, and returns the key columns that must follow them. */
  complete(terms: readonly Selectable[], verb: "group" | "rank"): JoinColumn[] | Misfit {
    const join = this.#join
    const rest = join.columns.filter((each) => this.#isUnjoinedKey(each) && !this.#isKnown(each))
    let nextSide = rest[0]?.side ?? Infinity
    for (const term of terms.toReversed()) {
      const [side, text] = [this.sideOf(term), qualifiedCql(term)]
      const because = (reason: string): Misfit => `A materialized view cannot ${verb} a join by ${text}, ${reason}`
      if (columnsIn(term).some((name) => join.named(name).side !== side))
        return because(`which is computed from several tables: ${verb} by columns of one table`)
      if (side > nextSide)
        return because(
          `because its rows are sorted by the primary key of ${join.aliases[nextSide]} first: ` +
            `${verb} by columns of one table, and name that table first in FROM`,
        )
      if (term.kind === "column" && hasEqualEncodingsAsKeys(join.named(term.name).column))
        return because(`a partition key column in which 1.5 and 1.50 differ: write coalesce(${text}, ${text})`)
      nextSide = side
    }
    return rest
  }

  #isFixed(side: number): boolean {
    const join = this.#join
    const key = join.columns.filter((each) => each.side === side && this.#isUnjoinedKey(each))
    if (!key.every((each) => this.#isKnown(each))) return false
    if (!join.isOuter(side) || key.length > 0) return true
    // There is one candidate row, but it may match only some rows of the earlier tables.
    return (join.on[side] ?? []).flatMap((node) => this.undetermined(node)).every((each) => each.side === side)
  }

  #isUnjoinedKey({ column, fullName }: JoinColumn): boolean {
    return column.position >= 0 && !this.#joined.has(expressionCql(columnNode(fullName)))
  }

  #isKnown({ fullName }: JoinColumn): boolean {
    return this.#known.has(expressionCql(columnNode(fullName)))
  }
}
