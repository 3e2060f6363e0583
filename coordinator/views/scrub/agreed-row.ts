// Reads a base row on which all of its replicas agree, for the view scrub, which compares views with their base tables
// and repairs them. Only such a row may be written to a view that base writes keep up to date (docs/internals/views.md,
// section 0). A merge of differing responses may never have been the row of any replica, so no replica would remove the
// resulting view row later.
//
// A read at ALL repairs stale replicas and waits for the repair. If two consecutive reads return the same row, every
// replica has held exactly that row: all of them had the first result, and the second read found nothing newer. Between
// the two reads all replicas sync their commit logs, so that a power loss cannot undo what the view receives.
import { CONSISTENCY, type Consistency, type RequestError } from "../../../cql/errors.ts"
import { ByteWriter } from "../../../data/support/bytes.ts"
import type { RowSink, KeyedRow } from "../../../data/store/local-store.ts"
import type { ReadCommand } from "../../../data/store/read-command.ts"
import { encodeRow } from "../../../data/rows/row-format.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import { tokenOf } from "../../../data/ring/token.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import type { Completion } from "../../requests/coordinator.ts"
import { OneRowSink, readOneRow } from "../entries/read-row.ts"
import { SCRUB_REQUEST, type ScrubMessages } from "../../requests/scrub-messages.ts"

const SYNC_TIMEOUT_MS = 10_000
const NOTHING = Buffer.alloc(0)

/** See `NodeCoordinator.readFor`. */
export type CoordinatedRead = (
  view: TableSchema,
  command: ReadCommand,
  consistency: Consistency,
  sink: RowSink,
  completion: Completion,
) => void

export interface AgreedRowsOptions {
  readonly read: CoordinatedRead
  readonly messages: ScrubMessages
  readonly metadata: ClusterMetadata
  readonly clock: Clock
}

/**
 * A comparison cannot be completed at the moment, typically because a replica is down or the row keeps changing. Other
 * files also throw it for a dropped view and for a refresh that has to start over.
 */
export class NotAgreedError extends Error {
  override name = "NotAgreedError"
}

/** The base rows of one view, on the replicas in the view's scope. */
export class AgreedRows {
  readonly #options: AgreedRowsOptions
  readonly #view: TableSchema

  constructor(options: AgreedRowsOptions, view: TableSchema) {
    this.#options = options
    this.#view = view
  }

  /**
   * Reads the row, by default at ALL. Resolves with null if no replica has any trace of it. Rejects with a RequestError
   * if a replica does not respond.
   */
  async merged(base: TableSchema, key: Buffer, clustering: Buffer, level?: Consistency): Promise<KeyedRow | null> {
    const sink = new OneRowSink(base, key, tokenOf(key), clustering)
    await this.read(readOneRow(base, key, clustering, this.nowSeconds), sink, level)
    return sink.result()
  }

  /**
   * Resolves with the row once every replica is known to have held exactly that row durably. Rejects with
   * NotAgreedError or a RequestError.
   */
  async agreed(base: TableSchema, key: Buffer, clustering: Buffer): Promise<KeyedRow | null> {
    const first = await this.merged(base, key, clustering)
    await this.#synced(base, key)
    const second = await this.merged(base, key, clustering)
    if (!bytesOf(first).equals(bytesOf(second))) throw new NotAgreedError("the base row changes")
    return second
  }

  /** Reads with blocking read repair, even if the table has disabled read repair. */
  read(command: ReadCommand, sink: RowSink, level: Consistency = CONSISTENCY.all): Promise<void> {
    const { table } = command
    const repairing: TableSchema =
      table.options.readRepair === "NONE" ? { ...table, options: { ...table.options, readRepair: "BLOCKING" } } : table
    return new Promise((resolve, reject) => {
      this.#options.read(this.#view, { ...command, table: repairing }, level, sink, {
        done: (error: RequestError | null) => (error === null ? resolve() : reject(error)),
      })
    })
  }

  get nowSeconds(): number {
    return Math.floor(this.#options.clock.nowMicros() / 1e6)
  }

  async #synced(base: TableSchema, key: Buffer): Promise<void> {
    const { messages, metadata } = this.#options
    const { high, low } = tokenOf(key)
    const { epoch } = metadata.current()
    const answers = await Promise.all(
      metadata
        .current()
        .scopeOf(this.#view)
        .placement(base.keyspace, high, low)
        .write.map((node) => messages.ask(node, SCRUB_REQUEST.sync, NOTHING, SYNC_TIMEOUT_MS)),
    )
    // A replica at another metadata epoch may have responded about different data, for example after a truncation.
    if (answers.some((answer) => answer === null || answer.epoch !== epoch))
      throw new NotAgreedError("a replica did not respond, or is at another metadata epoch")
  }
}

function bytesOf(keyed: KeyedRow | null): Buffer {
  if (keyed === null) return NOTHING
  const out = new ByteWriter(256)
  encodeRow(keyed.row, out)
  return out.take()
}
