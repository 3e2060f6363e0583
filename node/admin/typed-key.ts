import { wrappedValue } from "../../cql/functions/key-functions.ts"
import type { CqlType } from "../../data/cql-type.ts"
import { unwrappedType } from "../../data/logical-columns.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"

/** The text or JSON form of a whole wrapper, such as `false:7` or `[true, null]`. */
const WRAPPER = /^((true|false):|\[(true|false),)/

/** Encodes a key column that a user typed. For a wrapper (data/logical-columns.ts), `text` may be just the value. */
export function typedKeyValue(
  { view }: TableSchema,
  { name, type }: ColumnSchema,
  text: string,
  encode: (type: CqlType) => Buffer,
): Buffer {
  const inner = unwrappedType(type)
  if (inner === null || WRAPPER.test(text)) return encode(type)
  return wrappedValue([encode(inner)], view?.wrappedColumns?.find(({ key }) => key === name)?.nullsFirst === true)
}
