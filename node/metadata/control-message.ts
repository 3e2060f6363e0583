// Control messages between nodes: msgpack arrays whose first element names the message. Descriptors travel as JSON text
// inside, because msgpack-lite loses 64-bit integers and trusts `__proto__`.
import msgpack from "msgpack-lite"

export type ControlValue = string | number | boolean | null
export type ControlMessage = readonly ControlValue[]

/** The part of msgpack-lite that its type declarations omit. */
interface Encoders {
  Encoder(): { write(value: unknown): void; read(): Buffer }
}

/**
 * One encoder is shared by all messages and writes them consecutively, because `msgpack.encode` allocates 2 KiB per
 * call.
 */
const encoder = (msgpack as typeof msgpack & Encoders).Encoder()

export function encodeControl(message: ControlMessage): Buffer {
  encoder.write(message)
  return encoder.read()
}

/** Returns null unless the bytes are a flat array whose first element is a string. */
export function decodeControl(bytes: Uint8Array): ControlMessage | null {
  let value: unknown
  try {
    value = msgpack.decode(bytes)
  } catch {
    return null
  }
  if (!Array.isArray(value) || typeof value[0] !== "string") return null
  for (const item of value) {
    if (item !== null && typeof item === "object") return null
  }
  return value as ControlMessage
}
