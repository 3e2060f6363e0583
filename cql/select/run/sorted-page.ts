// Sorts one page of a query on a view in bounded memory.
//
// A pass receives all rows of the query in any order, and keeps the least of those after the cursor: as many as the page
// still needs and the buffer holds. It then outputs them and moves the cursor to the last. If the page is not full and
// rows were dropped, the caller makes another pass. The cursor is all that the next page needs.
//
// Invariant: the buffer has every row received in this pass that is after the cursor and not after the cutoff.
import { ByteWriter, MAX_RESPONSE_BYTES, copyOf } from "../../../data/support/bytes.ts"
import { tokenOf } from "../../../data/ring/token.ts"
import type { Token } from "../../../data/ring/topology.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { RequestError } from "../../errors.ts"
import { invalidPagingState } from "./paging-state.ts"
import type { SelectDefinition } from "./select-definition.ts"
import type { Expression, Scope } from "../../expressions/select-expression.ts"
import { writeRow } from "./select-output.ts"
import { type SortPlan, isRecord, writeRecord } from "./sort-records.ts"
import { SortedList } from "./sorted-list.ts"
import { outsideRowWork } from "../../functions/json/row-work.ts"

/** What an entry counts besides its bytes. It exceeds the entry's size, so as to bound the number of entries too. */
const ENTRY_BYTES = 256
const ERROR_BYTES = 4096

/** A record at `[from, rowFrom)` of the buffer, followed by its result row. */
interface Entry {
  from: number
  rowFrom: number
  to: number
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
  /** The rows that all passes have been given. */
  rowsAdded = 0
  readonly #plan: SortPlan
  readonly #selectors: readonly Expression[]
  readonly #maxBytes: number
  readonly #ranks: ReadonlyMap<Buffer, Token>
  #toSkip: number
  #toReturn: number
  #buffer = newBuffer()
  #entries = this.#newEntries()
  /** What the entries count. They may fill half of the buffer; the rest is for the bytes of dropped ones. */
  #bytes = 0
  /** The greatest entry, once a greater one has been dropped. */
  #cutoff: Entry | undefined = undefined

  /** Throws InvalidRequestError if the cursor is invalid. */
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
    this.rowsAdded++
    const out = this.#buffer
    const from = out.length
    writeRecord(this.#plan, scope, { rank: this.#ranks.get(key) ?? tokenOf(key), key, clustering }, out)
    if (
      outsideRowWork(
        () => (this.#cutoff !== undefined && this.#compare(from, this.#cutoff.from) >= 0) || !this.#isAfterCursor(from),
      )
    ) {
      out.length = from
      return
    }
    const rowFrom = out.length
    const error = this.#writeRow(scope)
    const entry = { from, rowFrom, to: out.length, error }
    if (outsideRowWork(() => this.#entries.add(entry, this.#plan.isDistinct))) this.#bytes += bytesOf(entry)
    else out.length = from
    this.#trim()
  }

  /** Appends the result rows of the pass, and returns their number. */
  endPass(out: ByteWriter): number {
    const { buffer } = this.#buffer
    const returned = this.#entries.toArray().slice(this.#toSkip)
    for (const { rowFrom, to, error } of returned) {
      if (error !== null) throw error
      out.copy(buffer, rowFrom, to)
    }
    const { last } = this.#entries
    if (last !== undefined) this.cursor = copyOf(buffer, last.from, last.rowFrom)
    this.#toSkip -= this.#entries.length - returned.length
    this.#toReturn -= returned.length
    this.hasMore = this.#cutoff !== undefined
    this.#cutoff = undefined
    this.#buffer = newBuffer()
    this.#entries = this.#newEntries()
    this.#bytes = 0
    return returned.length
  }

  /** Keeps the needed entries that fit, but at least one. */
  #trim(): void {
    const entries = this.#entries
    while (entries.length > this.#toSkip + this.#toReturn || (entries.length > 1 && 2 * this.#bytes > this.#maxBytes)) {
      this.#bytes -= bytesOf(entries.pop())
      this.#cutoff = entries.last
    }
    if (this.#buffer.length > 2 * this.#bytes) this.#compact()
  }

  #compact(): void {
    const { buffer } = this.#buffer
    this.#buffer = newBuffer(this.#bytes)
    for (const entry of this.#entries.toArray()) {
      const shift = this.#buffer.length - entry.from
      this.#buffer.copy(buffer, entry.from, entry.to)
      entry.from += shift
      entry.rowFrom += shift
      entry.to += shift
    }
  }

  #newEntries(): SortedList<Entry> {
    return new SortedList((a, b) => this.#compare(a.from, b.from))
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

function bytesOf({ from, to, error }: Entry): number {
  return to - from + (error === null ? ENTRY_BYTES : ERROR_BYTES)
}

function newBuffer(bytes = 0): ByteWriter {
  return new ByteWriter(256 + bytes, MAX_RESPONSE_BYTES)
}
