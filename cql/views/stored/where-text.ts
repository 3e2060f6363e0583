// Splits and edits the normalized text of a view's WHERE clause.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import type { Relation } from "../../language/ast-relations.ts"

/** The kinds of relation that a view supports. `checkedRelation` rejects all others. */
export type ViewRelation = Extract<Relation, { kind: "comparison" | "isNotNull" | "in" }>

const TOKEN = /'(?:[^']|'')*'|"(?:[^"]|"")*"|[A-Za-z0-9_]+|[^]/g

export interface WhereCondition {
  readonly column: string
  readonly isNotNull: boolean
  readonly text: string
}

/**
 * Splits a clause into the conditions between its ANDs. REQUIRES: the clause is normalized, with unqualified column
 * names.
 */
export function whereConditions(whereClause: string): WhereCondition[] {
  const conditions: string[][] = [[]]
  for (const token of whereClause.match(TOKEN) ?? []) {
    if (token === "AND") conditions.push([])
    else conditions.at(-1)?.push(token)
  }
  return conditions.flatMap((tokens) => {
    const name = tokens.find((token) => token !== " ")
    if (name === undefined) return []
    const text = tokens.join("").trim()
    const column = name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name
    return [{ column, isNotNull: text === `${name} IS NOT NULL`, text }]
  })
}

/**
 * Renames a column in a normalized clause. Only the first token of a condition is a column: a later one with the same
 * text is part of a constant, such as a UDT field.
 */
export function renameInWhereClause(whereClause: string, from: string, to: string): string {
  const old = quoteIdentifier(from)
  return whereClause.replace(TOKEN, (token: string, at: number) =>
    token === old && (at === 0 || whereClause.endsWith(" AND ", at)) ? quoteIdentifier(to) : token,
  )
}

/**
 * Renames a column in a text in which all columns are written as `table.column`. `tables` lists the names
 * or aliases of the column's table.
 */
export function renameQualified(text: string, tables: readonly string[], from: string, to: string): string {
  const tokens = text.match(TOKEN) ?? []
  const isOfTable = (at: number): boolean =>
    tokens[at - 3] !== "." &&
    tables.some((name) => quoteIdentifier(name) === tokens[at - 2]) &&
    tokens[at - 1] === "." &&
    tokens[at + 1] !== "("
  return tokens
    .map((token, at) => (token === quoteIdentifier(from) && isOfTable(at) ? quoteIdentifier(to) : token))
    .join("")
}
