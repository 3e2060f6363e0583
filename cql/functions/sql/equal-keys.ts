// SQL has equal values that a key tells apart: 0.0 and -0.0, and the jsonb numbers 1.5 and 1.50. An EQUAL KEY is the one
// value of the same type that stands for all of them. Decimals and NaNs need none, because keys can compare those by value
// (data/schema/key-forms.ts).
import { type Call, strict, wrongArgument } from "../view-function-call.ts"
import { type CqlType, isMultiCell } from "../../../data/types/cql-type.ts"
import { type Json, documentBytes } from "../json/document.ts"
import type { ScalarFunction } from "../function.ts"
import type { ValueComparator } from "../../../data/types/operations.ts"
import { asBuffer } from "../../../data/support/bytes.ts"
import { canonicalFormOf } from "../../../data/types/canonical-form.ts"
import { directParts, freeze } from "../../values/types.ts"
import { jsonFormOf } from "../../values/json-type.ts"
import { packTuple, unpackTuple } from "../../../data/types/tuples.ts"
import { packVector, unpackVector } from "../../../data/types/pack-values.ts"
import { parseDocument } from "../json/parse-document.ts"
import { unpackNullable } from "../../../data/types/collections.ts"
import { NESTED_ZEROS, type SemanticRules, revised } from "../semantics.ts"
import { isKeyByBytes } from "../../../data/schema/key-forms.ts"
import { keyFormOf } from "../../../data/types/key-form.ts"
import type { ColumnDescriptor, TableSchema } from "../../../data/schema/schema.ts"

export const EQUAL_KEY = "key$equal"

type Form = (value: Buffer) => Buffer

export function equalKey(call: Call): ScalarFunction {
  const type = call.args[0]?.type ?? null
  const form = type && equalKeyForm(type)
  if (type === null || form === null) throw wrongArgument(call, 0, "of a type that needs an equal key")
  return strict(call, [type], isMultiCell(type) ? freeze(type) : type, (value) => form(value))
}

/** Returns null if values of the type are their own equal keys. */
export function equalKeyForm(type: CqlType): Form | null {
  if (isFloatingType(type)) return (value) => withZeroSign(value, 0)
  if (jsonFormOf(type) === "jsonb") return (text) => documentBytes(withShortNumbers(parseDocument(text, "jsonb")))
  if (type.kind === "native" || (type.kind === "tuple" && type.isWrapper === true)) return null
  const forms = directParts(type).map(equalKeyForm)
  if (forms.every((form) => form === null)) return null
  const formed = <Part extends Buffer | null>(part: Part, at: number): Part | Buffer =>
    part === null || part.length === 0 ? part : (forms[at % forms.length]?.(part) ?? part)
  if (type.kind === "tuple" || type.kind === "udt") return (value) => packTuple(unpackTuple(value).map(formed))
  if (type.kind === "vector") return (value) => packVector(type.element, unpackVector(type.element, value).map(formed))
  // The two zeros become one element of a set, or one key of a map.
  const sorted = type.kind === "list" ? null : canonicalFormOf(type)
  return (value) => {
    const packed = Buffer.concat([value.subarray(0, 4), packTuple(unpackNullable(value).map(formed))])
    return sorted?.(packed) ?? packed
  }
}

/** Makes an order compare equal keys. */
export function equalKeyOrder(type: CqlType, compare: ValueComparator): ValueComparator {
  const form = equalKeyForm(type)
  if (form === null) return compare
  const keyOf = (value: Uint8Array): Uint8Array => (value.length === 0 ? value : form(asBuffer(value)))
  return (left, leftFrom, leftTo, right, rightFrom, rightTo) => {
    const [a, b] = [keyOf(left.subarray(leftFrom, leftTo)), keyOf(right.subarray(rightFrom, rightTo))]
    return compare(a, 0, a.length, b, 0, b.length)
  }
}

/** Returns the form in which an expression compares arrays, rows or their elements, or null if it takes them as they are. */
export function comparedForm(type: CqlType, rules: SemanticRules): ((value: Uint8Array) => Uint8Array) | null {
  const form = revised(rules, NESTED_ZEROS, () =>
    rules.keepsZerosApart !== true && holdsFloats(type) ? equalKeyForm(type) : null,
  )
  return form && ((value) => (value.length === 0 ? value : form(asBuffer(value))))
}

/** Whether two rows of the table can have primary keys that are equal in SQL. */
export function hasEqualRowKeys({ partitionKey, clustering }: TableSchema): boolean {
  return [...partitionKey, ...clustering].some((column) => holdsFloats(column.type) || hasEqualEncodingsAsKeys(column))
}

/** Whether a table has two rows for two encodings of one value in this column, such as 1.5 and 1.50. */
export function hasEqualEncodingsAsKeys(column: ColumnDescriptor): boolean {
  const { type } = column
  return isKeyByBytes(column) && keyFormOf(type) !== null && !(type.kind === "tuple" && type.isWrapper === true)
}

/** A wrapper does not count, because it is a key already. */
export function holdsFloats(type: CqlType): boolean {
  return (
    isFloatingType(type) || (!(type.kind === "tuple" && type.isWrapper === true) && directParts(type).some(holdsFloats))
  )
}

export function isFloatingType(type: CqlType): boolean {
  return type.kind === "native" && (type.name === "float" || type.name === "double")
}

/** Gives a floating-point zero this first byte, and returns any other number as it is. */
export function withZeroSign(value: Buffer, sign: 0 | 0x80): Buffer {
  const isOtherZero = value.length > 0 && value.every((byte, at) => byte === (at === 0 ? sign ^ 0x80 : 0))
  return isOtherZero ? Buffer.alloc(value.length).fill(sign, 0, 1) : value
}

function withShortNumbers(json: Json): Json {
  if (json.kind === "array") return { kind: "array", items: json.items.map(withShortNumbers) }
  if (json.kind === "object")
    return { kind: "object", entries: json.entries.map(([key, value]) => [key, withShortNumbers(value)]) }
  if (json.kind !== "number" || !json.text.includes(".")) return json
  return { kind: "number", text: json.text.replace(/\.0+$|(?<=[1-9])0+$/, "") }
}
