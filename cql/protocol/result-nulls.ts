// Gives the null elements of a view's lists the form that the client's driver decodes.
//
// The Python and Node.js drivers take an element's size of -1 for a length: the first closes its connection, and the
// second returns wrong elements. Both decode an empty element as null, unless it is a text or a blob. Other drivers need
// the size -1, because they decode an empty number as 0, or reject it.
import type { Buffer } from "../../runtime/pure.ts"
import type { ColumnSpecification, ResultMetadata } from "../metadata.ts"
import { InvalidRequestError } from "../errors.ts"
import { type VisitNull, visitNullElements } from "../../data/types/null-elements.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"

const MISREADS_NULLS = /python|node\.?js/i

/** Changes the encoded rows `bytes[from, to)` in place. Throws InvalidRequestError if the driver cannot decode them. */
export function adaptNullElements(
  { columns }: ResultMetadata,
  driverName: string,
  bytes: Buffer,
  from: number,
  to: number,
): void {
  if (!columns.some(hasViewLists)) return
  const misreadsNulls = MISREADS_NULLS.test(driverName)
  const visitors = columns.map(({ name, listSemantics }): VisitNull => (sizeAt, isString) => {
    if (isString && misreadsNulls) throw undecodable(name)
    // Under 'cql', an empty element may be a value that a client wrote.
    if (listSemantics === "sql") bytes.writeInt32BE(misreadsNulls ? 0 : -1, sizeAt)
  })
  for (let at = from, index = 0; at < to; index = (index + 1) % columns.length) {
    const column = columns[index] as ColumnSpecification
    const end = at + 4 + Math.max(bytes.readInt32BE(at), 0)
    if (hasViewLists(column)) visitNullElements(column.type, bytes, at + 4, end, visitors[index] as VisitNull)
    at = end
  }
}

function hasViewLists({ listSemantics }: ColumnSpecification): boolean {
  return listSemantics !== undefined
}

function undecodable(column: string): InvalidRequestError {
  const name = quoteIdentifier(column)
  return new InvalidRequestError(
    `Column ${name} has a null in a list of texts or blobs, which this driver cannot decode: select ` +
      `array_remove(${name}, NULL) or to_json(${name}), or define the view with array_agg(x) FILTER (WHERE x IS NOT NULL)`,
  )
}
