// Repeats requests that failed for a temporary reason, and replaces the connection if it is lost.
import { setTimeout as sleep } from "node:timers/promises"
import { ERROR_CODE } from "../../../cql/errors.ts"
import { Connection, isTransient } from "../../client/connection.ts"
import { ServerError } from "../../client/response.ts"

const FIRST_BACKOFF_MS = 200
const MAX_BACKOFF_MS = 10_000

/** A request that must not be repeated failed, and the server may have executed it. */
export class UnknownOutcomeError extends Error {}

export class RetryingConnection {
  readonly #borrowed: Connection
  readonly #maxAttempts: number
  readonly #signal: AbortSignal
  #current: Connection
  #opening: Promise<Connection> | null = null

  constructor(borrowed: Connection, maxAttempts: number, signal: AbortSignal) {
    this.#borrowed = this.#current = borrowed
    this.#maxAttempts = maxAttempts
    this.#signal = signal
  }

  /** Unless the request is idempotent, it is repeated only if the server cannot have executed it. */
  async run<T>(isIdempotent: boolean, send: (connection: Connection, attempt: number) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      let wasSent = false
      try {
        const connection = this.#current.isClosed ? await this.#reopen() : this.#current
        wasSent = true
        return await send(connection, attempt)
      } catch (error) {
        if (!isTransient(error)) throw error
        if (!isIdempotent && wasSent && !wasRefused(error)) throw new UnknownOutcomeError((error as Error).message)
        if (attempt >= this.#maxAttempts || this.#signal.aborted) throw error
        await sleep(Math.min(MAX_BACKOFF_MS, FIRST_BACKOFF_MS * 2 ** (attempt - 1)))
      }
    }
  }

  /** Closes a replacement connection. The shell's own stays open. */
  close(): void {
    if (this.#current !== this.#borrowed) this.#current.close()
  }

  #reopen(): Promise<Connection> {
    this.#opening ??= Connection.open(this.#borrowed.options)
      .then((connection) => (this.#current = connection))
      .finally(() => (this.#opening = null))
    return this.#opening
  }
}

function wasRefused(error: unknown): boolean {
  if (!(error instanceof ServerError)) return false
  // Cassandra also reports too many hints as Overloaded, by which time it may have changed a counter.
  if (error.code === ERROR_CODE.overloaded) return error.message.includes("overloaded state")
  return error.code === ERROR_CODE.unavailable || error.code === ERROR_CODE.isBootstrapping
}
