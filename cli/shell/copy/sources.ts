// The inputs of COPY FROM: files, which a comma-separated list of names and globs selects, or the shell's own input.
import { createReadStream, existsSync, globSync, statSync } from "node:fs"
import { EncodingError, encodingOf } from "../../../node/support/decode-text.ts"
import { CopyError } from "./copy-context.ts"
import { expandHome } from "../settings/ini-file.ts"
import { MAX_RECORD_LENGTH } from "./csv-reader.ts"
import { isRejectsFile } from "./rejects-file.ts"

const CHUNK_BYTES = 65_536

export interface Source {
  readonly name: string
  /** False for a pipe, for which `chunks` may be called only once. */
  readonly isRepeatable: boolean
  /** Yields the text in pieces that end with a line. Throws CopyError. */
  chunks(): AsyncGenerator<string>
}

/** Throws CopyError if a name matches no file. */
export function fileSources(paths: string, encoding: string): Source[] {
  const patterns = existsSync(expandHome(paths)) ? [paths] : paths.split(",").map((path) => path.trim())
  return patterns.map(expandHome).flatMap((pattern) => {
    const matches = existsSync(pattern) ? [pattern] : globSync(pattern)
    const names = matches.filter((name) => !statSync(name).isDirectory())
    const cause = matches.length > 0 ? "it is a directory" : "no matching file found"
    if (names.length === 0) throw new CopyError(`Can't open '${pattern}' for reading: ${cause}`)
    return names
      .sort((a, b) => a.localeCompare(b, "en", { numeric: true }))
      .map((name) => ({ name, isRepeatable: statSync(name).isFile(), chunks: () => fileChunks(name, encoding) }))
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

async function* fileChunks(name: string, declared: string): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | null = null
  let previous: Buffer = Buffer.alloc(0)
  let current = previous
  let rest = ""
  let line = 1
  try {
    for await (current of createReadStream(name, { highWaterMark: CHUNK_BYTES }) as AsyncIterable<Buffer>) {
      decoder ??= new TextDecoder(encodingOfCsv(current, declared), { fatal: true })
      const text = decoder.decode(current, { stream: true })
      previous = current
      for (let at = text.indexOf("\n"); at !== -1; at = text.indexOf("\n", at + 1)) line++
      const end = Math.max(text.lastIndexOf("\n"), text.lastIndexOf("\r")) + 1
      if (end > 0) yield rest + text.slice(0, end)
      rest = end > 0 ? text.slice(end) : rest + text
      if (rest.length > MAX_RECORD_LENGTH) throw new CopyError(`${name}:${line}: the line is longer than 64 MiB`)
    }
    current = Buffer.alloc(0)
    yield rest + (decoder?.decode() ?? "")
  } catch (error) {
    if (error instanceof CopyError) throw error
    if (decoder === null || (error as NodeJS.ErrnoException).code !== "ERR_ENCODING_INVALID_ENCODED_DATA")
      throw new CopyError(`Can't open '${name}' for reading: ${(error as Error).message}`)
    line += linesBeforeInvalid(previous, current, decoder.encoding)
    throw new CopyError(
      `${name}:${line}: the text is not valid ${decoder.encoding.toUpperCase()}: ` +
        "save the file as UTF-8, or name its encoding, as in WITH ENCODING = 'windows-1252'",
    )
  }
}

function encodingOfCsv(head: Buffer, declared: string): string {
  const start = head.toString("latin1", 0, 64)
  if (["PK\x03\x04", "\x1f\x8b", "\xd0\xcf\x11\xe0"].some((magic) => start.startsWith(magic)))
    throw new EncodingError("it is a workbook or a compressed file, not CSV")
  return encodingOf(head, isRejectsFile(start) ? "utf-8" : declared)
}

/** Counts the line breaks in `chunk` before its first invalid byte. A character may have started in `previous`. */
function linesBeforeInvalid(previous: Buffer, chunk: Buffer, encoding: string): number {
  const decoder = new TextDecoder(encoding, { fatal: true })
  let lines = 0
  try {
    if (!encoding.startsWith("utf-16"))
      decoder.decode(previous.subarray(previous.lastIndexOf(10) + 1), { stream: true })
    for (let at = 0; at < chunk.length; at++)
      if (decoder.decode(chunk.subarray(at, at + 1), { stream: true }) === "\n") lines++
  } catch {
    // The decoder has reached the invalid byte.
  }
  return lines
}
