import { isAscii, isUtf8 } from "node:buffer"
import type { Readable } from "node:stream"
import { EncodingError, decodeText, encodingOf } from "../../../node/support/decode-text.ts"
import { ENCODING_ADVICE, type LineSource, TextLines } from "./line-source.ts"

/** A line is held in memory. This is far more than the largest request that a node accepts. */
const MAX_LINE_BYTES = 256 * 1024 * 1024

/**
 * The lines of a pipe, each as soon as it has arrived. The stream is not touched before the first read, and is paused
 * between reads, so that a slow script holds back its writer.
 */
export class StreamLines implements LineSource {
  readonly name = "<stdin>"
  lineNumber = 0
  readonly #open: () => Readable
  readonly #encoding: string
  readonly #showPrompt: (prompt: string) => void
  #lines: AsyncGenerator<string> | null = null
  /** A read that Ctrl-C abandoned. The next read takes its line. */
  #pending: Promise<IteratorResult<string>> | null = null
  #stopWaiting: (() => void) | null = null
  /** Chosen at the first line that is not ASCII. */
  #decoder: InstanceType<typeof TextDecoder> | null = null
  #isCrLf: boolean | null = null
  #isClosed = false

  constructor(open: () => Readable, encoding: string, showPrompt: (prompt: string) => void = () => undefined) {
    this.#open = open
    this.#encoding = encoding
    this.#showPrompt = showPrompt
  }

  async read(prompt: string): Promise<string | null> {
    this.#showPrompt(prompt)
    const next = (this.#pending ??= (this.#lines ??= this.#split()).next())
    const { done, value } = await next.finally(() => (this.#pending = null))
    if (done === true) return null
    this.lineNumber++
    return value
  }

  close(): void {
    this.#isClosed = true
    this.#stopWaiting?.()
  }

  async *#split(): AsyncGenerator<string> {
    let chunk = await this.#collect(Buffer.alloc(0), 4)
    if (encodingOf(chunk).startsWith("utf-16"))
      return yield* this.#linesOf(decodeText(await this.#collect(chunk, Infinity), this.name))
    let parts: Buffer[] = []
    for (let size = 0; chunk.length > 0; chunk = await this.#collect(Buffer.alloc(0), 1)) {
      for (let end = chunk.indexOf(10); end !== -1; end = chunk.indexOf(10)) {
        const line = this.#decode(Buffer.concat([...parts, chunk.subarray(0, end)]))
        chunk = chunk.subarray(end + 1)
        parts = []
        size = 0
        this.#isCrLf ??= line.endsWith("\r")
        yield this.#isCrLf && line.endsWith("\r") ? line.slice(0, -1) : line
      }
      parts.push(chunk)
      if ((size += chunk.length) > MAX_LINE_BYTES) throw new Error(`${this.name}:${this.lineNumber + 1}: line too long`)
    }
    if (!this.#isClosed) yield* this.#linesOf(this.#decode(Buffer.concat(parts)))
  }

  async *#linesOf(text: string): AsyncGenerator<string> {
    const lines = new TextLines(this.name, text)
    for (let line = await lines.read(); line !== null; line = await lines.read()) yield line
  }

  #decode(bytes: Buffer): string {
    if (isAscii(bytes)) return bytes.toString("latin1")
    this.#decoder ??= new TextDecoder(isUtf8(bytes) ? "utf-8" : this.#encoding, { fatal: true })
    try {
      return this.#decoder.decode(bytes, { stream: true }) + this.#decoder.decode()
    } catch {
      const encoding = this.#decoder.encoding.toUpperCase()
      throw new EncodingError(
        `${this.name}:${this.lineNumber + 1}: the text is not valid ${encoding}: ${ENCODING_ADVICE}`,
      )
    }
  }

  /** Appends to `head` until it has `size` bytes or the stream ends. */
  async #collect(head: Buffer, size: number): Promise<Buffer> {
    const chunks = [head]
    for (let length = head.length; length < size;) {
      const chunk = await this.#nextChunk()
      if (chunk === null) break
      chunks.push(chunk)
      if ((length += chunk.length) > MAX_LINE_BYTES)
        throw new Error(`${this.name}: too much UTF-16: convert it to UTF-8`)
    }
    return Buffer.concat(chunks)
  }

  #nextChunk(): Promise<Buffer | null> {
    const stream = this.#open()
    if (stream.readableEnded || this.#isClosed) return Promise.resolve(null)
    return new Promise((resolve, reject) => {
      const finish = (outcome: Buffer | Error | null = null): void => {
        stream.pause().off("data", finish).off("end", finish).off("error", finish)
        this.#stopWaiting = null
        if (outcome instanceof Error) reject(outcome)
        else resolve(outcome)
      }
      this.#stopWaiting = finish
      stream.on("data", finish).on("end", finish).on("error", finish).resume()
    })
  }
}
