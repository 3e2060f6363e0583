// What grouped-join.ts and ranked-join.ts share. Each defines an ordinary join, and completes its descriptor with groups
// or a ranking. Those then refer to the joined rows (`rowsTable`), not to the side that the view's own table stores.
import type { TableDescriptor, ViewDescriptor } from "../../data/schema.ts"
import type { Selector } from "../language/ast-dml.ts"
import { type CreateViewStatement, QUALIFIER_MARK } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import {
  columnNode,
  columnsIn,
  expressionCql,
  parseExpression,
  replaceColumns,
  replaceNodes,
  selectorName,
} from "../terms/expression-tree.ts"
import { takeName } from "./place/derived-key.ts"
import { type JoinScope, qualifiedCql } from "./join-scope.ts"

export interface OverJoin {
  /** The join, without groups, ranking or subquery. */
  readonly definition: CreateViewStatement
  /** Completes the view that was built from `definition`. Throws InvalidRequestError. */
  finish(view: TableDescriptor): TableDescriptor
}

/** A select list over the full names of a join's columns, to which further expressions can be added. */
export class JoinSelection {
  readonly columns = new Map<string, Selectable>()
  readonly #scope: JoinScope
  readonly #taken: Set<string>
  readonly #nameByText = new Map<string, string>()

  /** Added columns avoid the `reserved` names. */
  constructor(scope: JoinScope, columns: Iterable<readonly [string, Selectable]>, reserved: Iterable<string> = []) {
    this.#scope = scope
    this.#taken = new Set(reserved)
    for (const [name, node] of columns) this.#set(name, node)
  }

  find(node: Selectable): string | undefined {
    return this.#nameByText.get(expressionCql(node))
  }

  /** Returns the name of the column that selects the expression, which is added if there is none. */
  select(node: Selectable, wanted = defaultName(node, this.#scope)): string {
    const side = columnsIn(node).map((name) => this.#scope.named(name).side)[0] ?? 0
    return this.find(node) ?? this.#set(takeName(wanted, this.#scope.aliases[side] as string, this.#taken), node)
  }

  /** Resolves a name in PRIMARY KEY or CLUSTERING ORDER BY. Throws InvalidRequestError. */
  keyName(written: string): string {
    return this.columns.has(written) ? written : this.select(columnNode(this.#scope.find(written).fullName))
  }

  get selectors(): Selector[] {
    return [...this.columns].map(([alias, node]) => ({
      selectable: asWritten(node, this.#scope),
      alias,
      text: qualifiedCql(node),
    }))
  }

  #set(name: string, node: Selectable): string {
    this.columns.set(name, node)
    this.#taken.add(name)
    if (this.find(node) === undefined) this.#nameByText.set(expressionCql(node), name)
    return name
  }
}

/** The name of an unaliased expression over full names: `sum(o.total)` is `sum_total`. */
export function defaultName(node: Selectable, scope: JoinScope): string {
  const selectable = replaceColumns(node, (name) =>
    columnNode(scope.both.columnByName.has(name) ? scope.named(name).column.name : name),
  )
  return selectorName({ selectable, alias: null, text: expressionCql(selectable) })
}

/** The inverse of `scope.qualify`. */
export function asWritten(node: Selectable, scope: JoinScope): Selectable {
  return replaceColumns(node, (name) => {
    const { side, column } = scope.named(name)
    return columnNode(scope.aliases[side] + QUALIFIER_MARK + column.name)
  })
}

/** Like `scope.qualify`, but `special` may replace any node first, except for the table in `table.column`. */
export function qualifyWith(
  expression: Selectable,
  scope: JoinScope,
  special: (node: Selectable) => Selectable | null,
): Selectable {
  return replaceNodes(expression, (node) => {
    const isQualified =
      node.kind === "field" && node.operand.kind === "column" && scope.aliases.includes(node.operand.name)
    return special(node) ?? (isQualified || node.kind === "column" ? scope.qualify(node) : null)
  })
}

/** Returns a function that rewrites an expression over the joined rows of `view` as its user would write it. */
export function overJoinedTables({ written }: ViewDescriptor): (node: Selectable) => Selectable {
  const texts = new Map(written?.selectors.map(({ name, text }) => [name, text]))
  return (node) => replaceColumns(node, (name) => parseExpression(texts.get(name) as string))
}
