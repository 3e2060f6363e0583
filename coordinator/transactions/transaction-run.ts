// Runs one transaction: it makes attempts until one is decided, applies that, and reports what is known of the outcome.
//
//   a result                        committed and applied
//   WriteTimeoutError, type SIMPLE  committed. Later transactions see it, but other reads may not yet
//   CasWriteUnknownError            may commit or may have committed
//   any other error                 certainly not committed
import {
  CONSISTENCY,
  CasWriteUnknownError,
  type Consistency,
  InvalidRequestError,
  OverloadedError,
  ReadFailureError,
  ReadTimeoutError,
  type RequestError,
  UnavailableError,
  WriteTimeoutError,
  WriteFailureError,
} from "../../cql/errors.ts"
import { assert } from "../../runtime/pure.ts"
import { MetadataUnavailableError } from "../cluster/cluster-metadata.ts"
import { FAILURE } from "../requests/failure.ts"
import { Attempt } from "./attempt.ts"
import type { Blockers } from "./blockers.ts"
import { type CommitRecord, encodeRecord } from "./commit-record.ts"
import { type Owner, clear } from "./intents.ts"
import type { Lane, LanePool } from "./lane-pool.ts"
import { abort, commit, isLaneOpen } from "./lanes.ts"
import type { LocalQueue } from "./local-queue.ts"
import { Locks } from "./locks.ts"
import { Quorums } from "./quorums.ts"
import { type PreparationParts, ReadPreparation } from "./read-preparation.ts"
import { apply, finish } from "./recovery.ts"
import { type Body, Restart, type Transaction } from "./transaction.ts"
import { allTimeouts } from "../requests/coordinator-deps.ts"

const RETRY_MS = 100
/** The part of its timeout for which a transaction may be queued. */
const QUEUED_FRACTION = 0.5
const SLOW_READER = "its table locks, which writers take back from a read that lasts over cas_contention_timeout"

/** What the transactions of one node share. */
export interface RunParts extends PreparationParts {
  readonly queue: LocalQueue
  readonly lanes: LanePool
  readonly blockers: Blockers
}

export class TransactionRun<Result> {
  state: "uncommitted" | "unknown" | "committed" = "uncommitted"
  restarts = 0
  readonly #parts: RunParts
  readonly #transaction: Transaction<Result>
  readonly #quorums: Quorums
  readonly #level: Consistency
  readonly #arrivedMicros: number
  readonly #preparation: ReadPreparation
  #body: Body<Result>
  #nowSeconds: number
  /** The number of attempts whose lane was closed, or could not decide. */
  #aborts = 0
  /** Whether writers have aborted an attempt that held a whole table for too long. */
  #wasSlowReader = false
  /** Once set, no attempt is proposed, so that the error which the client has received stays true. */
  #isExpired = false
  /** The clearing of the last attempt's intents, for which the client does not wait. It never rejects. */
  #released: Promise<void> = Promise.resolve()

  /** Throws InvalidRequestError. */
  constructor(parts: RunParts, transaction: Transaction<Result>) {
    this.#parts = parts
    this.#transaction = transaction
    this.#quorums = new Quorums(parts.deps, transaction.keyspace, transaction.trace)
    this.#level = transaction.writeLevel
    this.#arrivedMicros = parts.deps.coordinator.timestamps.nextMicros()
    this.#nowSeconds = transaction.nowSeconds()
    this.#body = transaction.begin(this.#nowSeconds)
    const { readMs, writeMs } = parts.deps.coordinator.timeouts
    const deadlineMs = transaction.deadlineMs ?? parts.deps.clock.monotonicMs() + Math.max(readMs, writeMs)
    this.#preparation = new ReadPreparation(parts, transaction.keyspace, deadlineMs)
  }

  /** Settles by the deadline, although a step may still be running then. */
  run(): Promise<Result> {
    const { clock } = this.#parts.deps
    return new Promise((resolve, reject) => {
      const timer = clock.after(Math.max(0, this.#preparation.deadlineMs - clock.monotonicMs()), () => {
        this.#isExpired = true
        reject(this.#expiry())
      })
      void this.#queued()
        .then(resolve, (error: unknown) => reject(this.#clientError(error)))
        .then(() => clock.cancel(timer))
    })
  }

  async #queued(): Promise<Result> {
    const { queue } = this.#parts
    const { clock } = this.#parts.deps
    const { deadlineMs } = this.#preparation
    await this.#prepare()
    const ticket = queue.join(this.#body)
    const leftMs = deadlineMs - clock.monotonicMs()
    const queueTimer = clock.after(QUEUED_FRACTION * leftMs, () => ticket.endWait(false))
    if (!(await ticket.turn)) {
      queue.leave(ticket)
      throw new OverloadedError(
        "The transaction waited too long for earlier transactions on its coordinator, and changed nothing",
      )
    }
    clock.cancel(queueTimer)
    const outcome = await this.#attempts().finally(() => void this.#released.then(() => queue.leave(ticket)))
    return outcome === null ? this.#queued() : outcome.result
  }

  async #prepare(): Promise<void> {
    const { sources = [] } = this.#body
    if (sources.length > 0 && !(await this.#preparation.run(sources))) this.#isExpired = true
    this.#checkDeadline()
  }

  /** Resolves with null if it must wait for stages or writers, which it must not do ahead of writers in the queue. */
  async #attempts(): Promise<{ readonly result: Result } | null> {
    for (;;) {
      this.#checkDeadline()
      const nowSeconds = this.#transaction.nowSeconds()
      if (this.restarts > 0 || nowSeconds !== this.#nowSeconds) this.#body = this.#transaction.begin(nowSeconds)
      this.#nowSeconds = nowSeconds
      try {
        return { result: await this.#attempt(await this.#parts.lanes.take(this.#quorums, this.#aborts > 0)) }
      } catch (error) {
        if (!(error instanceof Restart)) throw error
        this.#quorums.trace?.event(`Restarting the transaction, because ${error.reason}`)
        await this.#released
        await error.waiting?.()
        this.restarts++
        if (this.#preparation.needs.isExtended) return null
        await this.#prepare()
      }
    }
  }

  async #attempt(lane: Lane): Promise<Result> {
    const { deps, lanes, blockers } = this.#parts
    const begunMs = deps.clock.monotonicMs()
    const owner: Owner = {
      lane: lane.key,
      attempt: lane.attempt,
      arrivedMicros: this.#arrivedMicros,
      aborts: this.#aborts,
    }
    const locks = new Locks(this.#quorums, owner, blockers, this.#level)
    const attempt = new Attempt(this.#quorums, locks, this.#preparation, this.#nowSeconds)
    let isOpen = true
    const release = async (): Promise<void> => {
      assert(this.state !== "unknown", "an attempt that may still commit keeps its locks")
      await clear(new Quorums(deps, this.#quorums.keyspace), locks.seal(), owner).catch(this.#quorums.tolerate)
      if (isOpen) lanes.release(lane)
    }
    try {
      if (attempt.isOutdated) throw new Restart("the metadata has changed")
      const result = await attempt.run(this.#body)
      this.#checkDeadline()
      // oxlint-disable-next-line typescript/no-unnecessary-condition -- It changes during an await.
      if (attempt.isOutdated) throw this.#schemaChanged()
      if (this.#transaction.nowSeconds() >= attempt.expirySeconds) throw new Restart("a row has expired")
      this.#transaction.admit(result)
      const { rows, entries } = attempt.writes
      locks.assertCover(rows)
      const record = { attempt: owner.attempt, epoch: attempt.snapshot.epoch, locks: locks.seal(), rows, entries }
      isOpen = rows.length === 0 ? await isLaneOpen(this.#quorums, lane.key) : await this.#commit(owner, record)
      if (!isOpen || locks.hasContended || this.restarts > 0) this.#yieldToWriters(begunMs, !isOpen)
      if (!isOpen) {
        this.#aborts++
        throw new Restart("it was aborted")
      }
      if (rows.length > 0) lane.changedMs = deps.clock.monotonicMs()
      this.#released = release()
      return result
    } catch (error) {
      // An attempt that may have committed keeps its locks and its lane until a recovery has finished it.
      if (this.state !== "uncommitted") throw error
      this.#released = release()
      throw isTruncating(error) ? this.#schemaChanged() : error
    }
  }

  #yieldToWriters(begunMs: number, isAborted: boolean): void {
    const { wholeTables } = this.#preparation.needs
    if (wholeTables.size === 0) return
    const { deps, turns } = this.#parts
    const heldMs = deps.clock.monotonicMs() - begunMs
    const { casContentionMs } = allTimeouts(deps.coordinator.timeouts)
    this.#wasSlowReader ||= isAborted && heldMs >= casContentionMs
    turns.begin(wholeTables, Math.min(heldMs, casContentionMs))
  }

  /** Decides the attempt and applies it. Returns false if it was aborted. */
  async #commit(owner: Owner, record: CommitRecord): Promise<boolean> {
    const quorums = this.#quorums
    const lockedAtMicros = quorums.deps.clock.nowMicros()
    assert(this.state === "uncommitted", "at most one attempt of a transaction commits")
    assert(!this.#isExpired, "no attempt is proposed after the client has been told that nothing changed")
    this.state = "unknown"
    this.state = (await this.#decide(owner, record)) ? "committed" : "uncommitted"
    if (this.state !== "committed") return false
    quorums.trace?.event("Transaction is committed; applying its writes")
    try {
      await apply(quorums, record, lockedAtMicros, this.#level)
    } catch (error) {
      quorums.tolerate(error)
      await this.#retried(() => finish(quorums, owner.lane, record))
      if (this.#level === CONSISTENCY.all) throw error
    }
    return true
  }

  async #decide(owner: Owner, record: CommitRecord): Promise<boolean> {
    try {
      return await commit(this.#quorums, owner, encodeRecord(record))
    } catch (error) {
      // These errors of a conditional update are certain (paxos/paxos-proposer.ts).
      if (error instanceof UnavailableError || (error instanceof WriteTimeoutError && error.writeType === "CAS"))
        return false
      if (error instanceof InvalidRequestError) {
        this.state = "uncommitted"
        throw error
      }
      this.#quorums.tolerate(error)
      const found = await this.#retried(() => abort(this.#quorums, owner))
      assert(typeof found === "string" || found.attempt === owner.attempt, "a lane runs one attempt at a time")
      if (found !== "closed") return found !== "aborted"
      // Another node has either aborted or finished the attempt, and no record says which.
      await clear(this.#quorums, record.locks, owner)
      throw error
    }
  }

  async #retried<T>(step: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await step()
      } catch (error) {
        if (this.#isExpired) throw error
        this.#quorums.tolerate(error)
        await this.#parts.deps.clock.sleep(RETRY_MS)
      }
    }
  }

  #schemaChanged(): Restart {
    return new Restart("a table was altered, truncated or moved", () => this.#parts.deps.clock.sleep(RETRY_MS))
  }

  #checkDeadline(): void {
    if (this.#isExpired || this.#parts.deps.clock.monotonicMs() >= this.#preparation.deadlineMs) throw this.#expiry()
  }

  #expiry(): RequestError {
    return this.#timeout(this.#preparation.awaited ?? (this.#wasSlowReader ? SLOW_READER : "locks or replicas"))
  }

  /** The timeout of a step says nothing about the transaction, so it is replaced. */
  #clientError(error: unknown): unknown {
    const isTimeout = [ReadTimeoutError, WriteTimeoutError, CasWriteUnknownError, MetadataUnavailableError].some(
      (kind) => error instanceof kind,
    )
    if (this.state === "uncommitted" && !isTimeout) {
      // Protocol v3 reports a failure as a timeout, whose type SIMPLE would mean that the transaction is committed.
      if (!(error instanceof WriteFailureError)) return error
      return new WriteFailureError(CONSISTENCY.serial, error.received, error.required, error.failures, "CAS")
    }
    this.#quorums.tolerate(error)
    return this.#timeout(this.#preparation.awaited ?? "replicas")
  }

  #timeout(awaited: string): RequestError {
    const { serial } = CONSISTENCY
    const required = this.#parts.deps.coordinator.clusterView.requiredForWrite(this.#quorums.keyspace, this.#level)
    if (this.state === "unknown") return new CasWriteUnknownError(serial, 0, required)
    if (this.state === "committed")
      return new WriteTimeoutError(
        this.#level,
        0,
        required,
        "SIMPLE",
        0,
        "The transaction is committed, but too few replicas have applied it yet",
      )
    const message = `The transaction timed out waiting for ${awaited}, and changed nothing`
    // Drivers replace the text of a timeout. The statements that earlier releases accept keep their errors.
    if (this.#preparation.needs.isExtended) return new OverloadedError(message)
    return this.#body.writes.length === 0
      ? new ReadTimeoutError(serial, 0, required, false, message)
      : new WriteTimeoutError(serial, 0, required, "CAS", this.restarts, message)
  }
}

function isTruncating(error: unknown): boolean {
  return error instanceof ReadFailureError && error.failures.some(({ code }) => code === FAILURE.incompatibleSchema)
}
