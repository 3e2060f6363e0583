// A cursor over one SSTable of a snapshot. It keeps its token while the file is closed, so that a merge of many files
// needs descriptors and buffers only for those that have partitions nearby.
import type { TableSchema } from "../data/schema.ts"
import { rangeContains } from "../data/token.ts"
import type { TokenRange } from "../data/topology.ts"
import type { Buffer } from "../runtime/pure.ts"
import type { PartitionCursor, PartitionSource } from "./merge/partition-source.ts"
import { SSTableCursor } from "./sstable/sstable-source.ts"
import type { SSTable } from "./sstable/sstable.ts"

export class SnapshotCursor implements PartitionCursor {
  tokenHigh = 0
  tokenLow = 0
  isExhausted = false
  readonly #openFile: () => SSTable
  readonly #table: TableSchema
  readonly #ranges: readonly TokenRange[]
  #sstable: SSTable | null = null
  #cursor: SSTableCursor | null = null

  /** The cursor skips partitions outside `ranges`. */
  constructor(openFile: () => SSTable, table: TableSchema, ranges: readonly TokenRange[]) {
    this.#openFile = openFile
    this.#table = table
    this.#ranges = ranges
  }

  get key(): Buffer {
    return (this.#cursor as SSTableCursor).key
  }

  /** Opens the file if it is closed. */
  seek(tokenHigh: number, tokenLow: number, key: Buffer | null, after: boolean): boolean {
    this.#sstable ??= this.#openFile()
    this.#cursor ??= new SSTableCursor(this.#sstable, this.#table)
    return this.#skipUnwanted(this.#cursor.seek(tokenHigh, tokenLow, key, after))
  }

  next(): boolean {
    return this.#skipUnwanted((this.#cursor as SSTableCursor).next())
  }

  open(): PartitionSource {
    return (this.#cursor as SSTableCursor).open()
  }

  close(): void {
    this.#cursor?.close()
    this.#sstable?.retire()
    this.#cursor = null
    this.#sstable = null
  }

  #skipUnwanted(isOnPartition: boolean): boolean {
    const cursor = this.#cursor as SSTableCursor
    let found = isOnPartition
    while (found && !this.#ranges.some((range) => rangeContains(range, cursor.tokenHigh, cursor.tokenLow)))
      found = cursor.next()
    this.tokenHigh = cursor.tokenHigh
    this.tokenLow = cursor.tokenLow
    this.isExhausted = !found
    return found
  }
}
