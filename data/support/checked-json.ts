// JSON objects with a checksum in their last property. A stored object may lack that property.
import { md5 } from "../../runtime/pure.ts"

export function withChecksum<Value extends object>(value: Value): Value & { checksum: string } {
  return { ...value, checksum: md5(JSON.stringify(value)).toString("hex") }
}

/** Returns the object without its checksum, or null if the text is damaged. */
export function parseChecked<Value extends object>(text: string): Value | null {
  try {
    const { checksum, ...value } = JSON.parse(text) as { checksum?: string }
    return checksum === undefined || checksum === withChecksum(value).checksum ? (value as Value) : null
  } catch {
    return null
  }
}
