// Decodes a type in result metadata (an [option], section 4.2.5.2 of the protocol specification). The protocol does not
// say whether a type is frozen, so `frozen` is false in every result.
import { readString } from "../../cql/protocol/client-side.ts"
import { NATIVE_TYPE_ID } from "../../cql/protocol/type-option.ts"
import { RequestError } from "../../cql/errors.ts"
import { selfDescribedType } from "../../cql/values/custom-types.ts"
import type { ByteReader } from "../../data/bytes.ts"
import type { CqlType, NativeTypeName } from "../../data/cql-type.ts"
import { nativeType } from "../../data/types/type-name.ts"

const NATIVE_TYPES: ReadonlyMap<number, CqlType> = new Map(
  Object.entries(NATIVE_TYPE_ID).map(([name, id]) => [id, nativeType(name as NativeTypeName)]),
)

export function readType(reader: ByteReader): CqlType {
  const id = reader.uint16("type")
  switch (id) {
    case 0x00:
      return classType(readString(reader))
    case 0x20:
      return { kind: "list", element: readType(reader), frozen: false }
    case 0x21:
      return { kind: "map", key: readType(reader), value: readType(reader), frozen: false }
    case 0x22:
      return { kind: "set", element: readType(reader), frozen: false }
    case 0x30: {
      const [keyspace, name] = [readString(reader), readString(reader)]
      const length = reader.uint16("field count")
      const fields = Array.from({ length }, () => ({ name: readString(reader), type: readType(reader) }))
      return { kind: "udt", keyspace, name, fields, frozen: false }
    }
    case 0x31:
      return { kind: "tuple", elements: Array.from({ length: reader.uint16("count") }, () => readType(reader)) }
    default:
      return NATIVE_TYPES.get(id) ?? reader.fail(`a type id, found ${id}`)
  }
}

/** Vectors, and durations before v5, arrive as class names. The values of an unknown class are blobs. */
function classType(className: string): CqlType {
  try {
    return selfDescribedType(className)
  } catch (error) {
    if (!(error instanceof RequestError)) throw error
    return { kind: "native", name: "blob", custom: { className } }
  }
}
