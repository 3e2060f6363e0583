// Applies writes to this node's own store. Each mutation carries the metadata epoch (the version of the cluster
// metadata) at which it was created. An update is skipped if its table was truncated or dropped after that epoch,
// whichever node sent it and however late it arrives. The mutation's updates of other tables are still applied.
//
// A replica rejects a write, hint or read repair for a range that it has handed over. Otherwise the row would outlast
// the cleanup, miss later deletions, and reappear if the node owned the range again.
//
// A write waits for the commit log's sync only if it will be acknowledged, and holds no lock while it waits.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { mutationTokenHigh, mutationTokenLow } from "../../data/rows/mutation.ts"
import { firstTable, keepUpdates, tablesOf } from "../../data/rows/mutation-updates.ts"
import type { ApplySource, LogPosition } from "../../data/store/local-store.ts"
import type { Epoch, TableId } from "../../data/schema/schema.ts"
import { completed } from "../../runtime/completed.ts"
import { Buffer, type MaybePromise, andThen, isPromise } from "../../runtime/pure.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import { LOCAL_PLACEMENT } from "../cluster/placement.ts"
import { caughtUp } from "../requests/catch-up.ts"
import type { Applied, CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { FAILURE, Refusal } from "../requests/failure.ts"
import { applyBesideMarks, markedTablesOf, refusedAfter } from "./incomplete-writes.ts"
import { isSealedOut } from "../../data/schema/write-fence.ts"

/**
 * The `createdEpoch` epoch of a write that is applied as soon as it is created, so that no TRUNCATE can have
 * invalidated it.
 */
export const CREATED_NOW: Epoch = 0xffffffff

/** Takes the place of the views' consistency level in a write with `Completion.isSynced`. No other write has it. */
export const SYNCED: Consistency = CONSISTENCY.serial

/**
 * The fraction of a write's timeout spent waiting for synchronous views. The rest leaves time to report the failure.
 */
const VIEW_TIMEOUT_FRACTION = 0.9

/**
 * How a write waits for its sync: `none` does not, `awaited` does, and `urgent` also skips the pause between syncs. With
 * `held`, a write that completes in one step leaves the wait to its caller.
 */
type SyncWait = "none" | "held" | "awaited" | "urgent"

/** Writes whose acknowledgements count towards a consistency level. */
const COUNTED: ReadonlySet<ApplySource> = new Set<ApplySource>(["client", "replica", "import", "read_repair", "repair"])

/** Writes that another node has addressed to this one as an owner. */
const ROUTED: ReadonlySet<ApplySource> = new Set<ApplySource>(["replica", "hint", "read_repair", "repair", "import"])

/**
 * Whether the table was truncated or dropped after epoch `createdEpoch`, which invalidates writes created then.
 * REQUIRES: the snapshot is at least as new as the table's creation, or an unknown table would be mistaken for a
 * dropped one.
 */
export function isTruncatedOrDropped(table: TableId, createdEpoch: Epoch, snapshot: Snapshot): boolean {
  return snapshot.schema.tableById(table) === null || snapshot.truncationEpoch(table) > createdEpoch
}

/** Observes the writes to system.batches. */
export interface BatchWatcher {
  around(mutation: Buffer, apply: () => MaybePromise<boolean>, arrivalMicros: number | null): MaybePromise<boolean>
}

export class LocalWrites {
  readonly #deps: CoordinatorDeps
  readonly #marked: ReadonlySet<TableId>
  readonly #batches: BatchWatcher | null

  /** `batches` may be null if this instance never writes to system.batches. */
  constructor(deps: CoordinatorDeps, batches: BatchWatcher | null = null) {
    this.#deps = deps
    this.#marked = deps.store.damage.tables
    this.#batches = batches
  }

  /**
   * Applies a mutation created at epoch `createdEpoch`, without waiting for a sync. Returns true if all of it was
   * applied. Returns false if a TRUNCATE or DROP, which this node's metadata then shows, invalidated some or all of it.
   * Errors are as for LocalStore.apply; it may also reject with MetadataUnavailableError.
   */
  apply(mutation: Buffer, createdEpoch: Epoch, source: ApplySource): MaybePromise<boolean> {
    return this.#apply(mutation, createdEpoch, source, 0, "none")
  }

  /**
   * Like `apply`, for a write that will be acknowledged. It completes when the write is as durable as commitlog_sync
   * requires, and the synchronous views have it at consistency `level`. At ANY it does not wait for views. It may also
   * reject with ViewTimeoutError, or as incomplete-writes.ts describes.
   */
  applyAt(
    level: Consistency,
    mutation: Buffer,
    createdEpoch: Epoch,
    source: ApplySource,
    timeoutMs = 0,
  ): MaybePromise<Applied> {
    return this.#applyCounted(level, mutation, createdEpoch, source, timeoutMs, "awaited")
  }

  /**
   * Like `applyAt`, but needs no promise for the common write. If the result is `true` itself and `mustHold` says
   * so, the write is not synced yet, and the caller must at once pass its acknowledgement to HeldAcks.
   */
  applyAndHold(
    level: Consistency,
    mutation: Buffer,
    createdEpoch: Epoch,
    source: ApplySource,
    timeoutMs: number,
  ): MaybePromise<Applied> {
    return this.#applyCounted(level, mutation, createdEpoch, source, timeoutMs, "held")
  }

  /** Whether acknowledgements wait for the sync. For `skipsSync`, see Completion. */
  mustHold(skipsSync = false): boolean {
    return !skipsSync && this.#deps.syncsBeforeAck?.() === true
  }

  #applyCounted(
    level: Consistency,
    mutation: Buffer,
    createdEpoch: Epoch,
    source: ApplySource,
    timeoutMs: number,
    wait: SyncWait,
  ): MaybePromise<Applied> {
    const isUncounted = this.#marked.size > 0 && COUNTED.has(source) && markedTablesOf(this.#deps, mutation).length > 0
    if (!isUncounted) return this.#applyAt(level, mutation, createdEpoch, source, timeoutMs, wait)
    return refusedAfter(this.#deps, this.#applyAt(level, mutation, createdEpoch, source, timeoutMs, "awaited"))
  }

  #applyAt(
    level: Consistency,
    mutation: Buffer,
    createdEpoch: Epoch,
    source: ApplySource,
    timeoutMs: number,
    wanted: SyncWait,
  ): MaybePromise<Applied> {
    const { viewWaits, timeouts, syncsBeforeAck } = this.#deps
    if (level === SYNCED) return this.#apply(mutation, createdEpoch, source, timeoutMs, "urgent")
    const wait = syncsBeforeAck?.() === true ? wanted : "none"
    // Use `bind`, because a closure would make V8 allocate its captured variables on every call of this method.
    if (source === "batch" && this.#batches !== null) {
      // A row from a coordinator has a timeout; an imported one has none.
      const arrivalMicros = timeoutMs > 0 ? this.#deps.clock.nowMicros() : null
      const apply = this.#apply.bind(this, mutation, createdEpoch, source, timeoutMs, wait)
      return this.#batches.around(mutation, apply, arrivalMicros)
    }
    if (viewWaits?.isUsed !== true || level === CONSISTENCY.any)
      return this.#apply(mutation, createdEpoch, source, timeoutMs, wait)
    const apply = this.#apply.bind(this, mutation, createdEpoch, source, timeoutMs, withinPromise(wait))
    return viewWaits.around(mutation, level, VIEW_TIMEOUT_FRACTION * (timeoutMs || timeouts.writeMs), apply)
  }

  #apply(
    mutation: Buffer,
    createdEpoch: Epoch,
    source: ApplySource,
    timeoutMs: number,
    wait: SyncWait,
  ): MaybePromise<boolean> {
    const { truncationBarrier, metadata, store, derive, changes, purging } = this.#deps
    if (truncationBarrier.epoch !== 0 && tablesOf(mutation).some((table) => truncationBarrier.has(table)))
      return this.#applyLater(Buffer.from(mutation), createdEpoch, source, timeoutMs, withinPromise(wait))
    const snapshot = metadata.current()
    // A mutation that is as new as this node's metadata cannot have been invalidated.
    const stillValid =
      createdEpoch >= snapshot.epoch
        ? mutation
        : keepUpdates(mutation, (table) => !isTruncatedOrDropped(table, createdEpoch, snapshot))
    if (stillValid === null) return false
    if (createdEpoch < snapshot.epoch && ROUTED.has(source)) this.#checkOwnership(stillValid, snapshot)
    if (createdEpoch < snapshot.epoch && source !== "stream") checkSeal(stillValid, createdEpoch, snapshot)
    // Streamed and imported rows are not changes, so CDC does not record them.
    const isCaptured = changes?.isOn === true && source !== "stream" && source !== "import"
    if (isCaptured) store.checkRoom(source)
    const captured = isCaptured ? changes.record(stillValid, wait === "urgent") : undefined
    const applied: MaybePromise<LogPosition> =
      this.#marked.size === 0
        ? store.apply(stillValid, source, derive, timeoutMs)
        : applyBesideMarks(this.#deps, stillValid, source, timeoutMs)
    if (source !== "repair") purging?.arrived(stillValid, source === "read_repair")
    const isWhole = stillValid === mutation
    if (!isPromise(applied) && (wait === "none" || (wait === "held" && isWhole && captured === undefined)))
      return isWhole
    return this.#finish(applied, captured, isWhole, wait)
  }

  /** Waits for the store, and then for the syncs of the commit log and of the CDC log. */
  async #finish(
    applied: MaybePromise<LogPosition>,
    captured: MaybePromise<void>,
    isWhole: boolean,
    wait: SyncWait,
  ): Promise<boolean> {
    try {
      await andThen(applied, (position) => this.#synced(position, wait))
    } catch (error) {
      if (!(error instanceof Error) || error.name !== "TableTruncatedError") throw error
      // The store has just applied the updates of the other tables, and the coordinator may count them as done.
      await this.#synced(this.#deps.store.lastPosition(), wait)
      await this.#untilEmptied()
      isWhole = false
    }
    if (wait !== "none") await captured
    return isWhole
  }

  #synced(position: LogPosition, wait: SyncWait): MaybePromise<void> {
    if (wait === "none") return
    return completed((done) => this.#deps.store.onSynced(position, done, wait === "urgent" ? wait : undefined))
  }

  #checkOwnership(mutation: Buffer, snapshot: Snapshot): void {
    const keyspace = snapshot.schema.tableById(firstTable(mutation))?.keyspace ?? ""
    const placement = snapshot.placement(keyspace, mutationTokenHigh(mutation), mutationTokenLow(mutation))
    if (placement === LOCAL_PLACEMENT || placement.write.includes(this.#deps.self)) return
    throw new Refusal(FAILURE.staleEpoch)
  }

  async #applyLater(
    mutation: Buffer,
    createdEpoch: Epoch,
    source: ApplySource,
    timeoutMs: number,
    wait: SyncWait,
  ): Promise<boolean> {
    await this.#untilEmptied()
    return this.#apply(mutation, createdEpoch, source, timeoutMs, wait)
  }

  /** Waits until this node has finished the TRUNCATE in progress and applied its epoch. */
  #untilEmptied(): MaybePromise<void> {
    return caughtUp(this.#deps, this.#deps.truncationBarrier.epoch, this.#deps.timeouts.writeMs)
  }
}

/** A caller that gets a promise does not hold the acknowledgement, so the promise must include the sync. */
function withinPromise(wait: SyncWait): SyncWait {
  return wait === "held" ? "awaited" : wait
}

/** An ordinary write takes no locks, so it must not reach a table that has become transactional. */
function checkSeal(mutation: Buffer, createdEpoch: Epoch, { schema }: Snapshot): void {
  if (isSealedOut(tablesOf(mutation), createdEpoch, schema)) throw new Refusal(FAILURE.tooLate)
}
