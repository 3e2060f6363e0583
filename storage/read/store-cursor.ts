// A slow walk over a token range, a bounded number of rows and bytes at a time. Between two calls nothing is kept open
// but the place that was reached, so that flushes and compactions go on; each call reads what is there then.
// The cursor yields to other requests by itself, so a caller may take one step after another.
import { asBuffer, copyOf } from "../../data/bytes.ts"
import { DEFAULT_SIZES, type InternalSizes } from "../../data/internal-sizes.ts"
import type { CursorPosition, RowCursor, RowSink } from "../../data/local-store.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import type { Deletion, RangeTombstone } from "../../data/row.ts"
import { FLAG, clusteringEnd, clusteringStart, itemFlags } from "../../data/row-format.ts"
import type { TableSchema } from "../../data/schema.ts"
import { MIN_TOKEN, equalTokens, rangeContains } from "../../data/token.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import type { TurnBudget } from "../../runtime/turn-budget.ts"

/** A step ends after `cursorStepBytes` of rows, live or not, however few rows they are. */
type StepSizes = Pick<InternalSizes, "cursorStepRows" | "cursorStepBytes">

export type Read = (command: ReadCommand, sink: RowSink, isEnough: () => boolean) => Promise<void> | void

/** Passes everything on and remembers how far it came. */
class CountingSink implements RowSink {
  readonly #sink: RowSink
  #left: number
  bytes = 0
  rows = 0
  readonly #maxBytes: number
  /** The key of the partition that the previous step ended in. */
  readonly #resumed: Uint8Array | null
  #isResumed = false
  #isStopped = false
  after: NonNullable<ReadCommand["after"]> | null = null

  constructor(sink: RowSink, rows: number, maxBytes: number, resumed: Uint8Array | null) {
    this.#maxBytes = maxBytes
    this.#resumed = resumed
    this.#sink = sink
    this.#left = rows
  }
  get isEnough(): boolean {
    return this.#left <= 0
  }
  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#left--
    this.#isResumed = this.#resumed !== null && asBuffer(key).equals(this.#resumed)
    this.after = { token, key: copyOf(key, 0, key.length), clustering: null }
    this.#sink.partition(token, key, deletion)
  }
  rangeTombstone(tombstone: RangeTombstone): void {
    // Each step repeats the tombstones ahead of it. Counted again, they would leave room for only one row per step.
    if (!this.#isResumed) this.#left--
    this.#sink.rangeTombstone(tombstone)
  }
  row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    this.#left--
    this.rows++
    this.bytes += to - from
    if (this.bytes >= this.#maxBytes) this.#left = 0
    const goesOn = this.#sink.row(bytes, from, to, live)
    const buffer = asBuffer(bytes)
    if (this.#left > 0 && goesOn) return true
    // The static row is not a place to go on from: at least one more row.
    if ((itemFlags(buffer, from) & FLAG.static) !== 0 && goesOn) return true
    this.#isStopped = true
    // Without clustering columns the row was all of its partition, which `after` says already.
    if (clusteringStart(from) === clusteringEnd(buffer, from)) return false
    const { token, key } = this.after as NonNullable<ReadCommand["after"]>
    this.after = { token, key, clustering: copyOf(buffer, clusteringStart(from), clusteringEnd(buffer, from)) }
    return false
  }
  partitionEnd(): void {
    this.#sink.partitionEnd()
  }
  /** The walk ended before the range did. */
  get wasCut(): boolean {
    return this.#isStopped || this.isEnough
  }
}

export class StoreCursor implements RowCursor {
  readonly #table: TableSchema
  readonly #range: TokenRange
  readonly #read: Read
  readonly #sizes: StepSizes
  readonly #budget: TurnBudget | null
  /** What the last step read. */
  #last: CountingSink | null = null
  #after: ReadCommand["after"] = null
  #isDone = false

  constructor(
    table: TableSchema,
    range: TokenRange,
    from: CursorPosition | null,
    read: Read,
    sizes: StepSizes = DEFAULT_SIZES,
    budget: TurnBudget | null = null,
  ) {
    this.#budget = budget
    this.#sizes = sizes
    this.#table = table
    this.#read = read
    // Without a key: everything behind the token, which the range's start says as well as any position.
    const start =
      from !== null && from.key === null && rangeContains(range, from.token.high, from.token.low)
        ? before(from.token)
        : range.start
    this.#range = { start, end: range.end }
    if (from !== null && from.key !== null)
      this.#after = { token: from.token, key: copyOf(from.key, 0, from.key.length), clustering: null }
  }

  async next(rows: number, sink: RowSink): Promise<boolean> {
    if (this.#isDone) return false
    // Before the read and not after it: the caller gets the rows in the turn in which they were read.
    const turn = this.#last === null ? undefined : this.#budget?.spend(this.#last.rows, this.#last.bytes)
    if (turn !== undefined) await turn
    const { cursorStepRows, cursorStepBytes } = this.#sizes
    const maxRows = Math.max(1, Math.min(rows, cursorStepRows))
    const counting = new CountingSink(sink, maxRows, cursorStepBytes, this.#after?.key ?? null)
    const command: ReadCommand = {
      table: this.#table,
      nowSeconds: 0,
      target: { kind: "range", range: this.#range },
      slices: null,
      reversed: false,
      limit: NO_LIMIT,
      perPartitionLimit: NO_LIMIT,
      after: this.#after,
    }
    await this.#read(command, counting, () => counting.isEnough)
    this.#last = counting
    if (counting.after !== null) this.#after = counting.after
    this.#isDone = !counting.wasCut
    return !this.#isDone
  }

  close(): void {
    this.#isDone = true
  }
}

/** The token just before. The least one is the seam, which stands before every key as it is. */
function before(token: Token): Token {
  if (equalTokens(token, MIN_TOKEN)) return token
  if (token.low > 0) return { high: token.high, low: token.low - 1 }
  return { high: token.high - 1, low: 0xffffffff }
}
