// Appends lines to requests.jsonl (request-record.ts). Each line is handed to the operating system before the call
// returns, so it survives kill -9. The file bypasses the node's disk interface, so that disk faults do not affect it.
import { fstatSync, openSync, writeFileSync } from "node:fs"
import { REQUEST_FILE, REQUEST_FILE_VERSION } from "./request-record.ts"

const MAX_FILE_BYTES = 64 * 1024 * 1024

export class RequestFile {
  readonly #path: string
  readonly #warn: (line: string) => void
  readonly #maxBytes: number
  #descriptor: number | null = null
  #bytes = 0
  #isFull = false

  constructor(directory: string, warn: (line: string) => void, maxBytes = MAX_FILE_BYTES) {
    this.#path = `${directory}/${REQUEST_FILE}`
    this.#warn = warn
    this.#maxBytes = maxBytes
  }

  /** True once the file takes no more lines. */
  get isFull(): boolean {
    return this.#isFull
  }

  append(entry: object): void {
    if (this.#isFull) return
    try {
      const line = `${JSON.stringify(entry)}\n`
      const descriptor = this.#descriptor ?? this.#open()
      const isClosed = this.#bytes > this.#maxBytes
      this.#bytes += Buffer.byteLength(line)
      if (this.#bytes <= this.#maxBytes) return writeFileSync(descriptor, line)
      // The padding takes the file past the limit, so that the next process adds nothing.
      const padding = " ".repeat(Math.max(0, this.#maxBytes - fstatSync(descriptor).size))
      if (!isClosed) writeFileSync(descriptor, `${JSON.stringify({ fullAtMs: Date.now() })}${padding}\n`)
      this.#stop(`it has reached ${this.#maxBytes} bytes`)
    } catch (error) {
      this.#stop((error as Error).message)
    }
  }

  /** Opens the file at the first request, because the node inspects and may replace its directory at startup. */
  #open(): number {
    const descriptor = (this.#descriptor = openSync(this.#path, "a", 0o600))
    this.#bytes = fstatSync(descriptor).size
    const header = `\n${JSON.stringify({ version: REQUEST_FILE_VERSION })}\n`
    if (this.#bytes <= this.#maxBytes) writeFileSync(descriptor, header)
    this.#bytes = Math.max(this.#bytes, Math.min(this.#bytes + header.length, this.#maxBytes))
    return descriptor
  }

  #stop(reason: string): void {
    this.#isFull = true
    this.#warn(`Requests are no longer recorded in ${this.#path}: ${reason}`)
  }
}
