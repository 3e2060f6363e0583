// Looks up the TypeOperations for a CqlType. They are cached per type object, which is immutable and lives as long as
// its schema.
import type { Buffer } from "../../runtime/pure.ts"
import { CorruptionError } from "../support/bytes.ts"
import type { CqlType, NativeTypeName } from "./cql-type.ts"
import { listOperations, mapOperations, setOperations } from "./collections.ts"
import { compositeOperations } from "./composite.ts"
import { DECIMAL, DOUBLE, FLOAT } from "./floats.ts"
import { INET } from "./inet.ts"
import { BIGINT, COUNTER, INT, SMALLINT, TINYINT, VARINT } from "./integers.ts"
import type { CqlValue, TypeOperations, ValueComparator } from "./operations.ts"
import { ASCII, BLOB, BOOLEAN, TEXT } from "./texts.ts"
import { DATE, DURATION, TIME, TIMESTAMP } from "./times.ts"
import { typeName } from "./type-name.ts"
import { tupleOperations, udtOperations } from "./tuples.ts"
import { TIMEUUID, UUID } from "./uuids.ts"
import { vectorOperations } from "./vector.ts"

const NATIVE: Readonly<Record<NativeTypeName, TypeOperations>> = {
  ascii: ASCII,
  bigint: BIGINT,
  blob: BLOB,
  boolean: BOOLEAN,
  counter: COUNTER,
  date: DATE,
  decimal: DECIMAL,
  double: DOUBLE,
  duration: DURATION,
  float: FLOAT,
  inet: INET,
  int: INT,
  smallint: SMALLINT,
  text: TEXT,
  time: TIME,
  timestamp: TIMESTAMP,
  timeuuid: TIMEUUID,
  tinyint: TINYINT,
  uuid: UUID,
  varint: VARINT,
}

const cache = new WeakMap<CqlType, TypeOperations>()

/**
 * Returns the operations for a type. The lookup is cheap, but callers that process many values should keep the result.
 */
export function operationsOf(type: CqlType): TypeOperations {
  if (type.kind === "native" && type.custom?.order === undefined) return NATIVE[type.name]
  let operations = cache.get(type)
  if (operations === undefined) {
    operations = buildOperations(type)
    cache.set(type, operations)
  }
  return operations
}

function buildOperations(type: CqlType): TypeOperations {
  switch (type.kind) {
    case "native":
      return type.custom?.order === undefined ? NATIVE[type.name] : compositeOperations(type.custom.order, operationsOf)
    case "list":
      return listOperations(operationsOf(type.element))
    case "set":
      return setOperations(operationsOf(type.element))
    case "map":
      return mapOperations(operationsOf(type.key), operationsOf(type.value))
    case "tuple":
      return tupleOperations(type.elements.map(operationsOf))
    case "udt":
      return udtOperations(
        type.fields.map((field) => field.name),
        type.fields.map((field) => operationsOf(field.type)),
        type.fields.map((field) => field.isAddedInKey !== true),
      )
    case "vector":
      return vectorOperations(operationsOf(type.element), type.dimension, typeName(type))
  }
}

/** Returns null if the bytes are a valid value of the type, and Cassandra's error message otherwise. */
export function validate(type: CqlType, bytes: Uint8Array): string | null {
  return operationsOf(type).validate(bytes, 0, bytes.length)
}

export function compareValues(type: CqlType): ValueComparator {
  return operationsOf(type).compare
}

export function encodeValue(type: CqlType, value: CqlValue): Buffer {
  return operationsOf(type).encode(value)
}

/** Validates and decodes a value. Throws CorruptionError if it is invalid. */
export function decodeValue(type: CqlType, bytes: Buffer): CqlValue | null {
  const message = validate(type, bytes)
  if (message !== null) throw new CorruptionError(message, 0)
  return operationsOf(type).decode(bytes)
}
