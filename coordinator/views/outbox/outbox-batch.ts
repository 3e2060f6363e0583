// Entries on their way to one owner, in one message: which obligations they are of, in which version, and their bytes.
import { ByteWriter } from "../../../data/bytes.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import type { TracePart } from "../../requests/trace.ts"
import type { Obligation } from "./outbox-obligation.ts"

/** An entry that is not answered by then is built and sent again; nobody waits for the old one. */
export const RESEND_AFTER_MS = 2000
/** A batch with more leaves before all that is ready is built: it is what one turn of the receiver's loop takes. */
export const MAX_BATCH_BYTES = 256 * 1024
/** Bytes are needed from building until sending only. */
const MAX_IDLE_WRITERS = 16
const MAX_IDLE_BYTES = 1 << 20

/** What a message says before its entries. */
export type BatchHeader = Pick<OutboxBatch, "target" | "number" | "entries" | "builtAtMicros" | "epoch" | "trace">

export class OutboxBatch {
  readonly target: number
  /** Names the batch among all to this target since the node started: what an answer says. */
  readonly number: number
  /** When the first entry was built, and at which metadata epoch. */
  readonly builtAtMicros: number
  readonly epoch: number
  readonly obligations: Obligation[] = []
  /** Of each obligation when its entry was built. */
  readonly versions: number[] = []
  /** Mutations one behind the other; null when they have been sent. */
  bytes: ByteWriter | null
  /** Of its entries, in bytes. */
  size = 0
  sentMs = 0
  /** Of one of the obligations that are traced. */
  trace: TracePart | null = null
  /** Given up: what it holds was sent again. An answer counts all the same. */
  isExpired = false

  constructor(target: number, number: number, builtAtMicros: number, epoch: number, bytes: ByteWriter) {
    this.target = target
    this.number = number
    this.builtAtMicros = builtAtMicros
    this.epoch = epoch
    this.bytes = bytes
  }

  get entries(): number {
    return this.obligations.length
  }
  isFull(maxEntries: number): boolean {
    return this.entries >= maxEntries || this.size > MAX_BATCH_BYTES
  }

  add(obligation: Obligation, entry: Buffer): void {
    this.obligations.push(obligation)
    this.versions.push(obligation.version)
    if (obligation.trace !== null) this.trace = obligation.trace
    this.size += entry.length
    this.bytes?.copy(entry, 0, entry.length)
  }
}

/** Buffers of batches, used again. */
export class BatchWriters {
  readonly #idle: ByteWriter[] = []

  take(): ByteWriter {
    return this.#idle.pop() ?? new ByteWriter(4096)
  }
  giveBack(writer: ByteWriter): void {
    if (this.#idle.length === MAX_IDLE_WRITERS || writer.buffer.length > MAX_IDLE_BYTES) return
    writer.reset()
    this.#idle.push(writer)
  }
}
