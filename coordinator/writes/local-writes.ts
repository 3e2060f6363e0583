// Writes to this node's own store. What a TRUNCATE or DROP has made void since a mutation was made is left out, whoever sent
// it and however late it comes; the other tables' part of it is as good as ever.
//
// A replica refuses a write for a range that it has handed over, also a hint or a repair. The row would stay behind
// the cleanup, get no deletions, and be back when the node owns the range again.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { mutationTokenHigh, mutationTokenLow } from "../../data/mutation.ts"
import { firstTable, keepUpdates, tablesOf } from "../../data/mutation-updates.ts"
import type { ApplySource, LogPosition } from "../../data/local-store.ts"
import type { Epoch, TableId } from "../../data/schema.ts"
import { Buffer, type Maybe, isPromise } from "../../runtime/pure.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import { LOCAL_PLACEMENT } from "../cluster/placement.ts"
import { caughtUp } from "../requests/catch-up.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { FAILURE, Refusal } from "../requests/failure.ts"

/** Of a write that is made when it is applied: nothing can have made it void. */
export const MADE_NOW: Epoch = 0xffffffff

/** Of the time that a write has: the rest is for telling the client what has failed. */
const VIEW_SHARE = 0.9

/** Writes that another node has addressed to this one as an owner. */
const ROUTED: ReadonlySet<ApplySource> = new Set<ApplySource>(["replica", "hint", "read_repair"])

/** Whether what was written to the table at `madeAt` is void by now. REQUIRES: the snapshot knows every table that was known then. */
export function isVoid(table: TableId, madeAt: Epoch, snapshot: Snapshot): boolean {
  return snapshot.schema.tableById(table) === null || snapshot.truncationEpoch(table) > madeAt
}

/** Is told of the writes to system.batches. */
export interface BatchWatcher {
  around(mutation: Buffer, apply: () => Maybe<boolean>, arrivalMicros: number | null): Maybe<boolean>
}

export class LocalWrites {
  readonly #deps: CoordinatorDeps
  readonly #batches: BatchWatcher | null
  readonly #whole = (): boolean => true
  readonly #part = (): boolean => false
  readonly #truncated = (error: unknown): Maybe<boolean> => {
    if (!(error instanceof Error) || error.name !== "TableTruncatedError") throw error
    const waiting = this.#untilEmptied()
    return isPromise(waiting) ? waiting.then(this.#part) : false
  }

  /** `batches`: null where none come. */
  constructor(deps: CoordinatorDeps, batches: BatchWatcher | null = null) {
    this.#deps = deps
    this.#batches = batches
  }

  /**
   * True: all of the mutation is applied. False: a part of it, or all, was void, and this node's metadata says so by now. Else as
   * LocalStore.apply; rejects with MetadataUnavailableError, too. `patienceMs`: as there.
   */
  apply(mutation: Buffer, madeAt: Epoch, source: ApplySource, patienceMs = 0): Maybe<boolean> {
    const { voided, metadata, store, derive, changes } = this.#deps
    if (voided.epoch !== 0 && tablesOf(mutation).some((table) => voided.has(table)))
      return this.#applyLater(Buffer.from(mutation), madeAt, source, patienceMs)
    const snapshot = metadata.current()
    // Nothing is newer than what both knew.
    const good =
      madeAt >= snapshot.epoch ? mutation : keepUpdates(mutation, (table) => !isVoid(table, madeAt, snapshot))
    if (good === null) return false
    if (madeAt < snapshot.epoch && ROUTED.has(source)) this.#checkOwnership(good, snapshot)
    // Rows that only change their owner are no changes.
    const captured = changes?.isOn === true && source !== "stream" ? changes.record(good) : undefined
    const applied: Maybe<LogPosition> = store.apply(good, source, derive, patienceMs)
    if (captured !== undefined)
      return Promise.all([captured, applied]).then(good === mutation ? this.#whole : this.#part, this.#truncated)
    if (isPromise(applied)) return applied.then(good === mutation ? this.#whole : this.#part, this.#truncated)
    return good === mutation
  }

  /** As `apply`, but done only when synchronous views have the mutation at `level`; at ANY nobody waits. Rejects with ViewTimeoutError, too. */
  applyAt(level: Consistency, mutation: Buffer, madeAt: Epoch, source: ApplySource, patienceMs = 0): Maybe<boolean> {
    const { viewWaits, timeouts } = this.#deps
    if (source === "batch" && this.#batches !== null) {
      // A row from a coordinator has a timeout; an imported one has none.
      const arrivalMicros = patienceMs > 0 ? this.#deps.clock.nowMicros() : null
      return this.#batches.around(mutation, this.apply.bind(this, mutation, madeAt, source, patienceMs), arrivalMicros)
    }
    if (viewWaits?.isUsed !== true || level === CONSISTENCY.any) return this.apply(mutation, madeAt, source, patienceMs)
    // Bound, since a closure would cost every call of this method a context.
    const apply = this.apply.bind(this, mutation, madeAt, source, patienceMs)
    return viewWaits.around(mutation, level, VIEW_SHARE * (patienceMs || timeouts.writeMs), apply)
  }

  #checkOwnership(mutation: Buffer, snapshot: Snapshot): void {
    const keyspace = snapshot.schema.tableById(firstTable(mutation))?.keyspace ?? ""
    const placement = snapshot.placement(keyspace, mutationTokenHigh(mutation), mutationTokenLow(mutation))
    if (placement === LOCAL_PLACEMENT || placement.write.includes(this.#deps.self)) return
    throw new Refusal(FAILURE.staleEpoch)
  }

  async #applyLater(mutation: Buffer, madeAt: Epoch, source: ApplySource, patienceMs: number): Promise<boolean> {
    await this.#untilEmptied()
    return this.apply(mutation, madeAt, source, patienceMs)
  }

  #untilEmptied(): Maybe<void> {
    return caughtUp(this.#deps, this.#deps.voided.epoch, this.#deps.timeouts.writeMs)
  }
}
