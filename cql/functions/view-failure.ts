// The failure of an expression in a view's definition, and where it happened (docs/internals/view-errors.md).
//
// INVARIANT: `message` is that of the cause alone. Stages and totals store it, so it must be the same in all releases, and
// must hold no values. The coordinator adds the place for each client (cql/explain/view-failure.ts).
import type { TableSchema } from "../../data/schema/schema.ts"
import { Buffer } from "../../runtime/pure.ts"
import { clusteringEnd, clusteringStart } from "../../data/rows/row-format.ts"
import { FunctionFailureError } from "../errors.ts"
import type { Selectable } from "../language/ast-terms.ts"

export interface FailedExpression {
  readonly node: Selectable
  /** The table whose columns the node names. */
  readonly table: TableSchema
}

export interface FailedRow {
  readonly table: TableSchema
  readonly key: Buffer
  readonly clustering: Buffer
}

export class ViewFailure extends FunctionFailureError {
  /** Finds the innermost expression that failed. It is null for a failure that was stored. */
  readonly expression: (() => FailedExpression) | null
  row: FailedRow | null = null

  constructor(condition: string, message: string, expression: ViewFailure["expression"]) {
    super("system", condition, [], message)
    this.expression = expression
  }
}

/** A read needs a row that its view omits (coordinator/views/omissions). */
export class OmittedRowFailure extends ViewFailure {
  readonly view: TableSchema
  override readonly cause: "key" | "collection" | "value" | "unknown"
  /** The row's key as a condition, which not every client may see. It may be empty. */
  readonly rowName: string

  constructor(view: TableSchema, cause: OmittedRowFailure["cause"], rowName: string) {
    super("program_limit_exceeded", "The result needs an omitted row", null)
    this.view = view
    this.cause = cause
    this.rowName = rowName
  }
}

/** Notes that the error of an expression, if it is one, came from the row at `bytes[from, ...)` of the partition `key`. */
export function inRow(error: unknown, table: TableSchema, key: Uint8Array, bytes: Buffer, from: number): unknown {
  if (error instanceof ViewFailure && error.expression !== null) {
    const clustering = Buffer.from(bytes.subarray(clusteringStart(from), clusteringEnd(bytes, from)))
    error.row ??= { table, key: Buffer.from(key), clustering }
  }
  return error
}
