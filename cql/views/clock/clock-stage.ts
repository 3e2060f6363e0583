// What one stage computes from the clock and the rows of its source (`ViewClock`), while a view is being compiled.
import { isMultiCell } from "../../../data/types/cql-type.ts"
import { resolveTable, underSemantics } from "../../../data/schema/resolve-schema.ts"
import type { TableDescriptor, TableSchema, ViewDescriptor } from "../../../data/schema/schema.ts"
import { shownTable } from "../../../data/schema/shown-table.ts"
import { keyFormOf } from "../../../data/types/key-form.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { revisionOverClock, typeOverClock } from "../../expressions/clock-expression.ts"
import { checkExpressionLength } from "../../expressions/computation.ts"
import { mergedRevision } from "../../functions/semantics.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { expressionCql } from "../../terms/expression-tree.ts"
import { freeze } from "../../values/types.ts"
import type { Key } from "../bind/key.ts"
import { checkBoolean } from "../emit/predicates.ts"
import type { CompiledView } from "../emit/view.ts"
import type { Layout } from "../place/layout.ts"
import type { Operator } from "../plan/operator.ts"
import { Scan } from "../plan/scan.ts"
import { ClockTerms, continuousClock } from "./clock-terms.ts"

/** Makes the plan a hidden view, and returns the Scan of its result. Throws InvalidRequestError. */
export type StoreTimed = (plan: Operator, stage: ClockStage) => Scan

/** Its expressions are over the columns of the stored plan. */
export class ClockStage {
  readonly conditions: Selectable[] = []
  readonly #columns = new Map<string, Selectable>()
  readonly #prefix: string
  readonly #reserved: ReadonlySet<string>
  /** The key that the source would have if `spread` had not changed it. */
  #plainKey: Key | null = null

  /** The added columns are numbered after `prefix`, and avoid the `reserved` names. */
  constructor(prefix: string, reserved: Iterable<string>) {
    this.#prefix = prefix
    this.#reserved = new Set(reserved)
  }

  get isEmpty(): boolean {
    return this.conditions.length === 0 && this.#columns.size === 0
  }

  has(name: string): boolean {
    return this.#columns.has(name)
  }

  /** Returns the name of the column that holds the term, which is added if there is none. */
  select(term: Selectable): string {
    const text = expressionCql(term)
    for (const [name, node] of this.#columns) if (expressionCql(node) === text) return name
    let number = this.#columns.size + 1
    while (this.#reserved.has(this.#prefix + number) || this.has(this.#prefix + number)) number++
    this.#columns.set(this.#prefix + number, term)
    return this.#prefix + number
  }

  /**
   * Gives each row of a table a partition of its own. Timers that do not fit in memory are kept by token, so a large
   * partition would be read again for the sake of a few of its rows.
   */
  spread(layout: Layout): Layout {
    const { source, primaryKey, clusteringOrder } = layout
    const isOfTable =
      source instanceof Scan && source.table.view === null && (layout.groups ?? layout.rank) === undefined
    if (!isOfTable || primaryKey.clustering.length === 0) return layout
    if (source.table.clustering.some(({ type, hidden }) => hidden !== null || keyFormOf(type) !== null)) return layout
    const { clustering } = source.table
    const order = primaryKey.clustering.map((column, at) => ({ column, descending: clustering[at]?.reversed === true }))
    this.#plainKey = { primaryKey, clusteringOrder: clusteringOrder.length > 0 ? clusteringOrder : order }
    const partitionKey = [...primaryKey.partitionKey, ...primaryKey.clustering]
    return { ...layout, primaryKey: { partitionKey, clustering: [] }, clusteringOrder: [] }
  }

  /** Shows the result with the key of the table, so that a view without PRIMARY KEY still gets that. */
  withPlainKey(result: TableSchema): TableSchema {
    if (this.#plainKey === null) return result
    const { primaryKey, clusteringOrder } = this.#plainKey
    const descending = new Set(clusteringOrder.flatMap(({ column, descending }) => (descending ? column : [])))
    const keyed = result.partitionKey.map((column) => ({ ...column, reversed: descending.has(column.name) }))
    return {
      ...result,
      partitionKey: keyed.slice(0, primaryKey.partitionKey.length),
      clustering: keyed.slice(primaryKey.partitionKey.length),
      columnByName: new Map([...result.columnByName, ...keyed.map((column) => [column.name, column] as const)]),
    }
  }

  /** Adds the terms to the descriptor of the source. Throws InvalidRequestError. */
  attach({ views, warnings }: CompiledView): CompiledView {
    const [source, ...parts] = views as [TableDescriptor, ...TableDescriptor[]]
    const shown = underSemantics(shownTable(resolveTable(source)), "sql")
    const terms = new ClockTerms((node) => typeName(typeOverClock(node, shown)) === "duration")
    const continuous = [...this.conditions, ...this.#columns.values()].find((node) => !terms.isTerm(node))
    if (continuous !== undefined) throw continuousClock(continuous)
    const conditions = this.conditions.map((node) => {
      checkBoolean(typeOverClock(node, shown), expressionCql(node))
      return textOf(node)
    })
    const columns = [...this.#columns].map(([name, node]) => {
      const type = typeOverClock(node, shown)
      return { name, type: isMultiCell(type) ? freeze(type) : type, text: textOf(node) }
    })
    const revisions = [...this.conditions, ...this.#columns.values()].map((node) => revisionOverClock(node, shown))
    const stored = source.view as ViewDescriptor
    const view = { ...stored, ...mergedRevision([stored, ...revisions]), clock: { conditions, columns } }
    return { views: [{ ...source, view }, ...parts], warnings }
  }
}

function textOf(node: Selectable): string {
  const text = expressionCql(node)
  checkExpressionLength(text.length)
  return text
}
