// Line editing on a terminal. The terminal is in raw mode while a Terminal is open, so Ctrl-C arrives as a key, and no
// other process in the foreground job gets a signal.
import { type Interface, createInterface } from "node:readline"
import { Writable } from "node:stream"
import { callbackify } from "node:util"
import { InterruptError } from "../interrupt.ts"
import { MAX_HISTORY_ENTRIES } from "./history.ts"
import type { LineSource } from "./line-source.ts"

export interface TerminalOptions {
  readonly input: NodeJS.ReadableStream
  readonly output: NodeJS.WriteStream
  /** What the up arrow recalls, with the oldest entry first. It is read again at each prompt. */
  readonly history: readonly string[]
  /** Resolves with the candidates, and the end of `before` that they replace. */
  complete(before: string, after: string): Promise<[string[], string]>
  onInterrupt(): void
}

export class Terminal implements LineSource {
  readonly name = "<stdin>"
  lineNumber = 0
  readonly #options: TerminalOptions
  readonly #editor: Interface
  /** Lines that were pasted or typed while a statement was running. */
  readonly #typedAhead: string[] = []
  #recalled: string[] = []
  #reader: PromiseWithResolvers<string | null> | null = null
  #isMuted = false
  #isClosed = false

  constructor(options: TerminalOptions) {
    this.#options = options
    const echo = new Writable({
      write: (bytes: Buffer, _, done) => {
        if (!this.#isMuted) options.output.write(bytes)
        done()
      },
    })
    this.#editor = createInterface({
      input: options.input,
      output: Object.defineProperty(echo, "columns", { get: () => options.output.columns || undefined }),
      terminal: true,
      history: this.#recalled,
      historySize: MAX_HISTORY_ENTRIES,
      completer: callbackify((before: string): Promise<[string[], string]> =>
        options.complete(before, this.#editor.line.slice(before.length)).catch(() => [[], before]),
      ),
    })
    this.#editor.on("history", (entries) => (this.#recalled = entries))
    this.#editor.on("line", (line) => (this.#reader === null ? this.#typedAhead.push(line) : this.#deliver(line)))
    this.#editor.on("SIGINT", () => this.#interrupt())
    // Readline pauses its input when the job is suspended with Ctrl-Z.
    this.#editor.on("SIGCONT", () => this.#editor.resume())
    this.#editor.on("close", () => {
      this.#isClosed = true
      this.#deliver(null)
    })
  }

  get hasTypedAhead(): boolean {
    return this.#typedAhead.length > 0
  }

  async read(prompt: string): Promise<string | null> {
    this.lineNumber++
    if (this.#typedAhead.length > 0 || this.#isClosed) return this.#typedAhead.shift() ?? null
    // Readline records every line, including passwords and parts of statements, so its list is replaced.
    this.#recalled.length = 0
    for (const entry of this.#options.history.toReversed()) this.#recalled.push(entry)
    this.#reader = Promise.withResolvers()
    this.#editor.setPrompt(prompt)
    this.#editor.prompt(true)
    return this.#reader.promise
  }

  /** Reads a line without showing it. */
  async readSecret(prompt: string): Promise<string | null> {
    this.#options.output.write(prompt)
    this.#isMuted = true
    try {
      return await this.read("")
    } finally {
      this.#isMuted = false
      this.#options.output.write("\n")
    }
  }

  close(): void {
    if (!this.#isClosed) this.#editor.close()
  }

  #deliver(line: string | null): void {
    this.#editor.setPrompt("")
    this.#reader?.resolve(line)
    this.#reader = null
  }

  #interrupt(): void {
    const wasMuted = this.#isMuted
    // The abandoned text stays on the screen, as in a Unix shell.
    this.#editor.write(null, { ctrl: true, name: "e" })
    this.#isMuted = true
    this.#editor.write(null, { ctrl: true, name: "u" })
    this.#isMuted = wasMuted
    this.#typedAhead.length = 0
    this.#reader?.reject(new InterruptError("Interrupted"))
    this.#reader = null
    this.#options.onInterrupt()
  }
}
