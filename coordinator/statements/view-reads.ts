// The extra steps in reading a materialized view: waiting for its build, choosing the time at which TTLs are evaluated,
// failing where it lacks rows, and warning the client if it lags.
import { type Consistency, InvalidRequestError, OverloadedError, consistencyName } from "../../cql/errors.ts"
import type { QueryOptions, Reply } from "../../cql/request.ts"
import { secondsText } from "../../cql/views/stored/refresh-option.ts"
import { OMISSION_CAUSES } from "../../cql/explain/view-failure.ts"
import { isExtendedView } from "../../cql/select/sql-reads.ts"
import type { TableId, TableSchema } from "../../data/schema/schema.ts"
import { isImmediate, isSynchronous, maintenanceOf } from "../../data/views/view-maintenance.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { ClusterMetadata, Snapshot } from "../cluster/cluster-metadata.ts"
import type { CommandCheck, OmittedRows } from "../views/omissions/omitted-rows.ts"
import {
  type Refresh,
  allDefinedViews,
  buildState,
  deferredIn,
  isBuiltAtHome,
  isCatchingUp,
  isEmptied,
  refreshedAt,
  refreshesBehind,
} from "../views/state/view-state.ts"
import type { ViewStalls } from "../views/jobs/view-stalls.ts"
import { findKeyspace } from "../../cql/catalog/edit.ts"
import { joinByBytes } from "../../cql/views/stored/rules.ts"
import { chainOf } from "../cluster/view-chain.ts"
import { shownFullName, shownName } from "../../data/schema/logical-schema.ts"
import { storesRows } from "../../data/views/view-forms.ts"
import { deferredError } from "../views/waits/wait-errors.ts"
import { BuildWaits } from "./build-waits.ts"
import { CurrentReads } from "./current-reads.ts"
import type { ExecutorDeps } from "./executor-deps.ts"
import { whyNotAtomic } from "../../data/views/atomic-views.ts"
import { lookupIn } from "../../data/views/stages.ts"
import { ScanWarnings } from "./scan-warnings.ts"
import { isDataCenterLocal } from "../cluster/consistency.ts"

/** How long reads wait for a Cassandra-style view that is being built. A small build ends within this time. */
const SHORT_BUILD_MS = 1000

interface Caveat {
  /** "partial" is a Cassandra-style view that is being built. A view that "lags" lacks only recent writes. */
  readonly state: ReturnType<typeof buildState> | "partial" | "lags"
  /** The state for reads at local levels, which need only the builds that reach this data centre. */
  readonly localState: Caveat["state"]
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
  readonly #builds: BuildWaits
  readonly #coordinator: ExecutorDeps["coordinator"]
  /** The warnings that follow from the definition of a view. */
  readonly #differences = new WeakMap<TableSchema, readonly string[]>()
  #snapshot: Snapshot | null = null
  /**
   * The state of each view that is not fully built, or that depends on refreshes.
   */
  readonly #caveats = new Map<TableId, Caveat>()
  /** For each partial view, the time until which its reads wait. */
  readonly #waitUntilMs = new Map<TableId, number>()

  constructor(deps: ExecutorDeps) {
    this.current = new CurrentReads(deps)
    this.scans = new ScanWarnings(deps)
    this.#stalls = deps.viewStalls
    this.#builds = new BuildWaits(deps)
    this.#coordinator = deps.coordinator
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
   * Returns null if the view can be read now, and otherwise a promise that resolves once it can. Throws or rejects with
   * InvalidRequestError for a dropped, deferred or wrong view, and with OverloadedError for one that is not built in time.
   */
  admit(
    view: TableSchema,
    { consistency, deadlineMs }: Pick<QueryOptions, "consistency" | "deadlineMs">,
  ): Promise<void> | null {
    const state = this.#stateOf(view, consistency)
    const stall = this.#stalls.of(view)
    if (state !== "building" && state !== "partial" && stall?.isLasting !== true) return null
    const nowMs = this.#clock.monotonicMs()
    const endMs = deadlineMs ?? nowMs + this.#coordinator.timeouts.readMs
    if (state === "building") return this.#wait(view, consistency, endMs)
    if (stall?.isLasting === true)
      return this.#builds.untilRecovered(view, stall, endMs, isDataCenterLocal(consistency))
    const untilMs = this.#waitUntilMs.get(view.id) ?? nowMs + SHORT_BUILD_MS
    this.#waitUntilMs.set(view.id, untilMs)
    return nowMs < untilMs ? this.#wait(view, consistency, Math.min(untilMs, deadlineMs ?? Infinity)) : null
  }

  /** Returns the test that each command of a read must pass, or null. A Cassandra-style view only warns. */
  omissionCheck(table: TableSchema): CommandCheck | null {
    const check = table.view && this.#omittedRows.checkFor(table)
    return check !== null && this.#isExtended(table) ? check : null
  }

  /** Like `begin`, but also tells of a build that a read would wait for. Throws for a deferred view. */
  explain(view: TableSchema, level: Consistency, nowSeconds: number, reply: Pick<Reply, "warnings">): void {
    if (this.#stateOf(view, level) === "building")
      warn(reply, view, "is being built, so a read waits for the build or fails")
    this.begin(view, level, nowSeconds, reply)
  }

  /**
   * Adds any warning to the reply, and returns the time, in seconds, as of which the view is read. That is the time of
   * its last refresh, or `nowSeconds` for a view that every write updates.
   */
  begin(view: TableSchema, level: Consistency, nowSeconds: number, reply: Pick<Reply, "warnings">): number {
    const omitted = this.#omittedRows.of(view)
    if (omitted > 0 && !this.#isExtended(view))
      warn(reply, view, `omits ${omitted} ${omitted === 1 ? "row" : "rows"} of its input: ${OMISSION_CAUSES.key}`)
    const stall = this.#stalls.of(view)
    if (stall !== null) warn(reply, view, `may differ from its query: ${stall.cause}. See system_views.view_status`)
    if (view.semantics === "sql") for (const text of this.#differencesOf(view)) warn(reply, view, text)
    const owner = this.#ownerOf(view)
    const caveat = this.#caveatOf(owner)
    if (caveat === undefined) return nowSeconds
    const warning = warningOf(owner, { ...caveat, state: stateAt(caveat, level) }, nowSeconds)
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

  async #wait(view: TableSchema, level: Consistency, deadlineMs: number): Promise<void> {
    const state = this.#stateOf(view, level)
    await this.#builds.until(() => this.#stateOf(view, level) === state, deadlineMs)
    if (this.#stateOf(view, level) === "building") throw await this.#builds.failure(this.#ownerOf(view))
  }

  /** Throws for a view that is dropped, replaced or deferred. */
  #stateOf(view: TableSchema, level: Consistency): Caveat["state"] {
    const snapshot = this.#metadata.current()
    const { schema } = snapshot
    const current = schema.tableById(view.id)
    if (current === null)
      throw schema.table(view.keyspace, shownName(view)) === null
        ? new InvalidRequestError(`table ${shownName(view)} does not exist`)
        : new OverloadedError(`Materialized view ${shownFullName(view)} changed while the read waited for it`)
    const state = stateAt(this.#caveatOf(view), level)
    if (state === "deferred") throw deferredError(deferredIn(snapshot, current) as TableSchema)
    return state
  }

  /** An index is as stale as its view. */
  #ownerOf(view: TableSchema): TableSchema {
    const { schema } = this.#metadata.current()
    return schema.tableById(view.view?.innerOf ?? view.id) ?? view
  }

  #isExtended(view: TableSchema): boolean {
    const { schema } = this.#metadata.current()
    const current = schema.tableById(view.id)
    return current === null || isExtendedView(current, schema)
  }

  #caveatOf({ id }: TableSchema): Caveat | undefined {
    const snapshot = this.#metadata.current()
    if (snapshot !== this.#snapshot) this.#follow(snapshot)
    return this.#caveats.get(id)
  }

  #follow(snapshot: Snapshot): void {
    this.#snapshot = snapshot
    this.#caveats.clear()
    for (const view of allDefinedViews(snapshot)) {
      const state = stateOf(snapshot, view, buildState(snapshot, view) === "built")
      const refreshedAtSeconds = refreshedAt(snapshot, view)
      const refreshes = refreshesBehind(snapshot, view)
      if (state !== "built" || refreshes.length > 0) {
        const localState = stateOf(snapshot, view, isBuiltAtHome(snapshot, view))
        this.#caveats.set(view.id, { state, localState, refreshedAtSeconds, refreshes })
      }
    }
    for (const id of this.#waitUntilMs.keys())
      if (this.#caveats.get(id)?.state !== "partial") this.#waitUntilMs.delete(id)
  }
}

function warn(reply: Pick<Reply, "warnings">, view: TableSchema, warning: string): void {
  reply.warnings = [...(reply.warnings ?? []), `Materialized view ${shownFullName(view)} ${warning}`]
}

function stateAt(caveat: Caveat | undefined, level: Consistency): Caveat["state"] {
  return (isDataCenterLocal(level) ? caveat?.localState : caveat?.state) ?? "built"
}

function stateOf(snapshot: Snapshot, view: TableSchema, isBuilt: boolean): Caveat["state"] {
  const { schema } = snapshot
  const chain = chainOf(schema, view)
  if (deferredIn(snapshot, view) !== null) return "deferred"
  if (view.descriptor.isFilling === true || chain.some((each) => isEmptied(snapshot, each))) return "building"
  // Without entries, a read computes from the table whatever the replicas have not counted yet.
  if (!isBuilt && chain.some(storesRows)) return isExtendedView(view, schema) ? "building" : "partial"
  const behind = chain.filter((each) => isCatchingUp(snapshot, each))
  if (behind.length === 0) return "built"
  return behind.every(isImmediate) && !isSynchronous(view) ? "lags" : "building"
}

function warningOf(view: TableSchema, { state, refreshes }: Caveat, nowSeconds: number): string | null {
  if (state === "partial") return "is being built and may lack rows: WAIT FOR VIEW waits for the build to finish"
  if (state === "lags") return "is catching up with the writes since its last refresh: WAIT FOR VIEW waits for that"
  for (const { view: refreshed, atSeconds } of refreshes) {
    const { maxStalenessSeconds } = maintenanceOf(refreshed)
    const ageSeconds = nowSeconds - atSeconds
    if (maxStalenessSeconds === 0 || ageSeconds <= maxStalenessSeconds) continue
    const subject = refreshed.id === view.id ? "it" : `its source ${refreshed.name}`
    return `is stale: ${subject} was refreshed ${ageSeconds} seconds ago, and its max_staleness is ${secondsText(maxStalenessSeconds)}`
  }
  return null
}
