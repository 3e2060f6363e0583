// A cursor for background scans of a token range, which reads a bounded number of rows and bytes per step. It keeps
// only its position between steps, so flushes and compactions continue, and each step reads the data as it is then. The
// cursor yields to the event loop by itself, so a caller may call `next` in a tight loop.
import { ByteWriter, asBuffer, copyOf } from "../../data/bytes.ts"
import { DEFAULT_SIZES, type InternalSizes } from "../../data/internal-sizes.ts"
import type { CursorPosition, RowCursor, RowSink } from "../../data/local-store.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import type { Deletion, RangeTombstone } from "../../data/row.ts"
import { FLAG, clusteringEnd, clusteringStart, itemFlags } from "../../data/row-format.ts"
import type { TableSchema } from "../../data/schema.ts"
import { MIN_TOKEN, equalTokens, rangeContains } from "../../data/token.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import type { TurnBudget } from "../../runtime/turn-budget.ts"

/** The limits of one step. A step ends after `cursorStepBytes` of live or deleted rows, however few rows that is. */
type StepSizes = Pick<InternalSizes, "cursorStepRows" | "cursorStepBytes">

export type Read = (command: ReadCommand, sink: RowSink, isEnough: () => boolean) => Promise<void> | void

/** Forwards everything to another sink, enforces the limits of one step, and records the position reached. */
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
  // The position. The key's buffer is reused, because a scan may meet a partition for every row.
  #token: Token | null = null
  readonly #key = new ByteWriter(64)
  #clustering: Uint8Array | null = null

  constructor(sink: RowSink, rows: number, maxBytes: number, resumed: Uint8Array | null) {
    this.#maxBytes = maxBytes
    this.#resumed = resumed
    this.#sink = sink
    this.#left = rows
  }
  get after(): ReadCommand["after"] {
    return this.#token === null ? null : { token: this.#token, key: this.#key.view(), clustering: this.#clustering }
  }
  get isEnough(): boolean {
    return this.#left <= 0
  }
  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#left--
    this.#isResumed = this.#token === null && this.#resumed !== null && asBuffer(key).equals(this.#resumed)
    this.#token = token
    this.#key.reset()
    this.#key.bytes(key)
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
    const shouldContinue = this.#sink.row(bytes, from, to, live)
    const buffer = asBuffer(bytes)
    if (this.#left > 0 && shouldContinue) return true
    // A read cannot resume after the static row, so continue for at least one more row.
    if ((itemFlags(buffer, from) & FLAG.static) !== 0 && shouldContinue) return true
    this.#isStopped = true
    // Without clustering columns the row is the whole partition, and `after` already points past it.
    if (clusteringStart(from) === clusteringEnd(buffer, from)) return false
    this.#clustering = copyOf(buffer, clusteringStart(from), clusteringEnd(buffer, from))
    return false
  }
  partitionEnd(): void {
    this.#sink.partitionEnd()
  }
  /** Whether the step stopped at a limit or at the sink's request, so that the range may have more data. */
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
  /** The sink of the last step, which holds its row and byte counts. */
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
    // A position without a key means "from this token on", which is expressed by moving the start of the range.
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
    // Yield before the read and not after it, so that the caller gets its rows without delay.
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
    this.#after = counting.after ?? this.#after
    this.#isDone = !counting.wasCut
    return !this.#isDone
  }

  close(): void {
    this.#isDone = true
  }
}

/**
 * Returns the preceding token. The minimum token is returned unchanged, because a range that starts there already
 * includes it.
 */
function before(token: Token): Token {
  if (equalTokens(token, MIN_TOKEN)) return token
  if (token.low > 0) return { high: token.high, low: token.low - 1 }
  return { high: token.high - 1, low: 0xffffffff }
}
