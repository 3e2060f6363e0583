// Tells which of the query's values a key column holds, from the names that the compiler gives such columns. For example,
// `id$key`, `key_sort_id` and `subquery_id` all hold `id`, and so does `x` after `SELECT id AS x`.
import type { CreateViewStatement } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import type { SelectQuery } from "../../language/ast-view-query.ts"
import { leavesOf, selectorsOf, selectsIn, tablesIn } from "../../language/query-tree.ts"
import { columnNode, replaceNodes, nodesIn } from "../../terms/expression-tree.ts"
import { defaultName } from "../plan/selection.ts"
import { isCallOf } from "../query/query.ts"
import { isWindowCall } from "../../language/parse-windows.ts"

const GENERATED_PARTS = /key_sort_|\$key$|\$\d+/g
/** The name of a sort key that a stage computes (place/window-input.ts). It does not tell of which column. */
const STORED_TERM = "term$key"
/** The name of a term that a subquery orders by but does not select (lower/inherited-order.ts). */
const INHERITED_TERM = /order[$_]of\d/

type Alias = readonly [alias: string, value: string]

export class KeyNames {
  /** The columns that UNNEST adds. */
  readonly elements: readonly string[]
  /** The ORDER BY terms of subqueries that a ranking above them may inherit. */
  readonly inheritedTerms: readonly string[]
  readonly #aliases: readonly Alias[]
  readonly #prefixes: readonly string[]
  readonly #selected: readonly string[]
  readonly #columns: readonly string[]

  /** `columns` are all those of the compiled view, and `selected` those of its select list. */
  constructor({ query, columnNames }: CreateViewStatement, columns: readonly string[], selected: readonly string[]) {
    const selects = selectsIn(query)
    const [items, selectors] = [selects.flatMap(leavesOf), selects.flatMap(selectorsOf)]
    this.#columns = columns
    this.#selected = selected
    this.#aliases = [
      ...selectors.flatMap(({ alias, selectable }): Alias[] => (alias === null ? [] : [[alias, nameOf(selectable)]])),
      ...renamed(selects[0], columnNames),
      ...items.flatMap((item) => (item.form === "query" ? renamed(selectsIn(item.query)[0], item.columnNames) : [])),
    ]
    const tables = [...tablesIn(query).map(({ name }) => name), ...items.flatMap(({ alias }) => alias ?? [])]
    this.#prefixes = ["subquery", "group", "row", ...tables].map((name) => `${name}_`)
    this.elements = [
      ...items.flatMap((item) => (item.form === "call" ? (item.columnNames?.[0] ?? item.alias ?? item.name) : [])),
      ...selectors.flatMap(({ selectable, alias }) => (isCallOf(selectable, "unnest") ? (alias ?? "unnest") : [])),
      ...columns.flatMap((name) => /^(.+)\$id$/.exec(name)?.[1] ?? []),
    ]
    this.inheritedTerms = [
      ...selects.filter(ranksRows).flatMap((select) => selectsIn(select).slice(1).flatMap(orderNames)),
      ...columns.filter((name) => INHERITED_TERM.test(name)),
    ]
  }

  /** Whether a name in the statement can mean this key column. */
  means(written: string, column: string): boolean {
    return this.isAmong(written, column.endsWith(STORED_TERM) ? this.#columns : [column])
  }

  isAmong(name: string, others: readonly string[]): boolean {
    const values = this.#valuesOf(name)
    return others.some((other) => [...this.#valuesOf(other)].some((value) => values.has(value)))
  }

  #valuesOf(name: string): Set<string> {
    const values = new Set([stemOf(name)])
    for (const value of values) {
      for (const [alias, source] of this.#aliases) if (stemOf(alias) === value) values.add(stemOf(source))
      if (this.#selected.includes(value)) continue
      for (const prefix of this.#prefixes) if (value.startsWith(stemOf(prefix))) values.add(value.slice(prefix.length))
    }
    return values
  }
}

/** Folds the name as `selectorName` does for the name of a sort key. */
function stemOf(name: string): string {
  return name
    .replaceAll(GENERATED_PARTS, "")
    .toLowerCase()
    .replaceAll(/[^\p{L}\d_$]+/gu, "_")
}

function nameOf(expression: Selectable): string {
  return defaultName(replaceNodes(expression, (node) => (node.kind === "field" ? columnNode(node.field) : null)))
}

function nameAt(select: SelectQuery | undefined, index: number): string[] {
  const selector = select?.selectors[index]
  return selector === undefined || "starOf" in selector ? [] : [selector.alias ?? nameOf(selector.selectable)]
}

function renamed(select: SelectQuery | undefined, names: readonly string[] = []): Alias[] {
  return names.flatMap((alias, at) => nameAt(select, at).map((name): Alias => [alias, name]))
}

function ranksRows(select: SelectQuery): boolean {
  const hasWindow = selectorsOf(select).some(({ selectable }) => nodesIn(selectable).some(isWindowCall))
  return hasWindow || (select.limit ?? select.distinctOn ?? select.qualify) !== undefined
}

function orderNames(select: SelectQuery): string[] {
  return (select.orderBy ?? []).flatMap(({ expression }) =>
    expression.kind === "constant" ? nameAt(select, Number(expression.text) - 1) : nameOf(expression),
  )
}
