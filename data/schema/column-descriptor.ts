// The stored description of a column. Property names are part of the format (schema.ts).
import type { ComparisonOperator } from "./comparison.ts"
import type { CqlType } from "../types/cql-type.ts"
import type { ColumnId } from "./schema-ids.ts"

export type ColumnKind = "partition_key" | "clustering" | "static" | "regular"
/**
 * The purpose of a hidden column, which CQL statements cannot name. "context", "witness" and "virtual" are parts of a
 * view entry (view-entry.ts). "source" holds an input of a view's computed column. "compact" is an implicit column of a
 * COMPACT STORAGE table. "condition" is a computed column that must be true in the rows that a view returns.
 * "rank" is an unselected result of a window, or a value that the window needs. "match" is the ON of a LEFT JOIN.
 * "failure" is the error that a result table's row stands for (docs/internals/view-errors.md). "interval" is a
 * part of a null entry (null-entry.ts).
 */
export type HiddenRole =
  | "context"
  | "witness"
  | "virtual"
  | "source"
  | "compact"
  | "condition"
  | "rank"
  | "match"
  | "failure"
  | "interval"

export interface ColumnDescriptor {
  readonly id: ColumnId
  readonly name: string
  readonly type: CqlType
  readonly kind: ColumnKind
  /** The index within the partition key or the clustering, or -1 for a non-key column. */
  readonly position: number
  /**
   * True for a descending clustering column, and for a view's partition key column that is descending in the base
   * table.
   */
  readonly reversed: boolean
  /** The role of a hidden column, or null for an ordinary one. */
  readonly hidden: HiddenRole | null
  /** The column's MASKED WITH clause, if it has one. */
  readonly mask?: MaskDescriptor
  /** The column's CHECK clause, which is never empty. Only tables have constraints. */
  readonly constraints?: readonly Constraint[]
  /**
   * Set on a regular view column that stores no cells, and is instead computed from other view columns at read time.
   */
  readonly computed?: Computation
  /** Set on a partition key column of a result table that holds key forms, and that views therefore compare by value. */
  readonly isKeyForm?: true
  /** Set on a clustering column of a result table in which 1.5 and 1.50 are two rows, as they are in its view. */
  readonly isApart?: true
}

export type Constraint = { readonly kind: "NOT_NULL" | "JSON" } | Comparison

/** A constraint that compares the column's value ("scalar"), or a function of it, with an operand. */
export interface Comparison {
  readonly kind: "scalar" | "LENGTH" | "OCTET_LENGTH" | "REGEXP"
  readonly operator: ComparisonOperator
  /** The operand as CQL. */
  readonly literal: string
  /** The operand, serialized and in base64: a value of the column's type, an int or a pattern. */
  readonly value: string
}

/** What stored expressions need besides their text in order to keep their results. */
export interface Revision {
  /**
   * Set if they have a construct whose result under 'sql' has changed since release 0.4.0, such as `ARRAY[a, b]`. Without
   * it the construct has its earlier result.
   */
  readonly isRevised?: true
  /** Set if they compare floating-point numbers within arrays or rows. Without it -0.0 is less than 0.0 there. */
  readonly equatesZeros?: true
  /**
   * Set since release 0.9.0 if they map the case of letters, call floor() of a time without a start, or call
   * collection_sum() of integers. Without it only ASCII letters have a case, floor() fails before 1970, and the sum wraps around.
   */
  readonly hasFullRanges?: true
  /** The rules of the time zones that they name, by name in lower case (cql/functions/time/zone-rules.ts). */
  readonly zones?: Readonly<Record<string, string>>
}

/** A deterministic function of columns of one row. */
export interface Computation extends Revision {
  /** A CQL selector in which the sources are called s0, s1 and so on. */
  readonly text: string
  readonly sources: readonly ColumnId[]
  /** That of the view that stores the computation. */
  readonly semantics?: "sql"
}

/**
 * Evaluates a computation on the values of its sources, and keeps no reference to them. Returns null if the result is
 * null or cannot be computed.
 */
export type Evaluator = (values: readonly (Buffer | null)[]) => Buffer | null

/** A value that a view computes from base columns, for use in its key or its filters. */
export interface ComputedColumn extends Computation {
  /** An id of at least FIRST_COMPUTED_ID, which is used wherever the id of a base column would be. */
  readonly id: ColumnId
  readonly type: CqlType
  /**
   * Set if it calls a function whose faults views correct, such as round(). Without it the
   * function has its earlier results, under which rows are stored.
   */
  readonly isCorrected?: true
  /** Set if it may read JSON. It then fails beyond the limit of cql/functions/json/row-work.ts. */
  readonly isBounded?: true
}

/** A column mask (dynamic data masking): the function that is applied to the column's value. */
export interface MaskDescriptor {
  /** The function's keyspace, which is `system` for a built-in function. */
  readonly keyspace: string
  readonly name: string
  /** The types of the arguments that follow the column's value. */
  readonly argumentTypes: readonly CqlType[]
  /** The values of those arguments, serialized and in base64. */
  readonly arguments: readonly (string | null)[]
}
