// Tracks the bytes of the writes that each replica has not yet responded to. The coordinator holds those mutations in
// memory, so each replica has a limit. Beyond it a write is not sent but stored as a hint, as if the replica were down.
import type { NodeId } from "../../runtime/network.ts"

const MAX_BYTES_PER_NODE = 32 * 1024 * 1024
/** The overhead charged per write, so that the byte limit also limits the number of writes. */
const WRITE_BYTES = 1024

export class UnansweredWrites {
  /** Outstanding bytes, indexed by node id. Ids are small, so an array is enough. */
  readonly #bytes: number[] = []
  readonly #maxBytes: number

  constructor(maxBytes = MAX_BYTES_PER_NODE) {
    this.#maxBytes = maxBytes
  }

  of(node: NodeId): number {
    return this.#bytes[node] ?? 0
  }
  hasRoom(node: NodeId): boolean {
    return this.of(node) < this.#maxBytes
  }
  sent(node: NodeId, size: number): void {
    while (this.#bytes.length <= node) this.#bytes.push(0)
    this.#bytes[node] = (this.#bytes[node] as number) + size + WRITE_BYTES
  }
  /** Releases a write's bytes once the replica has responded or is no longer awaited. */
  done(node: NodeId, size: number): void {
    this.#bytes[node] = (this.#bytes[node] as number) - size - WRITE_BYTES
  }
}
