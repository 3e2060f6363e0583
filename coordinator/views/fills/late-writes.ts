// Finds the writes that a filled table will not reflect, on the coordinator: those whose bucket has closed, and those that
// expire while it is open. It counts them, and warns the client.
import { bucketColumnOf } from "../../../cql/fills/filled-tables.ts"
import { bucketsOf } from "../../../cql/fills/time-buckets.ts"
import { wrongBucketWarning } from "../../../cql/fills/wrong-buckets.ts"
import type { Reply } from "../../../cql/request.ts"
import { secondsText } from "../../../cql/views/stored/refresh-option.ts"
import { ByteReader } from "../../../data/support/bytes.ts"
import {
  CLOSING_LEAD_MS,
  type FillingView,
  filledTableOf,
  fillingViewOf,
  fillingViews,
} from "../../../data/views/fills.ts"
import { mutationKey, visitMutation } from "../../../data/rows/mutation.ts"
import { CELL_KIND, type Row } from "../../../data/rows/row.ts"
import { FLAG, decodeRow, itemFlags } from "../../../data/rows/row-format.ts"
import { hasDead } from "../../../data/rows/row-times.ts"
import type { Schema, SchemaDescriptor, TableId, TableSchema } from "../../../data/schema/schema.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import type { Clock } from "../../../runtime/clock.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import type { ClusterTime } from "../state/cluster-time.ts"
import { closesAtMs } from "./closing-times.ts"
import { readingTimeMs } from "./reading-time.ts"

const WARNING_INTERVAL_MS = 60_000
/** The wait before a closing misses the writes that are still in flight when it begins. */
const LATE_LEAD_MS = 2 * CLOSING_LEAD_MS

/** A node's counts for one view since it started. Serialized as JSON; property names are part of the format. */
export interface LateCounts {
  late: number
  expiring: number
}

interface Watcher {
  readonly view: FillingView
  readonly filled: TableId
  /** The view, and those beneath it whose buckets the time passes. */
  readonly through: readonly FillingView[]
  /** The table that is written. */
  readonly table: TableSchema
  readonly wrongBucket: string | null
}

export interface LateWritesDeps {
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  readonly time: ClusterTime
}

export class LateWrites {
  readonly #deps: LateWritesDeps
  /** By the UUID of the view, which all its versions share. */
  readonly #counts = new Map<string, LateCounts>()
  readonly #nextWarningMs = new Map<string, number>()
  #schema: Schema | null = null
  #watchers: ReadonlyMap<TableId, readonly Watcher[]> = new Map()

  constructor(deps: LateWritesDeps) {
    this.#deps = deps
  }

  /** Whether any view fills a table. */
  get isOn(): boolean {
    const { schema, schemaDescriptor } = this.#deps.metadata.current()
    if (schema !== this.#schema) this.#follow(schema, schemaDescriptor)
    return this.#watchers.size > 0
  }

  of({ descriptor }: TableSchema): LateCounts {
    return this.#counts.get(descriptor.uuid) ?? { late: 0, expiring: 0 }
  }

  /** REQUIRES: `isOn` has just been true. */
  check(mutations: Buffer, reply: Pick<Reply, "warnings">): void {
    for (const reader = new ByteReader(mutations); reader.at < mutations.length;) {
      const start = reader.at
      const partition = { key: (): Uint8Array => mutationKey(mutations.subarray(start)) }
      let watchers: readonly Watcher[] = []
      visitMutation(reader, {
        update: (table) => void (watchers = this.#watchers.get(table) ?? []),
        item: (bytes, from) => {
          if ((itemFlags(bytes, from) & (FLAG.range | FLAG.static)) !== 0) return
          for (const watcher of watchers) {
            const { bucket } = (watcher.through.at(-1) as FillingView).view.fills
            this.#checkRow(watcher, readingTimeMs(watcher.table, bucket, partition, bytes, from), bytes, from, reply)
          }
        },
      })
    }
  }

  #checkRow(watcher: Watcher, timeMs: number, bytes: Buffer, at: number, reply: Pick<Reply, "warnings">): void {
    if (Number.isNaN(timeMs)) return
    const { view, table, filled, through } = watcher
    const { metadata, time } = this.#deps
    const { untilSeconds, bucket } = view.view.fills
    const startMs = through.reduceRight((ms, each) => bucketsOf(each).startOf(ms), timeMs)
    const record = metadata.current().fills[filled]
    const closesMs = record === undefined ? startMs + 1000 * untilSeconds : closesAtMs(record, startMs)
    const isLate = time.nowMs() >= closesMs - LATE_LEAD_MS || startMs < (record?.floorMs ?? -Infinity)
    const closesSeconds = Math.ceil(startMs / 1000) + untilSeconds
    // The views above a filled table never see the expiry.
    const expires = (): boolean =>
      bucket.source === table.id && hasDead(bytes, at, closesSeconds) && expiresBefore(rowAt(bytes, at), closesSeconds)
    if (watcher.wrongBucket !== null && this.#isWarningDue(view, "bucket")) addWarning(reply, watcher.wrongBucket)
    if (!isLate && !expires()) return
    const [cause, counts] = [isLate ? "late" : "expiring", this.of(view)] as const
    counts[cause]++
    this.#counts.set(view.descriptor.uuid, counts)
    if (this.#isWarningDue(view, cause)) addWarning(reply, warningText(watcher, isLate))
  }

  #isWarningDue(view: FillingView, cause: string): boolean {
    const [key, nowMs] = [`${view.descriptor.uuid} ${cause}`, this.#deps.clock.monotonicMs()]
    if (nowMs < (this.#nextWarningMs.get(key) ?? -Infinity)) return false
    this.#nextWarningMs.set(key, nowMs + WARNING_INTERVAL_MS)
    return true
  }

  #follow(schema: Schema, descriptor: SchemaDescriptor): void {
    this.#schema = schema
    this.#watchers = watchersOf(schema, descriptor)
    const uuids = new Set(fillingViews(schema).map(({ descriptor }) => descriptor.uuid))
    for (const map of [this.#counts, this.#nextWarningMs])
      for (const key of map.keys()) if (!uuids.has(key.split(" ")[0] as string)) map.delete(key)
  }
}

/** A view also watches the tables from which its own source is filled, because it may close before that does. */
function watchersOf(schema: Schema, descriptor: SchemaDescriptor): ReadonlyMap<TableId, readonly Watcher[]> {
  const watchers = fillingViews(schema).flatMap((view) => {
    const found: Watcher[] = []
    for (let below: FillingView | null = view; below !== null;) {
      const { source } = below.view.fills.bucket
      const table = schema.tableById(source) as TableSchema
      const filled = filledTableOf(schema, view).id
      found.push({
        view,
        filled,
        through: [...(found.at(-1)?.through ?? []), below],
        table,
        wrongBucket: wrongBucketWarning(view, descriptor),
      })
      below = fillingViewOf(schema, table)
    }
    return found
  })
  return Map.groupBy(watchers, ({ table }) => table.id)
}

function addWarning(reply: Pick<Reply, "warnings">, text: string): void {
  reply.warnings = [...(reply.warnings ?? []), text]
}

function rowAt(bytes: Buffer, at: number): Row {
  return decodeRow(new ByteReader(bytes, at))
}

function expiresBefore({ marker, cells }: Row, seconds: number): boolean {
  if (marker !== null && marker.expiresAt > 0 && marker.expiresAt < seconds) return true
  return cells.some(({ kind, expiresAt }) => kind === CELL_KIND.expiring && expiresAt < seconds)
}

function warningText({ view, table, through }: Watcher, isLate: boolean): string {
  const { table: filled, untilSeconds } = view.view.fills
  const closing = `materialized view ${view.name} closes a bucket ${secondsText(untilSeconds)} after its start`
  return isLate
    ? `A write to ${table.keyspace}.${table.name} is too late for table ${filled}, because ${closing}. After the last late write, run ${refreshText(through.at(-1) as FillingView)}`
    : `A row of ${table.keyspace}.${table.name} will expire and be removed from table ${filled}, because ${closing}: use a longer TTL, or check the row's time`
}

/** Refreshing the lowest view recomputes the levels above it too. */
function refreshText(view: FillingView): string {
  const bucket = quoteIdentifier(bucketColumnOf(view).name)
  const name = `${quoteIdentifier(view.keyspace)}.${quoteIdentifier(view.name)}`
  return `REFRESH MATERIALIZED VIEW ${name} WHERE ${bucket} >= <start> AND ${bucket} < <end>`
}
