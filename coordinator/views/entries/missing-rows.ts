// Describes where a view lacks the entries of an omitted row, and decides whether a read command would have met them.
import { OmittedRowFailure } from "../../../cql/functions/view-failure.ts"
import { partitionKeyValues } from "../../../data/ring/partition-key.ts"
import { decodeClustering, encodeClustering } from "../../../data/rows/row-format.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import type { ClusteringSlice, ReadCommand } from "../../../data/store/read-command.ts"
import { Buffer } from "../../../runtime/pure.ts"

/** Longer values are not kept. */
const MAX_VALUE_BYTES = 256
const MAX_ROWS = 100

/**
 * One value of a key: its bytes in base64, null if it is unknown, or false if it is long or has failed, and so differs from
 * every short value.
 */
export type KeyPart = string | null | false

/** Serialized as JSON in messages and on disk; property names are part of the format. */
export interface MissingRow {
  /** The leading values of the entries' key. A partition key has its key forms. */
  readonly key: readonly KeyPart[]
  /** By name, the other values of the entries that a later stage is keyed by. Each is wrapped, and in base64. */
  readonly cells?: Readonly<Record<string, string>> | undefined
  readonly cause: OmittedRowFailure["cause"]
  /** The omitted row's own key, as a condition. It may be empty. */
  readonly name: string
}

/** Stands for rows of which only the count is known. */
export const UNKNOWN_ROW: MissingRow = { key: [], cause: "unknown", name: "" }

export function keyPartOf(value: Buffer | null): KeyPart {
  return value && value.length <= MAX_VALUE_BYTES && value.toString("base64")
}

/** Returns at most MAX_ROWS rows that cover all the given ones. It gives up the ends of keys first, and cells last. */
export function summarized(rows: readonly MissingRow[]): readonly MissingRow[] {
  for (let length = rows.reduce((longest, { key }) => Math.max(longest, key.length), 0); ; length--) {
    const shortened = rows.map((row) =>
      length < 0 ? { ...row, key: [], cells: undefined } : { ...row, key: row.key.slice(0, length) },
    )
    const distinct = new Map(shortened.map((row) => [JSON.stringify([row.key, row.cells]), row]))
    if (distinct.size <= MAX_ROWS) return [...distinct.values()]
  }
}

/** Adds a row to a list, whose length stays bounded. */
export function withRow(rows: readonly MissingRow[], row: MissingRow): readonly MissingRow[] {
  return rows.length < 2 * MAX_ROWS ? [...rows, row] : summarized([...rows, row])
}

/** Returns the error for a read of `view` whose command may need one of these rows of its table, or null. */
export function failureAmong(
  rows: readonly MissingRow[],
  command: ReadCommand,
  view: TableSchema,
): OmittedRowFailure | null {
  const row = rows.find(({ key }) => mayMeet(command, key))
  return row === undefined ? null : new OmittedRowFailure(view, row.cause, row.name)
}

function mayMeet({ table, target, slices }: ReadCommand, key: readonly KeyPart[]): boolean {
  const partition = target.kind === "partition" ? partitionKeyValues(table, target.key) : []
  if (!partition.every((value, at) => mayEqual(key[at], value))) return false
  return slices?.some((slice) => mayContain(table, slice, key.slice(table.partitionKey.length))) ?? true
}

function mayEqual(part: KeyPart | undefined, value: Buffer): boolean {
  return (part ?? null) === null || part === keyPartOf(value)
}

function mayContain(table: TableSchema, slice: ClusteringSlice, parts: readonly KeyPart[]): boolean {
  const firstUnknown = parts.findIndex((part) => typeof part !== "string")
  const known = firstUnknown < 0 ? parts : parts.slice(0, firstUnknown)
  const prefix = encodeClustering(known.map((part) => Buffer.from(part as string, "base64")))
  const [start, end] = [decodeClustering(slice.start), decodeClustering(slice.end)]
  const orderTo = (bound: Uint8Array): number =>
    table.compareClustering(prefix, 0, prefix.length, bound, 0, bound.length)
  const isBeyond = (order: number, { length }: readonly Buffer[], isInclusive: boolean): boolean =>
    order > 0 || (order === 0 && !isInclusive && length > 0 && length <= known.length)
  if (isBeyond(-orderTo(slice.start), start, slice.startInclusive)) return false
  if (isBeyond(orderTo(slice.end), end, slice.endInclusive)) return false
  // A long value has no known place in the order, so only a slice that names another value excludes it.
  const isNamed = (at: number): boolean => end[at] !== undefined && start[at]?.equals(end[at]) === true
  for (let at = 0; at < parts.length && isNamed(at); at++)
    if (parts[at] === false && !mayEqual(false, start[at] as Buffer)) return false
  return true
}
