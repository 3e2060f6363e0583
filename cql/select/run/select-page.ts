// Builds one result page: applies filters, limits and projection or aggregation, and sorts the rows if they are not
// read in result order.
import { type Reduction, reductionOf } from "./reduction.ts"
import { type ByteReader, ByteWriter, MAX_RESPONSE_BYTES } from "../../../data/support/bytes.ts"
import { NO_LIMIT } from "../../../data/store/read-command.ts"
import { clusteringStart, encodeRow, itemSize } from "../../../data/rows/row-format.ts"
import type { Nearest } from "../../../data/indexes/vector-similarity.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { BoundValues } from "../../request.ts"
import type { RowPredicate } from "../../where/row-filter.ts"
import { type AcrossGroups, type GroupCollector, groupCollector } from "./select-across-groups.ts"
import { NearestRows, wantedVector } from "./select-ann.ts"
import { type GroupOutput, Groups, prefixOf } from "./select-groups.ts"
import { type RowOutput, rowOutput, writeRow } from "./select-output.ts"
import type { SelectDefinition } from "./select-definition.ts"
import type { Expression, Scope } from "../../expressions/select-expression.ts"
import { RowReader } from "./select-row-reader.ts"
import { bindTerms } from "../../expressions/selection.ts"
import { type Grouper, SingleRows } from "./single-rows.ts"
import type { SortedPage } from "./sorted-page.ts"
import type { Supplied, WholeGroup } from "./row-source.ts"
import { MAX_EXPANSION, MAX_ROW_BYTES } from "../../expressions/result-size.ts"
import { MAX_LIST_BYTES } from "../../functions/list-aggregates.ts"
import { beginRowWork, endRowWork, workLimitOf } from "../../functions/json/row-work.ts"

/** A sort also holds the rows that LIMIT will discard, so it may take this many times the size of the result. */
const SORT_BYTES_FACTOR = 8
/** The minimum number of rows to read at once when filters may drop most of them. */
const FILTER_ROWS = 1000
/** The minimum number of rows to read at once when an index has preselected them. */
const INDEX_ROWS = 32

const NO_PREFIX = Buffer.alloc(0)
const EMPTY_ROW = {
  isStatic: false,
  clustering: NO_PREFIX,
  marker: null,
  deletion: null,
  complexDeletions: [],
  cells: [],
}

/** The location of a result row in the output, with the clustering prefix to sort it by. */
interface SortedRow {
  readonly prefix: Buffer
  readonly from: number
  readonly to: number
}

export class Page {
  readonly #definition: SelectDefinition
  readonly #output: RowOutput
  readonly #groups: Grouper | null
  readonly #filterReader: RowReader | null
  /** Reads the vector column of an ANN query. */
  readonly #vectorReader: RowReader | null
  #nearest: NearestRows | null = null
  /** If set, complete groups go to this collector, which totals them. */
  #collector: GroupCollector | null = null
  /** If set, rows or groups go to this sorter, which also applies OFFSET. */
  #sorter: SortedPage | null = null
  #toSkip = 0
  #predicates: readonly RowPredicate[] = []
  #out = new ByteWriter(1024, MAX_RESPONSE_BYTES)
  #groupRow: ByteWriter | null = null
  #sorted: SortedRow[] = []
  #nowSeconds = 0
  #max = 0
  #perPartitionLimit = NO_LIMIT
  #count = 0
  #taken = 0
  #maxBytes = MAX_RESPONSE_BYTES
  /** The size of the partition's key and static row, which each of its result rows may repeat. */
  #partitionBytes = 0

  constructor(definition: SelectDefinition) {
    const { table, selection, grouping, sort, offset } = definition
    this.#definition = definition
    this.#output = rowOutput(table, selection)
    const grouped = grouping !== null || selection.aggregates.length > 0
    const output: GroupOutput = (scope, prefix, key) => this.#addGroup(scope, prefix, key)
    if (grouped) this.#groups = new Groups(definition, output)
    else this.#groups = (sort ?? offset) === null ? null : new SingleRows(definition, output)
    this.#filterReader = definition.filters.length > 0 ? new RowReader(table, definition.filterColumns, false) : null
    this.#vectorReader = definition.ann === null ? null : new RowReader(table, [definition.ann.column], false)
  }

  /** Starts a page of at most `max` rows. */
  start(values: BoundValues, nowSeconds: number, max: number, perPartitionLimit: number): void {
    const { filters, selection, distinct, ann, across } = this.#definition
    this.#out.reset()
    this.#sorted = []
    this.#nowSeconds = nowSeconds
    this.#max = max
    this.#perPartitionLimit = distinct ? 1 : perPartitionLimit
    this.#count = 0
    this.#taken = 0
    const terms = bindTerms(selection, values)
    this.#predicates = filters.map((filter) => filter(values))
    this.#nearest = ann === null ? null : new NearestRows(wantedVector(ann, values), max)
    if (this.#groups === null) this.#output.start(terms, nowSeconds)
    else
      this.#groups.start(
        values,
        terms,
        nowSeconds,
        this.#groups instanceof SingleRows ? this.#perPartitionLimit : perPartitionLimit,
      )
    this.#collector = across === null ? null : groupCollector(across, values, nowSeconds)
  }

  /** Skips the first rows of the page that has just been started. */
  skip(rows: number): void {
    this.#toSkip = rows
  }

  /** Sorts the page that has just been started. */
  sortWith(sorter: SortedPage): void {
    this.#sorter = sorter
  }

  /** Ends a pass over all rows of a sorted page. */
  endPass(): void {
    this.#groups?.finish()
    this.#count += (this.#sorter as SortedPage).endPass(this.#out)
  }

  get full(): boolean {
    return this.#groups === null && !this.#sorts && this.#count >= this.#max
  }

  /** True if rows are neither filtered nor grouped, so that limits can be pushed down to the replicas. */
  get takesEveryRow(): boolean {
    return this.#groups === null && this.#filterReader === null
  }

  /** The number of rows that the next ReadCommand should ask for. */
  get wanted(): number {
    if (this.#groups !== null) {
      const onlySkips = this.#groups instanceof SingleRows && (this.#sorter ?? this.#filterReader) === null
      // The page ends when one more row arrives. PER PARTITION LIMIT may drop any number of rows before that.
      return onlySkips && this.#perPartitionLimit === NO_LIMIT ? this.#toSkip + this.#max - this.#count + 1 : NO_LIMIT
    }
    if (this.#nearest !== null) return NO_LIMIT
    if (this.#sorts) return this.#max
    const left = this.#max - this.#count
    return this.#filterReader === null
      ? left
      : Math.max(left, this.#definition.where.index === null ? FILTER_ROWS : INDEX_ROWS)
  }

  /** The number of groups that fill the page, which ends when one more arrives. Undefined without GROUP BY. */
  get wantedGroups(): number | undefined {
    const { grouping, across, sort } = this.#definition
    return grouping === null ? undefined : (across ?? sort) === null ? this.#toSkip + this.#max + 1 : NO_LIMIT
  }

  /** The ANN search to push down to the replicas, so that only the nearest rows are read. Undefined without ANN OF. */
  get nearest(): Nearest | undefined {
    const { ann, table, filterColumns } = this.#definition
    // Replicas cache only the vectors of regular columns.
    if (ann?.column.kind !== "regular" || this.#nearest === null || this.#groups !== null) return undefined
    const nearest = { column: ann.column.id, wanted: this.#nearest.wanted, count: this.#max }
    if (this.#filterReader === null) return nearest
    // The search may outlive this page, so it shares no state with it.
    const [reader, predicates, nowSeconds] = [
      new RowReader(table, filterColumns, false),
      this.#predicates,
      this.#nowSeconds,
    ]
    const filter: Nearest["filter"] = (key, staticRow, row) => {
      reader.partition(key)
      if (staticRow !== null) reader.staticRow(staticRow, 0, staticRow.length, nowSeconds)
      reader.row(row, 0, nowSeconds)
      return predicates.every((predicate) => predicate(reader))
    }
    return { ...nearest, filter }
  }

  get takenOfPartition(): number {
    return this.#groups === null ? this.#taken : this.#groups.takenOfPartition
  }

  /** True if the current partition has reached PER PARTITION LIMIT. */
  get partitionIsFull(): boolean {
    return this.#groups === null && this.#taken >= this.#perPartitionLimit
  }

  get #sorts(): boolean {
    return this.#definition.sortColumns > 0 || this.#nearest !== null
  }

  /** Starts a partition. `taken` is the number of its rows (or groups) that earlier commands or pages have taken. */
  partition(key: Buffer, taken: number): void {
    this.#partitionBytes = key.length
    this.#filterReader?.partition(key)
    this.#vectorReader?.partition(key)
    if (this.#groups !== null) return this.#groups.partition(key, taken)
    this.#taken = taken
    this.#output.partition(key)
  }

  staticRow(bytes: Buffer, from: number, to: number): void {
    this.#partitionBytes += to - from
    this.#filterReader?.staticRow(bytes, from, to, this.#nowSeconds)
    this.#vectorReader?.staticRow(bytes, from, to, this.#nowSeconds)
    if (this.#groups === null) this.#output.staticRow(bytes, from, to)
    else this.#groups.staticRow(bytes, from, to)
  }

  /**
   * Adds a row, unless a filter or PER PARTITION LIMIT excludes it. Returns false only if the row belongs to the next
   * page.
   */
  row(bytes: Buffer, from: number, supplied?: Supplied): boolean {
    // A row can complete the previous group, whose work must not count against it.
    if (this.#definition.table.view === null || this.#groups instanceof Groups) return this.#row(bytes, from, supplied)
    beginRowWork(workLimitOf(this.#definition.table))
    try {
      return this.#row(bytes, from, supplied)
    } finally {
      endRowWork()
    }
  }

  #row(bytes: Buffer, from: number, supplied?: Supplied): boolean {
    if (this.#filterReader !== null) {
      this.#filterReader.row(bytes, from, this.#nowSeconds)
      if (!this.#passes(this.#filterReader)) return true
    }
    this.#allowRow(supplied === undefined ? itemSize(bytes, from) : MAX_LIST_BYTES)
    if (this.#nearest !== null) return this.#nearRow(this.#nearest, bytes, from)
    if (this.#groups !== null) return this.#groups.row(bytes, from, supplied)
    if (this.#taken >= this.#perPartitionLimit) return true
    const start = this.#out.length
    this.#output.row(bytes, from, this.#out)
    this.#added(start, prefixOf(bytes, clusteringStart(from), this.#definition.sortColumns))
    return true
  }

  /** Returns what replicas can do of the work for this page. */
  reduction(): Reduction | null {
    return reductionOf(this.#definition, this.#predicates)
  }

  folded(states: ByteReader): void {
    ;(this.#groups as Groups).merge(states)
  }

  /** Like `row`. Filters and selectors read the group's key from a row that has nothing else. */
  wholeGroup(group: WholeGroup): boolean {
    const out = (this.#groupRow ??= new ByteWriter(64))
    // If the groups are whole partitions, one row serves them all.
    if (group.prefix.length > 0 || out.length === 0) {
      out.reset()
      encodeRow({ ...EMPTY_ROW, clustering: group.prefix }, out)
    }
    return this.row(group.firstRow ?? out.buffer, 0, group)
  }

  #addGroup(scope: Scope, sortPrefix: Buffer, key: Buffer): boolean {
    const { expressions } = this.#definition.selection
    if (this.#collector !== null) this.#collector.add(expressions.map((expression) => expression.evaluate(scope)))
    else if (this.#sorter !== null) this.#sorter.add(scope, key, sortPrefix)
    else return this.#addResult(expressions, scope, sortPrefix)
    return true
  }

  /** Returns false if there is no room for another row. */
  #addResult(expressions: readonly Expression[], scope: Scope, sortPrefix: Buffer): boolean {
    if (this.#max === 0) return false
    if (this.#toSkip > 0) {
      this.#toSkip--
      return true
    }
    const start = this.#out.length
    writeRow(expressions, scope, this.#out)
    this.#added(start, sortPrefix)
    return this.#sorts || this.#count < this.#max
  }

  /** Counts the result row that has just been written at `from`. */
  #added(from: number, sortPrefix: Buffer): void {
    if (this.#sorts) this.#sorted.push({ prefix: sortPrefix, from, to: this.#out.length })
    this.#count++
    this.#taken++
  }

  #nearRow(nearest: NearestRows, bytes: Buffer, from: number): boolean {
    const reader = this.#vectorReader as RowReader
    reader.row(bytes, from, this.#nowSeconds)
    if (!nearest.isNear(reader.value(0))) return true
    const start = nearest.out.length
    this.#output.row(bytes, from, nearest.out)
    nearest.add(start)
    return true
  }

  /** Adds the result row of a partition that has only a static row. Returns false if it belongs to the next page. */
  staticOnly(): boolean {
    if (this.#filterReader !== null) {
      this.#filterReader.noRow()
      if (!this.#passes(this.#filterReader)) return true
    }
    this.#allowRow(0)
    // An ANN query returns only regular rows.
    if (this.#nearest !== null) return true
    if (this.#groups !== null) return this.#groups.staticOnly()
    const start = this.#out.length
    this.#output.staticOnly(this.#out)
    // The empty prefix sorts before every row, as a clustering of nulls does.
    this.#added(start, NO_PREFIX)
    return true
  }

  /**
   * Ends the page and returns its row count. `exhausted` means that all input was read, so the last group is complete.
   */
  finish(exhausted: boolean): number {
    if (exhausted) this.#groups?.finish()
    if (this.#collector !== null) {
      const { selection } = this.#definition.across as AcrossGroups
      this.#addResult(selection.expressions, this.#collector.finish(), NO_PREFIX)
      this.#collector = null
    } else if (this.#nearest !== null) {
      this.#count = this.#nearest.finish()
      this.#out = this.#nearest.out
    } else if (this.#sorts) this.#sort()
    return this.#count
  }

  /** Limits the memory for the rows of the page that has just been started. */
  limitBytes(maxBytes = MAX_RESPONSE_BYTES): void {
    const out = this.#nearest?.out ?? this.#out
    this.#maxBytes = this.#sorts ? Math.min(SORT_BYTES_FACTOR * maxBytes, MAX_RESPONSE_BYTES) : maxBytes
    out.maxBytes = Math.min(this.#maxBytes, MAX_ROW_BYTES)
  }

  /** Raises the limit for a row that has been read. Even a null takes four bytes in the result. */
  #allowRow(rowBytes: number): void {
    const out = this.#nearest?.out ?? this.#out
    const bytes = rowBytes + this.#partitionBytes + 4 * this.#definition.selection.fetched.length
    out.maxBytes = Math.min(this.#maxBytes, out.maxBytes + MAX_EXPANSION * bytes)
  }

  /** The number of bytes that stay allocated between requests. */
  get keptBytes(): number {
    return this.#out.buffer.length
  }

  /** Returns the encoded rows, which are valid until the next `start`. */
  rows(): Buffer {
    return this.#out.view()
  }

  #passes(row: RowReader): boolean {
    for (const predicate of this.#predicates) if (!predicate(row)) return false
    return true
  }

  #sort(): void {
    const { table, reversed } = this.#definition
    const sign = reversed ? -1 : 1
    this.#sorted.sort((a, b) => {
      // Sort an empty prefix first. compareClustering would treat it as equal to any other prefix.
      if (a.prefix.length === 0 || b.prefix.length === 0)
        return sign * (Math.min(a.prefix.length, 1) - Math.min(b.prefix.length, 1))
      return sign * table.compareClustering(a.prefix, 0, a.prefix.length, b.prefix, 0, b.prefix.length)
    })
    const kept = this.#sorted.slice(0, this.#max)
    const out = new ByteWriter(Math.max(this.#out.length, 1), MAX_RESPONSE_BYTES)
    for (const row of kept) out.copy(this.#out.buffer, row.from, row.to)
    this.#out = out
    this.#count = kept.length
  }
}
