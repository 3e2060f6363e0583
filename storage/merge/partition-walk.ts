// Walks the partitions of several memtables and SSTables in token order, each partition once: what a range read and a
// compaction do.
import type { Buffer } from "../../runtime/pure.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { PartitionMerge } from "./partition-merge.ts"
import type { PartitionCursor } from "./partition-source.ts"

export class PartitionWalk<Cursor extends PartitionCursor = PartitionCursor> {
  tokenHigh = 0
  tokenLow = 0
  /** Newest first. */
  readonly #cursors: readonly Cursor[]
  /** Those that have partitions left, newest first. */
  #open: Cursor[] = []
  /** The first `#count` have the current partition. It never shrinks: an array that is emptied gives its memory up. */
  readonly #current: Cursor[] = []
  #count = 0

  constructor(cursors: readonly Cursor[]) {
    this.#cursors = cursors
  }

  /** The next partition is the first at or after (token, key), or strictly after. See PartitionCursor.seek. */
  seek(tokenHigh: number, tokenLow: number, key: Buffer | null, after: boolean): void {
    this.#count = 0
    this.#open = this.#cursors.filter((cursor) => cursor.seek(tokenHigh, tokenLow, key, after))
  }

  /**
   * Moves on; false at the end. Loops over arrays that are kept: a compaction comes here for every partition, and closures
   * and new arrays were a tenth of its time.
   */
  next(): boolean {
    const open = this.#open
    const current = this.#current
    for (let index = 0; index < this.#count; index++) {
      const cursor = current[index] as Cursor
      if (!cursor.next()) open.splice(open.indexOf(cursor), 1)
    }
    this.#count = 0
    let first = open[0]
    if (first === undefined) return false
    current[this.#count++] = first
    for (let index = 1; index < open.length; index++) {
      const cursor = open[index] as Cursor
      const order = comparePartitions(cursor, first)
      if (order > 0) continue
      if (order < 0) {
        this.#count = 0
        first = cursor
      }
      current[this.#count++] = cursor
    }
    this.tokenHigh = first.tokenHigh
    this.tokenLow = first.tokenLow
    return true
  }

  /** How many have the current partition. */
  get sourceCount(): number {
    return this.#count
  }

  /** The newest of those. */
  get newest(): Cursor {
    return this.#current[0] as Cursor
  }
  /** REQUIRES: `next` has found a partition. */
  get key(): Buffer {
    return this.newest.key
  }

  /** Opens the current partition's sources in `merge`; `hidden` is that of PartitionMerge.open. */
  open(merge: PartitionMerge, table: TableSchema, hidden?: null): void {
    merge.open(table, hidden)
    const current = this.#current
    for (let index = 0; index < this.#count; index++) merge.add((current[index] as Cursor).open())
  }

  close(): void {
    for (const cursor of this.#cursors) cursor.close()
  }
}

function comparePartitions(a: PartitionCursor, b: PartitionCursor): number {
  return a.tokenHigh - b.tokenHigh || a.tokenLow - b.tokenLow || a.key.compare(b.key)
}
