// Builds a table's clustering comparator from the types of its clustering columns.
//
// 1. A clustering holds one protocol [bytes] value per column (row-format.ts); a prefix holds fewer. Components are
//    compared in order. If one side runs out of components, the two compare equal, so a prefix matches every clustering
//    that starts with it. A missing component (length -1, in compact tables and LEFT JOINs) sorts before every value,
//    even in a descending column.
// 2. A reversed (DESC) column inverts the order.
// 3. Most tables have one clustering column. They get a specialized comparator without the loop over columns.
// 4. A view must distinguish its rows as the base table does. In a base partition key, 1.5 and 1.50 are two partitions,
//    so when such a column is a clustering column of the view (`equalForms.apart` lists these), bytes break ties
//    between equal values. A view's clustering may also have an extra component after the last column, which is
//    ignored (key-forms.ts).
//
// REQUIRES: every comparator receives valid clusterings of its table.
import type { ColumnSchema, ViewEqualForms } from "./schema.ts"
import { compareInt64Bytes } from "../types/integers.ts"
import { type ValueComparator, compareBytes, int32At } from "../types/operations.ts"
import { compareValues } from "../types/type-operations.ts"
import { WRAPPER_BYTES } from "../entries/wrapped-values.ts"

/** Compares two encoded clusterings or prefixes: bytes `[from, to)` of each. */
export type ClusteringComparator = ValueComparator

type ComparedColumn = Pick<ColumnSchema, "type" | "reversed"> & Partial<Pick<ColumnSchema, "id">>

/** `wrapped` has the positions of the columns that a result table wraps, and that must sort as they do in its view. */
export function clusteringComparator(
  columns: readonly ComparedColumn[],
  equalForms?: ViewEqualForms,
  wrapped: readonly number[] = [],
): ClusteringComparator {
  const [only] = columns
  if (only === undefined) return () => 0
  if (columns.length === 1 && equalForms === undefined) return singleComparator(only)
  const compares = columns.map(({ id, type }, at) =>
    id !== undefined && equalForms?.apart.includes(id) === true
      ? thenByBytes(compareValues(type), wrapped.includes(at) ? WRAPPER_BYTES : 0)
      : compareValues(type),
  )
  const reversed = columns.map((column) => column.reversed)
  const last = columns.length
  return (a, aFrom, aTo, b, bFrom, bTo) => {
    let aAt = aFrom
    let bAt = bFrom
    for (let index = 0; index < last && aAt < aTo && bAt < bTo; index++) {
      const aSize = int32At(a, aAt)
      const bSize = int32At(b, bAt)
      if ((aSize | bSize) < 0) {
        if (aSize !== bSize) return aSize < 0 ? -1 : 1
        aAt += 4
        bAt += 4
        continue
      }
      const aEnd = aAt + 4 + aSize
      const bEnd = bAt + 4 + bSize
      const order = (compares[index] as ValueComparator)(a, aAt + 4, aEnd, b, bAt + 4, bEnd)
      if (order !== 0) return reversed[index] === true ? -order : order
      aAt = aEnd
      bAt = bEnd
    }
    return 0
  }
}

function thenByBytes(compare: ValueComparator, skipped: number): ValueComparator {
  return (a, aFrom, aTo, b, bFrom, bTo) =>
    compare(a, aFrom, aTo, b, bFrom, bTo) || compareBytes(a, aFrom + skipped, aTo, b, bFrom + skipped, bTo)
}

function singleComparator(column: Pick<ColumnSchema, "type" | "reversed">): ClusteringComparator {
  const compare = singleAscending(column)
  if (!column.reversed) return compare
  return (a, aFrom, aTo, b, bFrom, bTo) =>
    aFrom === aTo || bFrom === bTo ? 0 : missingFirst(a, aFrom, b, bFrom) || -compare(a, aFrom, aTo, b, bFrom, bTo)
}

/** Compares the signs of two components' lengths. Without its length, a missing component looks like an empty one. */
function missingFirst(a: Uint8Array, aFrom: number, b: Uint8Array, bFrom: number): number {
  return ((b[bFrom] as number) >> 7) - ((a[aFrom] as number) >> 7)
}

function singleAscending(column: Pick<ColumnSchema, "type">): ClusteringComparator {
  const { type } = column
  if (type.kind === "native" && type.custom === undefined) {
    if (type.name === "int") return compareInt
    if (type.name === "bigint" || type.name === "timestamp") return compareLong
    if (type.name === "text" || type.name === "ascii" || type.name === "blob") return compareText
  }
  const compare = compareValues(type)
  return (a, aFrom, aTo, b, bFrom, bTo) =>
    aFrom === aTo || bFrom === bTo
      ? 0
      : compare(a, aFrom + 4, aTo, b, bFrom + 4, bTo) || missingFirst(a, aFrom, b, bFrom)
}

/** Compares clusterings of one int column. Each has 8 bytes, or 4 if the int is the empty value. */
function compareInt(a: Uint8Array, aFrom: number, aTo: number, b: Uint8Array, bFrom: number, bTo: number): number {
  if (aTo - aFrom === 8 && bTo - bFrom === 8) {
    const x = int32At(a, aFrom + 4)
    const y = int32At(b, bFrom + 4)
    return x < y ? -1 : x > y ? 1 : 0
  }
  // An empty prefix equals anything; the empty value comes before all others.
  return aFrom === aTo || bFrom === bTo ? 0 : aTo - aFrom - (bTo - bFrom) || missingFirst(a, aFrom, b, bFrom)
}

function compareLong(a: Uint8Array, aFrom: number, aTo: number, b: Uint8Array, bFrom: number, bTo: number): number {
  return aFrom === aTo || bFrom === bTo
    ? 0
    : compareInt64Bytes(a, aFrom + 4, aTo, b, bFrom + 4, bTo) || missingFirst(a, aFrom, b, bFrom)
}

function compareText(a: Uint8Array, aFrom: number, aTo: number, b: Uint8Array, bFrom: number, bTo: number): number {
  return aFrom === aTo || bFrom === bTo
    ? 0
    : compareBytes(a, aFrom + 4, aTo, b, bFrom + 4, bTo) || missingFirst(a, aFrom, b, bFrom)
}

/** Returns the number of components in an encoded clustering or prefix. */
export function componentCount(bytes: Uint8Array, from: number, to: number): number {
  let count = 0
  for (let at = from; at < to; count++) at = componentEnd(bytes, at)
  return count
}

/** Returns the end offset of the component that starts at `at`. The component may be missing (length -1). */
export function componentEnd(bytes: Uint8Array, at: number): number {
  const size = int32At(bytes, at)
  return size < 0 ? at + 4 : at + 4 + size
}
