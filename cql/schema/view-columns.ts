// The columns of a new view, and how they hold the base's.
//
// Ids like those of any table: key columns in key order, then the selected others by name; behind them the hidden columns
// in which the engine keeps its evidence (views.md): a context column for each new key column and filter column, when
// there is no new key column a virtual column for each regular column that is not selected, and the witness.
// A non-frozen column with IS NOT NULL is not context: unless it is selected, it gets a virtual column.
// A computed value has no cells: its sources are stored instead, in hidden columns unless the view has them already.
import { isMultiCell } from "../../data/cql-type.ts"
import { viewEqualForms } from "../../data/key-forms.ts"
import type { ColumnDescriptor, ColumnId, ColumnSchema, HiddenRole, ViewDescriptor } from "../../data/schema.ts"
import { nativeType } from "../../data/types/type-name.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import type { ViewSelection } from "./view-selection.ts"
import type { ViewSource } from "./view-source.ts"
import { HIDDEN_NAME_PREFIX } from "./columns.ts"
import type { ViewWhere } from "./view-where.ts"

type Pair = ViewDescriptor["selected"][number]

/** Collects the view's columns; ids count up. REQUIRES: every key column before `finish`. */
export class ViewColumns {
  readonly columns: ColumnDescriptor[] = []
  readonly #source: ViewSource
  readonly #selection: ViewSelection
  readonly #key: ColumnSchema[] = []

  constructor(source: ViewSource, selection: ViewSelection) {
    this.#source = source
    this.#selection = selection
  }

  /** `descending` undefined: as in the base. */
  key(name: string, kind: "partition_key" | "clustering", position: number, descending: boolean | undefined): void {
    const base = this.#selection.columns.get(name) as ColumnSchema
    // In the partition key it tells the order of the keys of IN, as in Cassandra.
    const reversed = kind === "clustering" ? (descending ?? base.reversed) : base.reversed
    this.#key.push(base)
    this.columns.push({ id: this.columns.length, name, type: base.type, kind, position, reversed, hidden: null })
  }

  finish(statement: CreateViewStatement, where: ViewWhere): ViewDescriptor {
    const source = this.#source
    const { base } = source
    const { columns, written } = this.#selection
    const keyColumns = this.#key.map(({ id }) => id)
    const filtered = new Set(where.filters.map(({ column }) => column))
    const newKeyColumns = source.evidenceOf(keyColumns)
    const evidence = new Set(newKeyColumns)
    const filterColumns = base.regulars.filter(
      (column) => filtered.has(column.id) && !evidence.has(column) && !isMultiCell(column.type),
    )
    const key = new Set(this.#key)
    const values = [...columns.values()].filter((column) => !key.has(column)).sort((a, b) => (a.name < b.name ? -1 : 1))
    const selected = values
      .filter(({ id }) => source.computation(id) === null)
      .map((column) => this.#hold(column, null))
    const context = [...newKeyColumns, ...filterColumns].map((column) => this.#hold(column, "context"))
    const holders = new Map(
      [...context, ...selected, ...keyColumns.map((id, view) => ({ base: id, view }))].map((pair) => [
        pair.base,
        pair.view,
      ]),
    )
    for (const { id, name, type } of values) {
      const computation = source.computation(id)
      if (computation === null) continue
      for (const column of source.sourcesOf(id).filter((each) => !holders.has(each.id))) {
        const pair = this.#hold(column, "source")
        selected.push(pair)
        holders.set(pair.base, pair.view)
      }
      const sources = computation.sources.map((each) => holders.get(each) as ColumnId)
      this.#add({ name, type, hidden: null, computed: { text: computation.text, sources } })
    }
    const unselected = base.regulars.filter(
      ({ id }) => !holders.has(id) && (newKeyColumns.length === 0 || filtered.has(id)),
    )
    const computed = [...new Set([...keyColumns, ...filtered])].flatMap((id) => source.computation(id) ?? [])
    return {
      baseTable: base.id,
      includeAllColumns: statement.selectors === null && written === null,
      whereClause: where.text,
      keyColumns,
      newKeyColumns: newKeyColumns.map(({ id }) => id),
      selected,
      context,
      virtual: unselected.map((column) => this.#hold(column, "virtual")),
      witness: this.#add({ name: WITNESS_NAME, type: nativeType("boolean"), hidden: "witness" }),
      filters: where.filters,
      ...viewEqualForms(this.columns.slice(0, keyColumns.length), this.#key),
      ...(computed.length === 0 ? {} : { computed }),
      ...(written === null ? {} : { written }),
    }
  }

  /** Adds a column for the cells of one of the base. */
  #hold({ id, name, type }: ColumnSchema, hidden: ColumnDescriptor["hidden"]): Pair {
    return { base: id, view: this.#add({ name: hidden === null ? name : hiddenName(hidden, name), type, hidden }) }
  }

  #add(column: Pick<ColumnDescriptor, "name" | "type" | "hidden" | "computed">): ColumnId {
    const { name, type, ...rest } = column
    return (
      this.columns.push({
        id: this.columns.length,
        name,
        type,
        kind: "regular",
        position: -1,
        reversed: false,
        ...rest,
      }) - 1
    )
  }
}

const WITNESS_NAME = `${HIDDEN_NAME_PREFIX}witness`

export function hiddenName(role: HiddenRole, column: string): string {
  return `${HIDDEN_NAME_PREFIX}${role} ${column}`
}
