// Compiles the SELECTs that fetch the wanted rows of each input (wanted-rows.ts).
import type { CqlType } from "../../data/types/cql-type.ts"
import type { ColumnSchema, Computation, TableSchema } from "../../data/schema/schema.ts"
import { keyFormOf } from "../../data/types/key-form.ts"
import { typeName } from "../../data/types/type-name.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { RequestError, orRefusal } from "../errors.ts"
import { computationOf, evaluatorOf } from "../expressions/computation.ts"
import { needsSqlOrder } from "../expressions/sql-types.ts"
import { holdsFloats } from "../functions/sql/equal-keys.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type { ComparisonOperator, Relation } from "../language/ast-relations.ts"
import type { ColumnNode, Selectable } from "../language/ast-terms.ts"
import { parseStored } from "../language/parse.ts"
import { SelectPlan } from "../select/run/select-plan.ts"
import { compileSelect, isRestrictedScan } from "../select/select.ts"
import { BindVariables } from "../terms/bind-variables.ts"
import { columnNode, columnsIn } from "../terms/expression-tree.ts"
import type { CompileContext } from "../terms/term.ts"
import { jsonFormOf } from "../values/json-type.ts"
import { comparisonsIn, compileOperands } from "./comparisons.ts"
import type { Input } from "./inputs.ts"
import type { JoinKey, Use, WantedLimit } from "./wanted-rows.ts"
import { viewParts } from "../../data/views/view-parts.ts"
import { canFail } from "../expressions/fallible-expressions.ts"
import { allOf, relationsOf, sqlNode } from "../language/conditions.ts"

export interface InputRead {
  readonly input: Input
  /** From the narrowest to a scan. A request takes the first for which it has few enough keys. */
  readonly accesses: readonly Access[]
  /** A row is wanted only if all of these are true. They may throw RequestError. */
  readonly filters: readonly Filter[]
}

type Filter = (valueOf: (column: ColumnSchema) => Buffer | null) => Buffer | null

/** A SELECT that runs once for each combination of its values. */
export interface Access {
  readonly plan: SelectPlan
  /** The plan has a marker for each of these, followed by one for each column of `joins`. */
  readonly bounds: readonly Bound[]
  readonly joins: readonly Join[]
  readonly limit: WantedLimit | null
  /** The columns of its order. */
  readonly order: readonly ColumnSchema[]
}

export interface Bound {
  readonly column: string
  readonly operator: ComparisonOperator
  readonly values: () => readonly Buffer[]
  readonly isSingle: boolean
  /** The comparison as a view stores it, if it has one value. */
  readonly condition: Computation | null
}

/** The values that an earlier read finds in the columns `origins`. */
export interface Join {
  /** The index of that read. */
  readonly read: number
  readonly origins: readonly ColumnSchema[]
  readonly columns: readonly string[]
}

/** The combinations of values that a read names for each part of the primary key. */
export interface NamedKeys {
  readonly partitions: number
  readonly clusterings: number
}

/** Throws RequestError. */
export function compileReads(uses: readonly Use[], context: CompileContext): InputRead[] {
  return uses.map((use) => {
    const { input, conditions } = use
    const filters = conditions.flatMap((node) => unlessRefused(() => filterOf(node, input.table)) ?? [])
    const bounds = conditions.flatMap((node) => boundsOf(node, input))
    const joins = use.joins.filter((join) => isKeyOf(join, input))
    // Another use could add rows that tie with the last ones, but whose join keys are not looked up.
    const mayLimit = filters.length === conditions.length && uses.every((each) => each === use || each.input !== input)
    const keys = [keyOf(input, bounds, joins), keyOf(input, bounds, []), []]
    const accesses = keys.flatMap((key, at) => {
      if (key.length === keys[at + 1]?.length && !key.some((part) => "origin" in part)) return []
      const limit = mayLimit && use.joins.every((join) => key.includes(join)) ? use.limit : undefined
      const access = (wanted: WantedLimit | null): Access | null => accessOf(use, key, wanted, uses, context)
      const limited = limit && unlessRefused(() => access(limit))
      return limited ?? (key.length === 0 ? access(null) : unlessRefused(() => access(null))) ?? []
    })
    return { input, accesses, filters }
  })
}

/** Whether the access reads only the partitions that it names. */
export function isKeyed({ plan }: Access): boolean {
  const { groups, ranking } = plan.table.view ?? {}
  return plan.definition.where.keys !== null || (groups ?? ranking)?.isWhole === true
}

/** Returns the restrictions that select partitions and slices. Any other would read the same rows for each value. */
function keyOf(
  { partitionKey, clustering }: Input,
  bounds: readonly Bound[],
  joins: readonly JoinKey[],
): (Bound | JoinKey)[] {
  const boundOn = (name: string, sign: string): Bound | undefined =>
    bounds.find(({ column, operator }) => column === name && operator.startsWith(sign))
  const joinOn = (name: string): JoinKey | undefined => joins.find(({ column }) => column === name)
  const partition = partitionKey.map((name) => boundOn(name, "=") ?? joinOn(name))
  const key = partition.every((part) => part !== undefined) ? partition : []
  const isScan = key.length === 0
  for (const name of clustering) {
    const slice = [boundOn(name, ">"), boundOn(name, "<")].filter((each) => each !== undefined)
    const equal = boundOn(name, "=") ?? (slice.length === 0 ? joinOn(name) : undefined)
    if (equal === undefined || (isScan && !("isSingle" in equal && equal.isSingle))) return [...key, ...slice]
    key.push(equal)
  }
  return key
}

function accessOf(
  { input, conditions }: Use,
  key: readonly (Bound | JoinKey)[],
  limit: WantedLimit | null,
  uses: readonly Use[],
  context: CompileContext,
): Access | null {
  const bounds = key.filter((part) => "values" in part)
  const joins = [
    ...Map.groupBy(
      key.filter((part) => "origin" in part),
      ({ origin }) => origin.use,
    ),
  ].map(([use, parts]) => ({
    read: uses.indexOf(use),
    origins: parts.map(({ origin }) => use.input.table.columnByName.get(origin.column) as ColumnSchema),
    columns: parts.map(({ column }) => column),
  }))
  const parts = [
    ...bounds,
    ...joins.flatMap(({ columns }) => columns.map((column) => ({ column, operator: "=" as const }))),
  ]
  const where = parts.map(({ column, operator }, index): Relation => ({
    kind: "comparison",
    column,
    operator,
    value: { kind: "marker", index, name: null },
  }))
  const fixed = parts.flatMap(({ column, operator }) => (operator === "=" ? column : []))
  const order = orderOf(
    input,
    limit?.orderBy.filter(({ expression }) => !fixed.includes((expression as ColumnNode).name)) ?? [],
  )
  if (order === null) return null
  const { source, selectors } = input
  const table = { keyspace: source.keyspace, name: source.name }
  const statement = {
    ...(parseStored("SELECT * FROM t") as SelectStatement),
    table,
    selectors,
    where: [...where, ...guardOf(input, uses, context)],
    ...order,
    allowFiltering: true,
  }
  const variables = new BindVariables()
  const { definition } = compileSelect(statement, { ...context, variables, hidesMasked: false, isStage: true })
  const wanted = { ...statement, where: conditions.flatMap(relationsOf) }
  const plan = new SelectPlan(
    { ...definition, restrictedScan: isRestrictedScan(wanted, definition, context) ? wanted : null },
    variables,
  )
  const access = {
    plan,
    bounds,
    joins,
    limit,
    order: (limit?.orderBy ?? []).flatMap(
      ({ expression }) => input.table.columnByName.get((expression as ColumnNode).name) ?? [],
    ),
  }
  const isRepeated = joins.length > 0 || bounds.some(({ isSingle }) => !isSingle)
  // An index may be incomplete, or match otherwise than the query compares.
  return plan.definition.where.usesIndex || plan.definition.sort !== null || (isRepeated && !isKeyed(access))
    ? null
    : access
}

/** A view raises the error of a row unless its reader excludes that row. So it gets a condition that all uses imply. */
function guardOf(input: Input, uses: readonly Use[], { schema }: CompileContext): Relation[] {
  const { source, table } = input
  const parts =
    source.view === null ? [] : [source, ...viewParts(source.view).map((part) => schema.tableById(part.table))]
  if (!hasSqlSource(input) || !parts.some((part) => part?.view?.canFail === true)) return []
  const isSafe = (node: Selectable): boolean =>
    unlessRefused(() => filterOf(node, table) !== null && !canFail(node, table)) === true
  const conditions = uses.filter((use) => use.input === input).map((use) => use.conditions.filter(isSafe))
  if (conditions.some(({ length }) => length === 0)) return []
  return [{ kind: "predicate", expression: conditions.map(allOf).reduce((a, b) => sqlNode("or", [a, b])) }]
}

/** Returns null if the source might order its values or nulls otherwise than the query. */
function orderOf(input: Input, sortBy: WantedLimit["orderBy"]): Partial<SelectStatement> | null {
  if (sortBy.length > 0 && hasSqlSource(input)) return { sortBy }
  const orderBy = sortBy.map(({ expression, descending }) => ({
    column: (expression as ColumnNode).name,
    descending,
    ann: null,
  }))
  const columns = orderBy.map(({ column }) => input.table.columnByName.get(column))
  return columns.every((each) => each?.kind === "clustering" && comparesAlike(each.type, "<", input))
    ? { orderBy }
    : null
}

function boundsOf(condition: Selectable, input: Input): Bound[] {
  const { table, partitionKey, clustering } = input
  return comparisonsIn(condition).flatMap((comparison) => {
    const { column, operator, operands, isArray } = comparison
    const type = [...partitionKey, ...clustering].includes(column) ? table.columnByName.get(column)?.type : undefined
    if (type === undefined || !comparesAlike(type, operator, input)) return []
    const isSingle = operands.length === 1 && isArray !== true
    // Equal values with other bytes are other partitions of a table, and would read the same slice twice.
    if (!hasOneForm(type) && !(isSingle && (clustering.includes(column) || hasSqlSource(input)))) return []
    const values = unlessRefused(() => compileOperands(comparison, type, table))
    const stored = (): Computation => computationOf(sqlNode(operator, [columnNode(column), ...operands]), table)
    return values === null
      ? []
      : { column, operator, values, isSingle, condition: isSingle ? unlessRefused(stored) : null }
  })
}

function isKeyOf({ column, origin }: JoinKey, input: Input): boolean {
  const own = input.table.columnByName.get(column)?.type
  const other = origin.use.input.table.columnByName.get(origin.column)?.type
  if (own === undefined || other === undefined || typeName(own) !== typeName(other)) return false
  return hasOneForm(own) && hasOneForm(other) && comparesAlike(own, "=", input)
}

function filterOf(condition: Selectable, table: TableSchema): Filter | null {
  const columns = columnsIn(condition).map((name) => table.columnByName.get(name))
  // A subquery's groups can show 1.5 for a row with 1.50, and a condition such as a cast can tell those apart.
  const isComparison = comparisonsIn(condition).length > 0
  if (
    !columns.every(
      (column): column is ColumnSchema =>
        column !== undefined && (isComparison || hasOneForm(column.type) || typeName(column.type) === "boolean"),
    )
  )
    return null
  const evaluate = evaluatorOf(table, computationOf(condition, table))
  return (valueOf) => evaluate(columns.map(valueOf))
}

function hasSqlSource({ source }: Input): boolean {
  return source.semantics === "sql"
}

function comparesAlike(type: CqlType, operator: ComparisonOperator, input: Input): boolean {
  if (hasSqlSource(input)) return true
  if (holdsFloats(type) || jsonFormOf(type) !== undefined) return false
  return [input.source, input.table].every(({ semantics }) => !needsSqlOrder(operator, type, { semantics }))
}

function hasOneForm(type: CqlType): boolean {
  return (
    keyFormOf(type) === null && !holdsFloats(type) && jsonFormOf(type) === undefined && typeName(type) !== "duration"
  )
}

function unlessRefused<Result>(compile: () => Result): Result | null {
  const result = orRefusal(compile)
  return result instanceof RequestError ? null : result
}
