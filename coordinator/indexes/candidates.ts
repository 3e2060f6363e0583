// Turns index entries into what is to be read of each partition.
//
// Entries come in the order of the ring, but those of one partition come in the order of their clusterings' bytes,
// which is not the table's order for DESC columns, texts of several lengths or negative numbers. So the rows of a
// partition can be looked up only when all its entries have been seen.
import type { EntryPosition } from "../../data/index-table.ts"
import type { InternalSizes } from "../../data/internal-sizes.ts"
import { compareToBound } from "../../data/range-tombstones.ts"
import type { ClusteringSlice, ReadCommand } from "../../data/read-command.ts"
import type { TableSchema } from "../../data/schema.ts"
import { equalTokens } from "../../data/token.ts"
import type { Token } from "../../data/topology.ts"
import { Buffer } from "../../runtime/pure.ts"
import { comparePartitions } from "../reads/merged-partition.ts"

/** A partition that the index names. */
export class Candidate {
  readonly token: Token
  /** Empty: the key was too long for an entry, and every partition with the token is meant. */
  readonly key: Buffer
  /** The rows up to this clustering have been read; null: none has. */
  after: Uint8Array | null = null
  /** Nothing is left to read. */
  isFinished = false
  /** Entries that were seen, also those that were not kept. */
  entries = 0
  /** Rows behind the last of `points` may match too. */
  isPartial = false
  readonly #command: ReadCommand
  readonly #sizes: InternalSizes
  #points: Buffer[] = []
  #bytes = 0
  /** Set when `isPartial`: the last point that was kept. Null: no point counts. */
  #lastKept: Buffer | null = null

  constructor(command: ReadCommand, sizes: InternalSizes, token: Token, key: Uint8Array) {
    this.#command = command
    this.#sizes = sizes
    this.token = token
    this.key = Buffer.from(key)
    const { after } = command
    if (after === null || comparePartitions(after.token, after.key, token, this.key) !== 0) return
    this.after = after.clustering
    this.isFinished = after.clustering === null
  }

  /** Further entries change nothing. */
  get isSettled(): boolean {
    return this.isFinished || (this.isPartial && this.#lastKept === null)
  }

  /** An empty clustering stands for any row. */
  add(clustering: Buffer): void {
    this.entries++
    if (clustering.length === 0) this.anyRow()
    if (this.isSettled || !this.#isWanted(clustering)) return
    if (this.#lastKept !== null && this.#compare(clustering, this.#lastKept) > 0) return
    this.#points.push(Buffer.from(clustering))
    this.#bytes += clustering.length
    const { indexSortedEntries, indexSortedBytes } = this.#sizes
    if (this.#points.length > 2 * indexSortedEntries || this.#bytes > 2 * indexSortedBytes) this.#keepFirstHalf()
  }

  /** Any row may match. */
  anyRow(): void {
    this.isPartial = true
    this.#points = []
    this.#lastKept = null
  }

  /** The clusterings to look up: distinct, behind `after`, in reading order. */
  points(): Buffer[] {
    const { after } = this
    const sorted = this.#points
      .filter((point) => after === null || this.#compare(point, after) > 0)
      .sort((a, b) => this.#compare(a, b))
    return sorted.filter((point, index) => index === 0 || this.#compare(sorted[index - 1] as Buffer, point) !== 0)
  }

  #keepFirstHalf(): void {
    const half = Math.ceil(this.#points.length / 2)
    this.#points = this.points()
    if (this.#points.length > half) {
      this.#points.length = half
      this.isPartial = true
      this.#lastKept = this.#points.at(-1) as Buffer
    }
    this.#bytes = this.#points.reduce((sum, point) => sum + point.length, 0)
  }

  #isWanted(clustering: Buffer): boolean {
    const { slices, table } = this.#command
    if (this.after !== null && this.#compare(clustering, this.after) <= 0) return false
    return slices === null || slices.some((slice) => isInside(slice, clustering, table))
  }

  #compare(a: Uint8Array, b: Uint8Array): number {
    const order = this.#command.table.compareClustering(a, 0, a.length, b, 0, b.length)
    return this.#command.reversed ? -order : order
  }
}

/** The partitions that were found and have not been read yet, in the order of the ring. */
export class Candidates {
  readonly #command: ReadCommand
  readonly #sizes: InternalSizes
  #waiting: Candidate[] = []

  constructor(command: ReadCommand, sizes: InternalSizes) {
    this.#command = command
    this.#sizes = sizes
  }

  /** The partition that may get more entries. */
  get last(): Candidate | undefined {
    return this.#waiting.at(-1)
  }

  /** REQUIRES: partitions in the order of the ring, and none before those that were added earlier. */
  add(positions: readonly EntryPosition[]): void {
    for (const { token, key, clustering } of positions) {
      if (!this.#isBehind(token, key)) this.#candidateOf(token, key).add(clustering)
    }
  }

  /** Removes and returns the partitions whose entries have all been seen: without the last one, unless `isEnd`. */
  take(isEnd: boolean): Candidate[] {
    const taken = this.#waiting
    this.#waiting = isEnd ? [] : taken.splice(-1)
    return taken
  }

  #candidateOf(token: Token, key: Buffer): Candidate {
    const { last } = this
    if (last !== undefined && equalTokens(last.token, token) && (last.key.length === 0 || last.key.equals(key))) {
      return last
    }
    const candidate = new Candidate(this.#command, this.#sizes, token, key)
    this.#waiting.push(candidate)
    return candidate
  }

  #isBehind(token: Token, key: Buffer): boolean {
    const { after } = this.#command
    return (
      after !== null &&
      key.length > 0 &&
      equalTokens(token, after.token) &&
      comparePartitions(token, key, after.token, after.key) < 0
    )
  }
}

function isInside(slice: ClusteringSlice, clustering: Buffer, { compareClustering }: TableSchema): boolean {
  const startSide = slice.start.length === 0 || slice.startInclusive ? -1 : 1
  const endSide = slice.end.length === 0 || slice.endInclusive ? 1 : -1
  if (compareToBound(clustering, 0, clustering.length, slice.start, startSide, compareClustering) < 0) return false
  return compareToBound(clustering, 0, clustering.length, slice.end, endSide, compareClustering) < 0
}
