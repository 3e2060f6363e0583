// Descriptors and the native protocol spell out a user type wherever it is used. Ten short statements, each a type of six fields of the
// one before, would make a schema of gigabytes, which every node keeps and reads again at its start.
import type { CqlType } from "../../data/cql-type.ts"
import type { KeyspaceDescriptor, SchemaDescriptor } from "../../data/schema.ts"
import { InvalidRequestError } from "../errors.ts"
import { directParts } from "../values/types.ts"

const MAX_NEW_PARTS = 70_000
/** Types are walked recursively. The parser limits one type to this depth, but user types can nest without end. */
const MAX_TYPE_DEPTH = 200

/** Throws InvalidRequestError when one change adds too many types, inner ones included, or nests too deep. */
export function checkGrowth(before: SchemaDescriptor, next: SchemaDescriptor): void {
  const counted = new Map<CqlType, number>()
  const count = (types: readonly CqlType[]): number =>
    types.reduce((sum, type) => {
      const parts = counted.get(type) ?? 1 + count(directParts(type))
      counted.set(type, parts)
      return sum + parts
    }, 0)
  const [newTypes, oldTypes] = [typesOnlyIn(next, before), typesOnlyIn(before, next)]
  const depth = depthOf(newTypes)
  if (depth > MAX_TYPE_DEPTH && depth > depthOf(oldTypes)) {
    throw new InvalidRequestError(`Types cannot be nested more than ${MAX_TYPE_DEPTH} levels deep, user types included`)
  }
  const added = count(newTypes) - count(oldTypes)
  if (added > MAX_NEW_PARTS)
    throw new InvalidRequestError(
      `With user types spelled out the statement adds ${added} fields and elements to the schema; at most ${MAX_NEW_PARTS} are allowed`,
    )
}

function depthOf(types: readonly CqlType[]): number {
  let depth = 0
  for (let level = types; level.length > 0; depth++) level = [...new Set(level.flatMap((type) => directParts(type)))]
  return depth
}

/** Of the keyspaces and tables that the other has not as the same objects. */
function typesOnlyIn(one: SchemaDescriptor, other: SchemaDescriptor): CqlType[] {
  const shared = new Set(other.keyspaces.flatMap(({ tables }) => tables))
  const changed = one.keyspaces.filter((keyspace) => !other.keyspaces.includes(keyspace))
  return changed.flatMap((keyspace) =>
    typesOf({ ...keyspace, tables: keyspace.tables.filter((table) => !shared.has(table)) }),
  )
}

function typesOf({ types, tables, functions = [], aggregates = [] }: KeyspaceDescriptor): CqlType[] {
  return [
    ...[...types.flatMap(({ fields }) => fields), ...tables.flatMap(({ columns }) => columns)].map(({ type }) => type),
    ...[...functions, ...aggregates].flatMap(({ argumentTypes, returnType }) => [...argumentTypes, returnType]),
  ]
}
