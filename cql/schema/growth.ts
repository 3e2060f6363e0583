// Descriptors and the native protocol spell out a user type wherever it is used. Ten short statements, each a type of six fields of the
// one before, would make a schema of gigabytes, which every node keeps and reads again at its start.
import type { CqlType } from "../../data/cql-type.ts"
import type { KeyspaceDescriptor, SchemaDescriptor } from "../../data/schema.ts"
import { InvalidRequestError } from "../errors.ts"
import { directParts } from "./types.ts"

const MAX_NEW_PARTS = 70_000

/** Throws InvalidRequestError when one change adds too many types, those inside of others counted. */
export function checkGrowth(before: SchemaDescriptor, next: SchemaDescriptor): void {
  const counted = new Map<CqlType, number>()
  const count = (types: readonly CqlType[]): number => types.reduce((sum, type) => {
    const parts = counted.get(type) ?? 1 + count(directParts(type))
    counted.set(type, parts)
    return sum + parts
  }, 0)
  const added = count(typesOnlyIn(next, before)) - count(typesOnlyIn(before, next))
  if (added > MAX_NEW_PARTS) throw new InvalidRequestError(`With user types spelled out the statement adds ${added} fields and elements to the schema; at most ${MAX_NEW_PARTS} are allowed`)
}

/** Of the keyspaces and tables that the other has not as the same objects. */
function typesOnlyIn(one: SchemaDescriptor, other: SchemaDescriptor): CqlType[] {
  const shared = new Set(other.keyspaces.flatMap(({ tables }) => tables))
  const changed = one.keyspaces.filter((keyspace) => !other.keyspaces.includes(keyspace))
  return changed.flatMap((keyspace) => typesOf({ ...keyspace, tables: keyspace.tables.filter((table) => !shared.has(table)) }))
}

function typesOf({ types, tables, functions = [], aggregates = [] }: KeyspaceDescriptor): CqlType[] {
  return [
    ...[...types.flatMap(({ fields }) => fields), ...tables.flatMap(({ columns }) => columns)].map(({ type }) => type),
    ...[...functions, ...aggregates].flatMap(({ argumentTypes, returnType }) => [...argumentTypes, returnType]),
  ]
}
