// Implements views with synchronous_updates (docs/internals/views.md, 4.7). A base replica acknowledges a client's
// write only when, for each affected view key, enough view replicas have the entry (the updated view row) to satisfy
// the write's consistency level.
//
// 1. Before the write is applied, a waiter is registered under its partition key. The waiter collects the obligations
//    (pending view updates) that are created for that key.
// 2. The waiters are checked after each ack from a view replica. An ack counts if it is for the collected version or a
//    newer one.
// 3. A waiter that reaches its deadline fails the write with a timeout. The obligations remain, so the view still gets
//    the row later.
import type { Consistency } from "../../../cql/errors.ts"
import { mutationKey } from "../../../data/mutation.ts"
import { tablesOf } from "../../../data/mutation-updates.ts"
import type { TableId } from "../../../data/schema.ts"
import { isSynchronous } from "../../../data/view-maintenance.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { Buffer, type MaybePromise } from "../../../runtime/pure.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import type { ClusterView } from "../../cluster/cluster-view.ts"
import type { ViewWaits } from "../../requests/coordinator-deps.ts"
import { ViewTimeoutError } from "../../requests/failure.ts"
import { isReached, ownersQuorum, quorumsOfMove } from "../../writes/moving-ranges.ts"
import { baseOf, isSelfWritten, keyEndOf, keyStart, tokenHighOf, tokenLowOf, viewOf } from "../entries/obligation.ts"
import type { Obligation } from "./outbox-obligation.ts"
import { allViews } from "../state/view-state.ts"

const POLL_MS = 50

interface Awaited {
  readonly bytes: Buffer
  /**
   * Null if the outbox, which delivers obligations, was full. The delivery then cannot be tracked, and only this node's
   * own entry counts.
   */
  readonly obligation: Obligation | null
  readonly version: number
}

interface Waiter {
  readonly key: string
  readonly tables: readonly TableId[]
  readonly level: Consistency
  readonly deadlineMs: number
  readonly awaited: Awaited[]
  /** Whether the write may still create more obligations. */
  isCollecting: boolean
  /** Completes or fails the wait. It is null until the write has been applied. */
  end: ((error: ViewTimeoutError | null) => void) | null
}

export class SynchronousViews implements ViewWaits {
  isUsed = false
  readonly #cluster: ClusterView
  readonly #clock: Clock
  readonly #isDeleting: () => boolean
  #views: ReadonlySet<TableId> = new Set()
  #bases: ReadonlySet<TableId | undefined> = new Set()
  readonly #byKey = new Map<string, Set<Waiter>>()
  #isTicking = false

  /**
   * `isDeleting` returns true while a deferred deletion is in progress. That is a deletion of many rows which creates
   * its obligations gradually, after the write has returned.
   */
  constructor(cluster: ClusterView, clock: Clock, isDeleting: () => boolean) {
    this.#cluster = cluster
    this.#clock = clock
    this.#isDeleting = isDeleting
  }

  follow(snapshot: Snapshot): void {
    const views = allViews(snapshot).filter(isSynchronous)
    this.#views = new Set(views.map(({ id }) => id))
    this.#bases = new Set(views.map(({ view }) => view?.baseTable))
    this.isUsed = views.length > 0
  }

  around(
    mutation: Buffer,
    level: Consistency,
    timeoutMs: number,
    apply: () => MaybePromise<boolean>,
  ): MaybePromise<boolean> {
    const tables = tablesOf(mutation)
    if (!tables.some((table) => this.#bases.has(table))) return apply()
    const key = Buffer.from(mutationKey(mutation)).toString("latin1")
    const deadlineMs = this.#clock.monotonicMs() + timeoutMs
    return this.#applyAndWait({ key, tables, level, deadlineMs, awaited: [], isCollecting: true, end: null }, apply)
  }

  async #applyAndWait(waiter: Waiter, apply: () => MaybePromise<boolean>): Promise<boolean> {
    const others = this.#byKey.get(waiter.key) ?? new Set()
    this.#byKey.set(waiter.key, others.add(waiter))
    try {
      const applied = apply()
      // A write that was applied synchronously cannot be a deferred deletion, so it has created all of its obligations.
      if (typeof applied === "boolean") waiter.isCollecting = false
      if (!(await applied)) return false
      await new Promise<void>((resolve, reject) => {
        waiter.end = (error) => (error === null ? resolve() : reject(error))
        this.#checkWaiter(waiter, this.#clock.monotonicMs())
        this.#tick()
      })
      return true
    } finally {
      others.delete(waiter)
      if (others.size === 0) this.#byKey.delete(waiter.key)
    }
  }

  /** Called for each obligation that a write has added to the outbox. */
  added(record: Uint8Array, obligation: Obligation | null): void {
    if (this.#byKey.size === 0) return
    const bytes = Buffer.from(record.buffer, record.byteOffset, record.byteLength)
    if (!this.#views.has(viewOf(bytes))) return
    for (const { isCollecting, tables, awaited } of this.#byKey.get(
      bytes.toString("latin1", keyStart, keyEndOf(bytes)),
    ) ?? []) {
      if (isCollecting && tables.includes(baseOf(bytes)))
        awaited.push({ bytes, obligation, version: obligation?.version ?? 0 })
    }
  }

  /** Ends the waits that are satisfied or have timed out. Called after each ack and periodically. */
  checkWaiters(): void {
    if (this.#byKey.size === 0) return
    const nowMs = this.#clock.monotonicMs()
    for (const waiters of this.#byKey.values()) for (const waiter of waiters) this.#checkWaiter(waiter, nowMs)
  }

  #tick(): void {
    if (this.#isTicking || this.#byKey.size === 0) return
    this.#isTicking = true
    this.#clock.after(POLL_MS, () => {
      this.#isTicking = false
      this.checkWaiters()
      this.#tick()
    })
  }

  #checkWaiter(waiter: Waiter, nowMs: number): void {
    const { awaited, level, end } = waiter
    if (end === null) return
    waiter.isCollecting &&= this.#isDeleting()
    for (let last = awaited.at(-1); last !== undefined; last = awaited.at(-1)) {
      const short = this.#shortfall(last, level)
      if (short !== null)
        return nowMs < waiter.deadlineMs ? undefined : end(new ViewTimeoutError(level, short.received, short.required))
      awaited.pop()
    }
    if (!waiter.isCollecting) end(null)
    else if (nowMs >= waiter.deadlineMs) end(new ViewTimeoutError(level, 0, 1))
  }

  /** Returns null if enough view replicas have the entry, and otherwise the counts for the timeout error. */
  #shortfall(
    { bytes, obligation, version }: Awaited,
    level: Consistency,
  ): { readonly received: number; readonly required: number } | null {
    const cluster = this.#cluster
    const snapshot = cluster.snapshot()
    const keyspace = snapshot.schema.tableById(viewOf(bytes))?.keyspace
    if (keyspace === undefined) return null
    const placement = snapshot.placement(keyspace, tokenHighOf(bytes), tokenLowOf(bytes))
    const has = (node: number): boolean =>
      (node === cluster.self && isSelfWritten(bytes)) || (obligation?.versionAt(node) ?? -1) >= version
    const quorums = quorumsOfMove(cluster, keyspace, placement, level) ?? [
      ownersQuorum(cluster, placement.read, snapshot.replication(keyspace), level),
    ]
    const missed = quorums.find((owners) => !isReached(cluster, owners, level, has))
    return missed === undefined
      ? null
      : { received: Math.min(missed.nodes.filter(has).length, missed.required - 1), required: missed.required }
  }
}
