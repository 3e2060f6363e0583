// Bounds the memory of the responses that one client has not read. A large result is refused while there are too many.
// A transaction's result cannot be refused after its commit, so it reserves its room before.
import { OverloadedError } from "../errors.ts"
import type { ConnectionResources } from "./connection-resources.ts"

/** Never refused. Even one for each of the default 8192 in-flight requests takes only 32 MiB. */
const SMALL_RESPONSE_BYTES = 4 * 1024
/** The limit across all connections, as a multiple of the limit for one. */
const TOTAL_FACTOR = 8

export class ResponseBacklog {
  readonly #server: Pick<ConnectionResources, "maxUnsentBytes" | "unsentBytes">
  /** The bytes written to the socket since the client stopped reading. */
  #unsentBytes = 0
  #reservedBytes = 0
  #sentBytesSeen = 0

  constructor(server: ConnectionResources) {
    this.#server = server
  }

  get isSocketFull(): boolean {
    return this.#unsentBytes > 0
  }
  get isOverLimit(): boolean {
    return this.#unsentBytes > this.#server.maxUnsentBytes
  }

  /** Whether there is a backlog, and the socket's count of sent bytes has grown since the last call. */
  hasShrunk(sentBytes: number): boolean {
    const hasSent = sentBytes > this.#sentBytesSeen
    this.#sentBytesSeen = sentBytes
    return hasSent && this.isSocketFull
  }

  /** Throws OverloadedError if there is no room for a response of this size. */
  check(bytes: number): void {
    const ownBytes = this.#unsentBytes + this.#reservedBytes
    if (bytes <= SMALL_RESPONSE_BYTES || ownBytes <= (this.isSocketFull ? 0 : SMALL_RESPONSE_BYTES)) return
    const { maxUnsentBytes, unsentBytes } = this.#server
    if ((this.isSocketFull && ownBytes > maxUnsentBytes) || unsentBytes > maxUnsentBytes * TOTAL_FACTOR)
      throw new OverloadedError(
        `The client is not reading its responses: ${ownBytes} bytes are queued for it, ${unsentBytes} for all clients`,
      )
  }

  /** A negative size releases a reservation. */
  reserve(bytes: number): void {
    this.#reservedBytes += bytes
    this.#server.unsentBytes += bytes
  }

  queued(bytes: number): void {
    this.#unsentBytes += bytes
    this.#server.unsentBytes += bytes
  }

  /** The client has read everything, or has gone. */
  emptied(): void {
    this.queued(-this.#unsentBytes)
  }
}
