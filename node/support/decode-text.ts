// Decodes text files as users save them. A byte order mark selects UTF-8 or UTF-16, and UTF-16 is also recognized
// without one. Bytes that are invalid in the encoding are an error, and never become U+FFFD.

/** The bytes are not text in the expected encoding, or the encoding is unknown. */
export class EncodingError extends Error {}

/** Python's and Java's names for encodings, where the WHATWG labels that TextDecoder accepts differ. */
const ALIASES: Readonly<Record<string, string>> = {
  "utf-8-sig": "utf-8",
  "utf-16-le": "utf-16le",
  "utf-16-be": "utf-16be",
  utf16: "utf-16le",
  "latin-1": "latin1",
  "mac-roman": "macintosh",
  cp932: "shift_jis",
  cp936: "gbk",
  cp949: "euc-kr",
}

/**
 * Returns the encoding of a file that starts with `head`: the one that its first bytes show, or else `declared`. The
 * result is a label for TextDecoder. Throws EncodingError.
 */
export function encodingOf(head: Uint8Array, declared = "utf-8"): string {
  const [a, b, c, d] = head
  if ((a === 0xff && b === 0xfe && c === 0 && d === 0) || (a === 0 && b === 0 && c === 0xfe && d === 0xff))
    throw new EncodingError("the file is encoded in UTF-32, which is not supported: save it as UTF-8")
  if (a === 0xef && b === 0xbb && c === 0xbf) return "utf-8"
  if ((a === 0xff && b === 0xfe) || (a !== 0 && b === 0 && c !== 0 && d === 0)) return "utf-16le"
  if ((a === 0xfe && b === 0xff) || (a === 0 && b !== 0 && c === 0 && d !== 0)) return "utf-16be"
  const label = declared.toLowerCase().replaceAll("_", "-")
  try {
    return new TextDecoder(Object.hasOwn(ALIASES, label) ? ALIASES[label] : label).encoding
  } catch {
    throw new EncodingError(`unknown encoding: ${declared}`)
  }
}

/**
 * Decodes a whole file, without its byte order mark. Throws an EncodingError whose message starts with `name` and the
 * line, and ends with `advice`.
 */
export function decodeText(bytes: Uint8Array, name: string, declared = "utf-8", advice = "save it as UTF-8"): string {
  let encoding: string
  try {
    encoding = encodingOf(bytes, declared)
  } catch (error) {
    throw new EncodingError(`${name}: ${(error as Error).message}`)
  }
  try {
    return decode(bytes, encoding, false)
  } catch {
    const guess = encoding === "utf-8" ? " (it may be Windows-1252 or Latin-1)" : ""
    const line = validPrefix(bytes, encoding).split("\n").length
    throw new EncodingError(`${name}:${line}: the text is not valid ${encoding.toUpperCase()}${guess}: ${advice}`)
  }
}

/** With `isPartial`, the bytes may end inside a character. */
function decode(bytes: Uint8Array, encoding: string, isPartial: boolean): string {
  const decoder = new TextDecoder(encoding, { fatal: true })
  return decoder.decode(bytes, { stream: true }) + (isPartial ? "" : decoder.decode())
}

/** Returns the text before the first invalid byte, which it finds by bisection. */
function validPrefix(bytes: Uint8Array, encoding: string): string {
  let text = ""
  for (let low = 0, high = bytes.length; low < high;) {
    const middle = Math.ceil((low + high) / 2)
    try {
      text = decode(bytes.subarray(0, middle), encoding, true)
      low = middle
    } catch {
      high = middle - 1
    }
  }
  return text
}
