// A filling view that has its table's partitions and order needs no entries, and reads the table instead. Its clustering
// is the table's with one more column: the time bucket, just before the timestamp that it is computed from.
import type { ViewFills } from "../../../data/fill-descriptors.ts"
import type { ClusteringSlice } from "../../../data/read-command.ts"
import { resolveTable } from "../../../data/resolve-schema.ts"
import { decodeClustering, encodeClustering } from "../../../data/row-format.ts"
import type { ComputedColumn, Evaluator, TableDescriptor, TableSchema, ViewDescriptor } from "../../../data/schema.ts"
import { typeName } from "../../../data/types/type-name.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { evaluatorOf } from "../../expressions/computation.ts"

/** These buckets are never null, never fail and never decrease with time. */
const BUCKET = /^date_trunc\('(second|minute|hour|day|week|month|quarter|year)', s0\)$/i
const MAX_BUCKET_MS = 367n * 86_400_000n
const MAX_TIME = 2n ** 63n - 1n
const MAX_KNOWN_BOUNDS = 1000

type Bound = readonly [prefix: Uint8Array, isInclusive: boolean]

/** Returns the filling view without entries, or null if it needs them. */
export function inTableOrder(table: TableDescriptor, baseTable: TableDescriptor): TableDescriptor | null {
  const view = table.view as ViewDescriptor
  const [stored, base] = [resolveTable(table), resolveTable(baseTable)]
  const { bucket } = view.fills as ViewFills
  const { groups, join, union, unnest, parts, absentColumns, equalForms } = view
  if (groups === undefined || baseTable.stage !== undefined) return null
  if ((join ?? union ?? unnest ?? parts ?? absentColumns ?? equalForms) !== undefined) return null
  if (view.newKeyColumns.length > 0 || stored.partitionKey.length !== base.partitionKey.length) return null
  const at = bucket.position - base.partitionKey.length
  const [computed, time] = [computedBucket(view), base.clustering[at]]
  if (time === undefined || typeName(time.type) !== "timestamp" || time.id !== computed?.sources[0]) return null
  const clustering = base.clustering.toSpliced(at, 0, { ...time, id: computed.id })
  const key = [...base.partitionKey, ...clustering].map(({ id }) => id)
  if (!BUCKET.test(computed.text) || key.join() !== view.keyColumns.join()) return null
  // The table is read forwards or backwards. The columns within a group follow that direction.
  const isFlipped = stored.clustering[0]?.reversed !== clustering[0]?.reversed
  const isReversed = (position: number): boolean => clustering[position]?.reversed !== isFlipped
  if (groups.columns.some(({ kind, position, reversed }) => kind === "clustering" && reversed !== isReversed(position)))
    return null
  const columns = table.columns.map((each) =>
    each.kind === "clustering" ? { ...each, reversed: isReversed(each.position) } : each,
  )
  return { ...table, columns, readsTable: { bucket: computed.id } }
}

function computedBucket({ computed, keyColumns, fills }: ViewDescriptor): ComputedColumn | undefined {
  return computed?.find(({ id }) => id === keyColumns[(fills as ViewFills).bucket.position])
}

/** Translates clusterings between such a view and its table. */
export class TableOrder {
  readonly view: TableSchema
  readonly base: TableSchema
  readonly isFlipped: boolean
  /** The index of the bucket in the view's clustering, and of the time in the table's. */
  readonly #at: number
  readonly #evaluate: Evaluator
  /** Nearly all reads of a stage have the same few bounds. */
  readonly #firstTimes = new Map<bigint, bigint>()
  /** Most rows lie in the same bucket as the one before. */
  #last: { readonly bucket: Buffer; readonly from: bigint; readonly to: bigint } | null = null

  constructor(view: TableSchema, base: TableSchema) {
    const { computed = [], keyColumns } = view.view as ViewDescriptor
    const bucket = computed.find(({ id }) => id === view.descriptor.readsTable?.bucket) as ComputedColumn
    this.view = view
    this.base = base
    this.isFlipped = view.clustering[0]?.reversed !== base.clustering[0]?.reversed
    this.#at = keyColumns.indexOf(bucket.id) - view.partitionKey.length
    this.#evaluate = evaluatorOf(base, bucket)
  }

  /** Returns the view's clustering values for a clustering or prefix of the table, or null if the view omits the row. */
  viewValues(clustering: Uint8Array): Buffer[] | null {
    const values = decodeClustering(clustering)
    const time = values[this.#at]
    if (time === undefined) return values
    const bucket = this.#bucketOf(time)
    return bucket && values.toSpliced(this.#at, 0, bucket)
  }

  /** REQUIRES: the clustering does not end with the bucket. */
  tableClustering(clustering: Uint8Array): Buffer {
    return encodeClustering(decodeClustering(clustering).toSpliced(this.#at, 1))
  }

  tableSlices(slices: readonly ClusteringSlice[]): ClusteringSlice[] {
    const mapped = slices.flatMap((slice) => {
      const ends = [
        this.#bound(slice.start, slice.startInclusive, true),
        this.#bound(slice.end, slice.endInclusive, false),
      ]
      const [[start, startInclusive], [end, endInclusive]] = (this.isFlipped ? ends.reverse() : ends) as [Bound, Bound]
      const isEmpty = start.length > 0 && Buffer.compare(start, end) === 0 && !(startInclusive && endInclusive)
      return isEmpty ? [] : { start, startInclusive, end, endInclusive }
    })
    return this.isFlipped ? mapped.reverse() : mapped
  }

  #bucketOf(time: Buffer): Buffer | null {
    const ms = time.length === 8 ? time.readBigInt64BE() : null
    if (ms !== null && this.#last !== null && this.#last.from <= ms && ms < this.#last.to) return this.#last.bucket
    const bucket = this.#evaluate([time])
    if (ms === null || bucket === null) return bucket
    const start = bucket.readBigInt64BE()
    this.#last = { bucket, from: this.#firstTimeFrom(start), to: this.#firstTimeFrom(start + 1n) }
    return bucket
  }

  #bound(prefix: Uint8Array, isInclusive: boolean, isStart: boolean): Bound {
    const values = decodeClustering(prefix)
    const bucket = values[this.#at]
    if (bucket === undefined || values.length > this.#at + 1) return [this.tableClustering(prefix), isInclusive]
    // An empty value precedes all times in both columns.
    if (bucket.length !== 8) return [prefix, isInclusive]
    const isLower = isStart !== this.view.clustering[this.#at]?.reversed
    const time = this.#firstTimeFrom(bucket.readBigInt64BE() + BigInt(isLower !== isInclusive))
    return [encodeClustering(values.with(this.#at, timeOf(time))), isLower !== time > MAX_TIME]
  }

  /** Returns the first time whose bucket starts at `least` or later, or a number above MAX_TIME if there is none. */
  #firstTimeFrom(least: bigint): bigint {
    const known = this.#firstTimes.get(least)
    if (known !== undefined) return known
    let [low, high] = [least, least + MAX_BUCKET_MS]
    while (low < high) {
      const middle = (low + high) >> 1n
      if (middle > MAX_TIME || (this.#evaluate([timeOf(middle)])?.readBigInt64BE() ?? middle) >= least) high = middle
      else low = middle + 1n
    }
    if (this.#firstTimes.size >= MAX_KNOWN_BOUNDS) this.#firstTimes.clear()
    this.#firstTimes.set(least, low)
    return low
  }
}

function timeOf(ms: bigint): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeBigInt64BE(ms > MAX_TIME ? MAX_TIME : ms)
  return bytes
}
