// Evaluates aggregates and GROUP BY. Rows are added to the current group, which is written when a row of another group
// arrives or the input ends. Without GROUP BY all rows form one group, which is written even if it is empty.
//
// Columns that are not aggregated take their values from a copy of the group's first row. In a view with GROUP BY whose
// equal keys can differ in bytes (1.5 and 1.50), this is the first row in clustering order even in a reversed read, so
// that a group shows the same key in both directions.
import { Buffer } from "../../runtime/pure.ts"
import { type ByteWriter, asBuffer } from "../../data/bytes.ts"
import { componentEnd } from "../../data/comparator.ts"
import type { Cell } from "../../data/row.ts"
import { clusteringEnd, clusteringStart } from "../../data/row-format.ts"
import type { TableSchema } from "../../data/schema.ts"
import { showsWrittenKey } from "../../data/view-groups.ts"
import type { BoundValues } from "../request.ts"
import type { AggregateState } from "../functions/function.ts"
import { isDistinctCall } from "./distinct-calls.ts"
import type { RowPredicate, SlotValues } from "./row-filter.ts"
import { type AcrossGroups, type GroupCollector, groupCollector } from "./select-across-groups.ts"
import type { GroupFilter, Grouping, SelectDefinition } from "./select-definition.ts"
import type { RowValues, Scope } from "./select-expression.ts"
import { writeRow } from "./select-output.ts"
import { RowReader } from "./select-row-reader.ts"
import type { Selection } from "./selection.ts"
import type { AggregateResult, GroupAggregates } from "./view-aggregates.ts"

const NO_PREFIX = Buffer.alloc(0)
const ZERO_COUNT = Buffer.alloc(8)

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
      this.#values[slot] = copyOf(row.value(slot))
      this.#cells[slot] = row.cells(slot).map(copyOfCell)
    }
  }
  clear(): void {
    this.#values.fill(null)
    this.#cells.fill([])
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

/** An aggregate whose result comes from the replicas if they have supplied one, and otherwise from the added rows. */
class ViewAggregate implements AggregateState {
  supplied: AggregateResult | null = null
  readonly #own: AggregateState
  constructor(own: AggregateState) {
    this.#own = own
  }
  add(args: readonly (Uint8Array | null)[]): void {
    this.#own.add(args)
  }
  compute(): Uint8Array | null {
    return (this.supplied ?? this.#own).compute()
  }
  reset(): void {
    this.supplied = null
    this.#own.reset()
  }
}

/** A distinct count, which comes from a hidden part of the view instead of its rows. */
class SuppliedCount implements AggregateState {
  count: Uint8Array = ZERO_COUNT
  add(): void {}
  compute(): Uint8Array {
    return this.count
  }
  reset(): void {
    this.count = ZERO_COUNT
  }
}

/** The location of a result row in the output, with the clustering prefix to sort it by. */
export interface SortedRow {
  readonly prefix: Buffer
  readonly from: number
  readonly to: number
}

/** Folds a page's rows into groups and writes one result row for each group. */
export class Groups {
  readonly #table: TableSchema
  readonly #selection: Selection
  /** The number of clustering columns that distinguish groups within a partition, or -1 if all rows form one group. */
  readonly #columns: number
  readonly #last: Grouping["last"]
  readonly #reader: RowReader
  readonly #first: FirstRow
  /** True if a group's first row in clustering order is needed, and is read last because the read is reversed. */
  readonly #keepsLast: boolean
  readonly #scope: Scope
  readonly #groupFilter: GroupFilter | null
  readonly #aggregateIndexes: readonly number[]
  readonly #computed = new ComputedValues()
  readonly #across: AcrossGroups | null
  /** If set, completed groups go to this collector instead of the page. */
  #collector: GroupCollector | null = null
  #predicates: readonly RowPredicate[] = []
  #max = 0
  #perPartitionLimit = 0
  #open = false
  #key: Buffer = Buffer.alloc(0)
  #groupKey: Buffer | null = null
  #prefix: Buffer = Buffer.alloc(0)
  /**
   * The number of clustering columns of their first rows by which the groups are finally sorted, or 0 to keep the read
   * order.
   */
  readonly #sortColumns: number
  #sortPrefix: Buffer = Buffer.alloc(0)
  /** The groups written so far, if they are to be sorted. */
  sorted: SortedRow[] = []
  /** The number of groups written. */
  count = 0
  /** The number of groups started in the current partition. */
  takenOfPartition = 0
  /** The distinct counts of the next row's group, by aggregate index (distinct-counts.ts). */
  distinctCounts: readonly (Uint8Array | null)[] = []

  constructor(definition: SelectDefinition, sortColumns: number) {
    const { table, selection, grouping, groupFilter, aggregateIndexes, across, reversed } = definition
    this.#keepsLast = reversed && table.view?.groups !== undefined && showsWrittenKey(table)
    this.#table = table
    this.#across = across
    this.#selection = selection
    this.#aggregateIndexes = aggregateIndexes ?? []
    this.#groupFilter = groupFilter
    this.#columns = grouping?.clusteringColumns ?? -1
    this.#last = grouping?.last ?? null
    this.#sortColumns = sortColumns
    this.#reader = new RowReader(table, selection.fetched, selection.needsCells)
    this.#first = new FirstRow(selection.fetched.length)
    this.#scope = {
      row: this.#reader,
      terms: [],
      aggregates: selection.aggregates.map((call) => {
        if (isDistinctCall(call.node)) return new SuppliedCount()
        return aggregateIndexes === null ? call.function.newState() : new ViewAggregate(call.function.newState())
      }),
      nowSeconds: 0,
    }
  }

  start(values: BoundValues, terms: Scope["terms"], nowSeconds: number, max: number, perPartitionLimit: number): void {
    this.#predicates = this.#groupFilter?.filters.map((filter) => filter(values)) ?? []
    this.#collector = this.#across === null ? null : groupCollector(this.#across, values, nowSeconds, max)
    this.#scope.terms = terms
    this.#scope.nowSeconds = nowSeconds
    this.#max = max
    this.#perPartitionLimit = perPartitionLimit
    this.#open = false
    this.#groupKey = null
    this.sorted = []
    this.count = 0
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

  /**
   * Adds a row. Returns false, without adding it, if the row starts a group for which the page has no room. If
   * `aggregates` is given, the row only identifies its group, and the aggregates cover all rows of the group, including
   * those already added.
   */
  row(bytes: Buffer, from: number, out: ByteWriter, aggregates: GroupAggregates | null): boolean {
    const start = clusteringStart(from)
    const end = clusteringEnd(bytes, from)
    if (this.#columns >= 0 && !this.#continues(bytes, start, end)) {
      if (!this.#closeBeforeNext(out)) return false
      if (!this.#begin(prefixOf(bytes, start, this.#columns))) return true
      if (this.#sortColumns > 0) this.#sortPrefix = prefixOf(bytes, start, this.#sortColumns)
    }
    if (this.#columns >= 0 && !this.#open) return true
    this.#reader.row(bytes, from, this.#scope.nowSeconds)
    if (aggregates === null) this.#add()
    else this.#setAggregates(aggregates)
    return true
  }

  /** Like `row`, for a partition that has only a static row. */
  staticOnly(out: ByteWriter): boolean {
    if (this.#columns >= 0) {
      if (!this.#closeBeforeNext(out)) return false
      if (!this.#begin(Buffer.alloc(0))) return true
      this.#sortPrefix = Buffer.alloc(0)
    }
    this.#reader.noRow()
    this.#add()
    return true
  }

  /** Writes the current group. REQUIRES: no more rows follow. */
  finish(out: ByteWriter): void {
    if (this.#open || this.#columns < 0) this.#write(out)
    if (this.#collector !== null) this.count = this.#collector.finish(out)
    this.#collector = null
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

  #closeBeforeNext(out: ByteWriter): boolean {
    if (this.#open) this.#write(out)
    return this.count < this.#max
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

  #keepFirst(): void {
    if (!this.#hasFirst || this.#keepsLast) this.#first.keep(this.#reader)
    if (!this.#hasFirst && this.distinctCounts.length > 0) this.#keepDistinctCounts()
    this.#hasFirst = true
  }

  #keepDistinctCounts(): void {
    this.#scope.aggregates.forEach((state, index) => {
      if (state instanceof SuppliedCount) state.count = this.distinctCounts[index] ?? ZERO_COUNT
    })
  }

  #setAggregates({ rows, states }: GroupAggregates): void {
    this.#keepFirst()
    this.#aggregateIndexes.forEach((kept, index) => {
      const state = this.#scope.aggregates[index] as ViewAggregate
      if (kept >= 0) state.supplied = states[kept] as AggregateResult
    })
    // A group whose rows have all been deleted is discarded.
    if (rows > 0) return
    this.#open = false
    this.takenOfPartition--
    this.#reset()
  }

  #add(): void {
    this.#scope.row = this.#reader
    this.#keepFirst()
    this.#selection.aggregates.forEach((call, index) => {
      this.#scope.aggregates[index]?.add(call.arguments.map((argument) => argument.evaluate(this.#scope)))
    })
  }
  #hasFirst = false

  #write(out: ByteWriter): void {
    this.#scope.row = this.#first
    if (this.#collector !== null) {
      if (this.#passesGroupFilter())
        this.#collector.add(this.#selection.expressions.map((expression) => bufferOf(expression.evaluate(this.#scope))))
    } else if (this.#passesGroupFilter()) {
      const from = out.length
      writeRow(this.#selection.expressions, this.#scope, out)
      if (this.#sortColumns > 0) this.sorted.push({ prefix: this.#sortPrefix, from, to: out.length })
      this.count++
    } else if (this.#groupKey?.equals(this.#key) === true) this.takenOfPartition--
    this.#open = false
    this.#reset()
  }

  #passesGroupFilter(): boolean {
    if (this.#groupFilter === null) return true
    this.#computed.set(this.#groupFilter.expressions.map((expression) => expression.evaluate(this.#scope)))
    return this.#predicates.every((predicate) => predicate(this.#computed))
  }

  #reset(): void {
    for (const state of this.#scope.aggregates) state.reset()
    this.#first.clear()
    this.#hasFirst = false
  }
}

function copyOf(value: Uint8Array | null): Buffer | null {
  return value === null ? null : Buffer.from(value)
}

function bufferOf(value: Uint8Array | null): Buffer | null {
  return value === null ? null : asBuffer(value)
}

function equalValues(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a === null || b === null ? a === b : Buffer.compare(a, b) === 0
}

/** Returns a copy of the first `columns` values of the clustering at `start`. */
export function prefixOf(bytes: Buffer, start: number, columns: number): Buffer {
  if (columns === 0) return NO_PREFIX
  let end = start
  for (let column = 0; column < columns; column++) end = componentEnd(bytes, end)
  return Buffer.from(bytes.subarray(start, end))
}

/** Copies a cell, because its path and value point into a buffer that the next row overwrites. */
function copyOfCell(cell: Cell): Cell {
  const { path, value } = cell
  return {
    ...cell,
    path: path === null ? null : copyOf(asBuffer(path)),
    value: value === null ? null : copyOf(asBuffer(value)),
  }
}
