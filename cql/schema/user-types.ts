// CREATE, ALTER and DROP TYPE. Descriptors embed the full definition of a user type wherever it is used, so altering a
// type rewrites every table, type and function that uses it.
import { shownFullName, shownName } from "../../data/schema/logical-schema.ts"
import { isKeyByBytes } from "../../data/schema/key-forms.ts"
import type { CqlType } from "../../data/types/cql-type.ts"
import type {
  ColumnDescriptor,
  KeyspaceDescriptor,
  SchemaDescriptor,
  TableDescriptor,
  TypeDescriptor,
} from "../../data/schema/schema.ts"
import { RESERVED_TYPE_NAMES } from "../language/reserved-words.ts"
import { InvalidRequestError } from "../errors.ts"
import type { TypeNode } from "../language/ast-terms.ts"
import type { AlterTypeStatement, CreateTypeStatement, DropTypeStatement, TypeField } from "../language/ast-schema.ts"
import type { SchemaPlan } from "../plan.ts"
import { checkNameSize } from "../catalog/columns.ts"
import {
  changed,
  checkModifiable,
  findKeyspace,
  keyspaceOf,
  typeScope,
  unchanged,
  withKeyspace,
  withType,
} from "../catalog/edit.ts"
import { unwrappedName } from "../../data/schema/logical-columns.ts"
import { isInKey } from "../views/plan/cassandra-views.ts"
import { referencesDuration, referencesUserType, replaceUserType, resolveType, typeNodeText } from "../values/types.ts"
import { checkTypeChange } from "../views/stored/dependencies.ts"

type Transform = SchemaPlan["transform"]
type Field = TypeDescriptor["fields"][number]

const MAX_FIELDS = 32_768

export function createType(statement: CreateTypeStatement, sessionKeyspace: string | null): Transform {
  const keyspaceName = keyspaceOf(statement.type, sessionKeyspace)
  const name = statement.type.name
  if (RESERVED_TYPE_NAMES.has(name)) throw new InvalidRequestError(`Invalid (reserved) user type name ${name}`)
  checkNameSize("Type", name)
  return (schema, descriptor) => {
    checkModifiable(schema, descriptor, keyspaceName, `CREATE <all tables in ${keyspaceName}>`)
    const keyspace = findKeyspace(descriptor, keyspaceName)
    if (keyspace === null) throw new InvalidRequestError(`Keyspace '${keyspaceName}' doesn't exist`)
    if (keyspace.types.some((type) => type.name === name)) {
      if (statement.ifNotExists) return unchanged(descriptor)
      throw new InvalidRequestError(`A user type with name '${name}' already exists`)
    }
    const seen = new Set<string>()
    for (const field of statement.fields) {
      if (seen.has(field.name)) throw new InvalidRequestError(`Duplicate field name '${field.name}' in type '${name}'`)
      seen.add(field.name)
    }
    const fields = statement.fields.map((field) => resolveField(field, keyspace))
    return changed(
      withKeyspace(descriptor, withType(keyspace, { name, fields })),
      "CREATED",
      "TYPE",
      keyspaceName,
      name,
    )
  }
}

function resolveField(field: TypeField, keyspace: KeyspaceDescriptor): Field {
  checkNameSize("Field", field.name)
  if (isCounterNode(field.type)) throw new InvalidRequestError("A user type cannot contain counters")
  if (field.type.kind === "user") throw new InvalidRequestError("A user type cannot contain non-frozen UDTs")
  return { name: field.name, type: resolveType(field.type, typeScope(keyspace)) }
}

function isCounterNode(node: TypeNode): boolean {
  return node.kind === "native" && node.name === "counter"
}

export function alterType(statement: AlterTypeStatement, sessionKeyspace: string | null): Transform {
  const keyspaceName = keyspaceOf(statement.type, sessionKeyspace)
  const name = statement.type.name
  return (schema, descriptor) => {
    checkModifiable(schema, descriptor, keyspaceName, `ALTER <all tables in ${keyspaceName}>`)
    const found = existingType(descriptor, keyspaceName, name)
    if (found === null) {
      if (statement.ifExists) return unchanged(descriptor)
      throw new InvalidRequestError(`Type ${keyspaceName}.${name} doesn't exist`)
    }
    const fields = alteredFields(statement.alteration, found.type, found.keyspace)
    if (fields === found.type.fields) return unchanged(descriptor)
    checkTypeChange(found.keyspace, found.type, fields)
    const next = withChangedType(found.keyspace, { name, fields })
    return changed(withKeyspace(descriptor, next), "UPDATED", "TYPE", keyspaceName, name)
  }
}

function alteredFields(
  alteration: AlterTypeStatement["alteration"],
  type: TypeDescriptor,
  keyspace: KeyspaceDescriptor,
): readonly Field[] {
  switch (alteration.kind) {
    case "add":
      return fieldsWith(alteration.field, alteration.ifNotExists, type, keyspace)
    case "rename":
      return renamedFields(alteration.fields, alteration.ifExists, type, keyspace.name)
    case "alterField":
      throw new InvalidRequestError("Altering field types is no longer supported")
  }
}

function fieldsWith(
  field: TypeField,
  ifNotExists: boolean,
  type: TypeDescriptor,
  keyspace: KeyspaceDescriptor,
): readonly Field[] {
  if (type.fields.some(({ name }) => name === field.name)) {
    if (ifNotExists) return type.fields
    throw new InvalidRequestError(
      `Cannot add field ${field.name} to type ${keyspace.name}.${type.name}: a field with name ${field.name} already exists`,
    )
  }
  const added = resolveField(field, keyspace)
  if (referencesUserType(added.type, keyspace.name, type.name)) {
    throw new InvalidRequestError(
      `Cannot add new field ${field.name} of type ${typeNodeText(qualified(field.type, keyspace.name))} to user type ${keyspace.name}.${type.name} as it would create a circular reference`,
    )
  }
  if (type.fields.length >= MAX_FIELDS) {
    throw new InvalidRequestError(
      `Cannot add new field ${field.name} to type ${type.name}: maximum number of fields reached`,
    )
  }
  const inKeys = tablesPartitionedBy(keyspace, type.name)
  if (inKeys.length > 0) {
    throw new InvalidRequestError(
      `Cannot add new field ${field.name} of type ${typeNodeText(qualified(field.type, keyspace.name))} to user type ${keyspace.name}.${type.name} as the type is being used in partition key by the following tables: ${inKeys.join(", ")}`,
    )
  }
  const inKey = keyspace.tables
    .flatMap(({ columns }) => columns)
    .find((column) => isInKey(column) && referencesUserType(column.type, keyspace.name, type.name))
  if (inKey === undefined) return [...type.fields, added]
  if (referencesDuration(added.type))
    throw new InvalidRequestError(
      `duration type is not supported for PRIMARY KEY column '${unwrappedName(inKey.name)}'`,
    )
  return [...type.fields, { ...added, isAddedInKey: true }]
}

/** Qualifies each user type in a parsed type with its keyspace, for error messages. */
function qualified(node: TypeNode, keyspace: string): TypeNode {
  switch (node.kind) {
    case "user":
      return { ...node, keyspace }
    case "frozen":
      return { ...node, type: qualified(node.type, keyspace) }
    case "list":
    case "set":
    case "vector":
      return { ...node, element: qualified(node.element, keyspace) }
    case "map":
      return { ...node, key: qualified(node.key, keyspace), value: qualified(node.value, keyspace) }
    case "tuple":
      return { ...node, elements: node.elements.map((element) => inTuple(qualified(element, keyspace))) }
    default:
      return node
  }
}

/** Wraps a user type in `frozen<>`, because the elements of a tuple are implicitly frozen. */
function inTuple(node: TypeNode): TypeNode {
  return node.kind === "user" ? { kind: "frozen", type: node } : node
}

/**
 * A literal gains a null field, which changes its bytes, and therefore its partition. That does not hold for a view that is
 * partitioned by the key form of the value, which omits trailing nulls. Clustering columns are compared by value.
 */
function tablesPartitionedBy(keyspace: KeyspaceDescriptor, type: string): string[] {
  const uses = ({ columns, view }: TableDescriptor): boolean =>
    columns.some(
      (column) =>
        isKeyByBytes(column) &&
        view?.equalForms?.joined.includes(column.id) !== true &&
        referencesUserType(column.type, keyspace.name, type),
    )
  return [...new Set(keyspace.tables.filter(uses).map(shownFullName))]
}

function renamedFields(
  renames: readonly { readonly from: string; readonly to: string }[],
  ifExists: boolean,
  type: TypeDescriptor,
  keyspace: string,
): readonly Field[] {
  const fields = [...type.fields]
  // Two fields may temporarily share a name between renames. A rename then applies to the first of them.
  const indexes = new Map(fields.map(({ name }, index) => [name, [index]]))
  for (const { from, to } of renames) {
    checkNameSize("Field", to)
    const index = indexes.get(from)?.shift()
    if (index === undefined) {
      if (ifExists) continue
      // The typo is in Cassandra's message too.
      throw new InvalidRequestError(`Unkown field ${from} in user type ${keyspace}.${type.name}`)
    }
    fields[index] = { ...(fields[index] as Field), name: to }
    indexes.set(
      to,
      [...(indexes.get(to) ?? []), index].sort((a, b) => a - b),
    )
  }
  const names = new Set<string>()
  for (const { name } of fields) {
    if (names.has(name)) throw new InvalidRequestError(`Duplicate field name ${name} in type ${keyspace}`)
    names.add(name)
  }
  return fields
}

/**
 * Returns the keyspace with the new definition of the type substituted in all types, tables, functions and aggregates.
 */
export function withChangedType(keyspace: KeyspaceDescriptor, changedType: TypeDescriptor): KeyspaceDescriptor {
  const types = keyspace.types.map((type) =>
    type.name === changedType.name ? changedType : withFields(type, keyspace.name, changedType),
  )
  // The changed type may be nested inside other types, so the replacement recurses, from the innermost type outwards.
  const replace = (type: CqlType): CqlType => replaceUserType(type, keyspace.name, changedType)
  const tables = keyspace.tables.map((table) => {
    const typesOf = ({ type, mask }: ColumnDescriptor): readonly CqlType[] => [type, ...(mask?.argumentTypes ?? [])]
    const { view } = table
    const all = [...table.columns, ...((view?.join ?? view?.union)?.columns ?? []), ...(view?.unnest?.columns ?? [])]
    if (
      !all.some((column) => typesOf(column).some((type) => referencesUserType(type, keyspace.name, changedType.name)))
    )
      return table
    const replaced = (column: ColumnDescriptor): ColumnDescriptor => {
      const { type, mask } = column
      return {
        ...column,
        type: replace(type),
        ...(mask === undefined ? {} : { mask: { ...mask, argumentTypes: mask.argumentTypes.map(replace) } }),
      }
    }
    const join = view?.join === undefined ? {} : { join: { ...view.join, columns: view.join.columns.map(replaced) } }
    const union =
      view?.union === undefined ? {} : { union: { ...view.union, columns: view.union.columns.map(replaced) } }
    const unnest =
      view?.unnest === undefined ? {} : { unnest: { ...view.unnest, columns: view.unnest.columns.map(replaced) } }
    const groups =
      view?.groups === undefined ? {} : { groups: { ...view.groups, columns: view.groups.columns.map(replaced) } }
    return {
      ...table,
      columns: table.columns.map(replaced),
      view: view === null ? null : { ...view, ...join, ...groups, ...unnest, ...union },
    }
  })
  const functions = keyspace.functions?.map((each) => ({
    ...each,
    argumentTypes: each.argumentTypes.map(replace),
    returnType: replace(each.returnType),
  }))
  const aggregates = keyspace.aggregates?.map((each) => ({
    ...each,
    argumentTypes: each.argumentTypes.map(replace),
    returnType: replace(each.returnType),
    stateType: replace(each.stateType),
  }))
  return {
    ...keyspace,
    types,
    tables,
    ...(functions === undefined ? {} : { functions }),
    ...(aggregates === undefined ? {} : { aggregates }),
  }
}

function withFields(type: TypeDescriptor, keyspace: string, changedType: TypeDescriptor): TypeDescriptor {
  return {
    ...type,
    fields: type.fields.map((field) => ({ ...field, type: replaceUserType(field.type, keyspace, changedType) })),
  }
}

export function dropType(statement: DropTypeStatement, sessionKeyspace: string | null): Transform {
  const keyspaceName = keyspaceOf(statement.type, sessionKeyspace)
  const name = statement.type.name
  return (schema, descriptor) => {
    checkModifiable(schema, descriptor, keyspaceName, `DROP <all tables in ${keyspaceName}>`)
    const found = existingType(descriptor, keyspaceName, name)
    if (found === null) {
      if (statement.ifExists) return unchanged(descriptor)
      throw new InvalidRequestError(`Type '${keyspaceName}.${name}' doesn't exist`)
    }
    const { keyspace } = found
    const types = keyspace.types.filter(
      (type) => type.name !== name && type.fields.some((field) => referencesUserType(field.type, keyspaceName, name)),
    )
    refuseUsed(keyspaceName, name, "functions", functionsWith(keyspace, name))
    refuseUsed(keyspaceName, name, "user types", types)
    const tables = keyspace.tables.filter((table) =>
      table.columns.some((column) => referencesUserType(column.type, keyspaceName, name)),
    )
    refuseUsed(
      keyspaceName,
      name,
      "tables",
      [...new Set(tables.map(shownName))].map((each) => ({ name: each })),
    )
    const next = { ...keyspace, types: keyspace.types.filter((type) => type.name !== name) }
    return changed(withKeyspace(descriptor, next), "DROPPED", "TYPE", keyspaceName, name)
  }
}

function functionsWith(keyspace: KeyspaceDescriptor, type: string): { readonly name: string }[] {
  const uses = (types: readonly CqlType[]): boolean =>
    types.some((each) => referencesUserType(each, keyspace.name, type))
  return [
    ...(keyspace.functions ?? []).filter(({ argumentTypes, returnType }) => uses([...argumentTypes, returnType])),
    ...(keyspace.aggregates ?? []).filter(({ argumentTypes, returnType, stateType }) =>
      uses([...argumentTypes, returnType, stateType]),
    ),
  ].map(({ name }) => ({ name: `${keyspace.name}.${name}` }))
}

function refuseUsed(keyspace: string, type: string, what: string, users: readonly { readonly name: string }[]): void {
  if (users.length === 0) return
  throw new InvalidRequestError(
    `Cannot drop user type '${keyspace}.${type}' as it is still used by ${what} ${users.map((user) => user.name).join(", ")}`,
  )
}

function existingType(
  descriptor: SchemaDescriptor,
  keyspaceName: string,
  name: string,
): { readonly keyspace: KeyspaceDescriptor; readonly type: TypeDescriptor } | null {
  const keyspace = findKeyspace(descriptor, keyspaceName)
  const type = keyspace?.types.find((each) => each.name === name)
  return keyspace === null || type === undefined ? null : { keyspace, type }
}
