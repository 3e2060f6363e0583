// Decides, on one replica, which rows of a filled table the stage may write. It also remembers the buckets that closed
// while they still had work here, until the floor has passed them.
//
//   floor         the clock closes          the clock opens
//     |  closed, undecided  |        open        |  not yet open       time of the bucket's start ->
//
// INVARIANT: work for an undecided bucket is never dropped without an entry in `missed`, unless a quorum has compared
// the bucket and found no difference.
import { CONSISTENCY, OverloadedError, UnavailableError } from "../../../cql/errors.ts"
import { type TimeBuckets, bucketsOf } from "../../../cql/fills/time-buckets.ts"
import type { Extent } from "../../../cql/select/stage-select.ts"
import { maxOf } from "../../../data/support/arrays.ts"
import { asBuffer } from "../../../data/support/bytes.ts"
import type { FillRecord } from "../../../data/schema/fill-descriptors.ts"
import { CLOSING_LEAD_MS, type FillingView, fillingViewOf } from "../../../data/views/fills.ts"
import { type ListedInterval, clippedIntervals, mergedIntervals } from "../../../data/views/listed-intervals.ts"
import { shownFullName } from "../../../data/schema/logical-schema.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { type GroupPosition, NO_PREFIX } from "../aggregates/group-position.ts"
import type { Difference } from "../stages/row-differences.ts"
import type { StageDeps } from "../stages/stage-deps.ts"
import { closedBeforeMs, closesAtMs, firstYoungerMs, undecidedFromMs } from "./closing-times.ts"
import { FillKeys } from "./fill-keys.ts"
import { hasKnownLifetime, lossesOf } from "./intact-buckets.ts"

export class OpenBuckets {
  readonly keys: FillKeys
  readonly #deps: Pick<StageDeps, "metadata" | "time">
  readonly #view: FillingView
  readonly #table: TableSchema
  readonly #buckets: TimeBuckets
  #missed: readonly ListedInterval[] = []

  constructor(deps: Pick<StageDeps, "metadata" | "time">, view: FillingView, table: TableSchema) {
    this.keys = new FillKeys(view, table)
    this.#deps = deps
    this.#view = view
    this.#table = table
    this.#buckets = bucketsOf(view)
  }

  /** Throws once the table is dropped, which ends the work in flight. */
  get record(): FillRecord {
    const record = this.#deps.metadata.current().fills[this.#table.id]
    if (record === undefined) throw new UnavailableError(CONSISTENCY.one, 1, 0)
    return record
  }

  get missed(): readonly ListedInterval[] {
    return (this.#missed = clippedIntervals(this.#missed, this.record.floorMs, Infinity))
  }

  miss(fromMs: number, toMs: number = this.#buckets.endOf(fromMs)): void {
    if (this.#missed.some((each) => each.fromMs <= fromMs && toMs <= each.toMs)) return
    this.#missed = mergedIntervals([...this.missed, { fromMs, toMs, cause: "behind" }])
  }

  /** Whether the floor has passed the bucket, or its start is no time. */
  isDecided(startMs: number): boolean {
    return !(startMs >= this.record.floorMs && this.#buckets.isRegular(startMs))
  }

  opensAtMs(startMs: number): number {
    const { afterSeconds } = this.#view.view.fills
    return afterSeconds === undefined ? this.#buckets.endOf(startMs) : startMs + 1000 * afterSeconds
  }

  isClosed(startMs: number, nowMs: number): boolean {
    return this.isDecided(startMs) || nowMs >= closesAtMs(this.record, startMs)
  }

  /** Whether the clock has closed a bucket that the floor has not passed. */
  hasUndecided(nowMs: number): boolean {
    return undecidedFromMs(this.record) < closedBeforeMs(this.#buckets, this.record, nowMs)
  }

  /**
   * Returns the part of the extent that need be compared, or null if there is none. It includes the undecided buckets
   * that are intact, if the comparison is on a quorum. The other undecided ones count as missed. Throws after a start,
   * until this node's own clock no longer decides the time.
   */
  comparedPart(extent: Extent, nowMs: number, isOnQuorum: boolean): Extent | null {
    if (!this.#deps.time.isKnown) throw new OverloadedError("The clocks of too few nodes are known")
    const { record } = this
    const [fromMs, closedMs] = [undecidedFromMs(record), closedBeforeMs(this.#buckets, record, nowMs)]
    const toMs = isOnQuorum && fromMs < closedMs ? Math.min(closedMs, this.#checkableFromMs(closedMs, nowMs)) : closedMs
    for (const startMs of toMs > fromMs ? this.#bucketsIn(extent) : [])
      if (startMs === null) this.miss(fromMs, toMs)
      else if (fromMs <= startMs && startMs < toMs) this.miss(startMs)
    const openMs = record.build === undefined ? toMs : firstYoungerMs(this.#buckets, record.build.reachSeconds, nowMs)
    return this.keys.from(extent, Math.max(record.floorMs, Math.min(toMs, openMs)))
  }

  /** Whether the stage keeps a stored row equal to the view's. `writtenMicros` is the timestamp of its oldest live part. */
  owns({ key, prefix }: GroupPosition, writtenMicros: number, nowMs: number): boolean {
    const startMs = this.keys.bucketOf(key, prefix) as number
    const { beforeMs, sinceMicros } = this.record.kept
    const isKept = startMs < beforeMs && writtenMicros < sinceMicros
    return !isKept && !this.isClosed(startMs, nowMs) && this.opensAtMs(startMs) <= nowMs
  }

  /** Throws if a row has closed by `nowMs` or by the floor. Its group is then compared again. */
  checkOpen(differences: readonly Difference[], nowMs: number): void {
    if (
      differences.some(({ position: { key, prefix } }) =>
        this.isClosed(this.keys.bucketOf(key, prefix) as number, nowMs),
      )
    )
      throw new OverloadedError(`A bucket of ${shownFullName(this.#table)} has closed by the clock of a replica`)
  }

  /**
   * Returns the timestamp that a write must exceed. Throws if that is in the future: all later writes of the stage would
   * exceed it too, and hide the users' changes of closed rows.
   */
  minTimestamp(storedUpTo: number, nowMicros: number): number {
    if (storedUpTo > nowMicros + 1000 * CLOSING_LEAD_MS)
      throw new OverloadedError(`An open bucket of ${shownFullName(this.#table)} has a timestamp in the future`)
    return Math.max(storedUpTo, this.record.kept.sinceMicros)
  }

  /** A bucket that was never written looks equal once its readings have expired. */
  #checkableFromMs(closedMs: number, nowMs: number): number {
    const snapshot = this.#deps.metadata.current()
    const view = fillingViewOf(snapshot.schema, this.#table)
    if (view === null || !hasKnownLifetime(snapshot, view)) return Infinity
    // An upgrade must not list buckets, so the default TTLs decide until the record has expiries.
    const losses = lossesOf(snapshot, view, nowMs).filter(
      ({ fromMs, cause }) => fromMs < closedMs && cause !== "unrecorded",
    )
    return maxOf(losses.map(({ toMs }) => toMs))
  }

  /** Null stands for any bucket. */
  #bucketsIn({ target, slices }: Extent): (number | null)[] {
    const bucketOf = (prefix: Uint8Array): number | null =>
      target.kind === "partition" ? this.keys.bucketOf(target.key, asBuffer(prefix)) : this.keys.firstBucketOf(prefix)
    return (slices ?? [{ start: NO_PREFIX, end: NO_PREFIX }]).map(({ start, end }) =>
      bucketOf(Buffer.compare(start, end) === 0 ? start : NO_PREFIX),
    )
  }
}
