// The second phase of an index read: reads the candidate rows from the base table and forwards them in order. A
// candidate is a partition to which matching index entries point, and its points are their clusterings (candidates.ts).
//
// INVARIANT: if a row is forwarded, so is every earlier row that may match. The caller resumes after the last row that
// it received, and would otherwise miss rows. So once a command has been cut short by its limit, nothing else is read.
import type { InternalSizes } from "../../data/internal-sizes.ts"
import type { RowSink } from "../../data/local-store.ts"
import { type ClusteringSlice, NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import { FLAG, clusteringEnd, clusteringStart, itemFlags } from "../../data/row-format.ts"
import { equalTokens, rangeContains } from "../../data/token.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { TurnBudget } from "../../runtime/turn-budget.ts"
import { ResponseWriter, replayResponse } from "../reads/read-response.ts"
import type { Candidate } from "./candidates.ts"
import { GroupSink } from "./group-sink.ts"

/** The fixed cost of one read command, in rows, that is charged to the event loop budget. */
const COMMAND_ROWS = 20

/** Reads without an index, at the consistency level of the request. */
type Read = (command: ReadCommand, sink: RowSink) => Promise<void>

interface Lookup {
  readonly command: ReadCommand
  readonly buffer: LookupBuffer
  readonly done: Promise<void>
}

export class RowLookups {
  readonly out: GroupSink
  /** The request's command, without the index. */
  readonly #command: ReadCommand
  readonly #read: Read
  readonly #sizes: InternalSizes
  readonly #budget: TurnBudget
  /** The command's limit, plus the rows that `scanAhead` has read. */
  #limit: number
  /** Set once a lookup has overflowed its buffer. Commands then run one at a time, straight into the sink. */
  #isStreaming = false

  constructor(command: ReadCommand, sink: RowSink, read: Read, sizes: InternalSizes, budget: TurnBudget) {
    const { index: _index, ...plain } = command
    this.#command = plain
    this.out = new GroupSink(sink)
    this.#read = read
    this.#sizes = sizes
    this.#budget = budget
    this.#limit = command.limit
  }

  get isDone(): boolean {
    return this.out.isStopped || this.#left <= 0
  }

  get #left(): number {
    return this.#limit - this.out.live
  }

  /** Reads the rows of the candidates, several lookups at a time. REQUIRES: all of their entries have been seen. */
  async read(candidates: readonly Candidate[]): Promise<void> {
    const commands = this.#commandsOf(candidates)
    for (let next = commands.next(); next.done !== true && !this.isDone;) {
      const lookups: Lookup[] = []
      // The number of rows that these lookups are expected to return. Reading past the limit would be wasted work.
      let rows = 0
      while (next.done !== true && !this.#isStreaming && rows < this.#left) {
        const command = next.value
        const buffer = new LookupBuffer(this.#sizes.indexLookupBytes)
        lookups.push({ command, buffer, done: this.#read(command, buffer) })
        rows += command.limit === NO_LIMIT ? (command.slices?.length ?? 1) : 1
        next = commands.next()
        if (buffer.isStopped || lookups.length === this.#sizes.indexConcurrentReads) break
      }
      if (lookups.length > 0) await this.#forwardInOrder(lookups)
      else {
        await this.#stream(next.value as ReadCommand)
        next = commands.next()
      }
    }
  }

  /**
   * Reads the next `rows` rows of a partition whose entries are still coming, whether they match or not. If many rows
   * match, this fills the page long before all entries are read. The rows do not count towards the limit: otherwise a
   * partition with few matches would be scanned to its end, and the entries would never be used.
   */
  async scanAhead(candidate: Candidate, rows: number): Promise<void> {
    for (let left = rows; left > 0 && !candidate.isSettled && !this.isDone;) {
      const limit = Math.min(left, this.#command.limit)
      const sink = new PositionSink(this.out)
      await this.#stream({ ...this.#partitionCommand(candidate, candidate.after), limit }, sink)
      this.#limit += sink.rows
      candidate.after = sink.last ?? candidate.after
      candidate.isFinished = sink.rows < limit
      left -= limit
    }
  }

  /** Scans the range without the index, up to the remaining limit or `minRows` rows, whichever is more. */
  async scan(range: TokenRange, minRows: number): Promise<void> {
    const { after } = this.#command
    const isResumed = after !== null && rangeContains(range, after.token.high, after.token.low)
    const limit = Math.max(this.#left, minRows)
    await this.#stream({ ...this.#command, target: { kind: "range", range }, after: isResumed ? after : null, limit })
    // A last partition that has only a static row counts towards the limit when it is closed.
    this.out.close()
  }

  async #forwardInOrder(lookups: readonly Lookup[]): Promise<void> {
    await Promise.all(lookups.map(({ done }) => done))
    let bytes = 0
    for (const { command, buffer } of lookups) {
      if (this.isDone) return
      bytes += buffer.out.length
      this.#isStreaming ||= buffer.isStopped
      if (buffer.isStopped) await this.#stream(command)
      else replayResponse(buffer.out.view(), this.out)
    }
    await this.#budget.spend(COMMAND_ROWS * lookups.length, bytes)
  }

  async #stream(command: ReadCommand, sink: RowSink = this.out): Promise<void> {
    const { passed, passedBytes } = this.out
    await this.#read(command, sink)
    await this.#budget.spend(COMMAND_ROWS + this.out.passed - passed, this.out.passedBytes - passedBytes)
  }

  *#commandsOf(candidates: readonly Candidate[]): Generator<ReadCommand, void> {
    const { after, reversed, limit } = this.#command
    const rowsPerCommand = Math.min(this.#sizes.indexCommandRows, limit)
    for (const candidate of candidates) {
      const { token, key } = candidate
      if (candidate.isFinished) continue
      if (key.length === 0) {
        const target = { kind: "range", range: { start: tokenBefore(token), end: token } } as const
        yield { ...this.#command, target, after: after !== null && equalTokens(after.token, token) ? after : null }
        continue
      }
      const points = candidate.points()
      for (let from = 0; from < points.length; from += rowsPerCommand) {
        const slices = points.slice(from, from + rowsPerCommand).map(prefixSlice)
        const command = this.#partitionCommand(candidate, null)
        yield { ...command, slices: reversed ? slices.reverse() : slices, limit: NO_LIMIT }
      }
      if (candidate.isPartial) yield this.#partitionCommand(candidate, points.at(-1) ?? candidate.after)
    }
  }

  /**
   * A command for the partition's rows after `clustering`. It carries the request's full limit, so if the limit cuts it
   * short, the request has enough rows.
   */
  #partitionCommand({ token, key }: Candidate, clustering: Uint8Array | null): ReadCommand {
    const after = clustering === null ? null : { token, key, clustering }
    return { ...this.#command, target: { kind: "partition", token, key }, after }
  }
}

/**
 * Buffers a lookup's rows until the earlier lookups have been forwarded. It stops the read rather than exceed its
 * capacity.
 */
class LookupBuffer extends ResponseWriter {
  readonly #capacity: number

  constructor(capacity: number) {
    super(512)
    this.#capacity = capacity
  }

  /** Range tombstones are not buffered, since GroupSink ignores them. */
  override rangeTombstone(): void {}

  override row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    if (this.out.length + to - from > this.#capacity) this.stop()
    return !this.isStopped && super.row(bytes, from, to, live)
  }
}

/** Forwards the rows of one partition, and records their number and the last live clustering. */
class PositionSink implements RowSink {
  /** The number of live rows, excluding the static row. */
  rows = 0
  last: Buffer | null = null
  readonly #out: GroupSink

  constructor(out: GroupSink) {
    this.#out = out
  }

  partition(token: Token, key: Uint8Array): void {
    this.#out.partition(token, key)
  }
  rangeTombstone(): void {}
  row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    const source = bytes as Buffer
    if (live && (itemFlags(source, from) & FLAG.static) === 0) {
      this.rows++
      this.last = Buffer.from(source.subarray(clusteringStart(from), clusteringEnd(source, from)))
    }
    return this.#out.row(bytes, from, to, live)
  }
  partitionEnd(): void {}
}

export function prefixSlice(prefix: Uint8Array): ClusteringSlice {
  return { start: prefix, startInclusive: true, end: prefix, endInclusive: true }
}

/** The preceding token. REQUIRES: the argument is not the minimum token, which no key has. */
export function tokenBefore({ high, low }: Token): Token {
  return low > 0 ? { high, low: low - 1 } : { high: high - 1, low: 0xffffffff }
}
