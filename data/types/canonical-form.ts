// The one form that a value has once it is bound, whoever made its bytes: that of literals. Clients send the elements of sets and
// maps in any order, also twice; as they come they would be other keys, other cells and other digests.
//
// 1. Elements of sets and keys of maps ascend, and no two are equal. Of equal ones the first stays, with the last value.
// 2. A null in a tuple or user type has the size -1; clients may send any negative one.
// 3. This holds at every depth, also inside tuples and user types, which Cassandra leaves as they come. Vectors stay as
//    they come, as in Cassandra, in tables with `keepsVectors` (schema.ts).
//
// What stays as it comes: numbers with leading zeros (varint, decimal), tuples and user types without their last fields.
import type { Buffer } from "../../runtime/pure.ts"
import type { CqlType } from "../cql-type.ts"
import { packCollection, sortedElements, unpackCollection } from "./collections.ts"
import { type ValueComparator, int32At } from "./operations.ts"
import { packMap, packVector, unpackVector } from "./pack-values.ts"
import { packTuple, unpackTuple } from "./tuples.ts"
import { compareValues } from "./type-operations.ts"

/** The value in its one form: the same buffer when it is in it already. REQUIRES: it is valid. */
export type ToCanonicalForm = (bytes: Buffer) => Buffer

const sortingVectors = new WeakMap<CqlType, ToCanonicalForm | null>()
const keepingVectors = new WeakMap<CqlType, ToCanonicalForm | null>()

/** Null when every valid value of the type is in its one form: all native types, and lists and vectors of them. */
export function canonicalFormOf(type: CqlType, keepsVectors: boolean = false): ToCanonicalForm | null {
  if (type.kind === "native") return null
  const known = keepsVectors ? keepingVectors : sortingVectors
  let form = known.get(type)
  if (form === undefined) {
    form = type.kind === "vector" && keepsVectors ? null : build(type, (part) => canonicalFormOf(part, keepsVectors))
    known.set(type, form)
  }
  return form
}

type FormOf = (part: CqlType) => ToCanonicalForm | null

function build(type: Exclude<CqlType, { kind: "native" }>, formOf: FormOf): ToCanonicalForm | null {
  switch (type.kind) {
    case "list":
      return ofElements(formOf(type.element), unpackCollection, (parts) => packCollection(parts.length, parts))
    case "tuple":
      return ofFields(type.elements.map(formOf))
    case "udt":
      return ofFields(type.fields.map((field) => formOf(field.type)))
    case "vector":
      return ofElements(
        formOf(type.element),
        (bytes) => unpackVector(type.element, bytes),
        (parts) => packVector(type.element, parts),
      )
    case "set":
      return ofSet(type.element, formOf)
    case "map":
      return ofMap(type.key, type.value, formOf)
  }
}

function ofElements(
  form: ToCanonicalForm | null,
  unpack: (bytes: Buffer) => readonly Buffer[],
  pack: (parts: readonly Buffer[]) => Buffer,
): ToCanonicalForm | null {
  if (form === null) return null
  return (bytes) => {
    const parts = unpack(bytes)
    const formed = formedParts(parts, [form])
    return formed === parts ? bytes : pack(formed)
  }
}

function ofFields(forms: readonly (ToCanonicalForm | null)[]): ToCanonicalForm {
  const isFlat = forms.every((form) => form === null)
  return (bytes) =>
    isFlat && hasPlainNulls(bytes) ? bytes : sameOr(bytes, packTuple(formedParts(unpackTuple(bytes), forms)))
}

function hasPlainNulls(bytes: Buffer): boolean {
  for (let at = 0; at < bytes.length;) {
    const size = int32At(bytes, at)
    if (size < -1) return false
    at += 4 + Math.max(size, 0)
  }
  return true
}

/** `forms` go round. The same array when nothing changes. */
function formedParts<Part extends Buffer | null>(
  parts: readonly Part[],
  forms: readonly (ToCanonicalForm | null)[],
): readonly Part[] {
  const formed = parts.map((part, index) => {
    const form = forms[index % forms.length] as ToCanonicalForm | null
    return part === null || form === null ? part : (form(part) as Part)
  })
  return formed.every((part, index) => part === parts[index]) ? parts : formed
}

function ofSet(element: CqlType, formOf: FormOf): ToCanonicalForm {
  const form = formOf(element)
  const compare = compareValues(element)
  return (bytes) => {
    if (form === null && ascends(bytes, 1, compare)) return bytes
    const elements = sortedElements(formedParts(unpackCollection(bytes), [form]), compare)
    return sameOr(bytes, packCollection(elements.length, elements))
  }
}

function ofMap(key: CqlType, value: CqlType, formOf: FormOf): ToCanonicalForm {
  const forms = [formOf(key), formOf(value)]
  const isFlat = forms.every((form) => form === null)
  const compare = compareValues(key)
  return (bytes) => {
    if (isFlat && ascends(bytes, 2, compare)) return bytes
    const parts = formedParts(unpackCollection(bytes), forms)
    return sameOr(
      bytes,
      packMap(
        parts.filter((_part, index) => index % 2 === 0),
        parts.filter((_part, index) => index % 2 === 1),
        key,
      ),
    )
  }
}

function sameOr(bytes: Buffer, formed: Buffer): Buffer {
  return formed.equals(bytes) ? bytes : formed
}

/** Whether the elements, or every other of them, ascend without two that are equal. Nearly all collections do: nothing is made for them. */
function ascends(bytes: Buffer, stride: 1 | 2, compare: ValueComparator): boolean {
  let previousFrom = -1
  let previousTo = -1
  for (let at = 4; at < bytes.length;) {
    const from = at + 4
    const to = from + int32At(bytes, at)
    if (previousFrom >= 0 && compare(bytes, previousFrom, previousTo, bytes, from, to) >= 0) return false
    previousFrom = from
    previousTo = to
    at = stride === 1 ? to : to + 4 + int32At(bytes, to)
  }
  return true
}
