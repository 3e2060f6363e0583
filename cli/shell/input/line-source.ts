// Sources of input lines. Invalid bytes are an error that names the line, and never become U+FFFD. If the first line
// ends with CRLF, all CRLFs are line terminators. Otherwise a CR is data, as in a string that a program has written.
import { readFileSync } from "node:fs"
import { getSystemErrorMap } from "node:util"
import { gunzipSync } from "node:zlib"
import { EncodingError, decodeText } from "../../../node/support/decode-text.ts"
import { pythonString } from "../error-text.ts"

export const ENCODING_ADVICE = "save it as UTF-8, or give the shell its encoding with --encoding"

export interface LineSource {
  /** The name in error messages. */
  readonly name: string
  /** The number of the line that was read last. */
  readonly lineNumber: number
  /** True if the user has already entered more lines. */
  readonly hasTypedAhead?: boolean
  /** Resolves with the next line without its terminator, or with null at the end. Only a prompt shows `prompt`. */
  read(prompt: string): Promise<string | null>
}

export class TextLines implements LineSource {
  readonly name: string
  lineNumber = 0
  /** The whole text, in which a line feed ends each line. */
  readonly text: string
  #at = 0

  constructor(name: string, text: string) {
    this.name = name
    if (!text.includes("\n")) this.text = text.replaceAll("\r", "\n")
    else this.text = text[text.indexOf("\n") - 1] === "\r" ? text.replaceAll("\r\n", "\n") : text
  }

  async read(): Promise<string | null> {
    if (this.#at >= this.text.length) return null
    const end = this.text.indexOf("\n", this.#at)
    const line = this.text.slice(this.#at, end === -1 ? undefined : end)
    this.#at += line.length + 1
    this.lineNumber++
    return line
  }
}

/** Reads a plain or gzipped script. It is decoded as a whole, so no statement of an invalid file runs. */
export function fileLines(path: string, encoding: string, failure = "Can't open", advice = ENCODING_ADVICE): TextLines {
  let bytes: Buffer
  try {
    bytes = readFileSync(path)
    if (bytes[0] === 0x1f && bytes[1] === 0x8b) bytes = gunzipSync(bytes)
  } catch (error) {
    throw new Error(`${failure} ${pythonString(path)}: ${fileErrorText(error, path)}`)
  }
  try {
    // To cqlsh, --encoding describes the terminal, and scripts are UTF-8 whatever it says. So UTF-8 is tried first.
    return new TextLines(path, decodeText(bytes, path, "utf-8", advice))
  } catch (error) {
    if (!(error instanceof EncodingError) || encoding === "utf-8") throw error
    return new TextLines(path, decodeText(bytes, path, encoding, advice))
  }
}

/** Words the error of a system call as Python does. */
export function fileErrorText(error: unknown, path: string): string {
  const { errno, syscall, message } = error as NodeJS.ErrnoException
  const reason = errno === undefined || syscall === undefined ? undefined : getSystemErrorMap().get(errno)?.[1]
  if (errno === undefined || reason === undefined) return message
  return `[Errno ${-errno}] ${reason.charAt(0).toUpperCase()}${reason.slice(1)}: ${pythonString(path)}`
}

/** Node.js has already replaced the invalid bytes in arguments and in typed text, so only the replacement is visible. */
export function requireValidText(text: string, origin: string): string {
  if (!text.includes("\uFFFD")) return text
  throw new EncodingError(
    `${origin} is not valid UTF-8, or contains U+FFFD: put it in a file, and use -f and --encoding`,
  )
}
