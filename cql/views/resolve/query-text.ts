// Writes the query that DESCRIBE prints for an extended view. It is the user's text, with the columns
// listed wherever it depends on those of a table: the view does not gain the columns that its tables gain, and DESCRIBE
// prints a table's columns in another order than CREATE TABLE had.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import type { CreateViewStatement } from "../../language/ast-schema.ts"
import type { SelectQuery, Star, TableItem } from "../../language/ast-view-query.ts"
import { leavesOf } from "../../language/query-tree.ts"
import { type Span, spanOf } from "../../language/source-spans.ts"
import type { Column, Level } from "./scope.ts"

type Edits = Map<Span, string>

/** These are not reserved, but could be misread at the start of a selector. */
const KEYWORDS = ["case", "distinct"]

export class QueryText {
  readonly #statement: CreateViewStatement
  readonly #edits: Edits = new Map()
  readonly #stars: Edits = new Map()
  /** Replaces each table with a subquery that lists its columns. */
  readonly #tables: Edits = new Map()
  #canListStars = true

  constructor(statement: CreateViewStatement) {
    this.#statement = statement
  }

  replace(part: object, text: string): void {
    const span = spanOf(part)
    if (span !== undefined) this.#edits.set(span, text)
  }

  noteTable({ table, alias, columnNames, windows }: TableItem, names: readonly string[]): void {
    const span = spanOf(table)
    if (span === undefined || windows !== undefined) return
    const subquery = `(SELECT ${names.map(selectorText).join(", ")} FROM ${span.source.slice(span.start, span.end)})`
    if (columnNames !== undefined) this.#edits.set(span, subquery)
    else this.#tables.set(span, alias === undefined ? `${subquery} AS ${quoteIdentifier(table.name)}` : subquery)
  }

  /** A query of WITH is resolved for each use. A use that needs the order of the columns decides it. */
  noteStar(star: Star, query: SelectQuery, level: Level, columns: readonly Column[], isPositional: boolean): void {
    const span = spanOf(star)
    const items = leavesOf(query).filter(({ form }) => form !== "call")
    const [first, other] = items
    // The columns of a subquery are fixed by its own select list.
    if (span === undefined || (other === undefined && first?.form !== "table")) return
    if (this.#stars.has(span) && !isPositional) return
    const isPlain = other === undefined && new Set(level.columns.map(({ name }) => name)).size === level.columns.length
    const texts = columns.map(({ name, text }) => (isPlain ? selectorText(name) : text))
    if (new Set(texts).size === texts.length) this.#stars.set(span, texts.join(", "))
    else this.#canListStars &&= items.every(({ form }) => form !== "table")
  }

  /** Lists the columns in place of each star or, if their names would repeat, in a subquery around each table. */
  written(): string {
    return this.#edited(this.#canListStars ? this.#stars : this.#tables)
  }

  #edited(edits: Edits): string {
    const { queryText, query } = this.#statement
    const queryOffset = (spanOf(query) as Span).start
    let [result, copied] = ["", 0]
    for (const [{ start, end }, text] of [...this.#edits, ...edits].toSorted(([a], [b]) => a.start - b.start)) {
      result += queryText.slice(copied, start - queryOffset)
      copied = end - queryOffset
      result += (/[\s(]$/.test(result) ? "" : " ") + text + (/\w/.test(queryText.charAt(copied)) ? " " : "")
    }
    return result + queryText.slice(copied)
  }
}

function selectorText(name: string): string {
  return KEYWORDS.includes(name) ? `"${name}"` : quoteIdentifier(name)
}
