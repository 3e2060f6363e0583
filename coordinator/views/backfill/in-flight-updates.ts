// Tracks the view updates that one scan of base rows has produced and that are not yet acknowledged, so that the scan
// can wait when it gets too far ahead. Every update has an obligation, which names the base row and the view key. An
// update that also comes with its entry is sent in a backfill batch (backfill-sender.ts). All other updates, and those
// of a failed batch, go through the outbox, which builds their entries and retries until they are acknowledged.
import { type ByteWriter, copyOf } from "../../../data/bytes.ts"
import { DEFAULT_SIZES } from "../../../data/internal-sizes.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { type Buffer, assert } from "../../../runtime/pure.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import { BuildSink, type UpdateSink } from "./build-sink.ts"
import type { FailedRows } from "../entries/failed-rows.ts"
import type { Outbox } from "../outbox/outbox.ts"
import type { BackfillBatch, BackfillSender } from "./backfill-sender.ts"

export interface InFlightUpdatesOptions {
  readonly metadata: Pick<ClusterMetadata, "current">
  readonly outbox: Outbox
  readonly failedRows: FailedRows
  /** Null sends every update through the outbox, where it counts towards the backlog. */
  readonly batchSender: BackfillSender | null
  /**
   * The limit on the size of unacknowledged obligations and batched entries. The outbox has its own limit for the
   * entries that it builds.
   */
  readonly maxOpenBytes?: number
}

export class InFlightUpdates implements UpdateSink {
  readonly sink: BuildSink
  #base: TableSchema
  #view: TableSchema
  readonly #options: InFlightUpdatesOptions
  #openBatch: BackfillBatch | null = null
  /**
   * After one failed batch, all further updates use the outbox. Otherwise a slow replica would get every entry twice.
   */
  #hasBatchFailed = false
  #open = 0
  #openBytes = 0
  #gatheredBytes = 0
  #limit = 0
  #wake: (() => void) | null = null

  constructor(base: TableSchema, view: TableSchema, options: InFlightUpdatesOptions) {
    const { schema } = options.metadata.current()
    this.#base = schema.tableById(base.id) ?? base
    this.#view = schema.tableById(view.id) ?? view
    this.#options = options
    this.sink = new BuildSink(this.#base, this.#view, this, options.failedRows)
  }

  /**
   * Call this between pages. Entries are batched only under the current schema, and even another view's creation changes
   * that of the base table.
   */
  followSchema(): void {
    const { schema } = this.#options.metadata.current()
    const [base, view] = [schema.tableById(this.#base.id), schema.tableById(this.#view.id)]
    if (base === null || view === null || (base === this.#base && view === this.#view)) return
    this.#base = base
    this.#view = view
    this.sink.setTables(base, view)
  }

  takesEntry(): boolean {
    const { metadata, batchSender } = this.#options
    const snapshot = metadata.current()
    if (this.#openBatch?.snapshot === snapshot && !this.#openBatch.isFull) return true
    this.#sendBatch()
    const isAltered = [this.#base, this.#view].some((table) => snapshot.schema.tableById(table.id) !== table)
    if (batchSender === null || isAltered || this.#hasBatchFailed) return false
    this.#openBatch = batchSender.begin(this.#view.keyspace)
    return true
  }

  add(obligation: ByteWriter, entry: ByteWriter | null): void {
    this.#open++
    if (entry !== null && this.#openBatch !== null) {
      this.#openBatch.add(obligation, entry)
      this.#gatheredBytes += obligation.length + entry.length
    } else this.#toOutbox(copyOf(obligation.buffer, 0, obligation.length))
  }

  /**
   * Sends the current batch, and resolves once at most `limit` updates are unacknowledged and they fit in
   * `maxOpenBytes`.
   */
  waitUntilAtMost(limit: number): Promise<void> | void {
    this.#sendBatch()
    assert(this.#wake === null, "one scan waits at a time")
    this.#limit = limit
    if (this.#hasRoom) return
    return new Promise((resolve) => {
      this.#wake = resolve
    })
  }

  #sendBatch(): void {
    const batch = this.#openBatch
    if (batch === null) return
    this.#openBatch = null
    const bytes = this.#gatheredBytes
    this.#gatheredBytes = 0
    this.#openBytes += bytes
    void this.#options.batchSender?.send(batch).then((isAccepted) => {
      this.#hasBatchFailed ||= !isAccepted
      if (!isAccepted) for (const obligation of batch.obligations()) this.#toOutbox(obligation)
      this.#completed(isAccepted ? batch.entries : 0, bytes)
    })
  }

  #toOutbox(obligation: Buffer): void {
    const bytes = obligation.length
    this.#openBytes += bytes
    this.#options.outbox.addBuilt(obligation, () => this.#completed(1, bytes))
  }

  get #hasRoom(): boolean {
    const { maxOpenBytes = DEFAULT_SIZES.viewBuildBytes } = this.#options
    return this.#open <= this.#limit && this.#openBytes <= maxOpenBytes
  }

  #completed(count: number, bytes: number): void {
    this.#open -= count
    this.#openBytes -= bytes
    assert(this.#open >= 0 && this.#openBytes >= 0, "each update completes once")
    if (!this.#hasRoom || this.#wake === null) return
    const wake = this.#wake
    this.#wake = null
    wake()
  }
}
