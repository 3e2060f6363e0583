// Keys and filters put -0.0 before 0.0, but in SQL they are equal. A restriction on a new view under 'sql' therefore names
// both zeros, or takes the one as its bound that includes or excludes both.
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import type { CqlType } from "../../data/cql-type.ts"
import type { KeyRestriction, Restriction, Tuple } from "../expressions/select-restriction.ts"
import type { ViewSemantics } from "../../data/view-descriptor.ts"
import { WRAPPER_BYTES } from "../../data/wrapped-values.ts"
import { isFloatingType, withZeroSign } from "../functions/sql/equal-keys.ts"
import { isStampedView } from "../../data/view-semantics.ts"

const NEGATIVE = 0x80

/** `semantics` are those of the query. */
export function equatesZeros(table: TableSchema, semantics: ViewSemantics | undefined): boolean {
  return semantics === "sql" && isStampedView(table)
}

export function hasZeros({ type }: ColumnSchema): boolean {
  return isFloatingType(
    type.kind === "tuple" && type.isWrapper === true && type.elements.length === 2
      ? (type.elements[1] as CqlType)
      : type,
  )
}

export function withEqualZeros<Given extends Restriction>(given: Given): Given | KeyRestriction {
  const restriction: Restriction = given
  const { columns } = restriction
  if (restriction.kind === "like" || !columns.some(hasZeros)) return given
  const signed = (tuple: Tuple, sign: 0 | typeof NEGATIVE): Tuple =>
    tuple.map((value, at) => zeroOf(columns[at] as ColumnSchema, value, sign))
  if (restriction.kind === "slice") {
    const [lower = null, upper = null] = [restriction.lower, restriction.upper].map(
      (limit, at): typeof limit =>
        limit && {
          ...limit,
          tuple: (...args) => signed(limit.tuple(...args), limit.inclusive === (at === 0) ? NEGATIVE : 0),
        },
    )
    return { ...restriction, lower, upper }
  }
  const forms = (tuple: Tuple): Tuple[] => {
    const [negative, positive] = [signed(tuple, NEGATIVE), signed(tuple, 0)]
    return negative.every((value, at) => value.equals(positive[at] as Buffer)) ? [positive] : [negative, positive]
  }
  return {
    ...restriction,
    kind: "in",
    tuples: (...args) =>
      (restriction.kind === "eq" ? [restriction.tuple(...args)] : restriction.tuples(...args)).flatMap(forms),
  }
}

/** A wrapper holds only the positive zero. */
function zeroOf(column: ColumnSchema, value: Buffer, sign: 0 | typeof NEGATIVE): Buffer {
  if (!hasZeros(column)) return value
  if (isFloatingType(column.type)) return withZeroSign(value, sign)
  return Buffer.concat([value.subarray(0, WRAPPER_BYTES), withZeroSign(value.subarray(WRAPPER_BYTES), 0)])
}
