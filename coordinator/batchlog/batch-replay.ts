// Finishes what the coordinators of logged batches did not.
//
// A batch older than the write timeouts lost its coordinator, or was not acknowledged. Each node looks for these in its
// system.batches now and then (kept-batches.ts says where). Such a batch is written again, with its own timestamps and epoch, and removed when
// quorums of replicas have it. Some are at work at a time, so that those whose replicas are away hold up nobody.
//
// A mutation that lacks a quorum still goes to its live replicas, so that the batch is whole for every read that can
// succeed. The batch stays, and is tried again when a node comes up or the metadata changes.
//
// What is void by then is left out: updates of tables that were dropped, or truncated since. So are those whose tombstones
// might be purged already (gc_grace_seconds).
import { CONSISTENCY } from "../../cql/errors.ts"
import { mutationTokenHigh, mutationTokenLow } from "../../data/mutation.ts"
import { firstTable, keepUpdates, tablesOf } from "../../data/mutation-updates.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import type { TableId, TableSchema } from "../../data/schema.ts"
import { type Timer, turnEnd } from "../../runtime/clock.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import type { Completion } from "../requests/coordinator.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { failureCodeOf, reportUnexpected } from "../requests/failure.ts"
import { VERB } from "../requests/messages.ts"
import { isVoid } from "../writes/local-writes.ts"
import type { WritePath } from "../writes/write-path.ts"
import { BatchSink, type LoggedBatch, batchCommand, batchesCommand } from "./batch-rows.ts"
import type { KeptBatches } from "./kept-batches.ts"

const INTERVAL_MS = 10_000
const AT_A_TIME = 16
const MIN_GRACE_SECONDS = 60
const MAX_REMEMBERED = 10_000
/** For the log. */
const DOING = "batches whose coordinator is gone"

type Outcome = "done" | "at live replicas" | "failed"

export class BatchReplay {
  /** Of what is written again; 0: no limit. */
  bytesPerSecond = 0
  /** From when on that limit lets the next batch go. */
  #nextMs = 0
  readonly #deps: CoordinatorDeps
  readonly #view: ClusterView
  readonly #writes: WritePath
  readonly #kept: KeptBatches
  readonly #isAtWork: (id: Buffer) => boolean
  readonly #remove: (id: Buffer) => void
  /** Batches that all their live replicas have, each with the `#liveMembers` of that time. */
  readonly #sentToLive = new Map<string, string>()
  #timer: Timer | null = null
  #stopped = false

  /** `isAtWork`: this node is the batch's coordinator, and not done with it. `remove`: from this node's log. */
  constructor(
    deps: CoordinatorDeps,
    view: ClusterView,
    writes: WritePath,
    kept: KeptBatches,
    isAtWork: (id: Buffer) => boolean,
    remove: (id: Buffer) => void,
  ) {
    this.#deps = deps
    this.#view = view
    this.#writes = writes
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
    const { batchLogPage, batchLogPageBytes } = this.#deps.sizes
    let after: ReadCommand["after"] = null
    do {
      const page: BatchSink = new BatchSink(table, (id) => this.#kept.seen(id), batchLogPageBytes)
      await this.#deps.store.read(batchesCommand(table, batchLogPage, after), page)
      yield page
      after = page.count < batchLogPage && !page.isFull ? null : page.last
    } while (after !== null && !this.#stopped)
  }

  async *#pagesOf(table: TableSchema, ids: readonly Buffer[]): AsyncGenerator<BatchSink> {
    const { batchLogPage, batchLogPageBytes } = this.#deps.sizes
    for (let next = 0; next < ids.length && !this.#stopped;) {
      const page = new BatchSink(table, (id) => this.#kept.seen(id), batchLogPageBytes)
      for (const end = Math.min(ids.length, next + batchLogPage); next < end && !page.isFull; next++) {
        await this.#deps.store.read(batchCommand(table, ids[next] as Buffer), page)
      }
      yield page
    }
  }

  async #finishEach(batches: Iterable<LoggedBatch>): Promise<void> {
    for (const batch of batches) {
      if (this.#stopped) return
      if (!this.#isOverdue(batch.id)) continue
      if (this.bytesPerSecond > 0) await this.#pace(batch)
      if (await this.#write(batch)) this.#remove(batch.id)
      // A write that is refused at once waits for nothing: thousands of them would hold clients up for seconds.
      await turnEnd(this.#deps.clock)
    }
  }

  #isOverdue(id: Buffer): boolean {
    // A batch from the future was written by a wrong clock. It must not wait for that time to come.
    return Math.abs(this.#ageMs(id)) >= 2 * this.#deps.timeouts.writeMs && !this.#isAtWork(id)
  }
  #ageMs(id: Buffer): number {
    return (this.#deps.clock.nowMicros() - this.#kept.writtenAtMicros(id)) / 1000
  }

  #pace({ mutations }: LoggedBatch): Promise<void> {
    const { clock } = this.#deps
    const waitMs = Math.max(0, this.#nextMs - clock.monotonicMs())
    this.#nextMs =
      clock.monotonicMs() +
      waitMs +
      (1000 * mutations.reduce((sum, { length }) => sum + length, 0)) / this.bytesPerSecond
    return clock.sleep(waitMs)
  }

  /** True when every mutation that still counts is at quorums of its replicas. */
  async #write(batch: LoggedBatch): Promise<boolean> {
    const name = batch.id.toString("latin1")
    const members = this.#liveMembers()
    if (this.#sentToLive.get(name) === members && this.#ageMs(batch.id) < this.#longestLifeMs(batch)) return false
    this.#sentToLive.delete(name)
    const outcomes = await Promise.all(batch.mutations.map((mutation) => this.#writeOne(batch, mutation)))
    if (outcomes.every((outcome) => outcome === "done")) return true
    if (!outcomes.includes("failed") && this.#sentToLive.size < MAX_REMEMBERED) this.#sentToLive.set(name, members)
    return false
  }

  async #writeOne({ id, epoch }: LoggedBatch, mutation: Buffer): Promise<Outcome> {
    const snapshot = this.#view.snapshot()
    const ageMs = this.#ageMs(id)
    const kept = keepUpdates(mutation, (table) => !isVoid(table, epoch, snapshot) && ageMs < this.#lifeMs(table))
    const keyspace = kept === null ? undefined : snapshot.schema.tableById(firstTable(kept))?.keyspace
    if (kept === null || keyspace === undefined) return "done"
    if (this.#writes.unavailable(keyspace, kept, CONSISTENCY.quorum) === null) {
      const writtenAtSeconds = this.#kept.writtenAtMicros(id) / 1e6
      const isWritten = await this.#succeeds((completion) =>
        this.#writes.replay(keyspace, kept, CONSISTENCY.quorum, "BATCH", completion, epoch, writtenAtSeconds),
      )
      return isWritten ? "done" : "failed"
    }
    // No hints: the batch itself is kept for the replicas that are down.
    const { write } = snapshot.placement(keyspace, mutationTokenHigh(kept), mutationTokenLow(kept))
    const sent = write
      .filter((node) => this.#view.isAlive(node))
      .map((node) =>
        this.#succeeds((completion) => this.#writes.deliver(VERB.write, keyspace, kept, epoch, node, completion)),
      )
    return (await Promise.all(sent)).includes(false) ? "failed" : "at live replicas"
  }

  #succeeds(start: (completion: Completion) => void): Promise<boolean> {
    return new Promise((resolve) =>
      start({
        done: (error) => {
          reportUnexpected(error, this.#deps.reportBug, DOING)
          resolve(error === null)
        },
      }),
    )
  }

  /** Changes whenever a batch might reach other replicas than before. */
  #liveMembers(): string {
    const { epoch, nodes } = this.#view.snapshot()
    return `${epoch}: ${[...nodes.keys()].filter((node) => this.#view.isAlive(node)).join()}`
  }

  #lifeMs(table: TableId): number {
    const graceSeconds = this.#view.snapshot().schema.tableById(table)?.options.gcGraceSeconds ?? 0
    return 1000 * Math.max(graceSeconds, MIN_GRACE_SECONDS)
  }
  #longestLifeMs({ mutations }: LoggedBatch): number {
    return mutations.flatMap((mutation) => tablesOf(mutation)).reduce((ms, id) => Math.max(ms, this.#lifeMs(id)), 0)
  }
}
