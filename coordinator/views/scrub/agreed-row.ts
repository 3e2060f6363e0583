// A row of a base table on which all of its replicas agree. Only such a row may tell a view anything
// (docs/internals/views.md, section 0): a merge of several answers was perhaps never the row of any of them, and nobody
// would hide it later.
//
// A read at ALL repairs who is behind, and waits for that. Two of them with the same result, one behind the other, show
// that each replica has held exactly this row: the second found nothing more anywhere, and everybody had all of the
// first. Between them everybody syncs: no loss of power takes back what the view is told.
import { CONSISTENCY, type Consistency, type RequestError } from "../../../cql/errors.ts"
import { ByteWriter } from "../../../data/bytes.ts"
import type { RowSink, RowView } from "../../../data/local-store.ts"
import type { ReadCommand } from "../../../data/read-command.ts"
import { encodeRow } from "../../../data/row-format.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { tokenOf } from "../../../data/token.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import type { Completion } from "../../requests/coordinator.ts"
import { OneRowSink, readOneRow } from "../entries/read-row.ts"
import { QUESTION, type ScrubMessages } from "./scrub-messages.ts"

const SYNC_TIMEOUT_MS = 10_000
const NOTHING = Buffer.alloc(0)

/** As Coordinator.read. */
export type ReadAnywhere = (
  command: ReadCommand,
  consistency: Consistency,
  sink: RowSink,
  completion: Completion,
) => void

export interface AgreedRowsOptions {
  readonly read: ReadAnywhere
  readonly messages: ScrubMessages
  readonly metadata: ClusterMetadata
  readonly clock: Clock
}

/** The replicas cannot be brought to one row now: one is down, or the row changes all the time. */
export class NotAgreedError extends Error {
  override name = "NotAgreedError"
}

export class AgreedRows {
  readonly #options: AgreedRowsOptions

  constructor(options: AgreedRowsOptions) {
    this.#options = options
  }

  /**
   * The merged row, or null when there is no trace of it. Rejects with a RequestError when a replica does not answer.
   */
  async merged(base: TableSchema, key: Buffer, clustering: Buffer): Promise<RowView | null> {
    const sink = new OneRowSink(base, key, tokenOf(key), clustering)
    await this.read(readOneRow(base, key, clustering, this.nowSeconds), sink)
    return sink.result()
  }

  /** The row when every replica holds exactly it, on its disk. Rejects with NotAgreedError, RequestError. */
  async agreed(base: TableSchema, key: Buffer, clustering: Buffer): Promise<RowView | null> {
    const first = await this.merged(base, key, clustering)
    await this.#synced(base, key)
    const second = await this.merged(base, key, clustering)
    if (!bytesOf(first).equals(bytesOf(second))) throw new NotAgreedError("the base row changes")
    return second
  }

  /** At ALL, with repair whatever the table's options say. */
  read(command: ReadCommand, sink: RowSink): Promise<void> {
    const { table } = command
    const repairing: TableSchema =
      table.options.readRepair === "NONE" ? { ...table, options: { ...table.options, readRepair: "BLOCKING" } } : table
    return new Promise((resolve, reject) => {
      this.#options.read({ ...command, table: repairing }, CONSISTENCY.all, sink, {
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
        .placement(base.keyspace, high, low)
        .write.map((node) => messages.ask(node, QUESTION.sync, NOTHING, SYNC_TIMEOUT_MS)),
    )
    // A replica that knows of a change which this node does not may have answered of other data.
    if (answers.some((answer) => answer === null || answer.epoch !== epoch))
      throw new NotAgreedError("a replica has not answered, or knows other metadata")
  }
}

function bytesOf(view: RowView | null): Buffer {
  if (view === null) return NOTHING
  const out = new ByteWriter(256)
  encodeRow(view.row, out)
  return out.take()
}
