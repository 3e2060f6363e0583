// Decodes REGISTER: a [string list] of the event types that the client subscribes to. The response is READY.
import { ProtocolError } from "../errors.ts"
import { EVENT_TYPES, type EventType } from "./event.ts"
import type { BodyReader } from "./primitives.ts"

/** Returns the requested event types. Throws ProtocolError for an unknown type. */
export function decodeRegister(body: BodyReader): EventType[] {
  return body.stringList().map((name) => {
    const type = EVENT_TYPES.find((known) => known === name.toUpperCase())
    if (type === undefined) throw new ProtocolError(`Invalid value '${name}' for Type`)
    return type
  })
}
