// CREATE MATERIALIZED VIEW ... JOIN. A join consists of two ordinary views, one per side, both partitioned by the join
// columns, plus a description of the columns that readers see.
//
// The view's own table stores the left side. The right side is the right table itself if that already has the required
// key and no filter applies, and otherwise a hidden view, which clients cannot see. Joined rows are not stored:
// cql/select/join-read.ts produces them at read time.
import { isMultiCell } from "../../data/cql-type.ts"
import type {
  ColumnDescriptor,
  ColumnId,
  JoinSide,
  Schema,
  TableDescriptor,
  TableSchema,
  ViewDescriptor,
  ViewJoin,
} from "../../data/schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { baseColumnOf } from "../../data/view-shape.ts"
import { InvalidRequestError } from "../errors.ts"
import type { CreateViewStatement, JoinClause } from "../language/ast-schema.ts"
import { isGrouped } from "./grouped-view.ts"
import { freeze } from "../values/types.ts"
import { CONDITION_COLUMN, hiddenName } from "./view-columns.ts"
import { checkBoolean } from "./view-predicates.ts"
import { checkedType, computationOf } from "../select/computation.ts"
import { columnNode, columnsIn, selectorOf } from "../select/expression-tree.ts"
import { type JoinDefinition, type Output, joinDefinition } from "./join-definition.ts"
import { type BySide, JoinScope, SIDES, qualifiedCql } from "./join-scope.ts"
import { joinedColumnsWithForms } from "./keys-by-value.ts"
import { userFunctionNames } from "./view-source.ts"
import { asPart } from "./view-dependencies.ts"

export interface JoinInput extends BySide<TableDescriptor> {
  readonly statement: CreateViewStatement
  readonly join: JoinClause
  readonly schema: Schema
  /** Creates the ordinary view that stores one side. */
  readonly buildSide: (statement: CreateViewStatement, side: JoinSide) => TableDescriptor
}

/**
 * Returns the view, followed by the hidden view for its right side if it needs one. The caller applies column masks
 * with `withJoinMasks`. Throws InvalidRequestError.
 */
export function joinedView(input: JoinInput): TableDescriptor[] {
  const { statement, join } = input
  checkTables(input)
  const scope = new JoinScope(input.left, input.right, join)
  const definition = joinDefinition(statement, join, scope)
  const build = (side: JoinSide): TableDescriptor =>
    input.buildSide(sideStatement(input, scope, definition, side), side)
  const [left, right] = [build("left"), build("right")]
  // Reject a join column that one side must compare by bytes and the other by value (keys-by-value.ts).
  const { byBytes } = joinedColumnsWithForms({ rows: left, base: input.left }, { rows: right, base: input.right })
  if ([left, right].some(({ view }) => view?.equalForms?.joined.some((id) => byBytes.includes(id)))) {
    throw new InvalidRequestError(
      "Cannot join by a clustering column whose equal values may differ in their bytes, as 1.5 and 1.50 do: join by a regular column",
    )
  }
  const isRightStored = !duplicatesTable(right, scope.tables.right)
  const { columns, origins, apart } = visibleColumns(
    scope,
    definition,
    { left, right },
    userFunctionNames(input.schema, left.keyspace),
  )
  const { written: _, ...rightView } = right.view as ViewDescriptor
  const view: ViewDescriptor = {
    ...(left.view as ViewDescriptor),
    whereClause: definition.where.text,
    written: {
      from: input.left.id,
      selectors: definition.outputs.map(({ name, expression }) => ({ name, text: qualifiedCql(expression) })),
    },
    join: {
      isOuter: join.isOuter,
      rightTable: input.right.id,
      right: isRightStored ? right.id : input.right.id,
      aliases: scope.aliases,
      from: fromCql(join, scope),
      on: definition.partitionKey.map((pair) => `${pair.left.fullName} = ${pair.right.fullName}`).join(" AND "),
      columns,
      origins: origins.map((each) =>
        each.side === "left" || isRightStored
          ? each
          : { ...each, stored: baseColumnOf(rightView, each.stored) as ColumnId },
      ),
      apart,
    },
  }
  return [{ ...left, view }, ...(isRightStored ? [asPart({ ...right, view: rightView }, left, "right")] : [])]
}

function checkTables({ statement, left, right }: JoinInput): void {
  if (isGrouped(statement)) {
    throw new InvalidRequestError("A materialized view with JOIN cannot have groups: aggregate when the view is read")
  }
  for (const { name, view, compact } of [left, right]) {
    if (view !== null) throw new InvalidRequestError(`Cannot join materialized view '${name}': join its base table`)
    if (compact === true) {
      throw new InvalidRequestError(
        `Cannot join COMPACT STORAGE table '${name}': use ALTER TABLE ... DROP COMPACT STORAGE first`,
      )
    }
  }
}

/**
 * Returns the statement that creates the view for one side. Its columns are named after their expressions, such as
 * `o.id`.
 */
function sideStatement(
  { statement }: JoinInput,
  scope: JoinScope,
  definition: JoinDefinition,
  side: JoinSide,
): CreateViewStatement {
  const partitionKey = definition.partitionKey.map((pair) => pair[side].fullName)
  const clustering = definition.clustering.filter((each) => each.side === side)
  const read = valuesOf(definition)
    .flatMap(({ expression }) => columnsIn(expression))
    .filter((name) => scope.named(name).side === side)
  const expressions = [...[...partitionKey, ...read].map(columnNode), ...clustering.map(({ expression }) => expression)]
  return {
    ...statement,
    alias: scope.aliases[side],
    where: definition.where.sides[side],
    selectors: expressions.map((expression) => selectorOf(scope.unqualify(expression), qualifiedCql(expression))),
    primaryKey: { partitionKey, clustering: clustering.map(({ expression }) => qualifiedCql(expression)) },
    clusteringOrder: clustering.flatMap(({ expression, descending }) =>
      descending === undefined ? [] : [{ column: qualifiedCql(expression), descending }],
    ),
    properties: statement.properties.filter(({ name }) => side === "left" || name !== "id"),
  }
}

/** Returns the columns outside the key, including the hidden one for the read condition. */
function valuesOf({ outputs, where, partitionKey, clustering }: JoinDefinition): Output[] {
  const key = new Set([...partitionKey, ...clustering].map(({ name }) => name))
  const condition =
    where.readCondition === null ? [] : [{ name: CONDITION_COLUMN.name, expression: where.readCondition }]
  return [...outputs.filter(({ name }) => !key.has(name)), ...condition]
}

/**
 * Returns true if the view has the same key as its table and no filters, so that the table can be read in its place.
 */
function duplicatesTable({ view, columns }: TableDescriptor, table: TableSchema): boolean {
  const { filters, keyColumns } = view as ViewDescriptor
  return (
    filters.length === 0 &&
    keyColumns.every((id, index) => {
      const [here, there] = [columns[index] as ColumnDescriptor, table.columnById[id]]
      return here.kind === there?.kind && here.position === there.position && here.reversed === there.reversed
    })
  )
}

/**
 * Builds the columns that readers of the join see. `origins` records which side and column stores each of them. `apart`
 * lists the clustering columns in which equal values with different bytes, such as 1.5 and 1.50, are different rows.
 */
function visibleColumns(
  scope: JoinScope,
  definition: JoinDefinition,
  sides: BySide<TableDescriptor>,
  userFunctions: readonly string[],
): Pick<ViewJoin, "columns" | "origins" | "apart"> {
  const columns: ColumnDescriptor[] = []
  const origins: ViewJoin["origins"][number][] = []
  const byName = (side: JoinSide): ReadonlyMap<string, ColumnDescriptor> =>
    new Map(sides[side].columns.toReversed().map((column) => [column.name, column]))
  const named = { left: byName("left"), right: byName("right") }
  const storedAs = (side: JoinSide, name: string): ColumnDescriptor => named[side].get(name) as ColumnDescriptor
  const show = (side: JoinSide, name: string, changes: Partial<ColumnDescriptor>): ColumnId => {
    const stored = storedAs(side, name)
    origins.push({ shown: columns.length, side, stored: stored.id })
    return columns.push({ ...stored, id: columns.length, ...changes }) - 1
  }
  for (const { name, left } of definition.partitionKey) show("left", left.fullName, { name })
  definition.clustering.forEach(({ name, side, expression }, position) =>
    show(side, qualifiedCql(expression), { name, position }),
  )
  const apart = origins
    .filter(({ side, stored }) => sides[side].view?.equalForms?.apart.includes(stored))
    .map(({ shown }) => shown)
  const regular = { kind: "regular", position: -1, reversed: false } as const
  for (const { name, expression } of valuesOf(definition)) {
    const isCondition = name === CONDITION_COLUMN.name
    const plain = expression.kind === "column" && !isCondition ? scope.named(expression.name) : null
    if (plain !== null && storedAs(plain.side, plain.fullName).kind === "regular") {
      show(plain.side, plain.fullName, { name })
      continue
    }
    // This column is computed at read time. That includes a column in one side's key, which has no cell and so no write
    // time.
    const type = checkedType(expression, scope.both, userFunctions)
    if (isCondition) checkBoolean(type, qualifiedCql(expression))
    const sources = columnsIn(expression).map((each) =>
      show(scope.named(each).side, each, { ...regular, name: hiddenName("source", each), hidden: "source" }),
    )
    const computed = { ...computationOf(expression, scope.both), sources }
    columns.push({
      id: columns.length,
      name,
      type: isMultiCell(type) ? freeze(type) : type,
      ...regular,
      hidden: isCondition ? CONDITION_COLUMN.hidden : null,
      computed,
    })
  }
  return { columns, origins, apart }
}

function fromCql({ isOuter }: JoinClause, { tables, aliases }: JoinScope): string {
  const [left, right] = SIDES.map((side) => {
    const { keyspace, name } = tables[side]
    return `${quoteIdentifier(keyspace)}.${quoteIdentifier(name)}${aliases[side] === name ? "" : ` AS ${quoteIdentifier(aliases[side])}`}`
  })
  return `${left} ${isOuter ? "LEFT JOIN" : "JOIN"} ${right}`
}
