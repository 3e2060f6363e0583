// Validates externally supplied names that become one component of a path: the names of snapshots, backups and copies
// of local clusters, and the folders that a backup's manifest lists.
import { Buffer } from "../../runtime/pure.ts"

/** NAME_MAX of common file systems. */
const MAX_NAME_BYTES = 255

/**
 * Returns the reason why `directory/name` would not be an entry of that directory, or null if the name is safe. Use
 * `portable` for names that are also placed unescaped in a URL, or extended by a suffix.
 */
export function fileNameFault(name: unknown, alphabet: "any" | "portable" = "any"): string | null {
  if (typeof name !== "string") return "it is not a string"
  if (name === "") return "it is empty"
  if (name === "." || name === "..") return "it refers to another directory"
  if (/[/\\\0]/.test(name)) return "it contains a path separator or NUL"
  if (Buffer.byteLength(name) > MAX_NAME_BYTES) return `it is longer than ${MAX_NAME_BYTES} bytes`
  if (alphabet === "portable" && !/^\w[\w.-]{0,99}$/.test(name)) {
    return "it must have at most 100 letters, digits, _, - and ., and not start with - or ."
  }
  return null
}
