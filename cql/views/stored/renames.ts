// Applies ALTER TABLE ... RENAME to the table's views. Stored view rows refer to columns by id, so only names and CQL
// texts change.
//
// A view that only selects table columns under their own names, as in Cassandra, has its column renamed too. Its
// descriptor has no `written` select list. An aggregate view that selects the column under its own name also has it
// renamed. Any other view keeps its column names, because further views may select from it: after renaming `id` to
// `key`, the selector `id` becomes `key AS id`.
import type { TableDescriptor, ViewDescriptor, ViewGroups, ViewJoin, WrittenView } from "../../../data/schema.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { InvalidRequestError } from "../../errors.ts"
import { joinSides } from "../../../data/join-sides.ts"
import { renameInWhereClause, renameQualified } from "./where-text.ts"
import { columnNode, columnsIn, expressionCql, parseExpression, replaceColumns } from "../../terms/expression-tree.ts"

interface Rename {
  readonly from: string
  readonly to: string
}

/**
 * Returns `tables`, which are the table followed by its dependent views, with the column renamed. Throws
 * InvalidRequestError.
 */
export function withRenamedColumn(tables: readonly TableDescriptor[], rename: Rename): TableDescriptor[] {
  const idsWithTableNames = tables.filter(({ view }) => view?.written === undefined).map(({ id }) => id)
  return tables.map((table) => {
    const { view } = table
    if (view?.join !== undefined)
      return { ...table, view: renamedInJoin(table, view.join, tables[0] as TableDescriptor, rename) }
    const columns = table.columns.map((column) =>
      column.name === rename.from && column.hidden === null ? { ...column, name: rename.to } : column,
    )
    if (view === null) return { ...table, columns }
    const { written } = view
    // The query around a union refers to the columns of the union, which keep their names.
    const { groups, ranking } = written?.outer === undefined ? view : {}
    if (written !== undefined && !idsWithTableNames.includes(written.from)) return table
    if (groups !== undefined) checkGroups(groups, rename)
    const isOwnName = ({ name, text }: WrittenView["selectors"][number]): boolean =>
      name === rename.from && text === quoteIdentifier(name)
    const renamesOwnColumn = written === undefined || (groups !== undefined && written.selectors.some(isOwnName))
    const selectors = (written?.selectors ?? []).map((each) => ({
      name: renamesOwnColumn && isOwnName(each) ? rename.to : each.name,
      text: renamedIn(each.text, rename),
    }))
    return {
      ...table,
      columns: renamesOwnColumn ? columns : table.columns,
      view: {
        ...view,
        whereClause: renamedWhere(view, rename),
        ...(written === undefined ? {} : { written: { ...withRenamedArgument(written, rename), selectors } }),
        ...(ranking?.filterText === undefined
          ? {}
          : { ranking: { ...ranking, filterText: renamedIn(ranking.filterText, rename) } }),
        ...(groups === undefined || !renamesOwnColumn ? {} : { groups: renamedGroups(groups, rename) }),
      },
    }
  })
}

function withRenamedArgument(written: WrittenView, rename: Rename): WrittenView {
  const { unnest } = written
  return unnest === undefined
    ? written
    : { ...written, unnest: { ...unnest, argument: renamedIn(unnest.argument, rename) } }
}

function renamedWhere({ whereClause, needsSqlViews }: ViewDescriptor, rename: Rename): string {
  if (needsSqlViews === true && whereClause !== "") return renamedIn(whereClause, rename)
  return renameInWhereClause(whereClause, rename.from, rename.to)
}

function renamedIn(expression: string, { from, to }: Rename): string {
  return expressionCql(replaceColumns(parseExpression(expression), (name) => columnNode(name === from ? to : name)))
}

function checkGroups({ columns, having }: ViewGroups, { from, to }: Rename): void {
  const cannot = `Cannot rename column ${quoteIdentifier(from)}`
  if (columns.some(({ name }) => name === to)) {
    throw new InvalidRequestError(
      `${cannot} to ${quoteIdentifier(to)}: a materialized view computes a column with that name`,
    )
  }
  if (having !== undefined && columns.some(({ name, kind }) => name === from && kind === "regular")) {
    throw new InvalidRequestError(`${cannot}: a materialized view with HAVING has an alias of that name`)
  }
}

function renamedGroups(groups: ViewGroups, { from, to }: Rename): ViewGroups {
  return {
    ...groups,
    columns: groups.columns.map((column) =>
      column.name === from && column.kind !== "regular" ? { ...column, name: to } : column,
    ),
    selectors: groups.selectors.map((text) => renamedIn(text, { from, to })),
    ...(groups.having !== undefined && columnsIn(parseExpression(groups.having)).includes(from)
      ? { having: renamedIn(groups.having, { from, to }) }
      : {}),
  }
}

function renamedInJoin(
  table: TableDescriptor,
  join: ViewJoin,
  { id }: TableDescriptor,
  { from, to }: Rename,
): ViewDescriptor {
  const view = table.view as ViewDescriptor
  const aliases = joinSides(table).flatMap(({ base, alias }) => (base === id ? [alias] : []))
  const renamed = (text: string): string => renameQualified(text, aliases, from, to)
  const written = view.written as WrittenView
  return {
    ...view,
    whereClause: renamed(view.whereClause),
    ...(view.ranking?.filterText === undefined
      ? {}
      : { ranking: { ...view.ranking, filterText: renamed(view.ranking.filterText) } }),
    written: { ...written, selectors: written.selectors.map(({ name, text }) => ({ name, text: renamed(text) })) },
    join: {
      ...join,
      on: renamed(join.on),
      ...(join.further === undefined
        ? {}
        : { further: join.further.map((each) => ({ ...each, on: renamed(each.on) })) }),
    },
  }
}
