// The live rows of one computed table. They are added in any order, sorted once, and then read like a stored table.
//
// The records share one buffer, because an object for each would take several times the memory:
//
//   int32 token.high, uint32 token.low, uint32 key size, key, row (data/rows/row-format.ts)
import { ByteWriter, readInt32, readUint32 } from "../../../data/support/bytes.ts"
import type { RowSink } from "../../../data/store/local-store.ts"
import type { ReadCommand } from "../../../data/store/read-command.ts"
import type { Row } from "../../../data/rows/row.ts"
import { clusteringEnd, clusteringStart, encodeRow, itemSize } from "../../../data/rows/row-format.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { MIN_TOKEN, compareTokens, equalTokens, rangeContains, tokenOf } from "../../../data/ring/token.ts"
import type { Token } from "../../../data/ring/topology.ts"
import { compareBytes } from "../../../data/types/operations.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import type { MissingRow } from "../entries/missing-rows.ts"

const KEY_SIZE_AT = 8
const KEY_AT = 12
/** A record's offset, and the copy that sorting makes of it. */
const INDEX_BYTES = 16
const COMPARISONS_PER_STEP = 1024

/** Indexes of sorted records. The end is exclusive. */
type Span = readonly [from: number, to: number]

export class MemoryTable {
  /** The rows that the table, a view, could not hold. */
  missing: readonly MissingRow[] = []
  readonly #table: TableSchema
  readonly #out = new ByteWriter(256)
  #records: number[] = []
  #isSorted = true

  constructor(table: TableSchema) {
    this.#table = table
  }

  /** Returns the number of bytes that the row takes. REQUIRES: no other row has its primary key. */
  add(key: Buffer, row: Row): number {
    const out = this.#out
    const start = out.length
    const previous = this.#records.at(-1)
    const { high, low } = tokenOf(key)
    this.#records.push(start)
    out.uint32(high >>> 0)
    out.uint32(low)
    out.uint32(key.length)
    out.bytes(key)
    encodeRow(row, out)
    this.#isSorted &&= previous === undefined || this.#compare(previous, start) <= 0
    return out.length - start + INDEX_BYTES
  }

  /** A merge sort, because the built-in sort cannot pause. */
  *sort(): Generator<void> {
    if (this.#isSorted) return
    const { length } = this.#records
    let [from, to] = [this.#records, this.#records.slice()]
    for (let width = 1; width < length; width *= 2, [from, to] = [to, from]) {
      for (let start = 0; start < length; start += 2 * width) {
        const [middle, end] = [Math.min(start + width, length), Math.min(start + 2 * width, length)]
        for (let at = start, left = start, right = middle; at < end; at++) {
          const takesLeft =
            right === end || (left < middle && this.#compare(from[left] as number, from[right] as number) <= 0)
          to[at] = from[takesLeft ? left++ : right++] as number
          if (at % COMPARISONS_PER_STEP === 0) yield
        }
      }
    }
    this.#records = from
  }

  /** REQUIRES: the table is sorted, and a token range does not wrap around. */
  *read(command: ReadCommand, sink: RowSink): Generator<void> {
    const { target, reversed } = command
    const { buffer } = this.#out
    const { length } = this.#records
    for (let from = this.#firstOf(command), left = command.limit; from < length && left > 0;) {
      const first = this.#records[from] as number
      const [token, key] = [this.#token(first), this.#key(first)]
      if (target.kind === "range" ? !rangeContains(target.range, token.high, token.low) : !key.equals(target.key))
        return
      const to = this.#search([from, length], (record) => this.#comparePartitions(record, first) === 0)
      const spans = this.#spansOf(command, key, [from, to])
      from = to
      if (spans.length === 0) continue
      sink.partition(token, key, null)
      const leftAtEnd = Math.max(0, left - command.perPartitionLimit)
      for (const [start, end] of reversed ? spans.toReversed() : spans) {
        for (let taken = 0; taken < end - start && left > leftAtEnd; taken++, left--) {
          const row = this.#rowAt(this.#records[reversed ? end - 1 - taken : start + taken] as number)
          if (!sink.row(buffer, row, row + itemSize(buffer, row), true)) return
          yield
        }
      }
      sink.partitionEnd()
    }
  }

  #firstOf({ target, after }: ReadCommand): number {
    const first = target.kind === "partition" ? target : after
    const start = target.kind === "range" && !equalTokens(target.range.start, MIN_TOKEN) ? target.range.start : null
    return this.#search([0, this.#records.length], (record) => {
      const token = this.#token(record)
      if (start !== null && compareTokens(token, start) <= 0) return true
      return first !== null && (compareTokens(token, first.token) || this.#key(record).compare(first.key)) < 0
    })
  }

  /** Returns the parts of a partition that are within the slices, and follow the paging position. */
  #spansOf({ slices, after, reversed }: ReadCommand, key: Buffer, [from, to]: Span): Span[] {
    const { buffer } = this.#out
    const boundary = (prefix: Uint8Array, isAfter: boolean): number =>
      this.#search([from, to], (record) => {
        const row = this.#rowAt(record)
        const order = this.#table.compareClustering(
          buffer,
          clusteringStart(row),
          clusteringEnd(buffer, row),
          prefix,
          0,
          prefix.length,
        )
        return isAfter ? order <= 0 : order < 0
      })
    if (after !== null && key.equals(after.key)) {
      if (after.clustering === null) return []
      if (reversed) to = boundary(after.clustering, false)
      else from = boundary(after.clustering, true)
    }
    const spans: Span[] = slices?.map(({ start, startInclusive, end, endInclusive }) => [
      start.length === 0 ? from : boundary(start, !startInclusive),
      end.length === 0 ? to : boundary(end, endInclusive),
    ]) ?? [[from, to]]
    return spans.filter(([start, end]) => start < end)
  }

  /** Returns the first index that is not before. It gallops, because most partitions are short. */
  #search([from, to]: Span, isBefore: (record: number) => boolean): number {
    for (let step = 1; from < to; step *= 2) {
      const probe = Math.min(from + step - 1, (from + to) >>> 1)
      if (isBefore(this.#records[probe] as number)) from = probe + 1
      else to = probe
    }
    return from
  }

  #compare(a: number, b: number): number {
    const order = this.#comparePartitions(a, b)
    if (order !== 0) return order
    const { buffer } = this.#out
    const x = this.#rowAt(a)
    const y = this.#rowAt(b)
    return this.#table.compareClustering(
      buffer,
      clusteringStart(x),
      clusteringEnd(buffer, x),
      buffer,
      clusteringStart(y),
      clusteringEnd(buffer, y),
    )
  }

  #comparePartitions(a: number, b: number): number {
    const { buffer } = this.#out
    return (
      readInt32(buffer, a) - readInt32(buffer, b) ||
      readUint32(buffer, a + 4) - readUint32(buffer, b + 4) ||
      compareBytes(buffer, a + KEY_AT, this.#rowAt(a), buffer, b + KEY_AT, this.#rowAt(b))
    )
  }

  #token(record: number): Token {
    return { high: readInt32(this.#out.buffer, record), low: readUint32(this.#out.buffer, record + 4) }
  }

  #key(record: number): Buffer {
    return this.#out.buffer.subarray(record + KEY_AT, this.#rowAt(record))
  }

  #rowAt(record: number): number {
    return record + KEY_AT + readUint32(this.#out.buffer, record + KEY_SIZE_AT)
  }
}
