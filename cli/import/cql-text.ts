// Quotes the names and values that an import puts into statements.
import { quoteIdentifier } from "../../data/types/type-name.ts"

export type TextMap = Readonly<Record<string, string>>

/**
 * Quotes a name for the source or the target. It always adds quotes, because other servers reserve other words than
 * Belvedere does.
 */
export function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

export function qualified(keyspace: string, name: string): string {
  return `${quoted(keyspace)}.${quoted(name)}`
}

/** The name of a table or another schema element in messages. */
export function displayName(keyspace: string, name: string): string {
  return `${quoteIdentifier(keyspace)}.${quoteIdentifier(name)}`
}

export function stringLiteral(text: string): string {
  return `'${text.replaceAll("'", "''")}'`
}

export function mapLiteral(map: TextMap): string {
  const entries = Object.entries(map).map(([key, value]) => `${stringLiteral(key)}: ${stringLiteral(value)}`)
  return `{${entries.join(", ")}}`
}
