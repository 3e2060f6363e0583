import type { Dialect } from "../../data/schema/dialect.ts"
import type { ScriptHost } from "../scripts/script-host.ts"
import type { InternalSizes } from "../../data/support/internal-sizes.ts"
import { InvalidRequestError } from "../errors.ts"

/**
 * The environment of CQL functions: the clock, randomness and node settings. The code that compiles statements injects
 * it, so that a simulation can be replayed from its seed.
 */
export interface FunctionContext {
  /** Microseconds since 1970. */
  nowMicros(): number
  randomBytes(count: number): Buffer
  /** The CQL dialect of the cluster. Read it with `dialectOf`, which supplies the default. */
  readonly dialect?: Dialect
  /** Whether column masks are enabled (dynamic_data_masking_enabled). Defaults to false. */
  readonly hasColumnMasks?: boolean
  /**
   * Whether views may use features that Cassandra rejects, such as several new key columns or conditions on any column
   * (materialized_view_extensions_enabled). Defaults to false.
   */
  readonly hasViewExtensions?: boolean
  /** The number of the node's release, which new views record. Absent outside a node. */
  readonly featureLevel?: number
  /** True while the expressions of a view's definition are compiled. */
  readonly isViewDefinition?: boolean
  /** Runs the bodies of user-defined functions. If absent, user-defined functions are disabled. */
  readonly scripts?: ScriptHost
  /** Limits on how many rows a SELECT reads at a time. Defaults to DEFAULT_SIZES. */
  readonly sizes?: InternalSizes
}

/**
 * A function context that rejects any use of the clock or of randomness, for expressions that must be deterministic.
 */
export const DETERMINISTIC_CONTEXT: FunctionContext = {
  nowMicros: notConstant,
  randomBytes: notConstant,
  isViewDefinition: true,
}

function notConstant(): never {
  throw new InvalidRequestError("Materialized views cannot compute with the current time: write a fixed one")
}
