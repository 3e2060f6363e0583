// The format of the editor's draft and of a saved query in the browser's storage:
//
//   {"version":1,"text":"SELECT * FROM cities;","keyspace":"atlas"}
import { withoutPasswordStatements } from "./password-statements.ts"

export interface StoredQuery {
  readonly text: string
  /** Empty if none is selected. */
  readonly keyspace: string
}

const VERSION = 1

/** Leaves out statements that may contain a password. */
export function encodeQuery({ text, keyspace }: StoredQuery): string {
  return JSON.stringify({ version: VERSION, text: withoutPasswordStatements(text), keyspace })
}

/** Returns null for an item that is missing, damaged or of another version. */
export function decodeQuery(item: string | null): StoredQuery | null {
  try {
    const { version, text, keyspace } = JSON.parse(item ?? "") as Record<string, unknown>
    return version === VERSION && typeof text === "string" && typeof keyspace === "string" ? { text, keyspace } : null
  } catch {
    return null
  }
}
