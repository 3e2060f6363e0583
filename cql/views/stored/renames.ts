// Applies ALTER TABLE ... RENAME to the table's views. Stored view rows refer to columns by id, so only names and CQL
// texts change.
//
// A view that only selects table columns under their own names, as in Cassandra, has its column renamed too. Its
// descriptor has no `written` select list. An aggregate view that selects the column under its own name also has it
// renamed. Any other view keeps its column names, because further views may select from it: after renaming `id` to
// `key`, the selector `id` becomes `key AS id`.
import type { TableDescriptor, ViewDescriptor, ViewGroups } from "../../../data/schema/schema.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { InvalidRequestError } from "../../errors.ts"
import { joinSides } from "../../../data/views/join-sides.ts"
import { tokenize } from "../../language/lexer.ts"
import { storedRelations } from "../../language/parse-relations.ts"
import { TOKEN, type Token } from "../../language/tokens.ts"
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
    const renamedName = <T extends { readonly name: string }>(each: T): T =>
      each.name === rename.from ? { ...each, name: rename.to } : each
    const columns = table.columns.map((column) => (column.hidden === null ? renamedName(column) : column))
    if (view === null) return { ...table, columns }
    if (view.join !== undefined) {
      const aliases = joinSides(table).flatMap(({ base, alias }) => (base === tables[0]?.id ? [alias] : []))
      return { ...table, view: withTexts(view, (text) => renamedAt(text, columnsOf(aliases, text), rename)) }
    }
    if (view.written !== undefined && !idsWithTableNames.includes(view.written.from)) return table
    const groups = view.written?.outer === undefined ? view.groups : undefined
    if (groups !== undefined) checkGroups(groups, rename)
    const renamed = withTexts(view, (text) => renamedIn(text, rename), renamedWhere(view, rename))
    const { written } = renamed
    const own = written?.selectors.find(({ name, text }) => name === rename.from && text === quoteIdentifier(rename.to))
    if (written !== undefined && (groups === undefined || own === undefined)) return { ...table, view: renamed }
    const names = {
      ...(view.listed && { listed: view.listed.map((name) => (name === rename.from ? rename.to : name)) }),
      ...(written === undefined ? {} : { written: { ...written, selectors: written.selectors.map(renamedName) } }),
      ...(groups === undefined ? {} : { groups: renamedGroups(groups, rename) }),
    }
    return { ...table, columns, view: { ...renamed, ...names } }
  })
}

/** Edits every text that names columns of FROM. The query around a union names those of the union instead. */
function withTexts(
  view: ViewDescriptor,
  edit: (text: string) => string,
  whereClause = edit(view.whereClause),
): ViewDescriptor {
  const { written, ranking, join } = view
  const next: { -readonly [Key in keyof ViewDescriptor]: ViewDescriptor[Key] } = { ...view, whereClause }
  if (written === undefined) return next
  next.written = { ...written, selectors: written.selectors.map(({ name, text }) => ({ name, text: edit(text) })) }
  if (written.unnest !== undefined)
    next.written = { ...next.written, unnest: { ...written.unnest, argument: edit(written.unnest.argument) } }
  if (ranking?.filterText !== undefined && written.outer === undefined)
    next.ranking = { ...ranking, filterText: edit(ranking.filterText) }
  if (join !== undefined) next.join = { ...join, on: edit(join.on) }
  if (join?.further !== undefined)
    next.join = { ...join, on: edit(join.on), further: join.further.map((each) => ({ ...each, on: edit(each.on) })) }
  return next
}

function renamedWhere({ whereClause, needsSqlViews }: ViewDescriptor, rename: Rename): string {
  if (needsSqlViews === true && whereClause !== "") return renamedIn(whereClause, rename)
  return renamedAt(
    whereClause,
    storedRelations(whereClause).map(({ column }) => column),
    rename,
  )
}

/** Returns the tokens of a join's text that are columns of the tables with these aliases, and not fields or functions. */
function columnsOf(aliases: readonly string[], text: string): Token[] {
  const { list } = tokenize(text, true)
  const isSymbol = (at: number, symbol: string): boolean => list[at]?.kind === TOKEN.symbol && list[at].text === symbol
  return list.filter(
    (_, at) =>
      isSymbol(at - 1, ".") &&
      aliases.includes(list[at - 2]?.text ?? "") &&
      !isSymbol(at - 3, ".") &&
      !isSymbol(at + 1, "("),
  )
}

/** Renames the column among these tokens of the text, and keeps the rest of it as it is. */
function renamedAt(text: string, columns: readonly Token[], { from, to }: Rename): string {
  const found = columns.filter((token) => token.text === from)
  const gaps = [0, ...found.map(({ end }) => end)].map((start, at) => text.slice(start, found[at]?.start))
  return gaps.join(quoteIdentifier(to))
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
