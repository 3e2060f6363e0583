// The keys of a filled table: where they hold the bucket, and how they relate to those of the view and its inputs.
//
// The view's clustering may hold the bucket wrapped (data/entries/wrapped-values.ts), and the table's never does. A null bucket
// stands for the extreme time at its end of the order, which is never open.
import { type TimeBuckets, bucketsOf } from "../../../cql/fills/time-buckets.ts"
import type { Extent } from "../../../cql/select/stage-select.ts"
import { asBuffer } from "../../../data/support/bytes.ts"
import { componentEnd } from "../../../data/schema/comparator.ts"
import type { FillingView } from "../../../data/views/fills.ts"
import { splitPartitionKey } from "../../../data/ring/partition-key.ts"
import { decodeClustering, encodeClustering } from "../../../data/rows/row-format.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { shownTable } from "../../../data/schema/shown-table.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { derivesFromTable } from "../../../data/views/view-forms.ts"
import { unwrappedValue, wrappedValue } from "../../../data/entries/wrapped-values.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { slicesBeyond } from "../../reads/read-position.ts"
import { type GroupId, groupId } from "../stages/group-id.ts"
import { extremeTime, timeIn, timeValue } from "../../../cql/values/time-values.ts"

const SIZE_BYTES = 4

export class FillKeys {
  readonly #table: TableSchema
  readonly #buckets: TimeBuckets
  readonly #position: number
  /** The index of the bucket in the clustering. It is negative if the partition key has it. */
  readonly #at: number
  readonly #isDate: boolean
  /** Null unless the view's clustering wraps the bucket. */
  readonly #nullsFirst: boolean | null
  readonly #readsTable: boolean
  readonly #perSecond: number | undefined
  /** The end of the ids of the latest bucket. */
  #suffix = { startMs: Number.NaN, text: "" }

  constructor(view: FillingView, table: TableSchema) {
    this.#table = table
    this.#buckets = bucketsOf(view)
    this.#position = view.view.fills.bucket.position
    this.#at = this.#position - table.partitionKey.length
    this.#isDate = table.columns.some(({ type }, at) => at === this.#position && typeName(type) === "date")
    const stored = shownTable(view).clustering[this.#at]
    const wrapper = view.view.wrappedColumns?.find(({ key }) => key === stored?.name)
    this.#nullsFirst = wrapper === undefined ? null : wrapper.nullsFirst === true
    this.#readsTable = derivesFromTable(view)
    this.#perSecond = view.view.fills.bucket.perSecond
  }

  /** Returns the start of the bucket of a row or group of the table, or null if the prefix ends before it. */
  bucketOf(key: Uint8Array, prefix: Buffer): number | null {
    if (this.#at < 0) return timeIn(splitPartitionKey(this.#table.partitionKey.length, key)[this.#position] as Buffer)
    const from = this.#offsetIn(prefix)
    return from < prefix.length ? timeIn(prefix, from + SIZE_BYTES, componentEnd(prefix, from)) : null
  }

  /** Like `bucketOf`, for a prefix in any partition. */
  firstBucketOf(prefix: Uint8Array): number | null {
    return this.#at < 0 ? null : this.bucketOf(prefix, asBuffer(prefix))
  }

  /** Like `bucketOf`, for a row of an input, of whose clustering only `depth` values belong to the group. */
  bucketOfInput(key: Buffer, clustering: Buffer, depth: number): number | null {
    if (this.#at >= depth) return null
    if (!this.#readsTable) return this.bucketOf(key, this.#unwrapped(clustering))
    const from = this.#offsetIn(clustering)
    if (from >= clustering.length) return null
    return this.#buckets.startOf(timeIn(clustering, from + SIZE_BYTES, componentEnd(clustering, from), this.#perSecond))
  }

  /** `startMs` is the result of `bucketOfInput`. This runs for every write. */
  groupOfInput(key: Buffer, clustering: Buffer, depth: number, startMs: number | null): GroupId {
    if (!this.#readsTable) return groupId(key, this.#unwrapped(clustering), depth)
    if (startMs === null) return groupId(key, clustering, depth)
    if (this.#suffix.startMs !== startMs) this.#suffix = { startMs, text: this.#prefixOf(startMs).toString("latin1") }
    return groupId(key, clustering, this.#at) + this.#suffix.text
  }

  /** `values` are the view's clustering values. */
  tableClustering(values: readonly Buffer[]): Buffer {
    const bucket = values[this.#at]
    if (this.#nullsFirst === null || bucket === undefined) return encodeClustering(values)
    const time = unwrappedValue(bucket) ?? extremeTime(!this.#nullsFirst, this.#isDate)
    return encodeClustering(values.with(this.#at, time))
  }

  /** Returns the part of the view that has the rows of this part of the table. */
  viewExtent(extent: Extent): Extent {
    const nullsFirst = this.#nullsFirst
    if (nullsFirst === null || extent.slices === null) return extent
    const wrap = (time: Buffer): Buffer =>
      wrappedValue([time.equals(extremeTime(!nullsFirst, this.#isDate)) ? null : time], nullsFirst)
    const wrapped = (bound: Uint8Array): Buffer =>
      encodeClustering(decodeClustering(bound).map((value, at) => (at === this.#at ? wrap(value) : value)))
    const slices = extent.slices.map((slice) => ({ ...slice, start: wrapped(slice.start), end: wrapped(slice.end) }))
    return { ...extent, slices }
  }

  /** Leaves out the buckets before `fromMs`, as far as the key allows. Returns null if nothing remains. */
  from(extent: Extent, fromMs: number): Extent | null {
    const { target } = extent
    if (this.#at < 0 && target.kind === "partition")
      return (this.bucketOf(target.key, encodeClustering([])) as number) >= fromMs ? extent : null
    return this.#sliced(extent, fromMs, "from")
  }

  /** Leaves out the buckets from `toMs` on, if the clustering begins with the bucket. Returns null if nothing remains. */
  before(extent: Extent, toMs: number): Extent | null {
    return this.#sliced(extent, toMs, "before")
  }

  /** Returns the clustering prefix of all rows of a bucket, or null if they share none. */
  sharedPrefix(startMs: number): Buffer | null {
    return this.#at === 0 ? this.#prefixOf(startMs) : null
  }

  #sliced(extent: Extent, startMs: number, part: "from" | "before"): Extent | null {
    if (this.#at !== 0 || !this.#buckets.isRegular(startMs)) return extent
    const isReversed = this.#table.clustering[0]?.reversed === true
    const bound = { prefix: this.#prefixOf(startMs), side: isReversed ? 1 : -1 } as const
    const slices = slicesBeyond(this.#table, extent.slices, bound, isReversed === (part === "from"))
    return slices.length === 0 ? null : { ...extent, slices }
  }

  #prefixOf(startMs: number): Buffer {
    return encodeClustering([timeValue(startMs, this.#isDate)])
  }

  #unwrapped(clustering: Buffer): Buffer {
    return this.#nullsFirst === null ? clustering : this.tableClustering(decodeClustering(clustering))
  }

  #offsetIn(clustering: Buffer): number {
    let from = 0
    for (let left = this.#at; left > 0 && from < clustering.length; left--) from = componentEnd(clustering, from)
    return from
  }
}
