// What a store offers for streaming a token range as the stored blocks of its SSTables. docs/internals/streaming.md has
// the design. A SEGMENT is the part of a range that is copied, and becomes durable, as a unit.
import type { Buffer } from "../../runtime/pure.ts"
import type { ByteWriter } from "../support/bytes.ts"
import type { Baseline } from "./repair-baseline.ts"
import type { TableId } from "../schema/schema.ts"
import type { TokenRange } from "../ring/topology.ts"

/** The consecutive blocks of one SSTable that cover a segment. The first and the last may have other partitions too. */
export interface FileSlice {
  readonly blocks: number
  /** An estimate. */
  readonly rows: number
  readonly dictionary: Uint8Array
}

/** What tells a receiver which slices hold only repaired data. */
export interface RepairState {
  /** The source's baseline for the segment, as of the same moment as the slices. */
  readonly baseline: Baseline | null
  /** The highest timestamp in each slice's SSTable. They descend. */
  readonly maxTimestamps: readonly bigint[]
}

/** A source's SSTables for a segment, as of one moment. They stay readable until `close`, whatever is compacted. */
export interface OutgoingSegment {
  readonly range: TokenRange
  readonly slices: readonly FileSlice[]
  readonly repairState: RepairState
  /** The highest version of the SSTables. */
  readonly format: number
  /**
   * Reads a slice from the given block on: one block, or as many as fit. They replace the contents of `into`. Rejects with
   * DiskError or CorruptFileError.
   */
  read(slice: number, from: number, maxBytes: number, into: ByteWriter): Promise<Buffer[]>
  close(): void
}

/** Its methods throw DiskError. Whatever happens, `close` must follow. */
export interface IncomingSegment {
  /** The rows and the uncompressed bytes of the slices that have ended, without duplicates. */
  readonly rows: number
  readonly bytes: number
  /** The slices of the first source must come first. Of later ones, only the entries that it lacked are kept. */
  beginSlice(slice: FileSlice, isOfFirstSource: boolean): Promise<void>
  /** Throws CorruptionError. */
  add(blocks: readonly Buffer[]): Promise<void>
  /** Resolves with the lowest timestamp that was kept of the slice, or with null if nothing was. */
  endSlice(): Promise<bigint | null>
  /**
   * Adds all slices to the table durably and at once, unless it was truncated or dropped since `receive`, or `isValid` is
   * false when the manifest changes.
   */
  install(isValid?: () => boolean): Promise<void>
  close(): void
}

export interface BlockStreams {
  /** The highest SSTable version to ask a source for. */
  format(): number
  /** Resolves when every write that was applied before the call is in an SSTable. */
  flush(table: TableId): Promise<void>
  /** Opens a range that does not wrap around, or with `limits`, a first part that has about that size. */
  send(table: TableId, range: TokenRange, limits: { rows: number; bytes: number } | null): OutgoingSegment
  /**
   * `comparedRows` is about how many rows the first source has, or 0 if it is the only one. `claim` is called before bytes
   * are written, and may throw. The files of a refill are provisional (DamageStore.abandonRefill).
   */
  receive(
    table: TableId,
    range: TokenRange,
    comparedRows: number,
    claim?: (bytes: number) => void,
    isRefill?: boolean,
  ): IncomingSegment
}
