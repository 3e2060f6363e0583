// The view option `listed_columns`: the columns that `SELECT *` on the view returns, in order. Unlike the select list, it can
// name the key columns that the view has added.
import { resolveTable } from "../../../data/schema/resolve-schema.ts"
import type { TableDescriptor } from "../../../data/schema/schema.ts"
import { shownTable } from "../../../data/schema/shown-table.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { Properties } from "../../catalog/properties.ts"
import { ConfigurationError, InvalidRequestError, SyntaxError } from "../../errors.ts"
import type { Property } from "../../language/ast-schema.ts"
import { attempt } from "../../language/sql-fallback.ts"
import { TokenStream } from "../../language/token-stream.ts"

export const LISTED_COLUMNS = "listed_columns"

/** Returns the names that the properties give, if any. Throws ConfigurationError or SyntaxError. */
export function givenListedColumns(properties: readonly Property[]): string[] | undefined {
  const own = properties.filter(({ name }) => name === LISTED_COLUMNS)
  const text = new Properties(own, new Set([LISTED_COLUMNS])).text(LISTED_COLUMNS)
  if (text === undefined) return undefined
  const names = attempt(() => {
    const stream = new TokenStream(text, false)
    const list = stream.list(() => stream.identifier())
    stream.expectEnd()
    return list
  })
  if (!(names instanceof SyntaxError) && new Set(names).size === names.length) return names
  throw new ConfigurationError(
    `Invalid value '${text}' for ${LISTED_COLUMNS}: expected different column names, such as 'a, b'`,
  )
}

export function listedColumnsText(names: readonly string[]): string {
  return names.map(quoteIdentifier).join(", ")
}

/** Returns the names of the columns that `SELECT *` on the table or view returns. */
export function listedNamesOf(table: TableDescriptor): readonly string[] {
  return table.view?.listed ?? shownTable(resolveTable(table)).columns.map(({ name }) => name)
}

/** `selected` are the names in the view's select list. Throws InvalidRequestError. */
export function checkListedColumns(view: TableDescriptor, selected: readonly string[], names: readonly string[]): void {
  const { columns } = shownTable(resolveTable(view))
  const known = new Set([...selected, ...columns.flatMap(({ name }) => (name.includes("$") ? [] : name))])
  const unknown = names.find((name) => !known.has(name))
  if (unknown === undefined) return
  throw new InvalidRequestError(
    `Undefined column name ${quoteIdentifier(unknown)} in ${LISTED_COLUMNS}: the view has ${listedColumnsText([...known])}`,
  )
}
