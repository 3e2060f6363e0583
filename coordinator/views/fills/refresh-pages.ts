// Compares one page of a filled table with its view at QUORUM, for a refresh of a time range (range-refresh.ts), and decides
// what happens to each row that differs in a closed bucket:
//
//   the row                                        in an intact bucket      in any other
//   is missing                                     added                    added, and listed
//   has other values                               corrected                left alone, and listed
//   is imported, has no group, or its group fails  left alone, and listed   left alone, and listed
//
// A row that has merely outlived all its readings differs from nothing, so its bucket is not listed.
import { CONSISTENCY } from "../../../cql/errors.ts"
import { bucketsOf } from "../../../cql/fills/time-buckets.ts"
import type { Extent } from "../../../cql/select/stage-select.ts"
import { minOf } from "../../../data/support/arrays.ts"
import type { FillRecord } from "../../../data/schema/fill-descriptors.ts"
import { CLOSING_LEAD_MS, type FillingView, filledTableOf } from "../../../data/views/fills.ts"
import type { Schema } from "../../../data/schema/schema.ts"
import { MAX_TOKEN, rangeFromToken, MIN_TOKEN } from "../../../data/ring/token.ts"
import type { Token } from "../../../data/ring/topology.ts"
import { completed } from "../../../runtime/completed.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import type { LeftCause, RefreshLevel } from "../../cluster/range-refreshes.ts"
import type { Coordinator } from "../../requests/coordinator.ts"
import { type GroupPosition, comparePositions } from "../aggregates/group-position.ts"
import { FillKeys } from "./fill-keys.ts"
import { type Loss, lossesOf } from "./intact-buckets.ts"
import { type Difference, comparePages, mutationsOf } from "../stages/row-differences.ts"
import { secondsOf } from "../stages/stage-deps.ts"
import { type RowDeps, StageRows } from "../stages/stage-rows.ts"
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
  /** The cause for each row that is left alone. */
  readonly leftAlone: LeftCause[]
  /** The buckets of the rows to write. They are listed first, because a later page may show that the bucket is wrong. */
  readonly written: Set<number>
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

  constructor(deps: RefreshPageDeps, schema: Schema, view: FillingView) {
    const table = filledTableOf(schema, view)
    const readHere: RowDeps["coordinator"]["readHere"] = (command, sink) =>
      completed((done) => deps.coordinator.read(command, CONSISTENCY.quorum, sink, { done }))
    const readFrom: RowDeps["coordinator"]["readFrom"] = async (command, _nodes, sink) => readHere(command, sink)
    this.#keys = new FillKeys(view, table)
    this.rows = new StageRows({ ...deps, coordinator: { readHere, readFrom } }, schema, table, { fillKeys: this.#keys })
    this.#deps = deps
    this.#view = view
  }

  /** Returns the level's closed buckets in the partitions from the token on, or null if there are none. */
  extentFrom(token: Token, { fromMs, closedMs }: RefreshLevel): Extent | null {
    const ring = { start: MIN_TOKEN, end: MAX_TOKEN }
    const later = fromMs < closedMs ? this.#keys.from(extentOfRange(rangeFromToken(ring, token) ?? ring), fromMs) : null
    return later && this.#keys.before(later, closedMs)
  }

  /** Rejects with a RequestError. */
  async compare(extent: Extent, level: RefreshLevel, { kept }: FillRecord): Promise<RefreshPage> {
    const [{ rows }, { time, metadata }] = [this, this.#deps]
    const request = { extent, nodes: [], nowMs: time.nowMs(), keepsFailures: true }
    const isClosed = (row: GroupPosition): boolean => this.#isWithin(row, level.fromMs, level.closedMs)
    const stored = await rows.stored(
      request,
      (row, writtenMicros) => this.#startOf(row) >= kept.beforeMs || writtenMicros >= kept.sinceMicros,
    )
    const timestamp = this.#timestampAbove(Math.max(stored.maxTimestamp, kept.sinceMicros))
    const computed = await rows.computed({ ...request, extent: rows.upTo(extent, stored.end) }, {})
    const { differences: all, rows: compared, end } = comparePages(rows.result, stored, computed, [])
    const differences = all.filter(({ position }) => isClosed(position))
    const losses = lossesOf(metadata.current(), this.#view, time.nowMs())
    const lossAt = (startMs: number): Loss["cause"] | undefined =>
      losses.find(({ fromMs, toMs }) => fromMs <= startMs && startMs < toMs)?.cause
    const isInPage = (row: GroupPosition): boolean => end === null || comparePositions(rows.result, row, end) <= 0
    const groups = computed.rows.filter((row) => isClosed(row) && isInPage(row))
    const page: RefreshPage = {
      added: [],
      corrected: [],
      timestamp,
      leftAlone: [],
      written: new Set(),
      doubted: new Set(),
      oldestMs: minOf(groups.map((row) => this.#startOf(row)).filter((startMs) => lossAt(startMs) === undefined)),
      checked: groups.length + differences.filter(({ wanted }) => wanted === null).length,
      rows: compared,
      end,
    }
    for (const difference of differences) {
      const startMs = this.#startOf(difference.position)
      const loss = lossAt(startMs)
      const outcome = outcomeOf(difference, loss)
      if (outcome === "added" || outcome === "corrected") {
        page[outcome].push(difference)
        page.written.add(startMs)
        // A timestamp in the future may hide the write.
        if (stored.maxTimestamp >= timestamp) page.doubted.add(startMs)
      } else {
        page.leftAlone.push(outcome)
        if (difference.wanted !== null || (loss !== "old" && loss !== "changed")) page.doubted.add(startMs)
      }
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

  /** A timestamp far in the future would hide the users' later changes. */
  #timestampAbove(storedUpTo: number): number {
    const nowMicros = 1000 * this.#deps.time.nowMs()
    return storedUpTo > nowMicros + 1000 * CLOSING_LEAD_MS ? nowMicros : Math.max(nowMicros, storedUpTo + 1)
  }

  #isWithin(row: GroupPosition, fromMs: number, toMs: number): boolean {
    const startMs = this.#startOf(row)
    return fromMs <= startMs && startMs < toMs && bucketsOf(this.#view).isRegular(startMs)
  }

  #startOf({ key, prefix }: GroupPosition): number {
    return this.#keys.bucketOf(key, prefix) as number
  }
}

/** `loss` is undefined if the row's bucket is intact. */
function outcomeOf({ stored, wanted }: Difference, loss: Loss["cause"] | undefined): "added" | "corrected" | LeftCause {
  if (stored?.isForeign === true) return "imported"
  if (wanted === null) return loss ?? "groupless"
  if (wanted.failure !== undefined) return "failing"
  // A row may have only cells of the user's own columns.
  const isMissing = stored === null || (stored.hasOtherCells === true && stored.values.every((each) => each === null))
  return isMissing ? "added" : (loss ?? "corrected")
}
