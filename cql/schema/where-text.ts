// The WHERE clause of a view as text.
import { quoteIdentifier } from "../../data/types/type-name.ts"
import type { Relation } from "../language/ast-relations.ts"

/** The relations that a view may have; others are refused before their text is wanted. */
export type ViewRelation = Extract<Relation, { kind: "comparison" | "isNotNull" | "in" }>

const TOKEN = /'(?:[^']|'')*'|"(?:[^"]|"")*"|[A-Za-z0-9_]+|[^]/g

export interface WhereCondition {
  readonly column: string
  readonly isNotNull: boolean
  readonly text: string
}

/** The conditions that AND joins. REQUIRES: a normalised clause whose columns are not qualified. */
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

/** The text with the column's name changed. Strings are left alone; so are words that stand for a function. */
export function renameInWhereClause(whereClause: string, from: string, to: string): string {
  const old = quoteIdentifier(from)
  return whereClause.replace(TOKEN, (token: string, at: number) =>
    token === old && whereClause[at + token.length] !== "(" ? quoteIdentifier(to) : token,
  )
}

/** The same where all columns are written `table.column`; `tables` are the names that the column's table goes by. */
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
