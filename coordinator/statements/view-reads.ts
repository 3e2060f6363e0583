// The extra steps in reading a materialized view: briefly waiting for a build, choosing the time at which TTLs are
// evaluated, and warning the client if the view may be incomplete or stale.
import { type Consistency, InvalidRequestError, OverloadedError, consistencyName } from "../../cql/errors.ts"
import type { Reply } from "../../cql/request.ts"
import { secondsText } from "../../cql/views/stored/refresh-option.ts"
import { MAX_KEY_SIZE } from "../../data/ring/partition-key.ts"
import type { TableId, TableSchema } from "../../data/schema/schema.ts"
import { isRefreshed, maintenanceOf } from "../../data/views/view-maintenance.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { ClusterMetadata, Snapshot } from "../cluster/cluster-metadata.ts"
import type { OmittedRows } from "../views/omissions/omitted-rows.ts"
import {
  type Refresh,
  allViews,
  buildState,
  isCatchingUp,
  refreshedAt,
  refreshesBehind,
} from "../views/state/view-state.ts"
import type { ViewStalls } from "../views/jobs/view-stalls.ts"
import { findKeyspace } from "../../cql/catalog/edit.ts"
import { joinByBytes } from "../../cql/views/stored/rules.ts"
import { chainOf } from "../cluster/view-chain.ts"
import { shownFullName, shownName } from "../../data/schema/logical-schema.ts"
import { SWITCH_WAIT_MS } from "./pending-versions.ts"
import { CurrentReads } from "./current-reads.ts"
import type { ExecutorDeps } from "./executor-deps.ts"
import { whyNotAtomic } from "../../data/views/atomic-views.ts"
import { lookupIn } from "../../data/views/stages.ts"
import { ScanWarnings } from "./scan-warnings.ts"

/**
 * How long reads wait for a view that is being built. A small build ends within this time, so that its first readers
 * get all rows instead of a warning.
 */
const SHORT_BUILD_MS = 1000
const POLL_MS = 10

interface Caveat {
  readonly state: ReturnType<typeof buildState>
  readonly refreshedAtSeconds: number | null
  readonly refreshes: readonly Refresh[]
}

export class ViewReads {
  readonly current: CurrentReads
  readonly scans: ScanWarnings
  readonly #metadata: ClusterMetadata
  readonly #clock: Clock
  readonly #omittedRows: OmittedRows
  readonly #stalls: ViewStalls
  /** The warnings that follow from the definition of a view. */
  readonly #differences = new WeakMap<TableSchema, readonly string[]>()
  #snapshot: Snapshot | null = null
  /**
   * The state of each view that is not fully built, or that depends on refreshes.
   */
  readonly #caveats = new Map<TableId, Caveat>()
  /** For each view that is being built, the time until which its reads wait. */
  readonly #waitUntilMs = new Map<TableId, number>()

  constructor(deps: ExecutorDeps) {
    this.current = new CurrentReads(deps)
    this.scans = new ScanWarnings(deps)
    this.#stalls = deps.viewStalls
    this.#metadata = deps.metadata
    this.#clock = deps.clock
    this.#omittedRows = deps.omittedRows
  }

  /** The error for a serial read that does not run as a transaction. */
  serialRefusal(table: TableSchema, consistency: Consistency, isScan = false): InvalidRequestError {
    const { schema } = this.#metadata.current()
    const view = schema.tableById(table.id)
    const reason = view && whyNotAtomic(view.descriptor, lookupIn(schema), isScan)
    const advice = reason === null ? ": read its base table" : `, because ${reason}`
    return new InvalidRequestError(
      `${consistencyName(consistency)} consistency is not supported on materialized view ${shownFullName(table)}${advice}`,
    )
  }

  /**
   * Returns null if the view can be read now. Otherwise returns a promise, after which the caller must call this again.
   * Throws InvalidRequestError for a dropped view.
   */
  admit(view: TableSchema, deadlineMs: number = Infinity): Promise<void> | null {
    const { schema } = this.#metadata.current()
    if (schema.tableById(view.id) === null)
      throw schema.table(view.keyspace, shownName(view)) === null
        ? new InvalidRequestError(`table ${shownName(view)} does not exist`)
        : new OverloadedError(`Materialized view ${shownFullName(view)} changed while the read waited for it`)
    if (this.#caveatOf(view)?.state !== "building") return null
    const nowMs = this.#clock.monotonicMs()
    const untilMs =
      this.#waitUntilMs.get(view.id) ?? nowMs + (view.descriptor.isFilling ? SWITCH_WAIT_MS : SHORT_BUILD_MS)
    this.#waitUntilMs.set(view.id, untilMs)
    if (nowMs < Math.min(untilMs, deadlineMs)) return this.#clock.sleep(POLL_MS)
    this.checkFilled(view)
    return null
  }

  /** Throws OverloadedError. Unlike those of a new view, this view's readers expect all rows. */
  checkFilled(view: TableSchema): void {
    if (this.#metadata.current().schema.tableById(view.id)?.descriptor.isFilling === true)
      throw new OverloadedError(
        `Materialized view ${shownFullName(view)} cannot be read until a replacement is built: WAIT FOR VIEW waits for that`,
      )
  }

  /**
   * Adds any warning to the reply, and returns the time, in seconds, as of which the view is read. That is the time of
   * its last refresh, or `nowSeconds` for a view that every write updates.
   */
  begin(view: TableSchema, nowSeconds: number, reply: Pick<Reply, "warnings">): number {
    const omitted = this.#omittedRows.of(view)
    if (omitted > 0) warn(reply, view, omissionWarning(omitted))
    const stall = this.#stalls.of(view)
    if (stall !== null) warn(reply, view, `may differ from its query: ${stall}. See system_views.view_status`)
    if (view.semantics === "sql") for (const text of this.#differencesOf(view)) warn(reply, view, text)
    // An index is as stale as its view.
    const owner = this.#metadata.current().schema.tableById(view.view?.innerOf ?? 0) ?? view
    const caveat = this.#caveatOf(owner)
    if (caveat === undefined) return nowSeconds
    const warning = warningOf(owner, caveat, nowSeconds)
    if (warning !== null) warn(reply, view, warning)
    return caveat.refreshedAtSeconds ?? nowSeconds
  }

  #differencesOf(view: TableSchema): readonly string[] {
    const known = this.#differences.get(view)
    if (known !== undefined) return known
    const { schema, schemaDescriptor } = this.#metadata.current()
    const [keyspace, current] = [findKeyspace(schemaDescriptor, view.keyspace), schema.tableById(view.id)]
    if (keyspace === null || current === null) return []
    const joins = chainOf(schema, current).filter((each) => each.view?.join !== undefined)
    const texts = joins.flatMap(({ descriptor }) => joinByBytes(keyspace, descriptor) ?? [])
    this.#differences.set(view, texts)
    return texts
  }

  #caveatOf({ id }: TableSchema): Caveat | undefined {
    const snapshot = this.#metadata.current()
    if (snapshot !== this.#snapshot) this.#follow(snapshot)
    return this.#caveats.get(id)
  }

  #follow(snapshot: Snapshot): void {
    this.#snapshot = snapshot
    this.#caveats.clear()
    for (const view of allViews(snapshot)) {
      const built = buildState(snapshot, view)
      const isEmptied = built === "built" && isRefreshed(view) && view.view?.needsRebuild === true
      const state = isEmptied || view.descriptor.isFilling || isCatchingUp(snapshot, view) ? "building" : built
      const refreshedAtSeconds = refreshedAt(snapshot, view)
      const refreshes = refreshesBehind(snapshot, view)
      if (state !== "built" || refreshes.length > 0)
        this.#caveats.set(view.id, { state, refreshedAtSeconds, refreshes })
    }
    for (const id of this.#waitUntilMs.keys())
      if (this.#caveats.get(id)?.state !== "building") this.#waitUntilMs.delete(id)
  }
}

function warn(reply: Pick<Reply, "warnings">, view: TableSchema, warning: string): void {
  reply.warnings = [...(reply.warnings ?? []), `Materialized view ${shownFullName(view)} ${warning}`]
}

export function omissionWarning(rows: number): string {
  return (
    `omits ${rows} ${rows === 1 ? "row" : "rows"} of its input: a key is longer than ${MAX_KEY_SIZE} bytes, a collection is too ` +
    "large for UNNEST, or a value fails that it joins by or unnests. Change or exclude such rows"
  )
}

function warningOf(view: TableSchema, { state, refreshes }: Caveat, nowSeconds: number): string | null {
  if (state === "building") return "is being built and may lack rows: WAIT FOR VIEW waits for the build to finish"
  if (state === "deferred") return "is deferred: REFRESH MATERIALIZED VIEW fills it"
  for (const { view: refreshed, atSeconds } of refreshes) {
    const { maxStalenessSeconds } = maintenanceOf(refreshed)
    const ageSeconds = nowSeconds - atSeconds
    if (maxStalenessSeconds === 0 || ageSeconds <= maxStalenessSeconds) continue
    const subject = refreshed.id === view.id ? "it" : `its source ${refreshed.name}`
    return `is stale: ${subject} was refreshed ${ageSeconds} seconds ago, and its max_staleness is ${secondsText(maxStalenessSeconds)}`
  }
  return null
}
