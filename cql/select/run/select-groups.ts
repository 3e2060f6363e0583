// Evaluates aggregates and GROUP BY. Rows are added to the current group, which is complete when a row of another group
// arrives or the input ends. Without GROUP BY all rows form one group, which is returned even if it is empty.
//
// Columns that are not aggregated take their values from a copy of the group's first row. In a view with GROUP BY whose
// equal keys can differ in bytes (1.5 and 1.50), this is the first row in clustering order even in a reversed read, so
// that a group shows the same key in both directions.
import { Buffer } from "../../../runtime/pure.ts"
import type { Accumulator } from "../../functions/accumulators.ts"
import { type ByteReader, asBuffer, copyOf } from "../../../data/support/bytes.ts"
import { componentEnd } from "../../../data/schema/comparator.ts"
import type { Cell } from "../../../data/rows/row.ts"
import { clusteringEnd, clusteringStart } from "../../../data/rows/row-format.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { showsWrittenKey } from "../../../data/views/view-groups.ts"
import type { BoundValues } from "../../request.ts"
import type { AggregateState } from "../../functions/function.ts"
import type { RowPredicate, SlotValues } from "../../where/row-filter.ts"
import type { GroupFilter, Grouping, SelectDefinition } from "./select-definition.ts"
import type { RowValues, Scope } from "../../expressions/select-expression.ts"
import { RowReader } from "./select-row-reader.ts"
import type { Selection } from "../../expressions/selection.ts"
import type { Supplied } from "./row-source.ts"
import type { AggregateResult } from "./view-aggregates.ts"
import { checkRowBytes } from "../../expressions/result-size.ts"
import { beginRowWork, endRowWork, workLimitOf } from "../../functions/json/row-work.ts"
import { inRow } from "../../functions/view-failure.ts"
import { NegativeZeroCheck } from "./negative-zero-check.ts"

const NO_PREFIX = Buffer.alloc(0)
const NO_CELLS: readonly Cell[] = []

/** A copy of the values and cells of a group's first row. */
class FirstRow implements RowValues {
  unpacked: RowValues["unpacked"] = undefined
  readonly #values: (Buffer | null)[]
  readonly #cells: (readonly Cell[])[]
  constructor(slots: number) {
    this.#values = new Array<Buffer | null>(slots).fill(null)
    this.#cells = new Array<readonly Cell[]>(slots).fill([])
  }
  keep(row: RowReader): void {
    this.unpacked = undefined
    for (let slot = 0; slot < this.#values.length; slot++) {
      this.#values[slot] = copyValue(row.value(slot))
      this.#cells[slot] = row.cells(slot).map(copyOfCell)
    }
  }
  clear(): void {
    // This runs for every group, and on short arrays a loop is faster than fill().
    for (let slot = 0; slot < this.#values.length; slot++) {
      this.#values[slot] = null
      this.#cells[slot] = NO_CELLS
    }
  }
  value(slot: number): Buffer | null {
    return this.#values[slot] ?? null
  }
  cells(slot: number): readonly Cell[] {
    return this.#cells[slot] ?? []
  }
}

/** The computed values of a group, in the form that group filters read. */
class ComputedValues implements SlotValues {
  #values: readonly (Uint8Array | null)[] = []
  set(values: readonly (Uint8Array | null)[]): void {
    this.#values = values
  }
  value(slot: number): Buffer | null {
    const value = this.#values[slot] ?? null
    return value === null ? null : asBuffer(value)
  }
  length(slot: number): number {
    return this.#values[slot]?.length ?? -1
  }
  start(): number {
    return 0
  }
  source(slot: number): Uint8Array {
    return this.#values[slot] as Uint8Array
  }
}

/**
 * Receives a complete group that meets the conditions on groups. `scope` is valid only during the call, and `sortPrefix`
 * is the start of its first row's clustering. Returns false if there is no room for another group.
 */
export type GroupOutput = (scope: Scope, sortPrefix: Buffer, key: Buffer) => boolean

/** Folds a page's rows into groups. */
export class Groups {
  readonly #table: TableSchema
  readonly #selection: Selection
  /** The number of clustering columns that distinguish groups within a partition, or -1 if all rows form one group. */
  readonly #columns: number
  readonly #last: Grouping["last"]
  readonly #reader: RowReader
  readonly #zeros: NegativeZeroCheck | null
  readonly #first: FirstRow
  /** True if a group's first row in clustering order is needed, and is read last because the read is reversed. */
  readonly #keepsLast: boolean
  readonly #scope: Scope
  readonly #groupFilter: GroupFilter | null
  readonly #states: readonly AggregateState[]
  /** For each aggregate, its state or the result that a row source has supplied. */
  readonly #results: AggregateResult[]
  readonly #computed = new ComputedValues()
  readonly #output: GroupOutput
  #predicates: readonly RowPredicate[] = []
  #perPartitionLimit = 0
  #open = false
  #hasFirst = false
  #key: Buffer = NO_PREFIX
  #groupKey: Buffer | null = null
  #prefix: Buffer = NO_PREFIX
  /**
   * The number of clustering columns of their first rows by which the groups are finally sorted, or 0 to keep the read
   * order.
   */
  readonly #sortColumns: number
  #sortPrefix: Buffer = NO_PREFIX
  /** The number of groups started in the current partition. */
  takenOfPartition = 0

  constructor(definition: SelectDefinition, output: GroupOutput) {
    const { table, selection, grouping, groupFilter, sortColumns, sort, reversed } = definition
    this.#keepsLast = reversed && table.view?.groups !== undefined && showsWrittenKey(table)
    this.#table = table
    this.#output = output
    this.#selection = selection
    this.#groupFilter = groupFilter
    this.#columns = grouping?.clusteringColumns ?? -1
    this.#last = grouping?.last ?? null
    this.#sortColumns = sort === null ? sortColumns : Math.max(sort.mergedColumns, this.#columns)
    this.#reader = new RowReader(table, selection.fetched, selection.needsCells)
    this.#zeros =
      grouping === null || grouping.signed.length === 0 ? null : new NegativeZeroCheck(table, grouping.signed)
    this.#first = new FirstRow(selection.fetched.length)
    this.#states = selection.aggregates.map((call) => call.function.newState(reversed))
    this.#results = [...this.#states]
    this.#scope = { row: this.#reader, terms: [], aggregates: this.#results, nowSeconds: 0 }
  }

  start(values: BoundValues, terms: Scope["terms"], nowSeconds: number, perPartitionLimit: number): void {
    this.#predicates = this.#groupFilter?.filters.map((filter) => filter(values)) ?? []
    this.#scope.terms = terms
    this.#scope.nowSeconds = nowSeconds
    this.#perPartitionLimit = perPartitionLimit
    this.#groupKey = null
    this.takenOfPartition = 0
    this.#reset()
  }

  /** Starts a partition. `taken` is the number of its groups that earlier commands or pages have started. */
  partition(key: Buffer, taken: number): void {
    this.#key = key
    this.takenOfPartition = taken
    this.#reader.partition(key)
  }

  staticRow(bytes: Buffer, from: number, to: number): void {
    this.#reader.staticRow(bytes, from, to, this.#scope.nowSeconds)
  }

  /** Adds a row. Returns false, without adding it, if the row starts a group for which the page has no room. */
  row(bytes: Buffer, from: number, supplied?: Supplied): boolean {
    const start = clusteringStart(from)
    const end = clusteringEnd(bytes, from)
    if (this.#columns >= 0 && !this.#continues(bytes, start, end)) {
      this.#zeros?.check(this.#key, bytes, from)
      if (this.#open && !this.#close()) return false
      if (!this.#begin(prefixOf(bytes, start, this.#columns))) return true
      if (this.#sortColumns > 0) this.#sortPrefix = prefixOf(bytes, start, this.#sortColumns)
    }
    if (this.#columns >= 0 && !this.#open) return true
    this.#reader.row(bytes, from, this.#scope.nowSeconds)
    if (supplied?.isEmpty === true) {
      this.takenOfPartition--
      this.#reset()
      return true
    }
    try {
      this.#add(supplied)
    } catch (error) {
      throw inRow(error, this.#table, this.#key, bytes, from)
    }
    return true
  }

  /** Adds the states of rows that a replica has folded (reduction.ts) to the current group. */
  merge(states: ByteReader): void {
    for (const [index, call] of this.#selection.aggregates.entries()) {
      const other = call.function.newState() as Accumulator
      other.read(states)
      ;(this.#states[index] as Accumulator).merge(other, 1)
    }
  }

  /** Like `row`, for a partition that has only a static row. */
  staticOnly(): boolean {
    if (this.#columns >= 0) {
      if (this.#open && !this.#close()) return false
      if (!this.#begin(NO_PREFIX)) return true
      this.#sortPrefix = NO_PREFIX
    }
    this.#reader.noRow()
    this.#add()
    return true
  }

  /** Completes the current group. REQUIRES: no more rows follow in this pass. */
  finish(): void {
    if (this.#open || this.#columns < 0) this.#close()
    this.#groupKey = null
  }

  #continues(bytes: Buffer, start: number, end: number): boolean {
    if (this.#groupKey === null || !this.#groupKey.equals(this.#key)) return false
    if (this.#columns === 0) return true
    if (this.#last === null)
      return this.#table.compareClustering(this.#prefix, 0, this.#prefix.length, bytes, start, end) === 0
    const prefix = prefixOf(bytes, start, this.#columns)
    const whole = this.#columns - 1
    const own = prefixOf(this.#prefix, 0, whole)
    if (this.#table.compareClustering(own, 0, own.length, prefix, 0, prefix.length) !== 0) return false
    return equalValues(this.#lastOf(this.#prefix, own.length), this.#lastOf(prefix, prefixOf(prefix, 0, whole).length))
  }

  /** Applies the GROUP BY function to the clustering value at offset `at`. */
  #lastOf(prefix: Buffer, at: number): Uint8Array | null {
    // All GROUP BY functions return null for a missing value.
    if (prefix.readInt32BE(at) < 0) return null
    return this.#last?.(prefix.subarray(at + 4, componentEnd(prefix, at))) ?? null
  }

  /**
   * Starts a group. Returns false if PER PARTITION LIMIT has been reached, in which case the group's rows are ignored.
   */
  #begin(prefix: Buffer): boolean {
    this.#groupKey = this.#key
    this.#prefix = prefix
    if (this.takenOfPartition >= this.#perPartitionLimit) return false
    this.takenOfPartition++
    this.#open = true
    return true
  }

  #add(supplied?: Supplied): void {
    if (supplied?.error !== undefined) throw supplied.error
    this.#scope.row = this.#reader
    if (!this.#hasFirst || this.#keepsLast) this.#first.keep(this.#reader)
    this.#hasFirst = true
    let bytes = 0
    beginRowWork(workLimitOf(this.#table))
    try {
      this.#selection.aggregates.forEach((call, index) => {
        const result = supplied?.results[index]
        if (result !== undefined) this.#results[index] = result
        else if (this.#states[index]) {
          const values = call.arguments.map((argument) => argument.evaluate(this.#scope))
          // Each of many aggregates may keep a copy of one large value.
          checkRowBytes((bytes += values[0]?.length ?? 0))
          this.#states[index].add(values)
        }
      })
    } finally {
      endRowWork()
    }
  }

  /** Completes the current group. Returns false if there is no room for another. */
  #close(): boolean {
    this.#scope.row = this.#first
    let hasRoom = true
    beginRowWork(workLimitOf(this.#table))
    try {
      if (this.#passesGroupFilter()) hasRoom = this.#output(this.#scope, this.#sortPrefix, this.#groupKey ?? this.#key)
      else if (this.#groupKey?.equals(this.#key) === true) this.takenOfPartition--
    } finally {
      endRowWork()
    }
    this.#reset()
    return hasRoom
  }

  #passesGroupFilter(): boolean {
    if (this.#groupFilter === null) return true
    this.#computed.set(this.#groupFilter.expressions.map((expression) => expression.evaluate(this.#scope)))
    return this.#predicates.every((predicate) => predicate(this.#computed))
  }

  #reset(): void {
    for (let index = 0; index < this.#states.length; index++) {
      const state = this.#states[index] as AggregateState
      state.reset()
      this.#results[index] = state
    }
    this.#open = false
    this.#first.clear()
    this.#hasFirst = false
  }
}

function copyValue(value: Uint8Array | null): Buffer | null {
  return value === null ? null : copyOf(value, 0, value.length)
}

function equalValues(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a === null || b === null ? a === b : Buffer.compare(a, b) === 0
}

/** Returns a copy of the first `columns` values of the clustering at `start`. */
export function prefixOf(bytes: Buffer, start: number, columns: number): Buffer {
  if (columns === 0) return NO_PREFIX
  let end = start
  for (let column = 0; column < columns; column++) end = componentEnd(bytes, end)
  return copyOf(bytes, start, end)
}

/** Copies a cell, because its path and value point into a buffer that the next row overwrites. */
function copyOfCell(cell: Cell): Cell {
  const { path, value } = cell
  return {
    ...cell,
    path: path === null ? null : copyValue(asBuffer(path)),
    value: value === null ? null : copyValue(asBuffer(value)),
  }
}
