import type { ScriptHost } from "../scripts/script-host.ts"
import type { InternalSizes } from "../../data/internal-sizes.ts"

/** What functions need of the outside world: given by whoever compiles statements, so that a run can be repeated from its seed. */
export interface FunctionContext {
  /** Microseconds since 1970. */
  nowMicros(): number
  randomBytes(count: number): Buffer
  /** Columns may be masked (dynamic_data_masking_enabled). Absent: no. */
  readonly hasColumnMasks?: boolean
  /** Views may have what Cassandra refuses: several new key columns, conditions on any column (materialized_view_extensions_enabled). Absent: no. */
  readonly hasViewExtensions?: boolean
  /** Runs the bodies of user-defined functions. Absent: they are disabled. */
  readonly scripts?: ScriptHost
  /** How many rows a SELECT reads at once. Absent: DEFAULT_SIZES. */
  readonly sizes?: InternalSizes
}
