// Resolves types as written in CQL into schema types, and provides utilities for those. UDTs are looked up, freezing is
// applied recursively, and types that Cassandra forbids are rejected with its error messages.
import { type CqlType, type NativeTypeName, isMultiCell } from "../../data/types/cql-type.ts"
import type { TypeDescriptor } from "../../data/schema/schema.ts"
import { NATIVE_TYPE_NAMES, nativeType, quoteIdentifier } from "../../data/types/type-name.ts"
import { InvalidRequestError, SyntaxError } from "../errors.ts"
import type { TypeNode } from "../language/ast-terms.ts"
import { CLASS_PREFIX } from "../protocol/type-option.ts"
import { customType } from "./custom-types.ts"
import { jsonType } from "./json-type.ts"

const NATIVE_TYPES: ReadonlySet<string> = new Set(NATIVE_TYPE_NAMES)

/** The UDTs that a type can refer to: those of one keyspace, by name. */
export interface TypeScope {
  readonly keyspace: string
  readonly types: ReadonlyMap<string, TypeDescriptor>
}

/** Throws InvalidRequestError. */
export function resolveType(node: TypeNode, scope: TypeScope): CqlType {
  return resolve(node, scope, false)
}

function resolve(node: TypeNode, scope: TypeScope, frozen: boolean): CqlType {
  switch (node.kind) {
    case "native":
      return resolveNative(node.name)
    case "frozen":
      if (node.type.kind === "native" || node.type.kind === "custom") {
        throw new SyntaxError(
          `frozen<> is only allowed on collections, tuples, and user-defined types (got ${typeNodeText(node.type)})`,
        )
      }
      return resolve(node.type, scope, true)
    case "list":
      return { kind: "list", element: resolveElement(node.element, node, scope, frozen), frozen }
    case "set": {
      const element = resolveElement(node.element, node, scope, frozen)
      if (isDuration(element))
        throw new InvalidRequestError(`Durations are not allowed inside sets: ${collectionText(node, frozen)}`)
      return { kind: "set", element, frozen }
    }
    case "map": {
      const key = resolveElement(node.key, node, scope, frozen)
      if (isDuration(key))
        throw new InvalidRequestError(`Durations are not allowed as map keys: ${collectionText(node, frozen)}`)
      return { kind: "map", key, value: resolveElement(node.value, node, scope, frozen), frozen }
    }
    case "tuple":
      checkPartCount(node.elements.length, "A tuple")
      return {
        kind: "tuple",
        elements: node.elements.map((element) =>
          notCounter(resolve(element, scope, true), "Counters are not allowed inside tuples"),
        ),
      }
    case "vector":
      return resolveVector(node, scope)
    case "user":
      return resolveUserType(node, scope, frozen)
    case "custom":
      return customType(
        node.className,
        (keyspace, name) => resolveUserType({ kind: "user", keyspace, name }, scope, frozen),
        freeze,
      )
  }
}

/**
 * Limits the number of fields. The native protocol encodes it in 16 bits, and an overflow would make the following
 * columns unreadable for clients.
 */
export function checkPartCount(count: number, what: string): void {
  if (count > 0xffff) throw new InvalidRequestError(`${what} cannot have more than 65535 fields (got ${count})`)
}

function resolveNative(written: string): CqlType {
  const name = written.toLowerCase() === "varchar" ? "text" : written.toLowerCase()
  // Only the parser of SQL's casts takes these for native types.
  if (name === "json" || name === "jsonb") return jsonType(name)
  if (!NATIVE_TYPES.has(name)) throw new InvalidRequestError(`Unknown type ${written}`)
  return nativeType(name as NativeTypeName)
}

/** Resolves a collection's element type, which must be neither a counter nor multi-cell. */
function resolveElement(node: TypeNode, collection: TypeNode, scope: TypeScope, frozen: boolean): CqlType {
  if (node.kind === "user" && !frozen)
    throw new InvalidRequestError(`Non-frozen UDTs are not allowed inside collections: ${typeNodeText(collection)}`)
  const type = notCounter(
    resolve(node, scope, frozen),
    `Counters are not allowed inside collections: ${collectionText(collection, frozen)}`,
  )
  if (isMultiCell(type)) {
    const what = type.kind === "udt" ? "UDTs" : "collections"
    throw new InvalidRequestError(`Non-frozen ${what} are not allowed inside collections: ${typeNodeText(collection)}`)
  }
  return type
}

/**
 * Resolves a vector type. The whole vector is one cell, whether or not its element type is frozen, and clients see the
 * element type as it was written.
 */
function resolveVector(node: Extract<TypeNode, { kind: "vector" }>, scope: TypeScope): CqlType {
  const element = resolve(node.element, scope, false)
  if (node.dimension <= 0)
    throw new InvalidRequestError(`vectors may only have positive dimensions; given ${node.dimension}`)
  return { kind: "vector", element, dimension: node.dimension }
}

function resolveUserType(node: Extract<TypeNode, { kind: "user" }>, scope: TypeScope, frozen: boolean): CqlType {
  if (node.keyspace !== null && node.keyspace !== scope.keyspace) {
    throw new InvalidRequestError(
      `Statement on keyspace ${scope.keyspace} cannot refer to a user type in keyspace ${node.keyspace}; user types can only be used in the keyspace they are defined in`,
    )
  }
  const type = scope.types.get(node.name)
  if (type === undefined) throw new InvalidRequestError(`Unknown type ${scope.keyspace}.${node.name}`)
  return userType(scope.keyspace, type, frozen)
}

/** Returns the column type for a UDT definition. */
export function userType(keyspace: string, type: TypeDescriptor, frozen: boolean): CqlType {
  const fields = frozen ? type.fields.map((field) => ({ ...field, type: freeze(field.type) })) : type.fields
  return { kind: "udt", keyspace, name: type.name, fields, frozen }
}

/** Returns the type with itself and all nested types frozen. */
export function freeze(type: CqlType): CqlType {
  if (type.kind === "udt" && type.frozen) return type
  switch (type.kind) {
    case "native":
    case "tuple":
    case "vector":
      return type
    case "list":
    case "set":
      return { ...type, element: freeze(type.element), frozen: true }
    case "map":
      return { ...type, key: freeze(type.key), value: freeze(type.value), frozen: true }
    case "udt":
      return {
        ...type,
        fields: type.fields.map((field) => ({ ...field, type: freeze(field.type) })),
        frozen: true,
      }
  }
}

function notCounter(type: CqlType, message: string): CqlType {
  if (isCounter(type)) throw new InvalidRequestError(message)
  return type
}

export function isCounter(type: CqlType): boolean {
  return type.kind === "native" && type.name === "counter"
}

function isDuration(type: CqlType): boolean {
  return type.kind === "native" && type.name === "duration"
}

/** Returns true if the type is or contains a duration. Such a type has no order. */
export function referencesDuration(type: CqlType): boolean {
  return innerTypes(type).some(isDuration)
}

/** Returns true if the type is or contains the given UDT. */
export function referencesUserType(type: CqlType, keyspace: string, name: string): boolean {
  return innerTypes(type).some((inner) => inner.kind === "udt" && inner.keyspace === keyspace && inner.name === name)
}

function innerTypes(type: CqlType): CqlType[] {
  return [type, ...directParts(type).flatMap(innerTypes)]
}

/** Returns the types that are nested directly in this type, one level deep. */
export function directParts(type: CqlType): readonly CqlType[] {
  switch (type.kind) {
    case "native":
      return []
    case "list":
    case "set":
    case "vector":
      return [type.element]
    case "map":
      return [type.key, type.value]
    case "tuple":
      return type.elements
    case "udt":
      return type.fields.map((field) => field.type)
  }
}

/** Returns the type with every occurrence of the UDT `changed` updated to its new definition. */
export function replaceUserType(type: CqlType, keyspace: string, changed: TypeDescriptor): CqlType {
  if (type.kind === "udt" && type.keyspace === keyspace && type.name === changed.name)
    return userType(keyspace, changed, type.frozen)
  return withInnerTypes(type, (inner) => replaceUserType(inner, keyspace, changed))
}

/** Replaces UDTs with tuples. A dropped column's type is recorded in this form, because it must outlive the UDT. */
export function expandUserTypes(type: CqlType): CqlType {
  if (type.kind === "udt") return { kind: "tuple", elements: type.fields.map((field) => expandUserTypes(field.type)) }
  return withInnerTypes(type, expandUserTypes)
}

/** Returns the type with `change` applied to each directly nested type. */
function withInnerTypes(type: CqlType, change: (inner: CqlType) => CqlType): CqlType {
  switch (type.kind) {
    case "native":
      return type
    case "list":
    case "set":
    case "vector":
      return { ...type, element: change(type.element) }
    case "map":
      return { ...type, key: change(type.key), value: change(type.value) }
    case "tuple":
      return { ...type, elements: type.elements.map(change) }
    case "udt":
      return { ...type, fields: type.fields.map((field) => ({ ...field, type: change(field.type) })) }
  }
}

/** Formats a collection type for error messages. A frozen collection shows `frozen<>` at every level. */
function collectionText(node: TypeNode, frozen: boolean): string {
  const inner = (part: TypeNode): string => collectionText(part, frozen)
  const text = (name: string, ...parts: TypeNode[]): string =>
    frozen ? `frozen<${name}<${parts.map(inner).join(", ")}>>` : `${name}<${parts.map(inner).join(", ")}>`
  switch (node.kind) {
    case "list":
    case "set":
      return text(node.kind, node.element)
    case "map":
      return text("map", node.key, node.value)
    case "frozen":
      return collectionText(node.type, true)
    default:
      return typeNodeText(node)
  }
}

/** Formats a type as it was written, for error messages. */
export function typeNodeText(node: TypeNode): string {
  switch (node.kind) {
    case "native":
      return node.name
    case "list":
    case "set":
      return `${node.kind}<${typeNodeText(node.element)}>`
    case "map":
      return `map<${typeNodeText(node.key)}, ${typeNodeText(node.value)}>`
    case "tuple":
      return `tuple<${node.elements.map(typeNodeText).join(", ")}>`
    case "vector":
      return `vector<${typeNodeText(node.element)}, ${node.dimension}>`
    case "frozen":
      return `frozen<${typeNodeText(node.type)}>`
    case "user":
      return (node.keyspace === null ? "" : quoteIdentifier(node.keyspace) + ".") + quoteIdentifier(node.name)
    case "custom":
      // Qualify short class names with their package, as Cassandra does.
      return `'${node.className.replaceAll(/(?<![\w.])(?=[A-Z]\w*Type\b)/g, CLASS_PREFIX)}'`
  }
}

export function isFloatVector(type: CqlType): boolean {
  return type.kind === "vector" && type.element.kind === "native" && type.element.name === "float"
}
