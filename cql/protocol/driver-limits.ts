// Gives the values of a view the form that the client's driver decodes, or refuses them.
//
// The Python and Node.js drivers take an element's size of -1 for a length: the first closes its connection, and the
// second returns wrong elements. Both decode an empty element as null, unless it is a text or a blob. Other drivers need
// the size -1, because they decode an empty number as 0, or reject it.
//
// The Python driver also closes its connection at a timestamp outside the years 1 to 9999, such as SQL's 'infinity'.
import type { Buffer } from "../../runtime/pure.ts"
import type { ColumnSpecification, ResultMetadata } from "../metadata.ts"
import { InvalidRequestError } from "../errors.ts"
import { someTimestamp } from "../../data/types/nested-timestamps.ts"
import { type VisitNull, containsList, visitNullElements } from "../../data/types/null-elements.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"

const MISREADS_NULLS = /python|node\.?js/i
const LIMITS_YEARS = /python/i
const YEAR_1_MS = -62_135_596_800_000
const YEAR_10000_MS = 253_402_300_800_000

/** Changes the encoded rows `bytes[from, to)` in place. Throws InvalidRequestError if the driver cannot decode them. */
export function adaptToDriver(
  { columns }: ResultMetadata,
  driverName: string,
  bytes: Buffer,
  from: number,
  to: number,
): void {
  const checksYears = columns.some(isUnderSql) && LIMITS_YEARS.test(driverName)
  if (!checksYears && !columns.some(hasViewLists)) return
  const misreadsNulls = MISREADS_NULLS.test(driverName)
  const visitors = columns.map(({ name, viewSemantics }): VisitNull => (sizeAt, isString) => {
    if (isString && misreadsNulls) throw undecodable(name)
    // Under 'cql', an empty element may be a value that a client wrote.
    if (viewSemantics === "sql") bytes.writeInt32BE(misreadsNulls ? 0 : -1, sizeAt)
  })
  for (let at = from, index = 0; at < to; index = (index + 1) % columns.length) {
    const column = columns[index] as ColumnSpecification
    const end = at + 4 + Math.max(bytes.readInt32BE(at), 0)
    if (hasViewLists(column)) visitNullElements(column.type, bytes, at + 4, end, visitors[index] as VisitNull)
    if (checksYears && isUnderSql(column) && someTimestamp(column.type, bytes, at + 4, end, isBeyondYears))
      throw beyondYears(column.name)
    at = end
  }
}

function hasViewLists({ viewSemantics, type }: ColumnSpecification): boolean {
  return viewSemantics !== undefined && containsList(type)
}

function isUnderSql({ viewSemantics }: ColumnSpecification): boolean {
  return viewSemantics === "sql"
}

function isBeyondYears(ms: number): boolean {
  return ms < YEAR_1_MS || ms >= YEAR_10000_MS
}

function beyondYears(column: string): InvalidRequestError {
  const name = quoteIdentifier(column)
  return new InvalidRequestError(
    `Column ${name} has a timestamp that is infinite or outside the years 1 to 9999, which this driver cannot decode: select ${name}::text`,
  )
}

function undecodable(column: string): InvalidRequestError {
  const name = quoteIdentifier(column)
  return new InvalidRequestError(
    `Column ${name} has a null in a list of texts or blobs, which this driver cannot decode: select ` +
      `array_remove(${name}, NULL) or to_json(${name}), or define the view with array_agg(x) FILTER (WHERE x IS NOT NULL)`,
  )
}
