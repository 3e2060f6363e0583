// Aggregates and GROUP BY: rows are added to the group at hand; a group is written when a row of another one comes, or at
// the end. Without GROUP BY everything is one group, which is written even when there was no row.
//
// A group's other columns are those of its first row, which is copied. In a view with groups that is the first row in
// clustering order, so that a group has one spelling in both directions.
import { Buffer } from "../../runtime/pure.ts"
import { type ByteWriter, asBuffer } from "../../data/bytes.ts"
import { componentEnd } from "../../data/comparator.ts"
import type { Cell } from "../../data/row.ts"
import { clusteringEnd, clusteringStart } from "../../data/row-format.ts"
import type { TableSchema } from "../../data/schema.ts"
import { showsWrittenKey } from "../../data/view-groups.ts"
import type { BoundValues } from "../request.ts"
import type { Accumulator } from "../functions/accumulators.ts"
import type { RowPredicate, SlotValues } from "./row-filter.ts"
import { type AcrossGroups, type GroupCollector, groupCollector } from "./select-across-groups.ts"
import type { GroupFilter, Grouping, SelectDefinition } from "./select-definition.ts"
import type { RowValues, Scope } from "./select-expression.ts"
import { writeRow } from "./select-output.ts"
import { RowReader } from "./select-row-reader.ts"
import type { Selection } from "./selection.ts"
import type { GroupFigures } from "./view-aggregates.ts"

/** What is kept of a group's first row. */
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

/** What is computed of a group, for the conditions on it. */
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

/** A written row, with the clustering columns that it is sorted by. */
export interface SortedRow {
  readonly prefix: Buffer
  readonly from: number
  readonly to: number
}

export class Groups {
  readonly #table: TableSchema
  readonly #selection: Selection
  /** Clustering columns that tell groups apart within a partition; -1: everything is one group. */
  readonly #columns: number
  readonly #last: Grouping["last"]
  readonly #reader: RowReader
  readonly #first: FirstRow
  /** The first row of a group is the last one to be read. */
  readonly #keepsLast: boolean
  readonly #scope: Scope
  readonly #groupFilter: GroupFilter | null
  readonly #figureIndexes: readonly number[]
  readonly #computed = new ComputedValues()
  readonly #across: AcrossGroups | null
  /** When set, it takes the groups in the place of the page. */
  #collector: GroupCollector | null = null
  #predicates: readonly RowPredicate[] = []
  #max = 0
  #perPartitionLimit = 0
  #open = false
  #key: Buffer = Buffer.alloc(0)
  #groupKey: Buffer | null = null
  #prefix: Buffer = Buffer.alloc(0)
  /** Clustering columns that groups are sorted by in the end, as their first rows have them; 0: they stay as they come. */
  readonly #sortColumns: number
  #sortPrefix: Buffer = Buffer.alloc(0)
  /** The groups written, when they are to be sorted. */
  sorted: SortedRow[] = []
  /** Groups written. */
  count = 0
  /** Groups begun in the partition at hand. */
  takenOfPartition = 0

  constructor(definition: SelectDefinition, sortColumns: number) {
    const { table, selection, grouping, groupFilter, figureIndexes, across, reversed } = definition
    this.#keepsLast = reversed && table.view?.groups !== undefined && showsWrittenKey(table)
    this.#table = table
    this.#across = across
    this.#selection = selection
    this.#figureIndexes = figureIndexes ?? []
    this.#groupFilter = groupFilter
    this.#columns = grouping?.clusteringColumns ?? -1
    this.#last = grouping?.last ?? null
    this.#sortColumns = sortColumns
    this.#reader = new RowReader(table, selection.fetched, selection.needsCells)
    this.#first = new FirstRow(selection.fetched.length)
    this.#scope = {
      row: this.#reader,
      terms: [],
      aggregates: selection.aggregates.map((call) => call.function.newState()),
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

  /** `taken`: groups of this partition that were begun before. */
  partition(key: Buffer, taken: number): void {
    this.#key = key
    this.takenOfPartition = taken
    this.#reader.partition(key)
  }

  staticRow(bytes: Buffer, from: number, to: number): void {
    this.#reader.staticRow(bytes, from, to, this.#scope.nowSeconds)
  }

  /**
   * False: the row begins a group that the page has no room for; nothing is changed. With `figures` the row only names its group,
   * and they stand for all rows of that, also for those added before.
   */
  row(bytes: Buffer, from: number, out: ByteWriter, figures: GroupFigures | null): boolean {
    const start = clusteringStart(from)
    const end = clusteringEnd(bytes, from)
    if (this.#columns >= 0 && !this.#continues(bytes, start, end)) {
      if (!this.#closeBeforeNext(out)) return false
      if (!this.#begin(prefixOf(bytes, start, this.#columns))) return true
      if (this.#sortColumns > 0) this.#sortPrefix = prefixOf(bytes, start, this.#sortColumns)
    }
    if (this.#columns >= 0 && !this.#open) return true
    this.#reader.row(bytes, from, this.#scope.nowSeconds)
    if (figures === null) this.#add()
    else this.#take(figures)
    return true
  }

  /** As `row`, for a partition that has only a static row. */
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

  /** Writes the group at hand. REQUIRES: no row follows. */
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

  /** What the function makes of the value at `at`. */
  #lastOf(prefix: Buffer, at: number): Uint8Array | null {
    // Missing: as null is for all these functions.
    if (prefix.readInt32BE(at) < 0) return null
    return this.#last?.(prefix.subarray(at + 4, componentEnd(prefix, at))) ?? null
  }

  #closeBeforeNext(out: ByteWriter): boolean {
    if (this.#open) this.#write(out)
    return this.count < this.#max
  }

  /** False: the partition has had its share; rows are ignored up to the next group. */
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
    this.#hasFirst = true
  }

  #take({ rows, states }: GroupFigures): void {
    this.#keepFirst()
    this.#figureIndexes.forEach((kept, index) => {
      const state = this.#scope.aggregates[index] as Accumulator
      state.reset()
      state.merge(states[kept] as Accumulator, 1)
    })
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
      if (this.#isWanted())
        this.#collector.add(this.#selection.expressions.map((expression) => copyOf(expression.evaluate(this.#scope))))
    } else if (this.#isWanted()) {
      const from = out.length
      writeRow(this.#selection.expressions, this.#scope, out)
      if (this.#sortColumns > 0) this.sorted.push({ prefix: this.#sortPrefix, from, to: out.length })
      this.count++
    } else if (this.#groupKey?.equals(this.#key) === true) this.takenOfPartition--
    this.#open = false
    this.#reset()
  }

  #isWanted(): boolean {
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

function equalValues(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a === null || b === null ? a === b : Buffer.compare(a, b) === 0
}

/** The first `columns` values of the clustering at `start`, copied. */
export function prefixOf(bytes: Buffer, start: number, columns: number): Buffer {
  let end = start
  for (let column = 0; column < columns; column++) end = componentEnd(bytes, end)
  return Buffer.from(bytes.subarray(start, end))
}

/** Paths and values are views of bytes that the next row is written over. */
function copyOfCell(cell: Cell): Cell {
  const { path, value } = cell
  return {
    ...cell,
    path: path === null ? null : copyOf(asBuffer(path)),
    value: value === null ? null : copyOf(asBuffer(value)),
  }
}
