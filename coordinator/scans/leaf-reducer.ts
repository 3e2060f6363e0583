// Applies a reduction (cql/select/run/reduction.ts) to the rows of one leaf after another.
//
// INVARIANT: a SELECT gets the same result from a leaf's items as from its rows, whichever way it gets the other leaves.
// So the first row of each group in a leaf is sent, and so is the first live row under a live static row, without which the
// partition would seem to have no rows.
import { type Accumulator, writeSized } from "../../cql/functions/accumulators.ts"
import { accumulatorsOf } from "../../cql/functions/aggregates.ts"
import type { Reduction } from "../../cql/select/run/reduction.ts"
import { prefixOf } from "../../cql/select/run/select-groups.ts"
import { RowReader } from "../../cql/select/run/select-row-reader.ts"
import { type RowPredicate, conditionTest } from "../../cql/where/row-filter.ts"
import { ByteWriter } from "../../data/support/bytes.ts"
import type { BatchPartition, RowBatch } from "../../data/store/row-batch.ts"
import { FLAG, clusteringEnd, clusteringStart, itemFlags, itemSize } from "../../data/rows/row-format.ts"
import { isLiveRow } from "../../data/rows/row-times.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema/schema.ts"
import { Buffer } from "../../runtime/pure.ts"
import { ITEM } from "./scan-messages.ts"

const NO_BYTES = Buffer.alloc(0)

export class LeafReducer {
  /** The rows that have been sent, in all leaves. */
  sentRows = 0
  readonly #table: TableSchema
  readonly #nowSeconds: number
  readonly #reader: RowReader
  readonly #needsKey: boolean
  readonly #tests: readonly RowPredicate[]
  /** Null if rows are not folded. */
  readonly #groupColumns: number | null
  readonly #aggregates: readonly { readonly state: Accumulator; readonly slot: number }[]
  readonly #argument: (Buffer | null)[] = [null]
  readonly #out = new ByteWriter()
  readonly #states = new ByteWriter(64)
  #sentPartition: BatchPartition | null = null
  /** The clustering prefix of the group whose first row has been sent, or null. */
  #group: Buffer | null = null
  /** The last row that has been folded but not sent, or null. */
  #foldedBytes: Buffer | null = null
  #foldedAt = 0

  constructor(table: TableSchema, { conditions, folding }: Reduction, nowSeconds: number) {
    const aggregates = folding?.aggregates ?? []
    const ids = [...conditions.flatMap(({ columns }) => columns), ...aggregates.flatMap(({ column }) => column ?? [])]
    const columns = [...new Set(ids)].map((id) => table.columnById[id] as ColumnSchema)
    const slotOf = (id: number | null): number => columns.findIndex((column) => column.id === id)
    this.#table = table
    this.#nowSeconds = nowSeconds
    this.#reader = new RowReader(table, columns, false)
    this.#needsKey = columns.some(({ kind }) => kind === "partition_key" || kind === "static")
    this.#tests = conditions.map((condition) => conditionTest(condition, table, slotOf))
    this.#groupColumns = folding?.groupColumns ?? null
    this.#aggregates = aggregates.map((each) => ({ state: accumulatorsOf(each)(), slot: slotOf(each.column) }))
  }

  /** Returns the items of a leaf (scan-messages.ts). */
  reduce(batch: RowBatch): Buffer {
    const sentBefore = this.sentRows
    this.#sentPartition = this.#group = null
    for (let index = 0; index < batch.partitionCount; index++) this.#reducePartition(batch, batch.partition(index))
    this.#sendFold()
    const unsent = batch.examinedRows - (this.sentRows - sentBefore)
    if (unsent > 0) {
      this.#out.uint8(ITEM.unsent)
      this.#out.uint32(unsent)
    }
    const items = this.#out.length === 0 ? NO_BYTES : Buffer.from(this.#out.view())
    this.#out.reset()
    return items
  }

  #reducePartition(batch: RowBatch, partition: BatchPartition): void {
    const reader = this.#reader
    const nowSeconds = this.#nowSeconds
    let followsStatic = false
    if (this.#needsKey) reader.partition(partition.key())
    if (this.#groupColumns !== -1) this.#group = null
    for (let row = partition.firstRow; row < partition.endRow; row++) {
      const bytes = batch.bytes[row] as Buffer
      const at = batch.at[row] as number
      if (!isLiveRow(bytes, at, nowSeconds)) continue
      if ((itemFlags(bytes, at) & FLAG.static) !== 0) {
        reader.staticRow(bytes, at, at + itemSize(bytes, at), nowSeconds)
        this.#send(partition, bytes, at)
        followsStatic = true
        continue
      }
      reader.row(bytes, at, nowSeconds)
      const passes = this.#passes()
      if (passes && !followsStatic && this.#continuesGroup(bytes, at)) this.#fold(bytes, at)
      else if (passes || followsStatic) {
        this.#send(partition, bytes, at)
        if (passes && this.#groupColumns !== null)
          this.#group = prefixOf(bytes, clusteringStart(at), Math.max(this.#groupColumns, 0))
      }
      followsStatic = false
    }
  }

  #passes(): boolean {
    for (const test of this.#tests) if (!test(this.#reader)) return false
    return true
  }

  #continuesGroup(bytes: Buffer, at: number): boolean {
    const group = this.#group
    if (group === null || group.length === 0) return group !== null
    return (
      this.#table.compareClustering(group, 0, group.length, bytes, clusteringStart(at), clusteringEnd(bytes, at)) === 0
    )
  }

  #fold(bytes: Buffer, at: number): void {
    for (const { state, slot } of this.#aggregates) {
      this.#argument[0] = slot < 0 ? null : this.#reader.value(slot)
      state.add(this.#argument)
    }
    this.#foldedBytes = bytes
    this.#foldedAt = at
  }

  #send(partition: BatchPartition, bytes: Buffer, at: number): void {
    const out = this.#out
    this.#sendFold()
    if (partition !== this.#sentPartition) {
      out.uint8(ITEM.partition)
      out.timestamp(partition.high, partition.low)
      writeSized(partition.key(), out)
      this.#sentPartition = partition
    }
    out.uint8(ITEM.row)
    out.copy(bytes, at, at + itemSize(bytes, at))
    this.sentRows++
  }

  #sendFold(): void {
    const bytes = this.#foldedBytes
    if (bytes === null) return
    this.#foldedBytes = null
    this.#states.reset()
    for (const { state } of this.#aggregates) {
      state.write(this.#states)
      state.reset()
    }
    this.#out.uint8(ITEM.fold)
    writeSized(bytes.subarray(clusteringStart(this.#foldedAt), clusteringEnd(bytes, this.#foldedAt)), this.#out)
    writeSized(this.#states.view(), this.#out)
  }
}
