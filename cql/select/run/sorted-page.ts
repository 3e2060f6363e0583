// Sorts one page of a query on a view in bounded memory.
//
// A pass receives all rows of the query in any order, and keeps the least of those after the cursor: as many as the page
// still needs and the buffer holds. It then outputs them and moves the cursor to the last. If the page is not full and
// rows were dropped, the caller makes another pass. The cursor is all that the next page needs.
//
// Invariant: the buffer has every row received in this pass that is after the cursor and not after the cutoff.
import { ByteWriter, MAX_RESPONSE_BYTES, copyOf } from "../../../data/bytes.ts"
import { tokenOf } from "../../../data/token.ts"
import type { Token } from "../../../data/topology.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { RequestError } from "../../errors.ts"
import { invalidPagingState } from "./paging-state.ts"
import type { SelectDefinition } from "./select-definition.ts"
import type { Expression, Scope } from "../../expressions/select-expression.ts"
import { writeRow } from "./select-output.ts"
import { type SortPlan, isRecord, writeRecord } from "./sort-records.ts"

/** What an entry counts besides its bytes. It exceeds the entry's size, so as to bound the time of one sort too. */
const ENTRY_BYTES = 256
const ERROR_BYTES = 4096

/** A record at `[from, rowFrom)` of the buffer, followed by its result row. */
interface Entry {
  readonly from: number
  readonly rowFrom: number
  readonly to: number
  /** Set if a selector failed. That fails the query only if the row is returned. */
  readonly error: RequestError | null
}

export interface PageRequest {
  /** The cursor of the previous page. */
  readonly cursor: Buffer | null
  readonly offset: number
  readonly maxRows: number
  /** The partition keys in the order in which they are read, as the same objects that `add` gets. Empty for a scan. */
  readonly keys: readonly Buffer[]
}

export class SortedPage {
  /** The record of the last row that was returned or skipped. */
  cursor: Buffer | null
  /** Whether the last pass found further rows after the cursor. */
  hasMore = false
  readonly #plan: SortPlan
  readonly #selectors: readonly Expression[]
  readonly #maxBytes: number
  readonly #ranks: ReadonlyMap<Buffer, Token>
  #toSkip: number
  #toReturn: number
  #buffer = newBuffer()
  #entries: Entry[] = []
  #bytes = 0
  /** The greatest entry, once a greater one has been dropped. */
  #cutoff: Entry | undefined = undefined

  /** Throws ProtocolError if the cursor is invalid. */
  constructor(plan: SortPlan, { selection, sizes }: SelectDefinition, request: PageRequest) {
    if (request.cursor !== null && !isRecord(plan, request.cursor)) throw invalidPagingState()
    this.cursor = request.cursor
    this.#plan = plan
    this.#selectors = selection.expressions
    this.#maxBytes = sizes.sortBufferBytes
    this.#ranks = new Map(request.keys.map((key, low) => [key, { high: 0, low }]))
    this.#toSkip = request.offset
    this.#toReturn = request.maxRows
  }

  get needsPass(): boolean {
    return this.hasMore && this.#toReturn > 0
  }

  add(scope: Scope, key: Buffer, clustering: Buffer): void {
    const out = this.#buffer
    const from = out.length
    writeRecord(this.#plan, scope, { rank: this.#ranks.get(key) ?? tokenOf(key), key, clustering }, out)
    if ((this.#cutoff !== undefined && this.#compare(from, this.#cutoff.from) >= 0) || !this.#isAfterCursor(from)) {
      out.length = from
      return
    }
    const rowFrom = out.length
    const error = this.#writeRow(scope)
    this.#push({ from, rowFrom, to: out.length, error })
    if (this.#bytes > this.#maxBytes || this.#entries.length > 2 * (this.#toSkip + this.#toReturn)) this.#trim()
  }

  /** Appends the result rows of the pass, and returns their number. */
  endPass(out: ByteWriter): number {
    this.#trim()
    const { buffer } = this.#buffer
    const returned = this.#entries.slice(this.#toSkip)
    for (const { rowFrom, to, error } of returned) {
      if (error !== null) throw error
      out.copy(buffer, rowFrom, to)
    }
    const last = this.#entries.at(-1)
    if (last !== undefined) this.cursor = copyOf(buffer, last.from, last.rowFrom)
    this.#toSkip -= this.#entries.length - returned.length
    this.#toReturn -= returned.length
    this.hasMore = this.#cutoff !== undefined
    this.#cutoff = undefined
    this.#clear()
    return returned.length
  }

  /** Sorts the entries, and keeps the needed ones that fit in half of the buffer, but at least one. */
  #trim(): void {
    const sorted = this.#entries.sort((a, b) => this.#compare(a.from, b.from))
    const entries = this.#plan.isDistinct
      ? sorted.filter(({ from }, at) => at === 0 || this.#compare((sorted[at - 1] as Entry).from, from) !== 0)
      : sorted
    const { buffer } = this.#buffer
    this.#clear()
    for (const { from, rowFrom, to, error } of entries) {
      if (this.#entries.length >= this.#toSkip + this.#toReturn || 2 * this.#bytes > this.#maxBytes) break
      const shift = this.#buffer.length - from
      this.#buffer.copy(buffer, from, to)
      this.#push({ from: from + shift, rowFrom: rowFrom + shift, to: to + shift, error })
    }
    if (this.#cutoff !== undefined || this.#entries.length < entries.length) this.#cutoff = this.#entries.at(-1)
  }

  #push(entry: Entry): void {
    this.#entries.push(entry)
    this.#bytes += entry.to - entry.from + (entry.error === null ? ENTRY_BYTES : ERROR_BYTES)
  }

  #clear(): void {
    this.#buffer = newBuffer()
    this.#entries = []
    this.#bytes = 0
  }

  #compare(first: number, second: number): number {
    return this.#plan.compare(this.#buffer.buffer, first, this.#buffer.buffer, second)
  }

  #isAfterCursor(from: number): boolean {
    try {
      return this.cursor === null || this.#plan.compare(this.#buffer.buffer, from, this.cursor, 0) > 0
    } catch {
      // Comparators throw only on malformed values, which can come only from the client.
      throw invalidPagingState()
    }
  }

  #writeRow(scope: Scope): RequestError | null {
    try {
      writeRow(this.#selectors, scope, this.#buffer)
      return null
    } catch (error) {
      if (error instanceof RequestError) return error
      throw error
    }
  }
}

function newBuffer(): ByteWriter {
  return new ByteWriter(256, MAX_RESPONSE_BYTES)
}
