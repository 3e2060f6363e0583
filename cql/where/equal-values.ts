// Serializes a partition key or clustering whose columns are all restricted by `=`. Nearly every request takes this
// path, so values go from the client's frame into the key in one copy, without allocating an object for each.
import { Buffer } from "../../runtime/pure.ts"
import { canonicalFormOf } from "../../data/types/canonical-form.ts"
import type { TypeOperations } from "../../data/types/operations.ts"
import { operationsOf } from "../../data/types/type-operations.ts"
import { EmptyKeyError, InvalidRequestError } from "../errors.ts"
import type { BoundValues } from "../request.ts"
import type { RequiredTerm, Restriction } from "../expressions/select-restriction.ts"

const MAX_SIZE = 0xffff
/** The overhead of each component of a composite key: a u16 size before it and a zero byte after it. */
const KEY_OVERHEAD = 3
const MAX_REUSED_SIZE = 64

/**
 * Keeps one reusable buffer of each small size, which saves a request an allocation (about 100 ns) for each temporary
 * key.
 */
export class SizedBuffers {
  readonly #buffers = new Array<Buffer | null>(MAX_REUSED_SIZE + 1).fill(null)

  /** Returns a buffer that the next call with the same size may reuse. */
  get(size: number): Buffer {
    if (size > MAX_REUSED_SIZE) return Buffer.allocUnsafe(size)
    return (this.#buffers[size] ??= Buffer.allocUnsafeSlow(size))
  }
}

export class EqualValues {
  readonly #terms: readonly RequiredTerm[]
  /** Under the semantics 'sql', an empty text is a key like any other. */
  readonly #mayBeEmpty: boolean
  /**
   * For each column, the operations that validate a bind variable's bytes in place, or null if the term must be
   * evaluated.
   */
  readonly #operations: readonly (TypeOperations | null)[]
  // The location of each value of the current request.
  readonly #sources: Buffer[]
  readonly #starts: Int32Array
  readonly #lengths: Int32Array

  private constructor(terms: readonly RequiredTerm[], mayBeEmpty: boolean) {
    this.#terms = terms
    this.#mayBeEmpty = mayBeEmpty
    this.#operations = terms.map(({ marker, receiver }) =>
      marker < 0 || canonicalFormOf(receiver.type) !== null ? null : operationsOf(receiver.type),
    )
    this.#sources = terms.map(() => Buffer.alloc(0))
    this.#starts = new Int32Array(terms.length)
    this.#lengths = new Int32Array(terms.length)
  }

  /** Returns null unless every restriction has the form `column = term`. */
  static of(restrictions: readonly Restriction[], mayBeEmpty = false): EqualValues | null {
    const terms: RequiredTerm[] = []
    for (const restriction of restrictions) {
      if (restriction.kind !== "eq" || restriction.term === null) return null
      terms.push(restriction.term)
    }
    return new EqualValues(terms, mayBeEmpty)
  }

  /**
   * Serializes the values as a partition key, into one of `buffers` if given, otherwise into a new buffer. Throws
   * InvalidRequestError.
   */
  key(values: BoundValues, buffers: SizedBuffers | null = null): Buffer {
    const size = this.#locate(values)
    const count = this.#terms.length
    if (size === 0 && count === 1 && !this.#mayBeEmpty) throw new EmptyKeyError()
    const total = count === 1 ? size : size + KEY_OVERHEAD * count
    if (total > MAX_SIZE) throw keyTooLong(total, this.#lengths)
    const key = buffers === null ? Buffer.allocUnsafe(total) : buffers.get(total)
    if (count === 1) {
      this.#copy(0, key, 0)
      return key
    }
    let at = 0
    for (let index = 0; index < count; index++) {
      at = key.writeUInt16BE(this.#lengths[index] as number, at)
      at = this.#copy(index, key, at)
      key[at++] = 0
    }
    return key
  }

  /**
   * Serializes the values as a clustering or clustering prefix, into one of `buffers` if given, otherwise into a new
   * buffer. Throws InvalidRequestError.
   */
  clustering(values: BoundValues, buffers: SizedBuffers | null = null): Buffer {
    const size = this.#locate(values)
    const count = this.#terms.length
    const total = size + 4 * count
    const clustering = buffers === null ? Buffer.allocUnsafe(total) : buffers.get(total)
    let at = 0
    for (let index = 0; index < count; index++) {
      at = clustering.writeInt32BE(this.#lengths[index] as number, at)
      at = this.#copy(index, clustering, at)
    }
    return clustering
  }

  /** Locates and validates every value, and returns the sum of their sizes. */
  #locate(values: BoundValues): number {
    let size = 0
    for (let index = 0; index < this.#terms.length; index++) {
      const term = this.#terms[index] as RequiredTerm
      const operations = this.#operations[index] as TypeOperations | null
      const length = operations === null ? -1 : (values.lengths[term.marker] as number)
      if (operations !== null && length >= 0) {
        const from = values.offsets[term.marker] as number
        const problem = operations.validate(values.buffer, from, from + length)
        if (problem !== null) throw new InvalidRequestError(problem)
        this.#set(index, values.buffer, from, length)
      } else {
        const value = term.value(values)
        this.#set(index, value, 0, value.length)
      }
      size += this.#lengths[index] as number
    }
    return size
  }

  #set(index: number, source: Buffer, start: number, length: number): void {
    this.#sources[index] = source
    this.#starts[index] = start
    this.#lengths[index] = length
  }

  #copy(index: number, into: Buffer, at: number): number {
    const start = this.#starts[index] as number
    const length = this.#lengths[index] as number
    const source = this.#sources[index] as Buffer
    // For a few bytes, a loop is faster than copy().
    if (length > 32) source.copy(into, at, start, start + length)
    else for (let offset = 0; offset < length; offset++) into[at + offset] = source[start + offset] as number
    return at + length
  }
}

/**
 * Returns the error for an oversized partition key. `total` is the serialized size. Like Cassandra, it reports the sum
 * of the value lengths instead if that alone exceeds the limit.
 */
export function keyTooLong(total: number, lengths: Iterable<number>): InvalidRequestError {
  let sum = 0
  for (const length of lengths) sum += length
  return new InvalidRequestError(`Key length of ${sum > MAX_SIZE ? sum : total} is longer than maximum of ${MAX_SIZE}`)
}

/**
 * Throws if a clustering is too long. `size` is the encoded size of its `columns` values. As in Cassandra, their
 * four-byte length prefixes do not count.
 */
export function checkClusteringSize(size: number, columns: number): void {
  const values = size - 4 * columns
  if (values > MAX_SIZE) throw new InvalidRequestError(`Key length of ${values} is longer than maximum of ${MAX_SIZE}`)
}
