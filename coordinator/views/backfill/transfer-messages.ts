// The requests by which a build sends a file to a view replica (SCRUB_REQUEST.transfer). A request is a
// u32 size, a head in JSON, and parts that each follow their u32 size. The response is JSON. Property names are part of
// the format.
//
// The receiver chooses a transfer's id, so that a delayed `open` cannot renew a fence that has ended.
import { readSized, writeSized } from "../../../cql/functions/accumulators.ts"
import { ByteReader, ByteWriter } from "../../../data/support/bytes.ts"
import type { Epoch, TableId } from "../../../data/schema/schema.ts"
import { Buffer } from "../../../runtime/pure.ts"

/** A transfer ends once it has had no request for this long. */
export const LEASE_MS = 30_000

export interface PieceHead {
  readonly kind: "piece"
  readonly transfer: string
  /** From 0. A piece may be repeated until it is answered. The first part of piece 0 is the dictionary. */
  readonly number: number
  /** The sender's epoch after it derived the last entry. */
  readonly epoch: Epoch
  /** The size of the whole file. */
  readonly blocks: number
  readonly bytes: number
  readonly isLast: boolean
}

export type TransferHead =
  /** `epoch` is the sender's, before it reads the first row. */
  | { readonly kind: "open"; readonly view: TableId; readonly epoch: Epoch }
  | { readonly kind: "renew" | "close"; readonly transfer: string }
  | PieceHead

/** `later` asks for the same request again. After the last piece, `done` means that the file is live and durable. */
export type TransferResponse =
  | { readonly state: "done" | "later" }
  | { readonly state: "opened"; readonly transfer: string }
  | { readonly state: "refused"; readonly reason: string }

export function encodeTransfer(head: TransferHead, parts: readonly Uint8Array[] = []): Buffer {
  const out = new ByteWriter(parts.reduce((sum, { length }) => sum + 4 + length, 256))
  for (const part of [Buffer.from(JSON.stringify(head)), ...parts]) writeSized(part, out)
  return out.view()
}

/** Throws CorruptionError. */
export function decodeTransfer(payload: Buffer): { head: TransferHead; parts: Buffer[] } {
  const reader = new ByteReader(payload)
  const head = JSON.parse(readSized(reader).toString()) as TransferHead
  const parts: Buffer[] = []
  while (reader.remaining > 0) parts.push(readSized(reader))
  return { head, parts }
}
