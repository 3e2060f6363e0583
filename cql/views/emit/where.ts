// Compiles the WHERE clause of CREATE MATERIALIZED VIEW into normalized text and filters.
//
// Under Cassandra's rules, every column of the view's key must be restricted, and columns outside the base table's
// primary key may only have IS NOT NULL. With `materialized_view_extensions_enabled`, regular columns may have
// comparisons too, and IS NOT NULL is implied for unrestricted key columns. Every comparison becomes a filter of the
// view. Any other condition is a predicate (predicates.ts).
import type {
  ColumnDescriptor,
  ColumnId,
  ColumnSchema,
  Schema,
  TableSchema,
  ViewFilter,
} from "../../../data/schema/schema.ts"
import { packCollection } from "../../../data/types/collections.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { isMultiCell } from "../../../data/types/cql-type.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { FunctionContext } from "../../functions/context.ts"
import type { Relation, ViewRelation } from "../../language/ast-relations.ts"
import type { Constant, Selectable, Term } from "../../language/ast-terms.ts"
import { BindVariables, NO_VALUES } from "../../terms/bind-variables.ts"
import { cqlLiteral } from "../../terms/cql-literal.ts"
import { compileTerm } from "../../terms/compile-term.ts"
import { referencesDuration } from "../../values/types.ts"
import { type TermContext, UNSET, columnReceiver } from "../../terms/term.ts"
import { termCql } from "../../terms/term-text.ts"
import {
  asOperand,
  columnNode,
  columnsIn,
  expressionCql,
  nodesIn,
  replaceColumns,
  selectorName,
} from "../../terms/expression-tree.ts"
import type { Rows } from "../place/layout.ts"
import type { ViewSelection } from "./selection.ts"
import { type ViewSource, notNull, refuseStaticCondition } from "../stored/source.ts"
import { hasSqlTypedValue, nullTestFor } from "../../where/where-predicates.ts"
import { conditionOf } from "../../language/conditions.ts"
import { storesFailures } from "../stored/failures.ts"
import { isPredicate } from "./sql-features.ts"
import {
  type PredicateInput,
  type ViewConditions,
  asConjunct,
  checkBoolean,
  placePredicates,
  readsPlaceholders,
} from "./predicates.ts"
import { isElement } from "../../../data/entries/view-shape.ts"
import { dialectOf } from "../../../data/schema/dialect.ts"
import { canFail } from "../../expressions/fallible-expressions.ts"
import { isStrictByDefinition } from "../plan/null-inputs.ts"
import { holdsFloats } from "../../functions/sql/equal-keys.ts"
import { NO_MARKERS, allowsParameters } from "../../terms/parameters.ts"

const NO_TOKEN = "Cannot use token relation when defining a materialized view"

export interface ViewWhere extends ViewConditions {
  readonly text: string
}

/** The context in which the WHERE clause is compiled and its constants are evaluated. */
export interface WhereScope {
  readonly schema: Schema
  readonly nowMicros: number
  readonly functions: FunctionContext
  /** Set if the view is created with synchronous updates. */
  readonly isSynchronous?: boolean
  /** Collects the literals 'now' that have been evaluated. */
  readonly compileTimes?: Constant[]
}

/**
 * Validates and compiles the WHERE clause. A name refers to the column of FROM with that name if there is one, and
 * otherwise to an alias. Throws InvalidRequestError.
 */
export function viewWhere(
  rows: Rows & { readonly view: string; readonly alias: string | undefined },
  source: ViewSource,
  selection: ViewSelection,
  scope: WhereScope,
): ViewWhere {
  const keyNames = [...rows.primaryKey.partitionKey, ...rows.primaryKey.clustering]
  const isExtended = scope.functions.hasViewExtensions === true
  const withEquality = new Set<string>()
  if (isExtended) rows.where.forEach(refuseWithAdvice)
  const isGeneral = (each: Relation): boolean =>
    needsPredicate(each, source, selection, scope) || (!rows.isSide && testsPlaceholders(each, source, selection))
  const general = new Set(isExtended ? rows.where.filter(isGeneral) : dialectPredicates(rows, scope))
  const relations = rows.where.filter((each) => !general.has(each)).map((each) => checkedRelation(rows.view, each))
  const predicates = [...general].map((relation) => asConjunct(conditionOf(relation)))
  const filters: ViewFilter[] = []
  const filtered = new Set<string>()
  const texts = predicates.map(expressionCql)
  const restricted = new Set(isExtended ? [] : predicates.flatMap((node) => columnsIn(node)))
  const illegal = new Set([...restricted].filter((name) => columnNamed(name, source, selection).position < 0))
  for (const relation of relations) {
    const column = columnNamed(relation.column, source, selection)
    restricted.add(column.name)
    if (relation.kind === "isNotNull") {
      texts.push(`${quoteIdentifier(column.name)} IS NOT NULL`)
      // `written` is null if the view only selects table columns under their own names. For such a view,
      // not-null-conditions.ts decides from the whole definition whether the condition applies outside the key. It does
      // not see the views with a read condition, which a predicate or the failures of a stage cause.
      if (selection.written === null && predicates.length === 0 && !storesFailures(source.base)) continue
      refuseStaticCondition(column)
      filters.push(notNull(column.id))
      continue
    }
    const isEqual = relation.kind === "in" || relation.operator === "="
    if (!isExtended && (isEqual ? filtered : withEquality).has(column.name)) {
      throw new InvalidRequestError(
        `${column.name} cannot be restricted by more than one relation if it includes an Equal`,
      )
    }
    if (isEqual) withEquality.add(column.name)
    if (isExtended) checkFilterColumn(column, isEqual)
    // Cassandra allows comparisons only on the base table's key, so this includes a regular column in the view's key.
    else if (column.position < 0) illegal.add(column.name)
    filtered.add(column.name)
    const { filter, text } = viewFilter(relation, source.from, column, scope)
    filters.push(filter)
    texts.push(text)
  }
  const unrestricted = underOwnNames(selection, keyNames).filter((name) => !restricted.has(name))
  if (isExtended && !mustOmitImpliedConditions(relations, selection, source, keyNames)) {
    for (const column of unrestricted) {
      // A predicate does not count as a restriction, so each view created from DESCRIBE would repeat it.
      if (!needsPredicate({ kind: "isNotNull", column }, source, selection, scope))
        texts.push(`${quoteIdentifier(column)} IS NOT NULL`)
    }
  }
  if (!isExtended) checkCassandraRules(unrestricted, [...illegal])
  const key = keyColumnsOf(keyNames, source, selection)
  const placed = placePredicates({
    source,
    key,
    filters: [...source.inheritedFilters(), ...filters],
    predicates: [...source.inheritedPredicates(), ...predicates.map((node) => predicateId(node, rows, source))],
    alias: rows.alias,
    isSide: rows.isSide === true,
    allowsAbsentColumns: allowsAbsentColumns(scope),
  })
  const keyIds = key.map(({ id }) => id)
  return { ...placed, text: texts.join(" AND "), filters: neededFilters(placed.filters, keyIds, source) }
}

/**
 * Null entries do not combine the replicas' cells, which would weaken the guarantee of a synchronous view. Only a stamp
 * keeps the view from the releases that would misread it.
 */
function allowsAbsentColumns({ isSynchronous, functions }: WhereScope): boolean {
  return isSynchronous !== true && functions.featureLevel !== undefined
}

/** Returns the conditions, such as `!=`, that the dialect accepts without view extensions and no filter can state. */
function dialectPredicates({ where }: Rows, { functions }: WhereScope): Relation[] {
  return dialectOf(functions).hasNegatedRelations ? where.filter(isPredicate) : []
}

function refuseWithAdvice(relation: Relation): void {
  if (relation.kind === "token") {
    const call = `token(${relation.columns.map(quoteIdentifier).join(", ")})`
    throw new InvalidRequestError(`${NO_TOKEN}: select ${call} AS row_token, and compare row_token instead`)
  }
  if (relation.kind !== "comparison") return
  const test = nullTestFor(relation)
  if (test !== null)
    throw new InvalidRequestError(`Invalid null value in condition for column ${relation.column}: write ${test}`)
}

/** The argument of UNNEST or of windows counts as a key column, because it also determines the view's keys. */
function keyColumnsOf(names: readonly string[], source: ViewSource, { columns }: ViewSelection): PredicateInput["key"] {
  const ids = source.keyInputs(names.map((name) => (columns.get(name) as ColumnSchema).id))
  return ids.map((id, at) => ({ id, name: names[at] ?? expressionCql(source.definitionOf(id)) }))
}

function checkCassandraRules(unrestricted: readonly string[], illegal: readonly string[]): void {
  if (unrestricted.length > 0) {
    const names = unrestricted.join(", ")
    throw new InvalidRequestError(`Primary key columns ${names} must be restricted with 'IS NOT NULL' or otherwise`)
  }
  if (illegal.length > 0) {
    throw new InvalidRequestError(
      `Non-primary key columns can only be restricted with 'IS NOT NULL' (got: ${illegal.join(",")} restricted illegally)`,
    )
  }
}

function columnNamed(name: string, source: ViewSource, { columns }: ViewSelection): ColumnSchema {
  return (source.from.columnByName.has(name) ? undefined : columns.get(name)) ?? source.resolve(columnNode(name), name)
}

/** A filter needs one live cell for each input, so even `x = 1` is a predicate if x stands for `coalesce(a, 1)`. */
function needsPredicate(relation: Relation, source: ViewSource, selection: ViewSelection, scope: WhereScope): boolean {
  if (isPredicate(relation)) return true
  if (!("column" in relation)) return false
  if (allowsParameters() && nodesIn(conditionOf(relation)).some(({ kind }) => kind === "marker")) return true
  const { id, type } = columnNamed(relation.column, source, selection)
  if (hasSqlTypedValue(relation, type, constantContext(source.from, scope))) return true
  if (source.from.semantics === "sql" && holdsFloats(type) && separatesZeros(relation)) return true
  const node = source.definitionOf(id)
  if (node.kind === "column" && relation.kind === "isNotNull") return false
  return (
    !isStrictByDefinition(node, source.from.semantics) ||
    source.sourcesOf(id).some((column) => isMultiCell(column.type))
  )
}

/** Whether a filter, for which -0.0 is less than 0.0, could accept only one of them. */
function separatesZeros(relation: Relation): boolean {
  if (relation.kind !== "comparison" && relation.kind !== "in") return false
  const terms =
    relation.kind === "comparison" ? [relation.value] : relation.values.kind === "values" ? relation.values.values : []
  const isAboveBoth = relation.kind === "comparison" && [">", "<="].includes(relation.operator)
  return terms.some((term) => {
    const number = term.kind === "constant" ? Number(term.text) : null
    return number === null || (number === 0 && !(isAboveBoth && Object.is(number, 0)))
  })
}

/** A filter would drop a row by the placeholder of a failed value, so that its error would never be raised. */
function testsPlaceholders(relation: Relation, source: ViewSource, selection: ViewSelection): boolean {
  if (relation.kind !== "comparison" && relation.kind !== "in") return false
  const { id } = columnNamed(relation.column, source, selection)
  return readsPlaceholders(id, source) || canFail(source.definitionOf(id), source.base)
}

/** Validates a predicate, and returns the id of the column that computes it. */
function predicateId(predicate: Selectable, { selectors }: Rows, source: ViewSource): ColumnId {
  const overFrom = replaceColumns(predicate, (name) => {
    const aliased = source.from.columnByName.has(name)
      ? undefined
      : selectors?.find((each) => selectorName(each) === name)
    return aliased === undefined ? columnNode(name) : asOperand(aliased.selectable)
  })
  const { id, type } = source.copyOf(source.resolve(overFrom, ""))
  checkBoolean(type, expressionCql(predicate))
  for (const column of source.sourcesOf(id)) refuseStaticCondition(column)
  return id
}

/**
 * Returns true if the implied IS NOT NULL conditions on key columns must be left out of the stored text.
 *
 * A view that Cassandra would accept ignores IS NOT NULL on non-key columns, and any other view applies it. Cassandra
 * rejects a view with unrestricted key columns, so such a view applies it. Adding the implied conditions would make the
 * text acceptable to Cassandra, and so turn the user's condition off.
 */
function mustOmitImpliedConditions(
  relations: readonly ViewRelation[],
  { written }: ViewSelection,
  { from }: ViewSource,
  keyNames: readonly string[],
): boolean {
  const key = new Set(keyNames)
  return (
    written === null &&
    relations.some(({ kind, column }) => kind === "isNotNull" && !key.has(column) && from.columnByName.has(column))
  )
}

function underOwnNames({ written }: ViewSelection, names: readonly string[]): readonly string[] {
  if (written === null) return names
  const own = new Set(written.selectors.flatMap(({ name, text }) => (text === quoteIdentifier(name) ? [name] : [])))
  return names.filter((name) => own.has(name))
}

/**
 * Returns the filters to store. IS NOT NULL is added for the sources of computed columns, and removed wherever the key
 * or another filter implies it.
 */
function neededFilters(filters: readonly ViewFilter[], key: readonly ColumnId[], source: ViewSource): ViewFilter[] {
  const contextIdsOf = (ids: readonly ColumnId[]): ColumnId[] => source.contextColumnsOf(ids).map(({ id }) => id)
  const comparisons = filters.filter(({ operator }) => operator !== "IS NOT NULL")
  const implied = new Set([...key, ...contextIdsOf(key), ...comparisons.map(({ column }) => column)])
  const filtered = filters.map(({ column }) => column)
  const isSingleCell = (id: ColumnId): boolean =>
    source.computation(id) !== null || !isMultiCell((source.base.columnById[id] as ColumnSchema).type)
  const required = new Set([...filtered, ...contextIdsOf(filtered.filter(isSingleCell))])
  return [...comparisons, ...[...required].filter((id) => !implied.has(id) && !isElement(id)).map(notNull)]
}

/** Checks that a column can have a comparison. */
function checkFilterColumn(column: ColumnDescriptor, isEqual: boolean): void {
  const { type } = column
  refuseStaticCondition(column)
  if (!isEqual && referencesDuration(type))
    throw new InvalidRequestError("Slice restrictions are not supported on duration columns")
}

/** Returns the relation if views support its kind, and throws InvalidRequestError otherwise. */
export function checkedRelation(view: string, relation: Relation): ViewRelation {
  switch (relation.kind) {
    case "comparison":
    case "isNotNull":
    case "in":
      return relation
    case "token":
      throw new InvalidRequestError(NO_TOKEN)
    case "customIndex":
      throw new InvalidRequestError(
        `WHERE clause for materialized view '${view}' cannot contain custom index expressions`,
      )
    case "contains":
    case "like":
    case "element":
    case "tupleComparison":
    case "tupleIn":
    case "notIn":
    case "tupleNotIn":
    case "notContains":
    case "predicate":
      throw new InvalidRequestError(
        "The WHERE clause of a materialized view can only compare single columns with =, <, <=, > and >=, or use IS NOT NULL",
      )
  }
}

/** Compiles a comparison or IN relation into a filter and the normalized text that the view stores. */
function viewFilter(
  relation: Extract<ViewRelation, { kind: "comparison" | "in" }>,
  base: TableSchema,
  column: ColumnSchema,
  scope: WhereScope,
): { readonly filter: ViewFilter; readonly text: string } {
  const name = quoteIdentifier(column.name)
  if (relation.kind === "in") {
    if (relation.values.kind === "marker") throw bindVariables()
    const values = relation.values.values.map((value) => constantOf(value, base, column, scope))
    const packed = packCollection(
      values.length,
      values.map(({ bytes }) => bytes),
    ).toString("base64")
    return {
      filter: { column: column.id, operator: "IN", value: packed },
      text: `${name} IN (${values.map(({ text }) => text).join(", ")})`,
    }
  }
  const { operator } = relation
  if (operator === "!=") throw new InvalidRequestError(`Unsupported "!=" relation on column ${column.name}`)
  const { bytes, text } = constantOf(relation.value, base, column, scope)
  return {
    filter: { column: column.id, operator, value: bytes.toString("base64") },
    text: `${name} ${operator} ${text}`,
  }
}

function bindVariables(): InvalidRequestError {
  return new InvalidRequestError(NO_MARKERS)
}

/**
 * Evaluates a term to a constant. Functions and arithmetic are evaluated once, here, and stored as a literal, so that a
 * later change to a function cannot change the view.
 */
function constantOf(
  value: Term,
  base: TableSchema,
  column: ColumnSchema,
  scope: WhereScope,
): { readonly bytes: Buffer; readonly text: string } {
  const { nowMicros, functions } = scope
  const variables = new BindVariables()
  let isComputing = false
  const context = { ...functions, nowMicros: () => (isComputing ? notConstant() : nowMicros), randomBytes: notConstant }
  const term = compileTerm(value, columnReceiver(base, column), {
    ...constantContext(base, scope),
    variables,
    functions: context,
  })
  if (variables.specifications().length > 0) throw bindVariables()
  isComputing = true
  const bytes = term.constant === undefined ? term.value(NO_VALUES) : term.constant
  if (bytes === null || bytes === UNSET)
    throw new InvalidRequestError(`Invalid null value in condition for column ${column.name}`)
  for (const literal of variables.compileTimes) scope.compileTimes?.push(literal)
  return { bytes, text: COMPUTED.has(value.kind) ? cqlLiteral(column.type, bytes) : termCql(value) }
}

function constantContext(table: TableSchema, { schema, functions }: WhereScope): TermContext {
  const allowsSql = functions.hasViewExtensions === true
  const { keyspace, semantics } = table
  return { schema, keyspace, table, variables: new BindVariables(), functions, allowsSql, semantics }
}

const COMPUTED: ReadonlySet<Term["kind"]> = new Set<Term["kind"]>(["arithmetic", "cast", "function", "negation"])

function notConstant(): never {
  throw new InvalidRequestError("The WHERE clause of a materialized view can only compare columns with constants")
}
