// How a store reports changes of a table's contents (`LocalStore.listen`).
//
// A report may be spurious, for example for a write that loses to a newer one. These are not reported: commit log
// replay, which ends before anything can listen; expiry and purging; schema changes; and the entries of a secondary
// index, which change together with their table.
import type { Buffer } from "../../runtime/pure.ts"
import type { TokenRange } from "../ring/topology.ts"
import type { RangeTest } from "./row-observer.ts"

/** A write to one partition. The object and the buffers that it returns are valid only during the call. */
export interface PartitionWrite {
  readonly tokenHigh: number
  readonly tokenLow: number
  /** Returns the serialized partition key. */
  key(): Buffer
  /**
   * Returns the encoded clusterings of the written rows. Returns null if other rows may be affected too, by a partition
   * deletion, a range deletion or a static cell. A caller that reads no static columns can have those left out.
   */
  clusterings(statics?: "withoutStatics"): Buffer[] | null
  /** Calls `visit` with the offset of each encoded row, apart from the static one. */
  visitRows(visit: (write: PartitionWrite, bytes: Buffer, at: number) => void): void
  /** Returns the timestamp of a write of single rows, if it has only one. */
  timestamp(): number | null
}

/** The store calls a listener in the middle of a change, so it must not throw, read or write. */
export interface TableListener {
  written(write: PartitionWrite): void
  /** Rows appeared or vanished without a write: by streaming, TRUNCATE, DROP, a view scrub, cleanup or quarantine. */
  anythingChanged(within?: readonly TokenRange[], isAffected?: RangeTest): void
}
