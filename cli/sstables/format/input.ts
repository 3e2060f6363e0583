// Reads Cassandra's big-endian encodings from a sequence of buffers. The buffers are never overwritten, so results may
// share their memory and stay valid.
import { FileError, type SourceFile, blocksOf } from "../files/file-tree.ts"

export class Input {
  /** The upper half of the last result of `vint64`. */
  high = 0
  readonly #path: string
  readonly #blocks: Iterator<Buffer>
  readonly #length: number
  #buffer: Buffer = Buffer.alloc(0)
  #at = 0
  #bufferPosition = 0

  /** `length` is the total size of the blocks. */
  constructor(path: string, blocks: Iterator<Buffer>, length: number) {
    this.#path = path
    this.#blocks = blocks
    this.#length = length
  }

  static of(file: SourceFile, blockBytes: number): Input {
    return new Input(file.path, blocksOf(file, blockBytes), file.bytes)
  }

  get position(): number {
    return this.#bufferPosition + this.#at
  }

  get remaining(): number {
    return this.#length - this.position
  }

  fail(problem: string): never {
    throw new FileError(this.#path, `${problem} (at byte ${this.position})`)
  }

  uint8(): number {
    const at = this.#take(1)
    return this.#buffer[at] as number
  }

  uint16(): number {
    return (this.uint8() << 8) | this.uint8()
  }

  uint32(): number {
    const at = this.#take(4)
    return this.#buffer.readUInt32BE(at)
  }

  /** Reads a size or an offset of 8 bytes. */
  uint64(): number {
    return this.uint32() * 2 ** 32 + this.uint32()
  }

  /** Reads an unsigned vint (data/types/vint.ts) without a BigInt. Returns the lower half, and sets `high`. */
  vint64(): number {
    const first = this.uint8()
    const extra = Math.clz32(~(first << 24))
    let high = 0
    let low = first & (0xff >> extra)
    for (let left = extra; left > 0; left--) {
      high = (high << 8) | (low >>> 24)
      low = (low << 8) | this.uint8()
    }
    this.high = high
    return low >>> 0
  }

  /** Reads a vint that is a size or a count. */
  vint(): number {
    const low = this.vint64()
    return this.high === 0 ? low : this.fail("a size is out of range")
  }

  bytes(count: number): Buffer {
    const at = this.#take(count)
    return this.#buffer.subarray(at, at + count)
  }

  /** Reads a text with a 16-bit length. */
  shortText(): string {
    return this.bytes(this.uint16()).toString()
  }

  /** Checks that nothing is left. This also runs the final checks of the blocks' generator. */
  end(): void {
    if (this.remaining > 0 || this.#blocks.next().done !== true) this.fail("the file is longer than its content")
  }

  /** May replace the buffer. Returns the offset of the bytes in it. */
  #take(count: number): number {
    if (this.#at + count > this.#buffer.length) this.#refill(count)
    this.#at += count
    return this.#at - count
  }

  #refill(count: number): void {
    const parts = this.#at < this.#buffer.length ? [this.#buffer.subarray(this.#at)] : []
    for (let size = this.#buffer.length - this.#at; size < count;) {
      const next = count > this.remaining ? null : this.#blocks.next()
      if (next === null || next.done === true) this.fail("the file ends too early")
      parts.push(next.value)
      size += next.value.length
    }
    this.#bufferPosition += this.#at
    this.#buffer = parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts)
    this.#at = 0
  }
}
