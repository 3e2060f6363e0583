// Encodes a RESULT of kind Schema_change: <change><target><options> (section 4.2.5.5 of the protocol specification). A
// SCHEMA_CHANGE event has the same fields.
import type { ByteWriter } from "../../data/support/bytes.ts"
import type { SchemaEvent } from "../request.ts"
import { writeMessage, writeMessageList, writeString } from "./primitives.ts"
import { RESULT_KIND } from "./result-kind.ts"
import { hasFunctionTargets } from "./version.ts"

export function encodeSchemaChange(out: ByteWriter, version: number, event: SchemaEvent): void {
  out.int32(RESULT_KIND.schemaChange)
  writeSchemaChange(out, version, event)
}

export function writeSchemaChange(out: ByteWriter, version: number, event: SchemaEvent): void {
  const isFunction = event.target === "FUNCTION" || event.target === "AGGREGATE"
  if (isFunction && !hasFunctionTargets(version)) {
    // v3 has no function or aggregate targets, so report that the keyspace was updated.
    writeString(out, "UPDATED")
    writeString(out, "KEYSPACE")
    writeString(out, event.keyspace)
    return
  }
  writeString(out, event.change)
  writeString(out, event.target)
  writeString(out, event.keyspace)
  // A signature, or a name in a stored schema, may be too long for a [string]. It is then truncated, and
  // drivers miss one schema refresh.
  if (event.target !== "KEYSPACE") writeMessage(out, event.name)
  if (isFunction) writeMessageList(out, event.argumentTypes ?? [])
}
