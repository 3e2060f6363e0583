// An input is a table of the private schema that stands for a table or view which the query names. It has the rows that
// ordinary SELECTs return from that source, so a query can see nothing else of it.
import { isCounterType } from "../../data/rows/counters.ts"
import { isMultiCell } from "../../data/types/cql-type.ts"
import { underSemantics } from "../../data/schema/resolve-schema.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { InvalidRequestError } from "../errors.ts"
import type { Selector } from "../language/ast-dml.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { columnNode, nodesIn } from "../terms/expression-tree.ts"
import { isRowId } from "../views/stored/result-table.ts"
import { addedTables } from "./private-schema.ts"
import type { QueryView } from "./query-view.ts"

export interface Input {
  readonly source: TableSchema
  /** Its expressions follow SQL. */
  readonly table: TableSchema
  /** The primary key, the values of `regulars`, and the cells of `withCells`. */
  readonly selectors: readonly Selector[]
  /** The number of selectors of the key. */
  readonly keyLength: number
  readonly regulars: readonly ColumnSchema[]
  /** The regular columns whose paths or times matter. */
  readonly withCells: readonly ColumnSchema[]
  /** Whether its key is an id in place of the source's. */
  readonly hasRowIds: boolean
  /** Whether several rows of the source can show the same key. */
  readonly repeatsKeys: boolean
  /** The names by which conditions restrict the source's key. */
  readonly partitionKey: readonly string[]
  readonly clustering: readonly string[]
}

/** `keyNames` are those of a written PRIMARY KEY. Throws InvalidRequestError. */
export function inputsOf({ schema, read, query }: QueryView, keyNames: readonly string[]): Input[] {
  const nodes = nodesIn(query as unknown as Selectable)
  const named = new Set([...keyNames, ...namesIn(nodes)])
  const timed = namesIn(nodes.filter(({ kind }) => kind === "cellAttribute").flatMap(nodesIn))
  const added = addedTables(schema)
  return read.flatMap((source) => {
    const table =
      source.view === null
        ? schema.tableById(source.id)
        : added.find(({ descriptor }) => descriptor.stage?.source === source.id)
    if (table === undefined || table === null) return []
    const shown = shownTable(source)
    const hasRowIds = source.view !== null && table.partitionKey.some(isRowId)
    const key = [...shown.partitionKey, ...shown.clustering].filter(({ hidden }) => hidden === null)
    const repeatsKeys = shown.clustering.some(({ hidden }) => hidden !== null)
    // A join or a star can also select columns that the query does not name.
    const selected = added.flatMap(({ view }) => (view?.baseTable === table.id ? view.selected : []))
    const regulars = table.regulars.filter(
      ({ id, name }) => named.has(name) || selected.some(({ base }) => base === id),
    )
    const counter = source.columns.find(({ name, type }) => isCounterType(type) && timed.includes(name))
    if (counter !== undefined)
      throw new InvalidRequestError(`This query cannot use the write time or TTL of the counter ${counter.name}`)
    const hasCells = source.view === null && !source.columns.some(({ type }) => isCounterType(type))
    const withCells = hasCells ? regulars.filter(({ type }) => timed.length > 0 || isMultiCell(type)) : []
    const selectors = [
      ...[...key, ...regulars].map(({ name }) => columnNode(name)),
      ...withCells.map(({ name }): Selectable => ({
        kind: "cellAttribute",
        attribute: "cells",
        operand: columnNode(name),
      })),
    ].map((selectable) => ({ selectable, alias: null, text: "" }))
    const valueName = ({ name }: ColumnSchema): string =>
      shown.view?.wrappedColumns?.find((each) => each.key === name)?.column ?? name
    const [partitionKey, clustering] = [shown.partitionKey.map(valueName), shown.clustering.map(valueName)]
    const layout = { selectors, keyLength: key.length, regulars, withCells, hasRowIds, repeatsKeys }
    return { source, table: underSemantics(table, "sql"), ...layout, partitionKey, clustering }
  })
}

function namesIn(nodes: readonly Selectable[]): string[] {
  return nodes.flatMap((node) => (node.kind === "column" ? node.name : node.kind === "field" ? node.field : []))
}
