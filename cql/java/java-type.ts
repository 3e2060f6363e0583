// A model of Java's types and their conversions, as far as UDF bodies need them.
//
// Class names are fully qualified. A wildcard appears only as a type argument: `? extends T`, or `?` for
// `? extends Object`.
import { assert } from "../../runtime/pure.ts"

export type PrimitiveName = "boolean" | "byte" | "short" | "char" | "int" | "long" | "float" | "double"

export type JavaType =
  | { readonly kind: "primitive"; readonly name: PrimitiveName }
  | ClassType
  | { readonly kind: "array"; readonly element: JavaType }
  | { readonly kind: "variable"; readonly name: string }
  | { readonly kind: "wildcard"; readonly bound: JavaType }
  | { readonly kind: "null" }
  | { readonly kind: "void" }

export interface ClassType {
  readonly kind: "class"
  readonly name: string
  /** The type arguments. Empty for a non-generic class or a raw type. */
  readonly args: readonly JavaType[]
}

export const PRIMITIVES: readonly PrimitiveName[] = [
  "boolean",
  "byte",
  "short",
  "char",
  "int",
  "long",
  "float",
  "double",
]
const PRIMITIVE_TYPES = new Map<string, JavaType>(PRIMITIVES.map((name) => [name, { kind: "primitive", name }]))

export const primitive = (name: PrimitiveName): JavaType => {
  const type = PRIMITIVE_TYPES.get(name)
  assert(type !== undefined, `${name} is a primitive type`)
  return type
}
export const classType = (name: string, args: readonly JavaType[] = []): ClassType => ({ kind: "class", name, args })

export const INT = primitive("int")
export const CHAR = primitive("char")
export const BOOLEAN = primitive("boolean")
export const OBJECT = classType("java.lang.Object")
export const STRING = classType("java.lang.String")
export const NULL: JavaType = { kind: "null" }
export const VOID: JavaType = { kind: "void" }

const BOXES: Readonly<Record<PrimitiveName, string>> = {
  boolean: "java.lang.Boolean",
  byte: "java.lang.Byte",
  short: "java.lang.Short",
  char: "java.lang.Character",
  int: "java.lang.Integer",
  long: "java.lang.Long",
  float: "java.lang.Float",
  double: "java.lang.Double",
}
const UNBOXED = new Map<string, PrimitiveName>(PRIMITIVES.map((name) => [BOXES[name], name]))

export const boxName = (name: PrimitiveName): string => BOXES[name]
export const boxed = (type: JavaType): JavaType => (type.kind === "primitive" ? classType(BOXES[type.name]) : type)

/** Returns the primitive type of a primitive or a boxed primitive, and null for any other type. */
export function primitiveOf(type: JavaType): PrimitiveName | null {
  if (type.kind === "primitive") return type.name
  return type.kind === "class" ? (UNBOXED.get(type.name) ?? null) : null
}

export const isReference = (type: JavaType): boolean => type.kind !== "primitive" && type.kind !== "void"
export const isString = (type: JavaType): boolean => type.kind === "class" && type.name === STRING.name

/** The widening primitive conversions: the types that each primitive type converts to without a cast. */
const WIDER: Readonly<Record<PrimitiveName, readonly PrimitiveName[]>> = {
  boolean: [],
  byte: ["short", "int", "long", "float", "double"],
  short: ["int", "long", "float", "double"],
  char: ["int", "long", "float", "double"],
  int: ["long", "float", "double"],
  long: ["float", "double"],
  float: ["double"],
  double: [],
}
export const widens = (from: PrimitiveName, to: PrimitiveName): boolean => from === to || WIDER[from].includes(to)

/**
 * Binary numeric promotion: the type in which an operator combines two numbers. For unary promotion, pass the same type
 * twice.
 */
export function promoted(left: PrimitiveName, right: PrimitiveName): PrimitiveName {
  for (const name of ["double", "float", "long"] as const) if (left === name || right === name) return name
  return "int"
}

export function sameType(a: JavaType, b: JavaType): boolean {
  if (a.kind !== b.kind) return false
  if (a.kind === "class" && b.kind === "class")
    return (
      a.name === b.name &&
      a.args.length === b.args.length &&
      a.args.every((arg, index) => sameType(arg, b.args[index] as JavaType))
    )
  if (a.kind === "array" && b.kind === "array") return sameType(a.element, b.element)
  if (a.kind === "wildcard" && b.kind === "wildcard") return sameType(a.bound, b.bound)
  return !("name" in a && "name" in b) || a.name === b.name
}

/**
 * Formats a type for a compiler error message. Classes are printed without their package, as the Java compiler does.
 */
export function typeText(type: JavaType): string {
  switch (type.kind) {
    case "primitive":
    case "variable":
      return type.name
    case "array":
      return `${typeText(type.element)}[]`
    case "wildcard":
      return sameType(type.bound, OBJECT) ? "?" : `? extends ${typeText(type.bound)}`
    case "class":
      return simpleName(type.name) + (type.args.length === 0 ? "" : `<${type.args.map(typeText).join(",")}>`)
    default:
      return type.kind
  }
}

export const simpleName = (name: string): string => name.replace(/^(?:[a-z]\w*\.)+/, "")

/**
 * Formats a type as the JVM does in exception messages: without type arguments, and fully qualified except for Object
 * and String.
 */
export function erasedText(type: JavaType): string {
  if (type.kind === "array") return `${erasedText(type.element)}[]`
  if (type.kind === "class")
    return type.name === OBJECT.name || type.name === STRING.name
      ? simpleName(type.name)
      : type.name.replace("Map.Entry", "Map$Entry")
  return type.kind === "primitive" ? type.name : "Object"
}

export function substitute(type: JavaType, bindings: ReadonlyMap<string, JavaType>): JavaType {
  switch (type.kind) {
    case "variable":
      return bindings.get(type.name) ?? type
    case "array":
      return { kind: "array", element: substitute(type.element, bindings) }
    case "wildcard":
      return { kind: "wildcard", bound: upperBound(substitute(type.bound, bindings)) }
    case "class":
      return type.args.length === 0
        ? type
        : classType(
            type.name,
            type.args.map((arg) => substitute(arg, bindings)),
          )
    default:
      return type
  }
}

/**
 * Returns the upper bound of a wildcard, which is the type that its values are read as. Other types are returned
 * unchanged.
 */
export const upperBound = (type: JavaType): JavaType => (type.kind === "wildcard" ? type.bound : type)
