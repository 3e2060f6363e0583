// Compiles one relation of a WHERE clause into a restriction: its columns, and a function from the bound values to the
// serialized values that they are compared with. A single-column restriction uses one-element tuples.
import type { Buffer } from "../../runtime/pure.ts"
import { type CqlType, isMultiCell } from "../../data/cql-type.ts"
import type { SasiIndex } from "../../data/sasi-index.ts"
import type { ColumnSchema, IndexSchema, TableSchema } from "../../data/schema.ts"
import { unpackCollection } from "../../data/types/collections.ts"
import { unpackTuple } from "../../data/types/tuples.ts"
import { nativeType, typeName } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { InValues, Relation } from "../language/ast-relations.ts"
import type { Term } from "../language/ast-terms.ts"
import type { BoundValues } from "../request.ts"
import { referencesDuration } from "../values/types.ts"
import { compileTerm } from "../terms/compile-term.ts"
import { undefinedColumn } from "../terms/find-table.ts"
import { operatorText, relationText } from "../terms/relation-text.ts"
import { termText } from "../terms/term-text.ts"
import { type CompiledTerm, type TermContext, UNSET, columnReceiver } from "../terms/term.ts"

/** One value for each column of a restriction. */
export type Tuple = readonly Buffer[]

/**
 * Computes a tuple from the bound values. Its elements may point into the request's buffer. Throws InvalidRequestError
 * for null and unset values; `isFilter` selects the wording that Cassandra uses for filters.
 */
export type TupleSource = (values: BoundValues, isFilter?: boolean) => Tuple

export type TuplesSource = (values: BoundValues, isFilter?: boolean) => readonly Tuple[]

export interface Limit {
  readonly inclusive: boolean
  readonly tuple: TupleSource
  /** Tests whether the bound's value is null, which `tuple` rejects. Set only for single-column bounds. */
  readonly isNull: ((values: BoundValues) => boolean) | null
}

/** A restriction from which partition keys or clustering slices can be built. */
export type KeyRestriction =
  /** `term` is set when there is one column and its value is one term. */
  | {
      readonly kind: "eq"
      readonly columns: readonly ColumnSchema[]
      readonly tuple: TupleSource
      readonly term: CompiledTerm | null
    }
  | {
      readonly kind: "in"
      readonly columns: readonly ColumnSchema[]
      readonly tuples: (values: BoundValues, isFilter?: boolean) => readonly Tuple[]
    }
  | {
      readonly kind: "slice"
      readonly columns: readonly ColumnSchema[]
      readonly lower: Limit | null
      readonly upper: Limit | null
      /** The values of `!=` and NOT IN, which leave gaps. Each tuple is for a prefix of `columns`. */
      readonly excluded?: TuplesSource | undefined
    }

export type SasiIndexSchema = IndexSchema & { readonly sasi: SasiIndex }

/** A LIKE restriction, which is looked up in an index or used as a row filter. */
export interface LikeRestriction {
  readonly kind: "like"
  /** Exactly one column. */
  readonly columns: readonly ColumnSchema[]
  readonly pattern: CompiledTerm
  /** The column's SASI indexes that support LIKE. */
  readonly indexes: readonly SasiIndexSchema[]
  /** How a pattern is matched if no index serves it. Null if the dialect requires an index. */
  readonly filter: { readonly isAllowed: boolean; readonly hasWildcards: boolean; readonly escape: string } | null
}

export type Restriction = KeyRestriction | LikeRestriction

/** A CONTAINS, CONTAINS KEY or `m[k] = v` condition. These never select keys or slices. */
export interface CollectionCondition {
  readonly kind: "contains" | "containsKey" | "element"
  readonly column: ColumnSchema
  /** The map key for kind "element", otherwise null. */
  readonly key: CompiledTerm | null
  readonly value: CompiledTerm
  /** True for NOT CONTAINS [KEY], and for `m[k] != v`, which matches only if the map has the key. */
  readonly isNegated?: boolean
}

/** A restriction on token(k). The terms are 64-bit integers of 8 bytes each. */
export interface TokenRestriction {
  readonly eq: CompiledTerm | null
  readonly lower: { readonly inclusive: boolean; readonly term: CompiledTerm } | null
  readonly upper: { readonly inclusive: boolean; readonly term: CompiledTerm } | null
}

const noun = (columns: readonly ColumnSchema[]): string => columns.map((column) => column.name).join(", ")

/** Returns the term's bytes. Throws InvalidRequestError if it is null or unset. */
export function requiredValue(term: CompiledTerm, columnName: string, values: BoundValues, isFilter = false): Buffer {
  const value = term.value(values)
  if (value === null)
    throw new InvalidRequestError(
      isFilter
        ? `Unsupported null value for column ${columnName}`
        : `Invalid null value in condition for column ${columnName}`,
    )
  if (value === UNSET)
    throw new InvalidRequestError(`${isFilter ? "Unsupported" : "Invalid"} unset value for column ${columnName}`)
  return value
}

/**
 * Returns the named column. Throws Cassandra's "Undefined column name" error if it does not exist or is hidden (a
 * view's bookkeeping column).
 */
export function columnNamed(table: TableSchema, name: string): ColumnSchema {
  const column = table.columnByName.get(name)
  if (column === undefined || column.hidden !== null) throw undefinedColumn(name, table)
  return column
}

function unsupported(relation: Parameters<typeof relationText>[0]): InvalidRequestError {
  return new InvalidRequestError(`Unsupported "${relation.operator}" relation: ${relationText(relation)}`)
}

export function compileComparison(
  table: TableSchema,
  relation: Extract<Relation, { kind: "comparison" }>,
  context: TermContext,
): KeyRestriction {
  if (relation.operator === "!=") throw unsupported(relation)
  const column = columnNamed(table, relation.column)
  checkRestrictable(column, relation.operator)
  const term = compileTerm(relation.value, columnReceiver(table, column), context)
  const tuple: TupleSource = (values, isFilter) => [requiredValue(term, column.name, values, isFilter)]
  if (relation.operator === "=") return { kind: "eq", columns: [column], tuple, term }
  refuseDurations(column.type)
  return slice([column], relation.operator, tuple, (values) =>
    term.marker >= 0 ? values.lengths[term.marker] === -1 : term.value(values) === null,
  )
}

/**
 * Rejects range restrictions on durations and on types that contain one, because they have no order. Vectors are
 * exempt, because they are ordered by their bytes.
 */
export function refuseDurations(type: CqlType): void {
  if (type.kind === "vector" || !referencesDuration(type)) return
  if (type.kind === "native") throw new InvalidRequestError("Slice restrictions are not supported on duration columns")
  const what = type.kind === "tuple" ? "tuples" : type.kind === "udt" ? "UDTs" : "collections"
  throw new InvalidRequestError(`Slice restrictions are not supported on ${what} containing durations`)
}

export function compileIn(
  table: TableSchema,
  relation: Extract<Relation, { kind: "in" }>,
  context: TermContext,
): KeyRestriction {
  const column = columnNamed(table, relation.column)
  checkRestrictable(column, "IN")
  const receiver = columnReceiver(table, column)
  const columns = [column]
  if (relation.values.kind === "values") {
    const terms = relation.values.values.map((term) => compileTerm(term, receiver, context))
    const [only] = terms
    if (only !== undefined && terms.length === 1)
      return {
        kind: "eq",
        columns,
        term: only,
        tuple: (values, isFilter) => [requiredValue(only, column.name, values, isFilter)],
      }
    // In a filter, a null in the IN list matches nothing instead of causing an error.
    const wanted = (values: BoundValues, isFilter = false): CompiledTerm[] =>
      terms.filter((term) => !isFilter || term.value(values) !== null)
    return {
      kind: "in",
      columns,
      tuples: (values, isFilter) =>
        wanted(values, isFilter).map((term) => [requiredValue(term, column.name, values, isFilter)]),
    }
  }
  const elements = compileInMarker(relation.values.marker, table, column.name, column.type, context)
  return { kind: "in", columns, tuples: (values) => elements(values).map((element) => [element]) }
}

/** Compiles `IN ?`, where one bind marker holds the whole list. */
function compileInMarker(
  marker: Term,
  table: TableSchema,
  column: string,
  element: CqlType,
  context: TermContext,
  ofTuples = false,
): (values: BoundValues) => readonly Buffer[] {
  const name = `in(${column})`
  const type: CqlType = { kind: "list", element, frozen: false }
  const term = compileTerm(marker, { keyspace: table.keyspace, table: table.name, name, type }, context)
  return (values) => {
    const list = term.value(values)
    if (list === null)
      throw new InvalidRequestError(`Invalid null value for ${ofTuples ? "IN restriction" : `column ${column}`}`)
    if (list === UNSET) throw new InvalidRequestError(`Invalid unset value for ${ofTuples ? name : `column ${column}`}`)
    return unpackCollection(list)
  }
}

export function compileTupleComparison(
  table: TableSchema,
  relation: Extract<Relation, { kind: "tupleComparison" }>,
  context: TermContext,
): KeyRestriction {
  if (relation.operator === "!=") throw unsupported(relation)
  const columns = clusteringColumns(table, relation.columns, () => relationText(relation))
  const tuple = compileTuple(
    table,
    columns,
    relation.value,
    relation.operator === "=" ? nullInEqual : nullInSlice,
    context,
  )
  if (relation.operator === "=") return { kind: "eq", columns, tuple, term: null }
  return slice(columns, relation.operator, tuple, null)
}

export function compileTupleIn(
  table: TableSchema,
  relation: Extract<Relation, { kind: "tupleIn" }>,
  context: TermContext,
): KeyRestriction {
  const columns = clusteringColumns(table, relation.columns, () => inText(relation))
  const [only] = relation.values.kind === "values" && relation.values.values.length === 1 ? relation.values.values : []
  if (only !== undefined)
    return { kind: "eq", columns, tuple: compileTuple(table, columns, only, nullInEqual, context), term: null }
  return { kind: "in", columns, tuples: compileTuples(table, columns, relation.values, context) }
}

function inText(relation: Extract<Relation, { kind: "tupleIn" }>): string {
  const { values } = relation
  return `(${relation.columns.join(", ")}) IN ${values.kind === "marker" ? termText(values.marker) : `(${values.values.map(termText).join(", ")})`}`
}

function compileTuples(
  table: TableSchema,
  columns: readonly ColumnSchema[],
  source: InValues,
  context: TermContext,
): (values: BoundValues) => readonly Tuple[] {
  if (source.kind === "values") {
    const tuples = source.values.map((term) => compileTuple(table, columns, term, nullInList, context))
    return (values) => tuples.map((tuple) => tuple(values))
  }
  const elements = compileInMarker(
    source.marker,
    table,
    columns.map((column) => column.name).join(","),
    tupleType(columns),
    context,
    true,
  )
  return (values) => elements(values).map((element) => tupleParts(element, columns, nullInList))
}

/** Builds the error message for a null element of a tuple. */
type NullMessage = (column: ColumnSchema, columns: readonly ColumnSchema[]) => string

const nullInEqual: NullMessage = (column) => `Invalid null value for column ${column.name}`
const nullInSlice: NullMessage = (column) => `Invalid null value in condition for column ${column.name}`
const nullInList: NullMessage = (_column, columns) => `Invalid null value in condition for columns: [${noun(columns)}]`

function tupleType(columns: readonly ColumnSchema[]): CqlType {
  return { kind: "tuple", elements: columns.map((column) => column.type) }
}

/** Compiles a tuple literal element by element, or a bind marker that holds the whole serialized tuple. */
function compileTuple(
  table: TableSchema,
  columns: readonly ColumnSchema[],
  term: Term,
  ofNull: NullMessage,
  context: TermContext,
): TupleSource {
  if (term.kind === "tuple") {
    if (term.elements.length !== columns.length) {
      throw new InvalidRequestError(
        `Expected ${columns.length} elements in value tuple, but got ${term.elements.length}: ${termText(term)}`,
      )
    }
    const terms = term.elements.map((element, index) =>
      compileTerm(element, columnReceiver(table, columns[index] as ColumnSchema), context),
    )
    return (values) => terms.map((part, index) => requiredPart(part.value(values), index, columns, ofNull))
  }
  const name = `(${columns.map((column) => column.name).join(",")})`
  const whole = compileTerm(
    term,
    { keyspace: table.keyspace, table: table.name, name, type: tupleType(columns) },
    context,
  )
  return (values) => {
    const value = whole.value(values)
    if (value === null) throw new InvalidRequestError(`Invalid null value for (${noun(columns)})`)
    if (value === UNSET) throw new InvalidRequestError(`Invalid unset value for tuple ${name}`)
    return tupleParts(value, columns, ofNull)
  }
}

function tupleParts(tuple: Buffer, columns: readonly ColumnSchema[], ofNull: NullMessage): Tuple {
  const parts = unpackTuple(tuple)
  return columns.map((_column, index) => requiredPart(parts[index] ?? null, index, columns, ofNull))
}

function requiredPart(
  value: ReturnType<CompiledTerm["value"]>,
  index: number,
  columns: readonly ColumnSchema[],
  ofNull: NullMessage,
): Buffer {
  if (value === null) throw new InvalidRequestError(ofNull(columns[index] as ColumnSchema, columns))
  if (value === UNSET) throw new InvalidRequestError(`Invalid unset value for tuple field number ${index}`)
  return value
}

export function clusteringColumns(
  table: TableSchema,
  names: readonly string[],
  text: (isRepeated: boolean) => string,
): readonly ColumnSchema[] {
  const columns = names.map((name) => columnNamed(table, name))
  const seen = new Set<ColumnSchema>()
  columns.forEach((column, index) => {
    if (column.kind !== "clustering")
      throw new InvalidRequestError(
        `Multi-column relations can only be applied to clustering columns but was applied to: ${column.name}`,
      )
    if (seen.has(column))
      throw new InvalidRequestError(`Column "${column.name}" appeared twice in a relation: ${text(true)}`)
    seen.add(column)
    const previous = columns[index - 1]
    if (previous !== undefined && column.position !== previous.position + 1) {
      throw new InvalidRequestError(
        `Clustering columns must appear in the PRIMARY KEY order in multi-column relations: ${text(false)}`,
      )
    }
  })
  return columns
}

export function slice(
  columns: readonly ColumnSchema[],
  operator: "<" | "<=" | ">" | ">=",
  tuple: TupleSource,
  isNull: Limit["isNull"],
): KeyRestriction {
  const limit = { inclusive: operator === "<=" || operator === ">=", tuple, isNull }
  const lower = operator === ">" || operator === ">="
  return { kind: "slice", columns, lower: lower ? limit : null, upper: lower ? null : limit }
}

export function checkRestrictable(column: ColumnSchema, operator: string): void {
  const type = column.type
  if (!isMultiCell(type)) return
  if (type.kind === "udt")
    throw new InvalidRequestError(
      `Non-frozen UDT column '${column.name}' (${typeName(type)}) cannot be restricted by any relation`,
    )
  throw new InvalidRequestError(
    `Collection column '${column.name}' (${typeName(type)}) cannot be restricted by a '${operator}' relation`,
  )
}

export function compileContains(
  table: TableSchema,
  relation: Extract<Relation, { kind: "contains" | "notContains" }>,
  context: TermContext,
): CollectionCondition {
  const column = columnNamed(table, relation.column)
  const type = column.type
  const name = `${relation.key ? "key" : "value"}(${column.name})`
  if (relation.key) {
    if (type.kind !== "map")
      throw new InvalidRequestError(`Cannot use ${operatorText(relation)} on non-map column ${column.name}`)
    return {
      kind: "containsKey",
      column,
      key: null,
      value: compileTerm(relation.value, { ...columnReceiver(table, column), name, type: type.key }, context),
    }
  }
  if (type.kind !== "map" && type.kind !== "list" && type.kind !== "set")
    throw new InvalidRequestError(`Cannot use ${operatorText(relation)} on non-collection column ${column.name}`)
  const element = type.kind === "map" ? type.value : type.element
  return {
    kind: "contains",
    column,
    key: null,
    value: compileTerm(relation.value, { ...columnReceiver(table, column), name, type: element }, context),
  }
}

export function compileElement(
  table: TableSchema,
  relation: Extract<Relation, { kind: "element" }>,
  context: TermContext,
): CollectionCondition {
  if (relation.operator === "!=") throw unsupported(relation)
  const column = columnNamed(table, relation.column)
  const type = column.type
  if (type.kind === "list")
    throw new InvalidRequestError(
      `Indexes on list entries (${column.name}[index] = value) are not currently supported.`,
    )
  if (type.kind !== "map") throw new InvalidRequestError(`Column ${column.name} cannot be used as a map`)
  if (type.frozen)
    throw new InvalidRequestError(`Map-entry equality predicates on frozen map column ${column.name} are not supported`)
  if (relation.operator !== "=") throw new InvalidRequestError("Only EQ relations are supported on map entries")
  const receiver = columnReceiver(table, column)
  const key = compileTerm(relation.key, { ...receiver, name: `key(${column.name})`, type: type.key }, context)
  return {
    kind: "element",
    column,
    key,
    value: compileTerm(relation.value, { ...receiver, name: `value(${column.name})`, type: type.value }, context),
  }
}

export function compileToken(
  table: TableSchema,
  relation: Extract<Relation, { kind: "token" }>,
  context: TermContext,
): TokenRestriction {
  checkTokenColumns(table, relation.columns)
  const term = compileTerm(
    relation.value,
    { keyspace: table.keyspace, table: table.name, name: "partition key token", type: nativeType("bigint") },
    context,
  )
  return tokenRestriction(relation, term)
}

export function checkTokenColumns(table: TableSchema, names: readonly string[]): void {
  const columns = names.map((name) => columnNamed(table, name))
  const keys = table.partitionKey
  if (!(columns.length === keys.length && columns.every((column, index) => column === keys[index]))) {
    if (!keys.every((column) => columns.includes(column)))
      throw new InvalidRequestError(
        "The token() function must be applied to all partition key components or none of them",
      )
    if (new Set(columns).size !== columns.length)
      throw new InvalidRequestError("The token() function contains duplicate partition key components")
    if (columns.length > keys.length)
      throw new InvalidRequestError("The token() function must contains only partition key components")
    throw new InvalidRequestError(`The token function arguments must be in the partition key order: ${noun(keys)}`)
  }
}

export function tokenRestriction(relation: Extract<Relation, { kind: "token" }>, term: CompiledTerm): TokenRestriction {
  const limit = { inclusive: relation.operator === "<=" || relation.operator === ">=", term }
  switch (relation.operator) {
    case "=":
      return { eq: term, lower: null, upper: null }
    case ">":
    case ">=":
      return { eq: null, lower: limit, upper: null }
    case "<":
    case "<=":
      return { eq: null, lower: null, upper: limit }
    case "!=":
      throw unsupported(relation)
  }
}

export function refuseExpression(table: TableSchema, name: string): InvalidRequestError {
  const index = table.indexes.find((each) => each.name === name)
  if (index === undefined)
    return new InvalidRequestError(
      `Invalid index expression, index ${name} not found for ${table.keyspace}.${table.name}`,
    )
  if (index.descriptor.kind !== "CUSTOM")
    return new InvalidRequestError(`Only CUSTOM indexes may be used in custom index expressions, ${name} is not valid`)
  return new InvalidRequestError(`Index ${name} does not support custom expressions`)
}
