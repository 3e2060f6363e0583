// Computes where a view would hold a base row that it omits.
import { keyText } from "../../../cql/explain/view-failure.ts"
import { ResultTooLargeError } from "../../../cql/errors.ts"
import { evaluatorOf, failedComputations } from "../../../cql/expressions/computation.ts"
import { isEvaluationFailure } from "../../../cql/expressions/failing-expressions.ts"
import { storedElements } from "../../../data/entries/view-elements.ts"
import { type ViewShape, isElement, viewShape } from "../../../data/entries/view-shape.ts"
import { keysToNotify } from "../../../data/entries/view-entry.ts"
import { baseKeyValues, columnValue, keyValue } from "../../../data/entries/view-values.ts"
import { wrappedValue } from "../../../data/entries/wrapped-values.ts"
import type { ColumnId, ColumnSchema, Schema, TableSchema } from "../../../data/schema/schema.ts"
import type { KeyedRow } from "../../../data/store/local-store.ts"
import { asBuffer } from "../../../data/support/bytes.ts"
import { excessCount } from "../../../data/support/excess-count.ts"
import { isMultiCell } from "../../../data/types/cql-type.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { holdsFailure } from "./omission.ts"
import { type KeyPart, type MissingRow, keyPartOf } from "./missing-rows.ts"

/** The values of a base row, by column. An absent column is unknown. */
export type KnownValues = ReadonlyMap<ColumnId, Buffer | null>

export type Place = Pick<MissingRow, "key" | "cells">

/** REQUIRES: `isOmitted` holds. */
export function missingRowOf(schema: Schema, base: TableSchema, view: TableSchema, keyed: KeyedRow): MissingRow {
  if (holdsFailure(base, keyed)) return { key: [], cause: "value", name: "" }
  const primaryKey = baseKeyValues(base, keyed)
  const known: KnownValues = new Map([
    ...base.regulars
      .filter(({ type }) => !isMultiCell(type))
      .map(({ id }) => [id, keyValue(keyed.row, null, id)] as const),
    ...keyColumnsOf(base).map(({ id }, at) => [id, primaryKey[at] ?? null] as const),
  ])
  const name = keyText({ table: base, key: asBuffer(keyed.key), clustering: asBuffer(keyed.row.clustering) })
  return { ...placeIn(schema, base, view, known), cause: causeOf(base, view, keyed), name }
}

function causeOf(base: TableSchema, view: TableSchema, keyed: KeyedRow): MissingRow["cause"] {
  const shape = viewShape(view)
  if (shape.unnest !== null && (storedElements(base, shape, keyed).excess ?? null) !== null) return "collection"
  const excesses = excessCount()
  keysToNotify(base, view, null, keyed, keyed)
  return excessCount() > excesses ? "key" : "value"
}

/** Returns where the view would hold a base row with these values. */
export function placeIn(schema: Schema, base: TableSchema, view: TableSchema, known: KnownValues): Place {
  const cells = [...laterKeyNames(schema, view)].flatMap((name) => {
    const column = view.columnByName.get(name)
    const value = column && cellOf(view, column, known)
    const part = value !== undefined && keyPartOf(wrappedValue([value], false))
    return typeof part === "string" ? [[name, part] as const] : []
  })
  return { key: viewKeyOf(base, view, known), cells: cells.length === 0 ? undefined : Object.fromEntries(cells) }
}

/** Returns the value that readers would see in a regular column, or undefined if it is unknown. */
function cellOf(view: TableSchema, { id, computed }: ColumnSchema, known: KnownValues): Buffer | null | undefined {
  if (computed === undefined) {
    const pair = view.view?.selected.find((each) => each.view === id)
    const value = pair && known.get(pair.base)
    // Whether an empty value is null depends on the view.
    return value?.length === 0 ? undefined : value
  }
  const inputs = computed.sources.map((source) => cellOf(view, view.columnById[source] as ColumnSchema, known))
  if (inputs.includes(undefined)) return undefined
  const failures = failedComputations()
  try {
    const value = evaluatorOf(view, computed)(inputs as (Buffer | null)[])
    return failedComputations() > failures ? undefined : value
  } catch (error) {
    if (error instanceof ResultTooLargeError || isEvaluationFailure(error)) return undefined
    throw error
  }
}

/** Returns the columns of the view's result from which other views compute their keys. */
function laterKeyNames(schema: Schema, view: TableSchema): ReadonlySet<string> {
  const tables = [...(schema.keyspaces.get(view.keyspace)?.tables.values() ?? [])]
  const results = tables.filter(({ descriptor }) => descriptor.stage?.source === (view.view?.partOf ?? view.id))
  return new Set(
    results.flatMap(({ definedViews, columnById }) =>
      definedViews
        .map(viewShape)
        .flatMap((shape) => shape.keyColumns.flatMap((id) => sourcesOf(shape, id)))
        .flatMap((id) => columnById[id]?.name ?? []),
    ),
  )
}

function sourcesOf(shape: ViewShape, id: ColumnId): readonly ColumnId[] {
  return shape.computed.get(id)?.sources ?? [id]
}

function viewKeyOf(base: TableSchema, view: TableSchema, known: KnownValues): KeyPart[] {
  const shape = viewShape(view)
  const primaryKey = keyColumnsOf(base).map(({ id }) => known.get(id) as Buffer)
  return shape.keyColumns.map((id, at) => {
    if (!sourcesOf(shape, id).every((each) => !isElement(each) && known.has(each))) return null
    const failures = failedComputations()
    const value = columnValue(base, shape, primaryKey, id, (column) => known.get(column) ?? null)
    if (failedComputations() > failures) return false
    return keyPartOf(value && (view.keyForms.partition?.[at]?.(value) ?? value))
  })
}

export function keyColumnsOf({ partitionKey, clustering }: TableSchema): TableSchema["columns"] {
  return [...partitionKey, ...clustering]
}
