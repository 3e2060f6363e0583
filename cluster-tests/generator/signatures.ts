// Which functions take which arguments, asked of the project's own registry: a function that is added there is called by
// the generator without anybody telling it.
import type { CqlType } from "../../data/cql-type.ts"
import { NATIVE_TYPE_NAMES, nativeType, typeName } from "../../data/types/type-name.ts"
import { RequestError } from "../../cql/errors.ts"
import { castFunction } from "../../cql/functions/cast.ts"
import type { CqlFunction, FunctionArgument } from "../../cql/functions/function.ts"
import { nativeFunctions, resolveFunction } from "../../cql/functions/registry.ts"
import type { UserFunction } from "./model.ts"

export interface Signature {
  /** As statements call it. */
  readonly name: string
  readonly argumentTypes: readonly CqlType[]
  readonly returnType: CqlType
  readonly isAggregate: boolean
  /** Equal arguments give equal results. */
  readonly isDeterministic: boolean
}

const [TEXT, INT, DURATION, TIMESTAMP] = (["text", "int", "duration", "timestamp"] as const).map(nativeType) as [
  CqlType,
  CqlType,
  CqlType,
  CqlType,
]
/** What may stand behind a first argument. Only functions that choose their types themselves are tried with them. */
const REST: readonly ((type: CqlType) => readonly CqlType[])[] = [
  () => [],
  (type) => [type],
  () => [TEXT],
  () => [INT, INT],
  () => [INT, INT, TEXT],
  () => [DURATION],
  () => [DURATION, TIMESTAMP],
]

function argument(type: CqlType): FunctionArgument {
  return { text: typeName(type), type, test: (wanted) => (typeName(wanted) === typeName(type) ? "exact" : "none") }
}

function signature(name: string, found: CqlFunction): Signature {
  const { argumentTypes, returnType } = found
  const isAggregate = found.kind === "aggregate"
  return { name, argumentTypes, returnType, isAggregate, isDeterministic: isAggregate || found.deterministic }
}

/** Functions whose types are written down. */
const FIXED: readonly Signature[] = [...nativeFunctions()].flatMap(([name, overloads]) =>
  overloads.flatMap((overload) => (typeof overload === "function" ? [] : [signature(name, overload)])),
)
/** Without token, which in statements takes the partition key alone. */
const FAMILIES: readonly string[] = [...nativeFunctions()].flatMap(([name, overloads]) =>
  name !== "token" && overloads.some((overload) => typeof overload === "function") ? [name] : [],
)
const MAX_KNOWN = 2000
const known = new Map<string, readonly Signature[]>()

/** Functions of a family whose first argument is of the type. */
function familiesOf(type: CqlType): readonly Signature[] {
  // Not by name: a user type may change under its own.
  const key = JSON.stringify(type)
  let found = known.get(key)
  if (found === undefined) {
    found = FAMILIES.flatMap((name) => REST.flatMap((rest) => tried(name, [type, ...rest(type)])))
    if (known.size > MAX_KNOWN) known.clear()
    known.set(key, found)
  }
  return found
}

function tried(name: string, types: readonly CqlType[]): Signature[] {
  try {
    const found = resolveFunction({ keyspace: null, name }, types.map(argument), { table: null, receiver: null })
    return found === null ? [] : [signature(name, found)]
  } catch (error) {
    // What else it throws is a bug, which the node is to show.
    return error instanceof RequestError
      ? []
      : [{ name, argumentTypes: types, returnType: types[0] as CqlType, isAggregate: false, isDeterministic: false }]
  }
}

const casts = new Map<string, readonly CqlType[]>()

/** What a value of the type can be cast to. */
export function castsOf(type: CqlType): readonly CqlType[] {
  const name = type.kind === "native" ? type.name : ""
  let found = casts.get(name)
  if (found === undefined) {
    found = name === "" ? [] : NATIVE_TYPE_NAMES.map(nativeType).filter((target) => isCast(type, target))
    casts.set(name, found)
  }
  return found
}

function isCast(from: CqlType, to: CqlType): boolean {
  try {
    castFunction(from, to, "")
    return true
  } catch (error) {
    if (!(error instanceof RequestError)) throw error
    return false
  }
}

/** All functions for arguments of these types, and all with fixed ones. */
export function signaturesFor(types: readonly CqlType[], users: readonly UserFunction[]): readonly Signature[] {
  const distinct = new Map(types.map((type) => [typeName(type), type]))
  return [
    ...FIXED,
    ...[...distinct.values()].flatMap(familiesOf),
    ...users.map((user) => ({ ...user, isDeterministic: true })),
  ]
}

/** Names that no call was found for; token and from_json have places of their own. */
export function uncalledFunctions(signatures: readonly Signature[]): string[] {
  const called = new Set(signatures.map(({ name }) => name))
  return [...nativeFunctions().keys()].filter((name) => !called.has(name))
}
