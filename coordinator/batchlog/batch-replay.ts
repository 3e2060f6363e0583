// Finishes what the coordinators of logged batches did not.
//
// A batch older than the write timeouts lost its coordinator, or was not acknowledged. Each node looks for these in its
// system.batches now and then (kept-batches.ts says where). Such a batch is written again, with its own timestamps and epoch, and removed when
// quorums of replicas have it. Some are at work at a time, so that those whose replicas are away hold up nobody.
//
// What is void by then is left out: updates of tables that were dropped, or truncated since. So are those whose tombstones
// might be purged already (gc_grace_seconds).
import { CONSISTENCY, type RequestError } from "../../cql/errors.ts"
import { firstTable, keepUpdates } from "../../data/mutation-updates.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import type { TableSchema } from "../../data/schema.ts"
import { type Timer, turnEnd } from "../../runtime/clock.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { ballotOfUuid } from "../paxos/ballot.ts"
import type { Coordinator } from "../requests/coordinator.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { failureCodeOf, reportUnexpected } from "../requests/failure.ts"
import { isVoid } from "../writes/local-writes.ts"
import { BatchSink, type LoggedBatch, batchCommand, batchesCommand } from "./batch-rows.ts"
import type { KeptBatches } from "./kept-batches.ts"

const INTERVAL_MS = 10_000
const PAGE = 100
const AT_A_TIME = 16
const MIN_GRACE_SECONDS = 60
/** For the log. */
const DOING = "batches whose coordinator is gone"

export class BatchReplay {
  /** Of what is written again; 0: no limit. */
  bytesPerSecond = 0
  /** From when on that limit lets the next batch go. */
  #nextMs = 0
  readonly #deps: CoordinatorDeps
  readonly #view: ClusterView
  readonly #coordinator: Coordinator
  readonly #kept: KeptBatches
  readonly #isAtWork: (id: Buffer) => boolean
  readonly #remove: (id: Buffer) => void
  #timer: Timer | null = null
  #stopped = false

  /** `isAtWork`: this node is the batch's coordinator, and not done with it. `remove`: from this node's log. */
  constructor(
    deps: CoordinatorDeps, view: ClusterView, coordinator: Coordinator, kept: KeptBatches, isAtWork: (id: Buffer) => boolean, remove: (id: Buffer) => void,
  ) {
    this.#deps = deps
    this.#view = view
    this.#coordinator = coordinator
    this.#kept = kept
    this.#isAtWork = isAtWork
    this.#remove = remove
    this.#schedule()
  }

  stop(): void {
    this.#stopped = true
    if (this.#timer !== null) this.#deps.clock.cancel(this.#timer)
  }

  #schedule(): void {
    this.#timer = this.#deps.clock.after(INTERVAL_MS, () => {
      this.replay(this.#kept.takeOverdue((id) => this.#isOverdue(id))).then(
        () => {
          if (!this.#stopped) this.#schedule()
        },
        (error: unknown) => {
          this.#kept.doubt()
          // A disk that cannot be read now is tried again. One batch that breaks something must not end every node that keeps it.
          failureCodeOf(error, this.#deps.reportBug, DOING)
          if (!this.#stopped) this.#schedule()
        },
      )
    })
  }

  /** One look at the batches with these ids. Two at a time do no harm: replay is idempotent. */
  async replay(ids: readonly Buffer[] | "all" = "all"): Promise<void> {
    const table = this.#view.snapshot().schema.table("system", "batches")
    if (table?.kind !== "table") return
    for await (const page of ids === "all" ? this.#allPages(table) : this.#pagesOf(table, ids)) {
      const left = page.batches.values()
      // Each takes the next one when it is done with its own.
      await Promise.all(Array.from({ length: AT_A_TIME }, () => this.#finishEach(left)))
    }
  }

  async *#allPages(table: TableSchema): AsyncGenerator<BatchSink> {
    let after: ReadCommand["after"] = null
    do {
      const page: BatchSink = new BatchSink(table, (id) => this.#kept.seen(id))
      await this.#deps.store.read(batchesCommand(table, PAGE, after), page)
      yield page
      after = page.count < PAGE ? null : page.last
    } while (after !== null && !this.#stopped)
  }

  async *#pagesOf(table: TableSchema, ids: readonly Buffer[]): AsyncGenerator<BatchSink> {
    for (let from = 0; from < ids.length && !this.#stopped; from += PAGE) {
      const page = new BatchSink(table, (id) => this.#kept.seen(id))
      for (const id of ids.slice(from, from + PAGE)) await this.#deps.store.read(batchCommand(table, id), page)
      yield page
    }
  }

  async #finishEach(batches: Iterable<LoggedBatch>): Promise<void> {
    for (const batch of batches) {
      if (this.#stopped) return
      if (!this.#isOverdue(batch.id)) continue
      const ageMs = this.#ageMs(batch.id)
      if (this.bytesPerSecond > 0) await this.#pace(batch)
      if (await this.#write(batch, ageMs)) this.#remove(batch.id)
      // A write that is refused at once waits for nothing: thousands of them would hold clients up for seconds.
      await turnEnd(this.#deps.clock)
    }
  }

  #isOverdue(id: Buffer): boolean {
    return this.#ageMs(id) >= 2 * this.#deps.timeouts.writeMs && !this.#isAtWork(id)
  }
  #ageMs(id: Buffer): number {
    return (this.#deps.clock.nowMicros() - ballotOfUuid(id).micros) / 1000
  }

  #pace({ mutations }: LoggedBatch): Promise<void> {
    const { clock } = this.#deps
    const waitMs = Math.max(0, this.#nextMs - clock.monotonicMs())
    this.#nextMs = clock.monotonicMs() + waitMs + (1000 * mutations.reduce((sum, { length }) => sum + length, 0)) / this.bytesPerSecond
    return clock.sleep(waitMs)
  }

  /** True when every mutation that still counts is at quorums of its replicas. */
  async #write(batch: LoggedBatch, ageMs: number): Promise<boolean> {
    const writes: Promise<boolean>[] = []
    const snapshot = this.#view.snapshot()
    for (const mutation of batch.mutations) {
      const kept = keepUpdates(mutation, (id) => {
        const graceSeconds = snapshot.schema.tableById(id)?.options.gcGraceSeconds ?? 0
        return !isVoid(id, batch.epoch, snapshot) && ageMs / 1000 < Math.max(graceSeconds, MIN_GRACE_SECONDS)
      })
      const keyspace = kept === null ? undefined : snapshot.schema.tableById(firstTable(kept))?.keyspace
      if (kept === null || keyspace === undefined) continue
      writes.push(new Promise((resolve) => {
        const done = (error: RequestError | null): void => {
          reportUnexpected(error, this.#deps.reportBug, DOING)
          resolve(error === null)
        }
        this.#coordinator.write(keyspace, kept, 1, CONSISTENCY.quorum, "BATCH", { done }, batch.epoch)
      }))
    }
    return (await Promise.all(writes)).every((succeeded) => succeeded)
  }
}
