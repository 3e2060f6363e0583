// JSON values, which views hold in texts. As in PostgreSQL, the form `json` keeps the text as it was written. The form
// `jsonb` has sorted, distinct keys, exact numbers without exponents, and fixed spacing.
import { Buffer } from "../../../runtime/pure.ts"
import { sqlError } from "../sql/errors.ts"
import { spendSteps } from "./row-work.ts"

export type JsonEntry = readonly [key: string, value: Json]

export type Json = (
  | { readonly kind: "null" | "boolean" | "number" | "string"; readonly text: string }
  | { readonly kind: "array"; readonly items: readonly Json[] }
  | { readonly kind: "object"; readonly entries: readonly JsonEntry[] }
) & {
  /** The value as it was written, in the form `json`. */
  readonly source?: string | undefined
  /** The number of parts that were written, if that is known without reading them. */
  readonly size?: number
}

export const MAX_JSON_BYTES = 8 << 20
export const MAX_JSON_DEPTH = 200

export function checkJsonSize(bytes: number): void {
  if (bytes > MAX_JSON_BYTES)
    throw sqlError("program_limit_exceeded", `a JSON value cannot be larger than ${MAX_JSON_BYTES >> 20} MiB`)
}

/** Builds an object of the form `jsonb`. Shorter keys come first, and the last value of a key wins. */
export function sortedObject(entries: readonly JsonEntry[]): Json & { kind: "object" } {
  spendSteps(entries.length * Math.max(4, 32 - Math.clz32(entries.length)))
  const keyed = Array.from(new Map(entries), (entry) => ({ entry, key: Buffer.from(entry[0]) }))
  keyed.sort((a, b) => a.key.length - b.key.length || a.key.compare(b.key))
  return { kind: "object", entries: keyed.map(({ entry }) => entry) }
}

/** `space` follows each comma and colon. */
export function printDocument(json: Json, space = " "): string {
  spendSteps(1)
  if (json.source !== undefined) return json.source
  if (json.kind === "array") return `[${json.items.map((item) => printDocument(item, space)).join(`,${space}`)}]`
  if (json.kind !== "object") return json.kind === "string" ? JSON.stringify(json.text) : json.text
  const members = json.entries.map(([key, value]) => `${JSON.stringify(key)}:${space}${printDocument(value, space)}`)
  return `{${members.join(`,${space}`)}}`
}

export function documentBytes(json: Json): Buffer {
  const bytes = Buffer.from(printDocument(json))
  checkJsonSize(bytes.length)
  spendSteps(bytes.length >> 8)
  return bytes
}

/** Converts a value as `->>` does: a string loses its quotes, and JSON's null becomes SQL's. */
export function unquotedBytes(json: Json): Buffer | null {
  return json.kind === "null" ? null : json.kind === "string" ? Buffer.from(json.text) : documentBytes(json)
}

export function wrongJsonKind(action: string, { kind }: Json): Error {
  return sqlError("invalid_parameter_value", `cannot ${action} a JSON ${kind}`)
}
