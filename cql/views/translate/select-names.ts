// The names in one SELECT under 'cql': those of its columns, its aliases and its positions.
import type { Selector } from "../../language/ast-dml.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import type { SelectQuery, Star } from "../../language/ast-view-query.ts"
import { withoutParentheses } from "../../language/conditions.ts"
import { selectorsOf } from "../../language/query-tree.ts"
import { asOperand, columnNode, expressionCql, replaceNodes, selectorName } from "../../terms/expression-tree.ts"
import { defaultName } from "../plan/selection.ts"
import { isAggregateCall } from "../query/query.ts"
import { nodeText } from "./print-query.ts"
import { type Column, type Scope, columnOf, isQualified } from "./scope.ts"
import type { StoredColumns } from "./stored-columns.ts"

export class SelectNames {
  readonly #query: SelectQuery
  readonly #scope: Scope
  readonly #names: ReadonlyMap<Selector, string>
  /** The aliases that are being replaced, which therefore do not mean themselves. */
  readonly #open = new Set<string>()

  constructor(query: SelectQuery, scope: Scope, stored: StoredColumns) {
    this.#query = query
    this.#scope = scope
    this.#names = new Map(selectorsOf(query).map((each) => [each, each.alias ?? this.#defaultName(each, stored)]))
  }

  nameOf(selector: Selector): string {
    return selector.alias ?? (this.#names.get(selector) as string)
  }

  /** Returns the name of a selected column, which is the same in SQL. It is empty for a subquery, which has that of its column. */
  ownName(node: Selectable): string | null {
    if (withoutParentheses(node).kind === "subquery") return ""
    return node.kind === "column" ? node.name : isQualified(node, this.#scope) ? node.field : null
  }

  /** Returns the names that the stored view may have for a term. `columnNames` replace those of the first columns. */
  storedNamesOf(term: Selectable, columnNames: readonly string[] = []): string[] {
    const aliases = [...this.#names].flatMap(([{ selectable }, name], at) =>
      this.identityOf(selectable) === this.identityOf(term) ? (columnNames[at] ?? name) : [],
    )
    if (aliases.length > 0) return aliases
    const column = columnOf(withoutParentheses(term), this.#scope)
    const names = column
      ? [`${column.table}_${column.name}`, column.name]
      : [term, this.#unqualified(term)].map(defaultName)
    return names.filter((name) => ![...this.#names.values()].includes(name))
  }

  /** The result includes the key columns that a view in FROM does not list. */
  starred({ starOf }: Star): Column[] {
    return (this.#scope[0] ?? []).filter(({ table }) => starOf === null || table === starOf)
  }

  /** Returns the expression that a position or an alias stands for in GROUP BY, ORDER BY or the key. */
  term(node: Selectable): Selectable {
    if (node.kind === "column") return this.#named(node.name) ?? node
    if (node.kind !== "constant" || node.type !== "integer") return this.withoutAliases(node)
    const all = this.#query.selectors.flatMap((each) =>
      "selectable" in each
        ? each.selectable
        : this.starred(each).flatMap(({ name, isUnlisted }) => (isUnlisted ? [] : columnNode(name))),
    )
    return all[Number(node.text) - 1] ?? node
  }

  /** Calls `use` with the expression of a name that is an alias and no column. Returns undefined for any other node. */
  ofAlias<Result>(node: Selectable, use: (aliased: Selectable) => Result): Result | undefined {
    if (node.kind !== "column" || columnOf(node, this.#scope)?.isUnlisted === false) return undefined
    const aliased = this.#named(node.name)
    return aliased && this.within(node.name, () => use(aliased))
  }

  /** Returns the expression of an alias that is also the name of another column. */
  shadowing(node: Selectable): Selectable | undefined {
    if (node.kind !== "column") return undefined
    const [aliased, column] = [this.#named(node.name), columnOf(node, this.#scope)]
    if (aliased === undefined || column === undefined) return undefined
    const isAmbiguous = (this.#scope[0] ?? []).filter(({ name }) => name === node.name).length > 1
    return isAmbiguous || columnOf(aliased, this.#scope) !== column ? aliased : undefined
  }

  withoutAliases(root: Selectable): Selectable {
    return this.#replaced(root, (node) => this.ofAlias(node, (aliased) => this.withoutAliases(aliased)))
  }

  /** In HAVING, an alias took precedence over a column outside an aggregate. */
  withoutShadowing(root: Selectable): Selectable {
    return this.#replaced(root, (node) => (isAggregateCall(node) ? node : this.shadowing(node)))
  }

  /** Does work on the expression of an alias. */
  within<Result>(alias: string, work: () => Result): Result {
    const isOpen = this.#open.has(alias)
    this.#open.add(alias)
    const result = work()
    if (!isOpen) this.#open.delete(alias)
    return result
  }

  /** Returns a text that is the same with or without the names of tables. */
  identityOf(root: Selectable): string {
    const qualified = (node: Selectable): Selectable | null => {
      const column = columnOf(node, this.#scope)
      return column ? columnNode(`${column.table}.${column.name}`) : node.kind === "subquery" ? node : null
    }
    return nodeText(replaceNodes(withoutParentheses(root), qualified))
  }

  #replaced(root: Selectable, replacement: (node: Selectable) => Selectable | undefined): Selectable {
    return replaceNodes(root, (node) => {
      if (node.kind === "subquery" || isQualified(node, this.#scope)) return node
      const replaced = replacement(node)
      return replaced === undefined ? null : node === root ? replaced : asOperand(replaced)
    })
  }

  #named(alias: string): Selectable | undefined {
    return this.#open.has(alias) ? undefined : [...this.#names].find(([, name]) => name === alias)?.[0].selectable
  }

  #unqualified(root: Selectable): Selectable {
    return replaceNodes(root, (node) => (isQualified(node, this.#scope) ? columnNode(node.field) : null))
  }

  /** The name of an expression had the words of its text, either as it was written or as it is printed. */
  #defaultName({ selectable, text }: Selector, stored: StoredColumns): string {
    const own = this.ownName(selectable)
    if (own !== null) return own
    const plain = this.#unqualified(selectable)
    const names = [expressionCql(plain), text].map(
      (each) => selectorName({ selectable: plain, alias: null, text: each }) || "column",
    )
    return names.find((name) => stored.named(name) !== undefined) ?? (names[0] as string)
  }
}
