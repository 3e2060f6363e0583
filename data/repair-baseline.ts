// What incremental repair needs from a store (docs/internals/repair.md).
import type { TableId } from "./schema.ts"
import type { TokenRange } from "./topology.ts"

/** States that a replica's data in a range, below a timestamp, is as it was when the range's last repairs began. */
export interface Baseline {
  /** 16 bytes that identify those repairs. Replicas can rely on their baselines only if these are equal. */
  readonly repairs: Uint8Array
  readonly unchangedBelow: bigint
}

export interface BaselineStore {
  /**
   * Starts to track changes for the repair with this random id. Resolves with the range's present baseline, or null if
   * it has none. The comparison must begin afterwards. REQUIRES: the range does not wrap around.
   */
  open(table: TableId, range: TokenRange, id: number): Promise<Baseline | null>
  /** Like `open`, but tracks nothing. */
  current(table: TableId, range: TokenRange): Promise<Baseline | null>
  /** Whether the range still has a baseline. Writes since `open` do not matter, because the next repair compares them. */
  holds(table: TableId, range: TokenRange): boolean
  /** Makes the repair its range's baseline, unless data was lost since `open`. REQUIRES: all replicas were repaired. */
  confirm(table: TableId, id: number): void
}
