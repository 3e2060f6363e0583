// Control messages between nodes: msgpack arrays whose first element names the message. Descriptors travel as JSON text
// inside, because msgpack-lite loses 64-bit integers and trusts `__proto__`.
import msgpack from "msgpack-lite"

export type ControlValue = string | number | boolean | null
export type ControlMessage = readonly ControlValue[]

/** The package's declarations lack it. */
interface Encoders {
  Encoder(): { write(value: unknown): void; read(): Buffer }
}

/** One for all messages, which it writes one behind the other: `msgpack.encode` allocates 2 KiB for each. */
const encoder = (msgpack as typeof msgpack & Encoders).Encoder()

export function encodeControl(message: ControlMessage): Buffer {
  encoder.write(message)
  return encoder.read()
}

/** Null when the bytes are not a flat array that begins with a text. */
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
