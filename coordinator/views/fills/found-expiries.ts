// Collects the expiries in rows of a filling view's sources, in the form that the table's record has (expiry-watch.ts).
// Times and ages are rounded to the safe side, so that few rows add anything to the record.
import { type TimeBuckets, bucketsOf } from "../../../cql/fills/time-buckets.ts"
import { FLAG, itemFlags } from "../../../data/rows/row-format.ts"
import { visitTimes } from "../../../data/rows/row-times.ts"
import type { Schema, TableId, TableSchema } from "../../../data/schema/schema.ts"
import { baseTablesOf } from "../../../data/entries/view-shape.ts"
import { minOf } from "../../../data/support/arrays.ts"
import { type Expiries, type Lifetime, NO_EXPIRIES, mergedExpiries } from "../../../data/views/bucket-lifetimes.ts"
import { type FillingView, safeAgeSeconds } from "../../../data/views/fills.ts"
import { joinSides } from "../../../data/views/join-sides.ts"
import { rootsOf } from "../../../data/views/stages.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { readingTimeMs } from "./reading-time.ts"

const MAX_UNMERGED = 256
const AGE_BITS = 5
/** A joined row counts as expired this much earlier, because the clocks of the nodes differ. */
const JOINED_MARGIN_MS = 60_000

export class FoundExpiries {
  /** The source whose rows each belong to one bucket. It is null if the view joins that table to itself. */
  readonly readings: TableId | null
  readonly #view: FillingView
  readonly #buckets: TimeBuckets
  #merged = NO_EXPIRIES
  /** The least age by the start of a bucket. */
  readonly #ages = { readings: new Map<number, number>(), joined: new Map<number, number>() }
  #firstSeconds = Infinity

  constructor(view: FillingView, schema: Schema) {
    const { source } = view.view.fills.bucket
    this.readings = usesOf(source, view.id, schema) === 1 ? source : null
    this.#view = view
    this.#buckets = bucketsOf(view)
  }

  all(): Expiries {
    this.#merge()
    return this.#merged
  }

  add(expiries: Expiries): void {
    this.#merged = mergedExpiries(this.#merged, expiries)
  }

  /** Forgets what `all` has returned, unless more has been merged into it since. */
  forget(all: Expiries): void {
    if (this.#merged === all) this.#merged = NO_EXPIRIES
  }

  /** Returns whether the row has an expiry to record. This runs for every write. See `usualAgeSeconds`. */
  note(table: TableSchema, partition: { key(): Uint8Array }, bytes: Buffer, at: number, usualSeconds: number): boolean {
    // No view selects static columns.
    if ((itemFlags(bytes, at) & (FLAG.simple | FLAG.static)) !== 0) return false
    const isReading = table.id === this.readings
    this.#firstSeconds = Infinity
    visitTimes(bytes, at, isReading ? this.#noteFirst : this.#noteJoined)
    if (this.#firstSeconds === Infinity || !isReading) return this.#firstSeconds < Infinity
    const timeMs = readingTimeMs(table, this.#view.view.fills.bucket, partition, bytes, at)
    // Most rows end here, without the cost of computing their bucket. It starts no later than their time.
    if (this.#firstSeconds - timeMs / 1000 >= usualSeconds || !this.#buckets.isRegular(timeMs)) return false
    const startMs = this.#startOf(timeMs)
    const ageSeconds = Math.floor(this.#firstSeconds - startMs / 1000)
    if (ageSeconds >= usualSeconds) return false
    this.#lower(this.#ages.readings, startMs, ageSeconds > 1 ? roundedDown(safeAgeSeconds(ageSeconds)) : 0)
    return true
  }

  readonly #noteFirst = (_high: number, _low: number, seconds: number, isExpiry: boolean): void => {
    if (isExpiry) this.#firstSeconds = Math.min(this.#firstSeconds, seconds)
  }

  readonly #noteJoined = (_high: number, _low: number, seconds: number, isExpiry: boolean): void => {
    if (!isExpiry || seconds === this.#firstSeconds) return
    this.#firstSeconds = seconds
    this.#lower(this.#ages.joined, this.#startOf(1000 * seconds - JOINED_MARGIN_MS), 0)
    this.#lower(this.#ages.joined, this.#startOf(1000 * seconds), 0)
  }

  /** `TimeBuckets` evaluates its expression again unless it knows the end of the bucket. */
  #startOf(timeMs: number): number {
    this.#buckets.endOf(timeMs)
    return this.#buckets.startOf(timeMs)
  }

  #lower(ages: Map<number, number>, startMs: number, ageSeconds: number): void {
    ages.set(startMs, Math.min(ages.get(startMs) ?? Infinity, ageSeconds))
    if (ages.size > MAX_UNMERGED) this.#merge()
  }

  #merge(): void {
    const { readings, joined } = this.#ages
    if (readings.size + joined.size > 0) this.add({ readings: this.#take(readings), joined: this.#take(joined) })
  }

  #take(ages: Map<number, number>): Lifetime[] {
    const all = [...ages].map(([fromMs, ageSeconds]) => ({ fromMs, toMs: this.#buckets.endOf(fromMs), ageSeconds }))
    ages.clear()
    return all
  }
}

/**
 * Returns the age of a bucket from which the expiry of a reading needs no record, because the default TTLs imply it. It lies
 * halfway into their margin, so that a device's clock may be a little ahead.
 */
export function usualAgeSeconds(view: FillingView, schema: Schema): number {
  const ttls = rootsOf(view, schema).map(({ options }) => options.defaultTimeToLive)
  return minOf(ttls.map((seconds) => (seconds + safeAgeSeconds(seconds)) / 2))
}

function roundedDown(seconds: number): number {
  const unit = 2 ** Math.max(0, Math.floor(Math.log2(seconds)) + 1 - AGE_BITS)
  return seconds - (seconds % unit)
}

/** Counts the sides of joins through which the rows of `source` reach the table `id`, or 1 for a path without joins. */
function usesOf(source: TableId, id: TableId, schema: Schema): number {
  const { descriptor } = schema.tableById(id) as TableSchema
  const { view, stage } = descriptor
  if (stage !== undefined) return usesOf(source, stage.source, schema)
  if (view === null) return Number(id === source)
  const bases = view.join === undefined ? baseTablesOf(view) : joinSides(descriptor).map(({ base }) => base)
  return bases.reduce((sum, base) => sum + usesOf(source, base, schema), 0)
}
