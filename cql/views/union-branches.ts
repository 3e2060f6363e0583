// Aligns the branches of UNION ALL: their columns are matched by position, and get the first branch's names and a
// common type.
import type { CqlType } from "../../data/cql-type.ts"
import { resolveTable } from "../../data/resolve-schema.ts"
import type { Schema, TableDescriptor, TableSchema } from "../../data/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { CreateViewStatement, PrimaryKeyDefinition, ViewQuery } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { relationsOf } from "../language/conditions.ts"
import { checkedType } from "../select/computation.ts"
import { expressionCql, parseExpression } from "../terms/expression-tree.ts"
import { TEXT, commonType, typeBeside } from "../select/sql-types.ts"
import { directParts, freeze } from "../values/types.ts"
import { HIDDEN_NAME_PREFIX } from "../catalog/columns.ts"
import { withDerivedKey } from "./place/derived-key.ts"
import { aggregates, levelsOf, ranks } from "./flat-query-checks.ts"
import { flatQuery } from "./flat-query.ts"
import { unnestedView } from "./unnested-view.ts"
import { asOperand, userFunctionNames } from "./emit/source.ts"

/** Stored expressions cannot name user types, so this stands for their NULL. It matches any type. */
export const UNTYPED_NULL = "(blob) NULL"

export interface Branch {
  /** One SELECT without shorthands. Its select list is in the union's columns. */
  readonly query: ViewQuery
  readonly table: TableDescriptor
  /** `table` with the columns that UNNEST or windows add. */
  readonly from: TableSchema
  /** The key that the branch would have as a view of its own, in columns of `from`. */
  readonly key: PrimaryKeyDefinition
  readonly selected: ReadonlyMap<string, Selectable>
}

export interface UnionColumn {
  readonly name: string
  readonly type: CqlType
  /** The column's expression in each branch. */
  readonly nodes: readonly Selectable[]
}

/** `statement` has one branch as its query, and no key. Throws InvalidRequestError. */
export function branchOf(
  statement: CreateViewStatement,
  isFirst: boolean,
  table: TableDescriptor,
  schema: Schema,
): Branch {
  const levels = levelsOf(statement)
  checkBranch(levels, table)
  // Only the first branch names the columns, so the others may repeat a name.
  const selectors =
    statement.selectors?.map((each, at) => ({
      ...each,
      alias: each.alias ?? (isFirst ? null : HIDDEN_NAME_PREFIX + at),
    })) ?? null
  const unnested = unnestedView({ ...statement, selectors }, table, schema)
  const from = resolveTable(unnested.from)
  const { columns, where } = flatQuery(unnested.statement, from, statement.view.name)
  if (columns.size < (selectors?.length ?? 0))
    throw new InvalidRequestError("A branch of UNION ALL has two columns of one name: give one another name with AS")
  const { hasStar: _, ...innermost } = levels.at(-1) as ViewQuery
  return {
    query: { ...innermost, where: where.flatMap(relationsOf) },
    table,
    from,
    key: withDerivedKey({ ...statement, selectors: null }, from).primaryKey,
    selected: columns,
  }
}

function checkBranch(levels: readonly ViewQuery[], table: TableDescriptor): void {
  const refuse = (what: string): never => {
    throw new InvalidRequestError(`A branch of UNION ALL cannot ${what}`)
  }
  const outside = "apply that to the whole union, as in SELECT ... FROM (... UNION ALL ...)"
  if (table.view?.union !== undefined || levels.some(({ unionAll }) => unionAll !== undefined))
    refuse("select from another union: list all branches in one UNION ALL")
  if (levels.some(({ join }) => join !== undefined)) refuse("have a join: create a view for each branch")
  if (levels.some(aggregates)) refuse(`have aggregates or DISTINCT: ${outside}`)
  if (levels.some((level) => ranks(level) || level.orderBy !== undefined))
    refuse(`have a ranking or ORDER BY: ${outside}`)
  // The syntax tree does not record where in the list the star was.
  if (levels.find((level) => level.selectors !== null)?.hasStar === true)
    refuse("select both * and other columns: list the columns")
}

/** Throws InvalidRequestError. */
export function unionColumns(branches: readonly Branch[], schema: Schema): UnionColumn[] {
  const { selected, from } = branches[0] as Branch
  const lists = branches.map((branch) => [...branch.selected.values()])
  if (lists.some(({ length }) => length !== selected.size))
    throw new InvalidRequestError(
      `The branches of UNION ALL must select the same number of columns (got ${lists.map(({ length }) => length).join(", ")}): select NULL for those that a branch lacks`,
    )
  const userFunctions = userFunctionNames(schema, from.keyspace)
  return [...selected.keys()].map((name, position) => {
    const nodes = lists.map((list) => list[position] as Selectable)
    const types = nodes.map((node, at) =>
      isUntyped(node) ? null : freeze(checkedType(node, (branches[at] as Branch).from, userFunctions)),
    )
    const type = unifiedType(name, nodes, types)
    return { name, type, nodes: nodes.map((node, at) => converted(node, types[at] ?? null, type)) }
  })
}

function isUntyped(node: Selectable): boolean {
  return ["NULL", UNTYPED_NULL, "{}", "[]"].includes(expressionCql(node))
}

/** A literal takes the type of the other branches' expressions, if there are any. */
function unifiedType(name: string, nodes: readonly Selectable[], types: readonly (CqlType | null)[]): CqlType {
  const common = (a: CqlType, b: CqlType): CqlType => {
    const type = commonType(a, b)
    if (type !== null) return type
    throw new InvalidRequestError(
      `UNION ALL cannot combine ${typeName(a)} and ${typeName(b)} in column ${name}: convert one with CAST`,
    )
  }
  const fixed = types.flatMap((type, at) => (nodes[at]?.kind === "constant" ? [] : (type ?? [])))
  const known = fixed.length > 0 ? fixed : types.flatMap((type) => type ?? [])
  return nodes.reduce(
    (type, node) => (node.kind === "constant" ? common(type, typeBeside(node, type)) : type),
    known.reduce(common, known[0] ?? TEXT),
  )
}

function converted(node: Selectable, own: CqlType | null, type: CqlType): Selectable {
  const name = typeName(type)
  if (own !== null && typeName(own) === name) return node
  if (node.kind === "null" || expressionCql(node) === UNTYPED_NULL)
    return parseExpression(hasUserType(type) ? UNTYPED_NULL : `(${name}) NULL`)
  const isHinted = own === null || node.kind === "constant" || name === "uuid"
  return parseExpression(
    isHinted ? `(${name}) ${expressionCql(asOperand(node))}` : `CAST(${expressionCql(node)} AS ${name})`,
  )
}

export function hasUserType(type: CqlType): boolean {
  return type.kind === "udt" || directParts(type).some(hasUserType)
}
