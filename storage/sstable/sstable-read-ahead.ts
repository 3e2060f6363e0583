// The read-ahead buffer of a sequential scan: a window of the file in memory. One system call per block would cost more
// than decompressing the block. The window starts small, because most scans are short, and doubles with each refill.
import type { ReadFile } from "../../runtime/disk.ts"
import { Buffer } from "../../runtime/pure.ts"
import { readNowAt } from "./read-at.ts"

const FIRST_BYTES = 16 << 10
const MAX_BYTES = 256 << 10
const NO_BYTES = Buffer.alloc(0)
const MAX_SPARE = 32

export class ReadAhead {
  #window: Buffer = NO_BYTES
  #from = 0
  #to = 0
  #bytes = FIRST_BYTES
  readonly #spare: Buffer[]

  /**
   * `spare` is a pool of buffers from finished scans. A range read consists of many short scans, and V8 runs a full
   * garbage collection for every 64 MiB of new buffers.
   */
  constructor(spare: Buffer[] = []) {
    this.#spare = spare
  }

  /**
   * Returns the file's bytes [at, at + size) if the window has them, and otherwise null. Valid until the next `fill`.
   */
  get(at: number, size: number): Buffer | null {
    if (at < this.#from || at + size > this.#to) return null
    return this.#window.subarray(at - this.#from, at - this.#from + size)
  }

  /**
   * Refills the window from offset `at` with at least `size` bytes, unless the file ends first. Returns the first
   * `size` bytes.
   */
  fill(file: ReadFile, at: number, size: number): Buffer {
    const bytes = Math.max(size, Math.min(this.#bytes, file.size - at))
    if (this.#window === NO_BYTES) this.#window = this.#spare.pop() ?? NO_BYTES
    if (this.#window.length < bytes) this.#window = Buffer.allocUnsafeSlow(bytes)
    const count = readNowAt(file, this.#window.subarray(0, bytes), at)
    this.#from = at
    this.#to = at + count
    this.#bytes = Math.min(this.#bytes * 2, MAX_BYTES)
    return this.#window.subarray(0, Math.min(size, count))
  }

  /** Returns the buffer to the pool at the end of a scan. All results of `get` and `fill` become invalid. */
  release(): void {
    if (this.#window !== NO_BYTES && this.#window.length <= MAX_BYTES && this.#spare.length < MAX_SPARE)
      this.#spare.push(this.#window)
    this.#window = NO_BYTES
    this.#from = this.#to = 0
  }
}
