// Compares one page of a filled table with its view at QUORUM, for a refresh of a time range (range-refresh.ts), and decides
// what happens to each row that differs in a closed bucket:
//
//   the row                                        in an intact bucket   in any other
//   is missing                                     added                 added, and listed
//   has other values                               corrected             left alone
//   is imported, has no group, or its group fails  left alone            left alone
//
// A group is not intact if one of its rows has a shorter TTL than its table, because others may have expired. For the
// same reason nothing is corrected if the table has no default TTL, and its current rows have their own.
import { CONSISTENCY } from "../../../cql/errors.ts"
import { bucketsOf } from "../../../cql/fills/time-buckets.ts"
import type { Extent } from "../../../cql/select/stage-select.ts"
import { minOf } from "../../../data/support/arrays.ts"
import type { FillRecord } from "../../../data/schema/fill-descriptors.ts"
import { CLOSING_LEAD_MS, type FillingView, filledTableOf, reachSecondsOf } from "../../../data/views/fills.ts"
import type { Schema, TableId } from "../../../data/schema/schema.ts"
import { MAX_TOKEN, rangeFromToken, MIN_TOKEN } from "../../../data/ring/token.ts"
import type { Token } from "../../../data/ring/topology.ts"
import { completed } from "../../../runtime/completed.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import type { RefreshLevel } from "../../cluster/range-refreshes.ts"
import type { Coordinator } from "../../requests/coordinator.ts"
import { type GroupPosition, NO_PREFIX, comparePositions } from "../aggregates/group-position.ts"
import { FillKeys } from "./fill-keys.ts"
import { groupId } from "../stages/group-id.ts"
import { intactFromMs } from "./intact-buckets.ts"
import { type Difference, comparePages, mutationsOf } from "../stages/row-differences.ts"
import { secondsOf } from "../stages/stage-deps.ts"
import { inputDepths } from "../stages/stage-inputs.ts"
import { type ChangeTracker, type RowDeps, StageRows } from "../stages/stage-rows.ts"
import { extentOfRange } from "../stages/stage-scan.ts"
import type { PageEnd } from "../stages/stored-page.ts"
import type { ClusterTime } from "../state/cluster-time.ts"

const MUTATION_BYTES = 64 << 10

export interface RefreshPageDeps extends Omit<RowDeps, "coordinator"> {
  readonly metadata: ClusterMetadata
  readonly time: ClusterTime
  readonly coordinator: Pick<Coordinator, "read" | "write"> & { readonly maxMutationBytes: number }
}

/** Times are those of buckets' starts. */
export interface RefreshPage {
  readonly added: Difference[]
  readonly corrected: Difference[]
  /** The timestamp of both. It is chosen before the view is read, so that a slow job loses to one that began later. */
  readonly timestamp: number
  leftAlone: number
  /** The buckets that must be listed before the rows are written. */
  readonly unverified: Set<number>
  /** See `RefreshLevel`. */
  readonly doubted: Set<number>
  readonly oldestMs: number
  /** The rows in the range, and all that were read. */
  readonly checked: number
  readonly rows: number
  readonly end: PageEnd | null
}

export class RefreshPages {
  readonly rows: StageRows
  readonly #deps: RefreshPageDeps
  readonly #view: FillingView
  readonly #keys: FillKeys
  readonly #depths: ReadonlyMap<TableId, number>
  #usesOwnTtls: boolean | null = null

  constructor(deps: RefreshPageDeps, schema: Schema, view: FillingView) {
    const table = filledTableOf(schema, view)
    const readHere: RowDeps["coordinator"]["readHere"] = (command, sink) =>
      completed((done) => deps.coordinator.read(command, CONSISTENCY.quorum, sink, { done }))
    const readFrom: RowDeps["coordinator"]["readFrom"] = async (command, _nodes, sink) => readHere(command, sink)
    this.#keys = new FillKeys(view, table)
    this.rows = new StageRows({ ...deps, coordinator: { readHere, readFrom } }, schema, table, { fillKeys: this.#keys })
    this.#deps = deps
    this.#view = view
    this.#depths = inputDepths(schema, view)
  }

  /** Returns the level's closed buckets in the partitions from the token on, or null if there are none. */
  extentFrom(token: Token, { fromMs, closedMs }: RefreshLevel): Extent | null {
    const ring = { start: MIN_TOKEN, end: MAX_TOKEN }
    const later = fromMs < closedMs ? this.#keys.from(extentOfRange(rangeFromToken(ring, token) ?? ring), fromMs) : null
    return later && this.#keys.before(later, closedMs)
  }

  /** Rejects with a RequestError. */
  async compare(extent: Extent, level: RefreshLevel, { kept, floorMs }: FillRecord): Promise<RefreshPage> {
    const [{ rows }, { time }, snapshot] = [this, this.#deps, this.#deps.metadata.current()]
    const request = { extent, nodes: [], nowMs: time.nowMs(), keepsFailures: true }
    const isClosed = (row: GroupPosition): boolean => this.#isWithin(row, level.fromMs, level.closedMs)
    const stored = await rows.stored(
      request,
      (row, writtenMicros) => this.#startOf(row) >= kept.beforeMs || writtenMicros >= kept.sinceMicros,
    )
    const timestamp = this.#timestampAbove(Math.max(stored.maxTimestamp, kept.sinceMicros))
    const { tracker, isExpiring } = this.#shortLifetimes()
    const computed = await rows.computed({ ...request, extent: rows.upTo(extent, stored.end) }, tracker)
    const { differences: all, rows: compared, end } = comparePages(rows.result, stored, computed, [])
    const differences = all.filter(({ position }) => isClosed(position))
    const intactMs = intactFromMs(snapshot, this.#view, time.nowMs())
    const mayCorrect = differences.length === 0 || !(await this.#hasOwnTtls(floorMs))
    const isInPage = (row: GroupPosition): boolean => end === null || comparePositions(rows.result, row, end) <= 0
    const groups = computed.rows.filter((row) => isClosed(row) && isInPage(row))
    const page: RefreshPage = {
      added: [],
      corrected: [],
      timestamp,
      leftAlone: 0,
      unverified: new Set(),
      doubted: new Set(),
      oldestMs: minOf(groups.flatMap((row) => (isExpiring(row) ? [] : this.#startOf(row)))),
      checked: groups.length + differences.filter(({ wanted }) => wanted === null).length,
      rows: compared,
      end,
    }
    const doubt = (row: GroupPosition): void => {
      if (this.#startOf(row) >= intactMs) page.doubted.add(this.#startOf(row))
    }
    for (const row of groups) if (isExpiring(row)) doubt(row)
    for (const difference of differences) {
      const { position, stored: found, wanted } = difference
      const startMs = this.#startOf(position)
      const isIntact = mayCorrect && startMs >= intactMs && !isExpiring(position)
      // A row may have only cells of the user's own columns.
      const isMissing = found === null || (found.hasOtherCells === true && found.values.every((each) => each === null))
      const isWritable = wanted !== null && wanted.failure === undefined && found?.isForeign !== true
      const writes = !isWritable ? null : isMissing ? page.added : isIntact ? page.corrected : null
      if (writes === null) page.leftAlone++
      else writes.push(difference)
      // A timestamp in the future may hide the write.
      if (writes === null || stored.maxTimestamp >= timestamp) doubt(position)
      if (writes !== null && !isIntact) page.unverified.add(startMs)
    }
    return page
  }

  /** Rejects with a RequestError. `epoch` is that of the metadata before the page was read. */
  async write({ added, corrected, timestamp }: RefreshPage, epoch: number): Promise<void> {
    const { coordinator, time } = this.#deps
    const options = {
      timestamp,
      nowSeconds: secondsOf(time.nowMs()),
      maxBytes: Math.min(MUTATION_BYTES, coordinator.maxMutationBytes / 4),
    }
    const { bytes, count } = mutationsOf(this.rows, [...added, ...corrected], options)
    const { keyspace } = this.#view
    await completed((done) => coordinator.write(keyspace, bytes, count, CONSISTENCY.quorum, "SIMPLE", { done }, epoch))
  }

  /** Whether a row in the first page of the open buckets expires, although its table has no default TTL. */
  async #hasOwnTtls(floorMs: number): Promise<boolean> {
    if (this.#usesOwnTtls !== null) return this.#usesOwnTtls
    const extent = this.#keys.from(extentOfRange({ start: MIN_TOKEN, end: MAX_TOKEN }), floorMs)
    let isFound = false
    if (extent !== null && reachSecondsOf(this.#view, this.rows.schema) === null) {
      const request = { extent, nodes: [], nowMs: this.#deps.time.nowMs(), keepsFailures: true }
      await this.rows.computed(request, { expires: () => void (isFound = true) })
    }
    return (this.#usesOwnTtls = isFound)
  }

  /** A timestamp far in the future would hide the users' later changes. */
  #timestampAbove(storedUpTo: number): number {
    const nowMicros = 1000 * this.#deps.time.nowMs()
    return storedUpTo > nowMicros + 1000 * CLOSING_LEAD_MS ? nowMicros : Math.max(nowMicros, storedUpTo + 1)
  }

  /** Finds the groups with a row that expires earlier than its table's default TTL allows. */
  #shortLifetimes(): { tracker: ChangeTracker; isExpiring: (row: GroupPosition) => boolean } {
    const reachMs = 1000 * (reachSecondsOf(this.#view, this.rows.schema) ?? Infinity)
    const partitionOf = (key: Buffer): string => groupId(key, NO_PREFIX, 0)
    /** The first expiry by bucket and partition. The bucket is null for a row that belongs to several. */
    const expiries = new Map<string, number>()
    const tracker: ChangeTracker = {
      expires: (table, key, clustering, seconds) => {
        const id = `${this.#keys.bucketOfInput(key, clustering, this.#depths.get(table) ?? 0)} ${partitionOf(key)}`
        expiries.set(id, Math.min(expiries.get(id) ?? Infinity, 1000 * seconds))
      },
    }
    const isExpiring = (row: GroupPosition): boolean =>
      [this.#startOf(row), null].some(
        (bucket) => (expiries.get(`${bucket} ${partitionOf(row.key)}`) ?? Infinity) < this.#startOf(row) + reachMs,
      )
    return { tracker, isExpiring }
  }

  #isWithin(row: GroupPosition, fromMs: number, toMs: number): boolean {
    const startMs = this.#startOf(row)
    return fromMs <= startMs && startMs < toMs && bucketsOf(this.#view).isRegular(startMs)
  }

  #startOf({ key, prefix }: GroupPosition): number {
    return this.#keys.bucketOf(key, prefix) as number
  }
}
