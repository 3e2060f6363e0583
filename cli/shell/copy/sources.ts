// The inputs of COPY FROM: files, which a comma-separated list of names and globs selects, or the shell's own input.
import { createReadStream, existsSync, globSync, statSync } from "node:fs"
import { EncodingError, decodeStream } from "../../../node/support/decode-text.ts"
import { CopyError } from "./copy-context.ts"
import { expandHome } from "../settings/ini-file.ts"
import { MAX_RECORD_LENGTH } from "./csv-reader.ts"
import { isRejectsFile } from "./rejects-file.ts"

const CHUNK_BYTES = 65_536
const ARCHIVES = ["PK\x03\x04", "\x1f\x8b", "\xd0\xcf\x11\xe0"]
/** Such a file decodes without an error, and text columns would store the zeros. */
const WIDE_TEXT = /^\0?(?:[^\0]\0){4}/

export interface Source {
  readonly name: string
  /** False for a pipe, for which `chunks` may be called only once. */
  readonly isRepeatable: boolean
  /** Yields the text in pieces that end with a line. Throws CopyError. */
  chunks(): AsyncGenerator<string>
}

/** `isNamed` is true if the options name the encoding. Throws CopyError if a name matches no file. */
export function fileSources(paths: string, encoding: string, isNamed: boolean): Source[] {
  const patterns = existsSync(expandHome(paths)) ? [paths] : paths.split(",").map((path) => path.trim())
  return patterns.map(expandHome).flatMap((pattern) => {
    const matches = existsSync(pattern) ? [pattern] : globSync(pattern)
    const names = matches.filter((name) => !statSync(name).isDirectory())
    const cause = matches.length > 0 ? "it is a directory" : "no matching file found"
    if (names.length === 0) throw new CopyError(`Can't open '${pattern}' for reading: ${cause}`)
    return names
      .sort((a, b) => a.localeCompare(b, "en", { numeric: true }))
      .map((name) => ({
        name,
        isRepeatable: statSync(name).isFile(),
        chunks: () => fileChunks(name, encoding, isNamed),
      }))
  })
}

/** The lines of the shell's input, up to one that holds only `\.` or `.`. */
export class InlineSource implements Source {
  readonly name = "<stdin>"
  readonly isRepeatable = false
  wasRead = false
  readonly #readLine: () => Promise<string | null>
  #hasEnded = false

  constructor(readLine: () => Promise<string | null>) {
    this.#readLine = readLine
  }

  async *chunks(): AsyncGenerator<string> {
    while (!this.#hasEnded) {
      let text = ""
      // oxlint-disable-next-line typescript/no-unnecessary-condition -- It changes during an await.
      while (!this.#hasEnded && text.length < CHUNK_BYTES) text += await this.#next()
      yield text
    }
  }

  /** Consumes the remaining rows, which the shell would otherwise run as statements. */
  async discard(): Promise<void> {
    while (!this.#hasEnded) await this.#next()
  }

  async #next(): Promise<string> {
    this.wasRead = true
    // If the read fails, the input has ended too.
    this.#hasEnded = true
    const line = await this.#readLine()
    this.#hasEnded = line === null || /^\\?\.\r?\n?$/.test(line)
    if (line === null || this.#hasEnded) return ""
    return line.endsWith("\n") ? line : `${line}\n`
  }
}

async function* fileChunks(name: string, encoding: string, isNamed: boolean): AsyncGenerator<string> {
  const advice = "save the file as UTF-8, or name its encoding, as in WITH ENCODING = 'windows-1252'"
  const decoding = { name, encoding, advice }
  async function* bytes(): AsyncGenerator<Buffer> {
    let isFirst = true
    for await (const chunk of createReadStream(name, { highWaterMark: CHUNK_BYTES }) as AsyncIterable<Buffer>) {
      const start = isFirst ? chunk.toString("latin1", 0, 64) : ""
      if (ARCHIVES.some((magic) => start.startsWith(magic)))
        throw new Error("it is a workbook or a compressed file, not CSV")
      if (isRejectsFile(start)) decoding.encoding = "utf-8"
      isFirst = false
      yield chunk
    }
  }
  let rest = ""
  let isFirst = true
  try {
    for await (const text of decodeStream(bytes(), decoding)) {
      if (isFirst && !isNamed && WIDE_TEXT.test(text))
        throw new CopyError(
          `${name}: every other character is a zero, as in UTF-16 without a byte order mark or in UTF-32: ${advice}`,
        )
      isFirst = false
      const end = Math.max(text.lastIndexOf("\n"), text.lastIndexOf("\r")) + 1
      if (end > 0) yield rest + text.slice(0, end)
      rest = end > 0 ? text.slice(end) : rest + text
      if (rest.length > MAX_RECORD_LENGTH) throw new CopyError(`${name}: a line is longer than 64 MiB`)
    }
    yield rest
  } catch (error) {
    if (error instanceof CopyError) throw error
    const { message } = error as Error
    throw new CopyError(error instanceof EncodingError ? message : `Can't open '${name}' for reading: ${message}`)
  }
}
