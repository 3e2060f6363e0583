// What the generator knows of the schema it has made: enough to write statements that fit.
import { type CqlType, isMultiCell } from "../../data/cql-type.ts"
import type { ColumnKind, IndexPart, TypeDescriptor } from "../../data/schema.ts"
import { quoteIdentifier, typeName } from "../../data/types/type-name.ts"
import { compareValues } from "../../data/types/type-operations.ts"
import type { Choices } from "./choices.ts"
import type { Value } from "./fragment.ts"
import { RandomValues } from "./random-values.ts"

export const KEYSPACE = "ks"
/** Values that a column's statements share, so that what one writes another finds. */
const POOL_SIZE = 4

export interface Column {
  name: string
  type: CqlType
  readonly kind: ColumnKind
  readonly reversed: boolean
  readonly pool: Value[]
}

export interface Index {
  readonly name: string
  readonly column: Column
  readonly part: IndexPart
  readonly isStorageAttached: boolean
}

export interface Table {
  readonly name: string
  columns: Column[]
  readonly isCounter: boolean
  indexes: Index[]
  /** Of a view: its table. */
  readonly base: Table | null
  /** Columns that may be added again as they were. */
  readonly dropped: Column[]
}

/** A view with query_rewrite = true. Statements do not name it, so it is not among the tables. */
export interface RewriteView {
  readonly name: string
  readonly table: Table
  /** Columns of the table: the view's primary key, or its GROUP BY. */
  readonly key: readonly Column[]
  readonly partitionColumns: number
  readonly filter: { readonly column: Column; readonly operator: string; readonly value: Value } | null
  /** Each gives its text with the current column names. Null: the view has rows, not groups. */
  readonly aggregates: readonly (() => string)[] | null
}

export interface UserFunction {
  readonly name: string
  readonly argumentTypes: readonly CqlType[]
  readonly returnType: CqlType
  readonly isAggregate: boolean
}

export class Model {
  tables: Table[] = []
  types: TypeDescriptor[] = []
  functions: UserFunction[] = []
  readonly rewriteViews: RewriteView[] = []
  #names = 0

  /** Never used before. */
  name(prefix: string): string {
    this.#names++
    return `${prefix}${this.#names}`
  }
  viewsOf(table: Table): Table[] {
    return this.tables.filter(({ base }) => base === table)
  }
  rewriteViewsOf(table: Table): RewriteView[] {
    return this.rewriteViews.filter((view) => view.table === table)
  }
  hasViews(table: Table): boolean {
    return this.viewsOf(table).length + this.rewriteViewsOf(table).length > 0
  }
}

export function columnsOf(table: Table, ...kinds: ColumnKind[]): Column[] {
  return table.columns.filter(({ kind }) => kinds.includes(kind))
}
export function keyColumns(table: Table): Column[] {
  return columnsOf(table, "partition_key", "clustering")
}
export function valueColumns(table: Table): Column[] {
  return columnsOf(table, "static", "regular")
}

/** As statements write it. */
export function nameOf({ name }: { readonly name: string }): string {
  return quoteIdentifier(name)
}

export function isCollection(type: CqlType): type is Extract<CqlType, { kind: "list" | "set" | "map" }> {
  return type.kind === "list" || type.kind === "set" || type.kind === "map"
}
export function isMultiCellCollection(type: CqlType): boolean {
  return isCollection(type) && isMultiCell(type)
}
/** At any depth, in user types too. */
export function hasDecimals(type: CqlType): boolean {
  return JSON.stringify(type).includes('"decimal"')
}
export function isSameType(a: CqlType, b: CqlType): boolean {
  return typeName(a) === typeName(b)
}

export function newColumn(choices: Choices, name: string, type: CqlType, kind: ColumnKind, reversed = false): Column {
  const values = new RandomValues(choices)
  const isKey = kind === "partition_key" || kind === "clustering"
  // A partition key of no bytes is refused, and so are keys beyond what a row may have.
  const fits = (value: Value): boolean =>
    !isKey || ((value.bytes?.length ?? 0) > 0 && !/E[+-]?\d{5}/.test(value.literal ?? ""))
  const pool: Value[] = []
  // Others may be equal all the same: 1.0 and 1.00. Which of them is shown is each server's own affair.
  const order = compareValues(type)
  const isEqual = (a: Buffer, b: Buffer): boolean =>
    a.equals(b) || (choices.profile.isComparable && order(a, 0, a.length, b, 0, b.length) === 0)
  const isKnown = ({ bytes }: Value): boolean => pool.some((other) => isEqual(bytes as Buffer, other.bytes as Buffer))
  for (let tries = 0; pool.length < POOL_SIZE && tries < 100; tries++) {
    const value = values.of(type)
    if (fits(value) && !(isKey && isKnown(value))) pool.push(value)
  }
  return { name, type, kind, reversed, pool }
}
