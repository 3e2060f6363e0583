// Resolves the FROM of a new view, which is a table or another view, in terms of the base table.
//
// Every expression resolves either to a base column or to a computed column with an id of at least FIRST_COMPUTED_ID. A
// view on a view inherits the expressions and conditions of its parent, so the base table updates both directly and
// neither waits for the other.
import { isMultiCell } from "../../../data/types/cql-type.ts"
import { underSemantics } from "../../../data/schema/resolve-schema.ts"
import type {
  ColumnDescriptor,
  ColumnId,
  ColumnSchema,
  Computation,
  ComputedColumn,
  Schema,
  TableSchema,
  ViewDescriptor,
  ViewFilter,
  ViewUnnest,
  WrittenView,
} from "../../../data/schema/schema.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { withElementColumns } from "../../../data/entries/view-elements.ts"
import {
  ELEMENT_VALUE,
  FIRST_COMPUTED_ID,
  baseColumnOf,
  conditionColumn,
  isElement,
} from "../../../data/entries/view-shape.ts"
import { InvalidRequestError } from "../../errors.ts"
import {
  checkedType,
  computationOf,
  constructsIn,
  expressionOf,
  mayReadJson,
  revisionOf,
} from "../../expressions/computation.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { conjunctsOf } from "../../language/conditions.ts"
import { asOperand, columnNode, columnsIn, parseExpression, replaceColumns } from "../../terms/expression-tree.ts"
import { inherit, unrevised } from "../../terms/inherited-expressions.ts"
import { freeze, referencesDuration } from "../../values/types.ts"
import { isNullableElement, sortsNullsFirst, wrappedIn } from "../plan/nullable-keys.ts"
import { takeName } from "../plan/selection.ts"
import { withFailureColumn } from "./failures.ts"
import { reparsed } from "../../terms/reparse.ts"
import { isFloatingType } from "../../functions/sql/equal-keys.ts"

/** The UNNEST or windows of a FROM (bind/unnest.ts). */
export interface Unnesting extends Omit<ViewUnnest, "source"> {
  readonly written: NonNullable<WrittenView["unnest"]>
}

export class ViewSource {
  readonly from: TableSchema
  readonly base: TableSchema
  readonly unnesting: Unnesting | null
  /** The UNNEST or windows of this view or of its parent. */
  readonly unnest: ViewUnnest | null = null
  /** The non-frozen column that is unnested. A view row holds only one of its elements, so nothing else can use it. */
  readonly collection: ColumnSchema | null = null
  readonly #userFunctions: readonly string[]
  readonly #computed: ComputedColumn[] = []
  /** The computed columns, keyed by their sources and text, so that equal expressions share one. */
  readonly #computedByText = new Map<string, ComputedColumn>()

  /** REQUIRES: `from` is a table in `schema`, or a view without aggregates or a join. */
  constructor(from: TableSchema, schema: Schema, unnesting: Unnesting | null) {
    this.from = from
    this.unnesting = unnesting
    const { view } = from
    const base = underSemantics(schema.tableById(view?.baseTable ?? from.id) as TableSchema, from.semantics)
    this.base = withFailureColumn(baseWithElements(base, unnesting ?? view?.unnest))
    this.#userFunctions = userFunctionNames(schema, from.keyspace)
    if (unnesting !== null) {
      const { written, ...unnest } = unnesting
      this.unnest = { ...unnest, source: this.resolve(parseExpression(written.argument), "").id }
    } else if (view?.unnest !== undefined) {
      this.unnest = { ...view.unnest, source: this.#ofBase(definedAs(view, this.base, view.unnest.source)).id }
    }
    const unnested = this.base.columnById[this.unnest?.source ?? -1] ?? null
    if (unnested !== null && isMultiCell(unnested.type)) this.collection = unnested
  }

  /**
   * Resolves an expression over the columns of FROM to a base or computed column called `name`. Throws
   * InvalidRequestError.
   */
  resolve(node: Selectable, name: string): ColumnSchema {
    const named = this.from.columnByName
    if (node.kind !== "column" || !named.has(node.name)) checkedType(node, this.from, this.#userFunctions)
    const inner = node.kind === "column" ? named.get(node.name) : undefined
    const column = this.#wrappedElement(node) ?? this.#ofBase(overBase(node, this.from, this.base))
    return { ...column, name, reversed: inner?.reversed ?? false }
  }

  /** Returns a computed column with the same values as `column`, because a view stores each base column only once. */
  copyOf(column: ColumnSchema): ColumnSchema {
    if (column.id >= FIRST_COMPUTED_ID) return column
    return { ...this.compute(baseNode(this.base, column.id)), name: column.name, reversed: column.reversed }
  }

  /** Returns the computed column with this id, or null if the id is that of a base column. */
  computation(id: ColumnId): ComputedColumn | null {
    return this.#computed[id - FIRST_COMPUTED_ID] ?? null
  }

  /** Returns the base columns that a computed column is computed from. For a base column, returns that column. */
  sourcesOf(id: ColumnId): ColumnSchema[] {
    return (this.computation(id)?.sources ?? [id]).map((source) => this.base.columnById[source] as ColumnSchema)
  }

  /**
   * Returns the distinct regular base columns behind the given key or filter columns. Each stored view row carries a
   * copy of their cells, called its context. Throws InvalidRequestError if one of them is non-frozen.
   */
  contextColumnsOf(ids: readonly ColumnId[]): ColumnSchema[] {
    const sources = [...new Set(ids.flatMap((id) => this.sourcesOf(id)))].filter(
      ({ id, kind }) => kind === "regular" && !isElement(id),
    )
    const many = sources.find((column) => isMultiCell(column.type) && column !== this.collection)
    if (many === undefined) return sources
    throw new InvalidRequestError(
      `Keys and conditions of a materialized view cannot be computed from non-frozen column '${many.name}': ` +
        `use a column of type ${typeName(freeze(many.type))}`,
    )
  }

  /** Returns the columns that determine a row's view keys: `key`, and the argument of UNNEST or the windows. */
  keyInputs(key: readonly ColumnId[]): readonly ColumnId[] {
    return this.unnest === null ? key : [...key, this.unnest.source]
  }

  /**
   * Returns the filters that a base row must pass to appear in the parent view. The list is empty if FROM is a table.
   */
  inheritedFilters(): ViewFilter[] {
    const { view } = this.from
    if (view === null) return []
    const isNullable = (id: ColumnId): boolean => view.nullableKeyColumns?.includes(id) === true
    const required = view.keyColumns.flatMap((id) => {
      const sources = view.computed?.find((each) => each.id === id)?.sources ?? []
      return sources.some(isNullable) ? sources.filter((each) => !isNullable(each)) : id
    })
    return [...view.filters, ...required.map(notNull)]
      .filter(({ column }) => column !== this.collection?.id)
      .map((filter) => ({
        ...filter,
        column: this.#ofBase(definedAs(view, this.base, filter.column)).id,
      }))
  }

  /** Returns a computed column for each conjunct of the parent view's read condition. */
  inheritedPredicates(): ColumnId[] {
    const { view, descriptor } = this.from
    const computed = conditionColumn(descriptor)?.computed
    if (view === null || computed === undefined) return []
    const semantics = computed.semantics ?? "cql"
    const condition = expressionOf(computed, (id) => baseNode(this.base, baseColumnOf(view, id) as ColumnId), semantics)
    return conjunctsOf(condition).map(
      (node) => this.compute(asStored(inherit({ node, semantics }, this.base.semantics), computed, this.base)).id,
    )
  }

  /** Returns the expression over the base table that defines a base or computed column. */
  definitionOf(id: ColumnId): Selectable {
    const computed = this.computation(id)
    return computed === null ? baseNode(this.base, id) : overSources(computed, this.base)
  }

  /** An element that can be null is stored in wrapped form, which a key can therefore hold as it is. */
  #wrappedElement(key: Selectable): ColumnSchema | null {
    const value = sortsNullsFirst(key) ? null : wrappedIn(key)
    const column = value?.kind === "column" ? this.from.columnByName.get(value.name) : undefined
    if (column === undefined || !isNullableElement(column)) return null
    if (referencesDuration(column.type) || isFloatingType(column.type)) return null
    return this.base.columnById[ELEMENT_VALUE] ?? null
  }

  #refuseCollection(node: Selectable): void {
    if (this.collection === null || !columnsIn(node).includes(this.collection.name)) return
    const { name, type } = this.collection
    throw new InvalidRequestError(
      `A materialized view that unnests non-frozen column '${name}' can use only its elements: ` +
        `read the whole collection from the table, or use a column of type ${typeName(freeze(type))}`,
    )
  }

  #ofBase(node: Selectable): ColumnSchema {
    this.#refuseCollection(node)
    return node.kind === "column" ? (this.base.columnByName.get(node.name) as ColumnSchema) : this.compute(node)
  }

  /** Returns the computed column for an expression over the base table. */
  compute(node: Selectable): ColumnSchema {
    this.#refuseCollection(node)
    const computation = computationOf(node, this.base)
    const name = `${computation.sources.join()} ${computation.text}`
    let computed = this.#computedByText.get(name)
    if (computed === undefined) {
      // Type-check the expression as parsed back from its text. Nodes evaluate that text, so it must fit the parser's
      // limits.
      const type = checkedType(reparsed(node), this.base, [])
      const { corrections } = constructsIn(node, this.base)
      computed = {
        id: FIRST_COMPUTED_ID + this.#computed.length,
        type: isMultiCell(type) ? freeze(type) : type,
        ...computation,
        ...(corrections.size > 0 ? { isCorrected: true } : {}),
        ...(mayReadJson(node, this.base) ? { isBounded: true } : {}),
      }
      this.#computed.push(computed)
      this.#computedByText.set(name, computed)
    }
    return {
      id: computed.id,
      name: "",
      type: computed.type,
      kind: "regular",
      position: -1,
      reversed: false,
      hidden: null,
    }
  }
}

/** Returns the base table with the columns of an element, under names that it does not use. */
export function baseWithElements(base: TableSchema, unnest: Pick<ViewUnnest, "columns"> | undefined): TableSchema {
  if (unnest === undefined) return base
  const taken = new Set(base.columnByName.keys())
  return withElementColumns(
    base,
    unnest.columns.map((column) => ({ ...column, name: takeName(column.name, "element", taken), hidden: null })),
  )
}

/**
 * Returns the names of the columns of a table or view that hold the base table's primary key or an element's path. The
 * rows of a union are identified by its whole key.
 */
export function rowKeyOf({ partitionKey, clustering, view }: TableSchema): string[] {
  const isAdded = (held: ColumnId): boolean =>
    held >= FIRST_COMPUTED_ID || held === ELEMENT_VALUE || view?.newKeyColumns.includes(held) === true
  return [...partitionKey, ...clustering]
    .filter(
      ({ hidden }, index) => hidden !== "source" && (view?.isBranch === true || !isAdded(view?.keyColumns[index] ?? 0)),
    )
    .map(({ name }) => name)
}

export function notNull(column: ColumnId): ViewFilter {
  return { column, operator: "IS NOT NULL", value: "" }
}

export function userFunctionNames(schema: Schema, keyspace: string): string[] {
  const found = schema.keyspaces.get(keyspace)
  return [...(found?.functions ?? []), ...(found?.aggregates ?? [])].map(({ name }) => name)
}

/** Rewrites an expression over the columns of `from` into one over `base`, and for the semantics of `base`. */
export function overBase(node: Selectable, from: TableSchema, base: TableSchema): Selectable {
  const { view } = from
  const stored = (id: ColumnId): Selectable =>
    view === null || isElement(id) ? baseNode(base, id) : definedAs(view, base, baseColumnOf(view, id) as ColumnId)
  return replaceColumns(node, (name) => {
    const { id, computed } = from.columnByName.get(name) as ColumnSchema
    const inner =
      computed === undefined ? stored(id) : asStored(expressionOf(computed, stored, base.semantics), computed, base)
    return node.kind === "column" ? inner : asOperand(inner)
  })
}

/** Returns the expression over base columns that defines `id`, an id from the view's `keyColumns` or `filters`. */
function definedAs(view: ViewDescriptor, base: TableSchema, id: ColumnId): Selectable {
  const computed = view.computed?.find((each) => each.id === id)
  return computed === undefined ? baseNode(base, id) : overSources(computed, base)
}

function overSources(computed: ComputedColumn, base: TableSchema): Selectable {
  return asStored(
    expressionOf(computed, (id) => baseNode(base, id), base.semantics),
    computed,
    base,
  )
}

/** An expression that is inherited from a stored view keeps the results that it has in that view. */
function asStored(
  node: Selectable,
  { semantics, isRevised, equatesZeros, hasFullRanges }: Computation,
  base: TableSchema,
): Selectable {
  if (semantics !== "sql") return node
  const current = revisionOf(node, base)
  if (isRevised !== true && current.isRevised === true) return unrevised(node)
  const ranged =
    current.hasFullRanges && !hasFullRanges ? inherit({ node, semantics, keepsNarrowRanges: true }, semantics) : node
  return current.equatesZeros && !equatesZeros
    ? inherit({ node: ranged, semantics, keepsZerosApart: true }, semantics)
    : ranged
}

function baseNode(base: TableSchema, id: ColumnId): Selectable {
  return columnNode((base.columnById[id] as ColumnSchema).name)
}

/**
 * Rejects a condition on a static column, because one write to it would add or remove the view rows of all base rows in
 * the partition.
 */
export function refuseStaticCondition({ name, kind }: ColumnDescriptor): void {
  if (kind !== "static") return
  throw new InvalidRequestError(
    `Static column '${name}' cannot have a condition in a materialized view: a view is made of single rows`,
  )
}
