// Serializes the metadata state for its file, exactly as JSON.stringify would. Every DROP and TRUNCATE saves the whole
// state, which consists mostly of unchanged tables, so the bytes of each table are kept.
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import { pushAll } from "../../data/support/arrays.ts"
import { memoized } from "../../data/schema/schema-changes.ts"
import { Buffer } from "../../runtime/pure.ts"

const OPEN = Buffer.from("[")
const COMMA = Buffer.from(",")
const CLOSE = Buffer.from("]")

const tableJson = memoized((table: object) => [Buffer.from(JSON.stringify(table))])

export function membershipJson(membership: { readonly state: MetadataState }): Buffer {
  const { state } = membership
  const keyspaces = state.schema.keyspaces.map((each) =>
    objectJson(each, "tables", arrayJson(each.tables.map(tableJson))),
  )
  const schema = objectJson(state.schema, "keyspaces", arrayJson(keyspaces))
  return Buffer.concat(objectJson(membership, "state", objectJson(state, "schema", schema)))
}

/** `json` is the serialized value of the property `name`. */
function objectJson<T extends object>(object: T, name: keyof T & string, json: readonly Buffer[]): Buffer[] {
  const entries = Object.entries(object).filter(([, value]) => value !== undefined)
  const index = entries.findIndex(([key]) => key === name)
  const textOf = ([key, value]: [string, unknown]): string => `${JSON.stringify(key)}:${JSON.stringify(value)}`
  const head = [...entries.slice(0, index).map(textOf), `"${name}":`].join()
  const tail = ["", ...entries.slice(index + 1).map(textOf)].join()
  return [Buffer.from(`{${head}`), ...json, Buffer.from(`${tail}}`)]
}

function arrayJson(elements: readonly (readonly Buffer[])[]): Buffer[] {
  const parts: Buffer[] = [OPEN]
  for (const element of elements) {
    if (parts.length > 1) parts.push(COMMA)
    pushAll(parts, element)
  }
  return parts.concat([CLOSE])
}
