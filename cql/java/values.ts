// A `Value` is a translated Java expression: its Java type and its JavaScript code. This file also implements Java's
// conversions between types (boxing, unboxing, assignment and casts). In the generated code, `J` is the runtime library
// (runtime.ts).
//
// INVARIANT: the code of a value can be used as an operand as it is. It is a name, a call, a literal, or in
// parentheses.
import { ClassTable } from "./class-table.ts"
import { CASSANDRA_LIBRARY } from "./library-cassandra.ts"
import { EXCEPTION_CLASSES } from "./library-exceptions.ts"
import { LANG_LIBRARY } from "./library-lang.ts"
import { UTIL_LIBRARY } from "./library-util.ts"
import { type Constant, constantCode, convertConstant, fits } from "./constants.ts"
import {
  type JavaType,
  type PrimitiveName,
  boxName,
  boxed,
  classType,
  erasedText,
  isReference,
  primitive,
  primitiveOf,
  typeText,
  widens,
} from "./java-type.ts"
import { JavaError, type JavaNode } from "./syntax.ts"

export interface Value {
  readonly type: JavaType
  readonly code: string
  readonly constant?: Constant
  /**
   * How a NullPointerException message of the JVM names this value, for example "<parameter1>" or the return value of
   * "java.util.Map.get(Object)".
   */
  readonly origin?: string
  /** True if the value is known to be non-null, so that no null check is needed. */
  readonly isNonNull?: boolean
}

let table: ClassTable | null = null
/** Returns the class table, which is parsed on first use. */
export function classes(): ClassTable {
  table ??= new ClassTable(EXCEPTION_CLASSES + LANG_LIBRARY + UTIL_LIBRARY + CASSANDRA_LIBRARY)
  return table
}

export const constantValue = (type: JavaType, constant: Constant): Value => ({
  type,
  constant,
  code: constantCode(constant),
  isNonNull: true,
})

/**
 * Returns the value's code, wrapped in a check that throws a NullPointerException whose message begins with `what`. The
 * check is omitted if the value is known to be non-null.
 */
export function nullCheckedCode({ code, origin, isNonNull }: Value, what: string): string {
  if (isNonNull === true) return code
  return `J.some(${code}, ${JSON.stringify(what + (origin === undefined ? "" : ` because ${origin} is null`))})`
}

export function castPrimitive(code: string, from: PrimitiveName, to: PrimitiveName): string {
  if (from === to) return code
  const isSmall = from === "byte" || from === "short" || from === "char" || from === "int"
  switch (to) {
    case "double":
      return from === "long" ? `Number(${code})` : code
    case "float":
      return from === "long" ? `J.longToFloat(${code})` : from === "int" || from === "double" ? `fround(${code})` : code
    case "long":
      return isSmall ? `BigInt(${code})` : `J.toLong(${code})`
    case "int":
      return isSmall ? code : from === "long" ? `J.longToInt(${code})` : `J.toInt(${code})`
    default: {
      if (widens(from, to)) return code
      const whole = castPrimitive(code, from, "int")
      return to === "char" ? `(${whole} & 65535)` : to === "byte" ? `(${whole} << 24 >> 24)` : `(${whole} << 16 >> 16)`
    }
  }
}

/** Unboxes the value and converts it to a primitive type. REQUIRES: both types are numeric, or both are boolean. */
export function toPrimitive(value: Value, to: PrimitiveName): Value {
  const plain = unboxed(value)
  const from = primitiveOf(plain.type) as PrimitiveName
  const { constant } = plain
  const isExact = typeof constant !== "bigint" || to !== "float" || Number.isSafeInteger(Number(constant))
  if (constant !== undefined && isExact) return constantValue(primitive(to), convertConstant(constant, to))
  return { type: primitive(to), code: castPrimitive(plain.code, from, to), isNonNull: true }
}

export function unboxed(value: Value): Value {
  const { type } = value
  const name = primitiveOf(type)
  if (type.kind === "primitive" || name === null) return value
  const some = nullCheckedCode(value, `Cannot invoke "${boxName(name)}.${name}Value()"`)
  return { type: primitive(name), code: name === "boolean" ? some : `${some}.v`, isNonNull: true }
}

export function box(value: Value): Value {
  if (value.type.kind !== "primitive") return value
  const { name } = value.type
  return {
    type: boxed(value.type),
    code: name === "boolean" ? value.code : `J.box.${name}(${value.code})`,
    isNonNull: true,
  }
}

/**
 * Whether the value can be assigned to a variable of this type. `isStrict` disallows boxing and unboxing, as in the
 * first phase of overload resolution.
 */
export function isAssignable(value: Value, to: JavaType, isStrict = false): boolean {
  const { type: from, constant } = value
  if (from.kind === "void" || to.kind === "void") return false
  if (from.kind === "primitive" && to.kind === "primitive") return widens(from.name, to.name)
  if (from.kind === "primitive") {
    if (isStrict) return false
    const target = primitiveOf(to)
    return (
      classes().isSubtype(boxed(from), to) ||
      (target !== null && target !== "int" && constant !== undefined && from.name !== "long" && fits(constant, target))
    )
  }
  if (to.kind !== "primitive") return classes().isSubtype(from, to)
  const name = primitiveOf(from)
  return !isStrict && name !== null && widens(name, to.name)
}

/**
 * Converts a value as Java does for an assignment, a return value or an argument. A constant that fits is narrowed
 * implicitly, as in `byte b = 1`, unless `isArgument` is set. Throws JavaError on a type mismatch.
 */
export function convertForAssignment(value: Value, to: JavaType, at: JavaNode, isArgument = false): Value {
  const { type: from, constant } = value
  if (
    from.kind === "primitive" &&
    to.kind === "primitive" &&
    !isArgument &&
    constant !== undefined &&
    from.name !== "long" &&
    fits(constant, to.name)
  )
    return toPrimitive(value, to.name)
  if (!isAssignable(value, to))
    throw new JavaError(at, `Type mismatch: cannot convert from ${typeText(from)} to ${typeText(to)}`)
  if (to.kind === "primitive") return toPrimitive(value, to.name)
  if (from.kind !== "primitive") return from.kind === "null" ? { ...value, type: to } : value
  const target = primitiveOf(to)
  return box(target === null ? value : toPrimitive(value, target))
}

/** Translates an explicit cast. */
export function cast(value: Value, to: JavaType, at: JavaNode): Value {
  const reject = (): never => {
    throw new JavaError(at, `Cannot cast from ${typeText(value.type)} to ${typeText(to)}`)
  }
  const from = primitiveOf(value.type)
  if (to.kind === "primitive") {
    if (from !== null)
      return (from === "boolean") === (to.name === "boolean") &&
        (value.type.kind === "primitive" || widens(from, to.name))
        ? toPrimitive(value, to.name)
        : reject()
    return isReference(value.type) && classes().isCastable(value.type, classType(boxName(to.name)))
      ? unboxed(cast(value, classType(boxName(to.name)), at))
      : reject()
  }
  if (value.type.kind === "primitive")
    return classes().isSubtype(boxed(value.type), to) ? { ...box(value), type: to } : reject()
  if (classes().isSubtype(value.type, to)) return { ...value, type: to }
  if (to.kind !== "class") throw new JavaError(at, `A cast to ${typeText(to)} is not available in functions`)
  if (!classes().isCastable(value.type, to)) return reject()
  return {
    ...value,
    type: to,
    code: `J.cast(${value.code}, ${JSON.stringify(classes().subclassesOf(to.name))}, ${JSON.stringify(to.name)})`,
  }
}

/** Formats a method as a NullPointerException message names it, for example "java.util.Map.get(Object)". */
export const methodText = (owner: JavaType, name: string, parameters: readonly JavaType[]): string =>
  `"${erasedText(owner)}.${name}(${parameters.map(erasedText).join(", ")})"`
