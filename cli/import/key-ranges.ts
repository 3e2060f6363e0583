// Lists the queries that together select the rows after a primary key, in the server's order. The server computes and
// compares the tokens, so this works with every partitioner.
import { quoted } from "./cql-text.ts"
import { type Layout, whereKey } from "./layout.ts"
import type { Reader } from "./session.ts"

/** A part of a table. */
export interface KeyRange {
  /** The WHERE clause, which is empty for the whole table. */
  readonly where: string
  readonly values: readonly Buffer[]
}

export const WHOLE_TABLE: KeyRange = { where: "", values: [] }

/**
 * Returns the rest of the key's partition, then any later partitions with the same token, and then the higher tokens.
 * If `key` is a compact table's key that omits clustering columns, the first range also has the row with that key.
 */
export async function rangesAfter(reader: Reader, layout: Layout, key: readonly Buffer[]): Promise<KeyRange[]> {
  const { keys, partitionKeyLength, consistency } = layout
  const ranges: KeyRange[] = []
  if (key.length > partitionKeyLength && key.length < keys.length)
    ranges.push({ where: whereKey(layout, key.length), values: key })
  // One relation on a tuple would compare values, which is not the stored order if a column is descending.
  for (const [at, { name, isDescending }] of [...keys.entries()].slice(partitionKeyLength, key.length).reverse()) {
    const where = `${whereKey(layout, at)} AND ${quoted(name)} ${isDescending ? "<" : ">"} ?`
    ranges.push({ where, values: key.slice(0, at + 1) })
  }
  const partition = key.slice(0, partitionKeyLength)
  const names = keys.slice(0, partitionKeyLength).map(({ name }) => quoted(name))
  const whereToken = (operator: string): string =>
    `WHERE token(${names.join(", ")}) ${operator} token(${names.map(() => "?").join(", ")})`
  const select = `SELECT DISTINCT ${names.join(", ")} FROM ${layout.qualifiedName} ${whereToken("=")}`
  const sameToken = (await reader.retry(() => reader.select(select, { values: partition, consistency })))
    .rows as Buffer[][]
  // If the partition has been deleted, its place among the others is unknown, so all of them are read.
  for (const values of sameToken.slice(sameToken.findIndex((other) => isSameKey(other, partition)) + 1))
    ranges.push({ where: whereKey(layout, partitionKeyLength), values })
  return [...ranges, { where: whereToken(">"), values: partition }]
}

export function isSameKey(a: readonly Buffer[], b: readonly Buffer[]): boolean {
  return a.length === b.length && a.every((value, at) => value.equals(b[at] as Buffer))
}
