// Decodes PREPARE: <query> as a [long string], or in v5 <query><flags>[<keyspace>].
import type { BodyReader } from "./primitives.ts"
import { hasRequestKeyspace } from "./version.ts"

const KEYSPACE_FLAG = 0x01

/** Decodes the body of a PREPARE request. Throws ProtocolError. */
export function decodePrepare(
  body: BodyReader,
  version: number,
): { readonly text: string; readonly keyspace: string | null } {
  const text = body.longString()
  if (!hasRequestKeyspace(version)) return { text, keyspace: null }
  const flags = body.int("the prepare flags")
  return { text, keyspace: (flags & KEYSPACE_FLAG) === 0 ? null : body.string() }
}
