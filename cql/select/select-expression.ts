// What a selector computes from a row. Expressions are shared by all runs of a plan; what changes from run to run and from
// row to row is in the scope they are evaluated in.
import type { CqlType } from "../../data/cql-type.ts"
import type { Cell } from "../../data/row.ts"
import type { AggregateFunction, AggregateState } from "../functions/function.ts"
import type { Selectable } from "../language/ast-terms.ts"
import type { ValueParts } from "../../data/types/value-parts.ts"

/** The values of the row at hand by slot: a RowReader, or what was kept of a group's first row. */
export interface RowValues {
  /** Valid as long as the row is. */
  value(slot: number): Buffer | null
  /** Live cells in path order; only when the selection asked for cells. */
  cells(slot: number): readonly Cell[]
  /** Large values that selectors have unpacked, by their offset in memory. Reset when the row changes. */
  unpacked?: Map<number, UnpackedValue> | undefined
}

export interface UnpackedValue {
  readonly type: CqlType
  readonly value: Uint8Array
  readonly parts: ValueParts
}

export interface Scope {
  row: RowValues
  /** Bound values of the selectors' terms. */
  terms: readonly (Buffer | null)[]
  /** One for each aggregate of the selection. */
  aggregates: readonly AggregateState[]
  nowSeconds: number
}

export interface Expression {
  readonly type: CqlType
  /** The type in the result's metadata, where that is not `type`. */
  readonly shownType?: CqlType | undefined
  /** As the result's metadata names the column. */
  readonly name: string
  evaluate(scope: Scope): Uint8Array | null
  /** Its index in the scope's terms, when it is one: known before the first row. */
  readonly term?: number
}

/** A call of an aggregate somewhere in the selection. */
export interface AggregateCall {
  readonly node: Selectable
  readonly function: AggregateFunction
  readonly arguments: readonly Expression[]
}
