// A dependent view is compiled again from its text when its source is replaced. If the source gains or loses a column, a
// name in that text could come to mean another column. Such names are spelled out first.
import type { Schema, TableSchema } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { InvalidRequestError, RequestError } from "../errors.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import { parseStored } from "../language/parse.ts"
import { tablesIn } from "../language/query-tree.ts"
import { withNamesSpelledOut } from "../schema/query-edits.ts"
import { Expansions } from "../views/limits.ts"
import { Scan } from "../views/plan/scan.ts"
import { DefinitionResolver } from "../views/resolve/resolve.ts"

/** The parts of a resolved query that only record how it was written. */
const SPELLINGS: ReadonlySet<string> = new Set(["spelling", "spellings", "isNamed"])

/** Returns a query that means in `after` what `query` means in `before`, or fails there. Throws InvalidRequestError. */
export function withSameBindings(view: TableSchema, query: string, before: Schema, after: Schema): string {
  const changed = tablesIn(parsed(query).query).flatMap(({ name }) => {
    const [old, current] = [namesOf(before.table(view.keyspace, name)), namesOf(after.table(view.keyspace, name))]
    return [...old, ...current].filter((column) => old.includes(column) !== current.includes(column))
  })
  if (changed.length === 0) return query
  const change = `the change of ${[...new Set(changed)].join(", ")}`
  const old = bindingsOf(view, query, before, before)
  if (old === null)
    throw new InvalidRequestError(
      `its query is no longer valid, so ${change} cannot be checked: replace that view first`,
    )
  if (bindingsOf(view, query, before, after) === old) return query
  const spelled = withNamesSpelledOut(query, changed, (text) => bindingsOf(view, text, before, before) === old)
  if ((bindingsOf(view, spelled, before, after) ?? old) === old) return spelled
  throw new InvalidRequestError(`${change} gives its query another meaning`)
}

/** Resolves the query in `schema`, except that views have their column names of `named`. Returns null if that fails. */
function bindingsOf(view: TableSchema, query: string, schema: Schema, named: Schema): string | null {
  try {
    const statement = parsed(query)
    const resolver = new DefinitionResolver(statement, {
      expansions: new Expansions(),
      named: (name) => new Scan(shownTable(schema.table(view.keyspace, name) as TableSchema)),
      viewOf: ({ table }) => table.view && { ...table.view, listed: namesOf(named.table(view.keyspace, table.name)) },
    })
    const { rows } = resolver.resolve(statement.query, [], { isPositional: false, isOutermost: true })
    // A view that follows the columns of its source, as after ALTER TABLE ADD, continues to do so.
    const followsSource = view.view?.includeAllColumns === true && view.view.queryText === undefined
    return JSON.stringify(followsSource ? { ...rows, columns: [] } : rows, (key, value: unknown) =>
      SPELLINGS.has(key) ? undefined : value,
    )
  } catch (error) {
    if (error instanceof RequestError) return null
    throw error
  }
}

function namesOf(table: TableSchema | null): readonly string[] {
  return table === null ? [] : (table.view?.listed ?? new Scan(shownTable(table)).names)
}

function parsed(query: string): CreateViewStatement {
  return parseStored(`CREATE MATERIALIZED VIEW v AS ${query}`) as CreateViewStatement
}
