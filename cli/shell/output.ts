/** Where the shell prints. Texts include their line terminators. */
export interface Output {
  print(text: string): void
  printError(text: string): void
  /** Resolves when the reader has taken what was printed, with false if it has stopped reading. */
  flush(): Promise<boolean>
}

/** The process's standard output and error. When a reader such as `head` closes the pipe, the rest is discarded. */
export class StandardOutput implements Output {
  /** The first error of standard output. */
  #error: NodeJS.ErrnoException | null = null
  readonly #onError = (error: Error | null | undefined): void => void (this.#error ??= error ?? null)
  readonly #ignore = (): void => undefined

  constructor() {
    process.stdout.on("error", this.#onError)
    process.stderr.on("error", this.#ignore)
  }

  print(text: string): void {
    if (this.#error === null) process.stdout.write(text, this.#onError)
  }

  printError(text: string): void {
    process.stderr.write(text)
  }

  async flush(): Promise<boolean> {
    if (this.#error === null) await new Promise((resolve) => process.stdout.write("", resolve))
    return this.#error === null
  }

  /** Removes the listeners. Resolves with false if output was lost for another reason than a closed pipe. */
  async close(): Promise<boolean> {
    await this.flush()
    const isIntact = this.#error === null || this.#error.code === "EPIPE"
    if (!isIntact) this.printError(`Can't write to standard output: ${this.#error?.message}\n`)
    // Streams emit their errors in a later tick.
    await new Promise((resolve) => setImmediate(resolve))
    process.stdout.off("error", this.#onError)
    process.stderr.off("error", this.#ignore)
    return isIntact
  }
}
