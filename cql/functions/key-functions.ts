// The functions that let a key hold a null (cql/views/plan/nullable-keys.ts). A wrapped value is a tuple of a flag and the
// value. It is never null or empty, and the flag decides where nulls sort.
import { type CqlType, isMultiCell } from "../../data/cql-type.ts"
import { packTuple, unpackTuple } from "../../data/types/tuples.ts"
import { freeze } from "../values/types.ts"
import { type ScalarFunction, native } from "./function.ts"
import { type Call, TEXT, type ViewFunction, strict, wrongArgument } from "./view-function-call.ts"

export const NULLS_LAST_KEY = "key$nulls_last"
export const NULLS_FIRST_KEY = "key$nulls_first"
export const KEY_VALUE = "key$value"

const FALSE = Uint8Array.of(0)
const TRUE = Uint8Array.of(1)

export const KEY_FUNCTIONS: ReadonlyMap<string, ViewFunction> = new Map<string, ViewFunction>([
  [NULLS_LAST_KEY, (call) => wrapping(call, false)],
  [NULLS_FIRST_KEY, (call) => wrapping(call, true)],
  [KEY_VALUE, unwrapping],
])

export function wrappedType(type: CqlType): CqlType {
  return { kind: "tuple", elements: [native("boolean"), isMultiCell(type) ? freeze(type) : type] }
}

export function wrappedValue(value: Uint8Array | null, nullsFirst: boolean): Uint8Array {
  return packTuple([(value === null) === nullsFirst ? FALSE : TRUE, value])
}

function wrapping({ name, args }: Call, nullsFirst: boolean): ScalarFunction {
  const type = args[0]?.type ?? TEXT
  const execute: ScalarFunction["execute"] = ([value = null]) => wrappedValue(value, nullsFirst)
  return { kind: "scalar", name, argumentTypes: [type], returnType: wrappedType(type), deterministic: true, execute }
}

function unwrapping(call: Call): ScalarFunction {
  const type = call.args[0]?.type
  const inner = type?.kind === "tuple" ? type.elements[1] : undefined
  if (inner === undefined) throw wrongArgument(call, 0, "a wrapped key")
  return strict(call, [type as CqlType], inner, (key) => unpackTuple(key)[1] ?? null)
}
