// The view keys at which the base rows of a token range have entries, as entry-locator.ts found them. The window is
// bounded in bytes: when it overflows, its range ends earlier. It always keeps one whole base partition.
import { decodeClustering, encodeClustering } from "../../../data/row-format.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { compareTokens, rangeContains, tokenOf } from "../../../data/token.ts"
import type { Token, TokenRange } from "../../../data/topology.ts"
import { Buffer } from "../../../runtime/pure.ts"

/** The memory that a row or a key takes beside its bytes. */
const ROW_OVERHEAD_BYTES = 200
const KEY_OVERHEAD_BYTES = 40

export interface BaseKey {
  readonly key: Uint8Array
  readonly clustering: Uint8Array
}

interface LocatedRow {
  /** The key's size, the key and the clustering, as Latin-1. */
  readonly name: string
  readonly token: Token
  /** Encoded like clusterings, as Latin-1. */
  readonly viewKeys: Set<string>
  bytes: number
}

export class LocationWindow {
  range: TokenRange
  readonly #base: TableSchema
  readonly #maxBytes: number
  readonly #rows = new Map<string, LocatedRow>()
  #bytes = 0
  /** Above this the range shrinks. It exceeds `#maxBytes` while a single partition does. */
  #shrinkAtBytes: number
  /** In token order; those from `#next` on have not been passed. Null until `seal`. */
  #sorted: LocatedRow[] | null = null
  #next = 0

  constructor(base: TableSchema, range: TokenRange, maxBytes: number) {
    this.#base = base
    this.range = range
    this.#maxBytes = maxBytes
    this.#shrinkAtBytes = maxBytes
  }

  /** Keys were added after `seal` until the window became too large: it must be located again. */
  get isOverfull(): boolean {
    return this.#sorted !== null && this.#bytes > 2 * this.#shrinkAtBytes
  }

  add(row: BaseKey, viewKey: readonly Buffer[]): void {
    const token = tokenOf(row.key)
    if (!rangeContains(this.range, token.high, token.low) || this.isOverfull) return
    const name = this.#nameOf(row)
    let located = this.#rows.get(name)
    if (located === undefined) this.#rows.set(name, (located = { name, token, viewKeys: new Set(), bytes: 0 }))
    const text = encodeClustering(viewKey).toString("latin1")
    if (located.viewKeys.has(text)) return
    const bytes = text.length + KEY_OVERHEAD_BYTES + (located.bytes === 0 ? name.length + ROW_OVERHEAD_BYTES : 0)
    located.viewKeys.add(text)
    located.bytes += bytes
    this.#bytes += bytes
    if (this.#sorted === null && this.#bytes > this.#shrinkAtBytes) this.#shrink()
  }

  /** All owners have been scanned: the range stays as it is. */
  seal(): void {
    this.#sorted = this.#inTokenOrder()
  }

  /** Removes the row and returns its view keys. */
  take(row: BaseKey): Buffer[][] {
    const located = this.#rows.get(this.#nameOf(row))
    if (located === undefined) return []
    this.#remove(located)
    return [...located.viewKeys].map((text) => decodeClustering(Buffer.from(text, "latin1")))
  }

  /** The next rows that were not taken, up to `count` of them and while their tokens are `isPassed`. */
  untaken(isPassed: (token: Token) => boolean, count: number): (BaseKey & { readonly token: Token })[] {
    const rows: (BaseKey & { readonly token: Token })[] = []
    for (; rows.length < count; this.#next++) {
      const located = this.#sorted?.[this.#next]
      if (located === undefined || !isPassed(located.token)) break
      if (this.#rows.get(located.name) !== located) continue
      const bytes = Buffer.from(located.name, "latin1")
      const keyEnd = 4 + bytes.readUInt32BE(0)
      rows.push({ token: located.token, key: bytes.subarray(4, keyEnd), clustering: bytes.subarray(keyEnd) })
    }
    return rows
  }

  /** Keeps the lowest tokens, up to three quarters of the limit. */
  #shrink(): void {
    let keptBytes = 0
    let end: Token | null = null
    for (const row of this.#inTokenOrder()) {
      if (end !== null && compareTokens(row.token, end) > 0) this.#remove(row)
      else if ((keptBytes += row.bytes) >= 0.75 * this.#maxBytes) end = row.token
    }
    if (end !== null) this.range = { start: this.range.start, end }
    this.#shrinkAtBytes = Math.max(this.#maxBytes, 1.25 * this.#bytes)
  }

  #remove(row: LocatedRow): void {
    this.#rows.delete(row.name)
    this.#bytes -= row.bytes
  }

  #inTokenOrder(): LocatedRow[] {
    return [...this.#rows.values()].sort((a, b) => compareTokens(a.token, b.token))
  }

  /** Equal clusterings may have different bytes. */
  #nameOf({ key, clustering }: BaseKey): string {
    const form = this.#base.keyForms.clustering?.(clustering) ?? clustering
    return Buffer.concat([encodeClustering([key]), form]).toString("latin1")
  }
}
