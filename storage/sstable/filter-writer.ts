// Makes the Bloom filters of an SSTable while it is written (sstable-format.ts). It holds the tokens of one filter block at a time.
import type { Buffer } from "../../runtime/pure.ts"
import { ByteWriter, readInt32, readUint32 } from "../../data/bytes.ts"
import { BloomFilter } from "./bloom-filter.ts"
import { FILTER_PARTITIONS } from "./sstable-format.ts"

const TOKEN_BYTES = 8

export class FilterWriter {
  readonly #falsePositives: number
  readonly #tokens = new ByteWriter(4096)
  /** An entry for each filter block so far. */
  readonly directory = new ByteWriter(256)

  /** `falsePositives` as BloomFilter.create takes it. */
  constructor(falsePositives: number) {
    this.#falsePositives = falsePositives
  }

  /** REQUIRES: tokens do not descend. */
  add(tokenHigh: number, tokenLow: number): void {
    if (this.#falsePositives < 1) this.#tokens.timestamp(tokenHigh, tokenLow)
  }
  get isFull(): boolean {
    return this.#tokens.length >= FILTER_PARTITIONS * TOKEN_BYTES
  }

  /** Ends a filter block. `store` writes it at `offset` and returns its stored size. */
  endBlock(offset: number, store: (filter: Buffer) => number): void {
    const { buffer, length } = this.#tokens
    this.directory.copy(buffer, length - TOKEN_BYTES, length)
    this.directory.uint32(Math.floor(offset / 2 ** 32))
    this.directory.uint32(offset >>> 0)
    this.directory.uint32(store(this.take()))
  }

  /** The encoded filter of the tokens since the last one. */
  take(): Buffer {
    const { buffer, length } = this.#tokens
    // A filter for no keys would say "perhaps" to every token behind the file's last.
    const filter = BloomFilter.create(Math.max(length / TOKEN_BYTES, 1), this.#falsePositives)
    addTokens(buffer, length, filter)
    this.#tokens.reset()
    return filter.encode()
  }
}

/** By itself: V8 compiled `take` in the middle of this loop, and threw that away behind it, for each filter block. */
function addTokens(tokens: Buffer, length: number, filter: BloomFilter): void {
  for (let at = 0; at < length; at += TOKEN_BYTES) filter.add(readInt32(tokens, at), readUint32(tokens, at + 4))
}
