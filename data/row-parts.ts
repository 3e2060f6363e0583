// Rows as mutations that say again what is stored: deletions and expired cells too. For imports of snapshots and for new owners.
//
// A row that was written in many parts may be larger than any mutation can be: it comes back in parts as well. Each cell has its own
// timestamp, so that the parts say together what the row said.
import { ByteReader } from "./bytes.ts"
import { MutationWriter } from "./mutation.ts"
import { decodeRow, itemSize, rowBytes } from "./row-format.ts"
import type { Cell, Deletion, RangeTombstone, Row } from "./row.ts"
import type { CellFilter, TableId } from "./schema.ts"
import type { Token } from "./topology.ts"
import type { Buffer } from "../runtime/pure.ts"

/** A mutation is ended when it has so many: far below the largest that the log takes. */
const MAX_ITEMS = 100
const MAX_BYTES = 64 * 1024
/** What a cell takes besides its value and path, at most. */
const CELL_BYTES = 32

export interface RowMutation {
  /** Valid until the next one is asked for. */
  readonly mutation: Buffer
  readonly items: number
}

/** One mutation of a table's partition after the other. */
export class RowMutations {
  readonly #writer = new MutationWriter()
  readonly #table: TableId
  readonly #mostBytes: number
  readonly #hidden: CellFilter | null
  #key: Buffer | null = null
  #token: Token = { high: 0, low: 0 }
  #items = 0

  /** `limitBytes`: the largest mutation that the table takes. `hidden`: cells that stay behind; null: none. */
  constructor(table: TableId, limitBytes: number, hidden: CellFilter | null = null) {
    this.#table = table
    this.#hidden = hidden
    this.#mostBytes = Math.min(MAX_BYTES, limitBytes / 4)
  }

  /** REQUIRES: what there was is taken. `key` is valid until the next partition. */
  partition(key: Buffer, token: Token): void {
    this.#key = key
    this.#token = token
  }

  *partitionDeletion(deletion: Deletion): Generator<RowMutation> {
    this.#begin()
    this.#writer.partitionDeletion(deletion)
    yield this.#take()
  }
  *rangeTombstone(tombstone: RangeTombstone): Generator<RowMutation> {
    this.#begin()
    this.#writer.rangeTombstone(tombstone)
    yield this.#take()
  }

  *item(bytes: Buffer, at: number): Generator<RowMutation> {
    if (this.#hidden === null || !this.#hidden.touches(bytes, at)) {
      yield* this.#add(bytes, at)
      return
    }
    const left = this.#hidden.filterAt(bytes, at)
    if (left !== null) yield* this.#add(rowBytes(left), 0)
  }

  /** Into the mutation at hand, the next one, or several. */
  *#add(bytes: Buffer, at: number): Generator<RowMutation> {
    const size = itemSize(bytes, at)
    if (this.#items > 0 && (this.#items >= MAX_ITEMS || this.#writer.out.length + size > this.#mostBytes))
      yield this.#take()
    if (size <= this.#mostBytes) {
      this.#begin()
      this.#writer.item(bytes, at, at + size)
      return
    }
    for (const part of partsOf(decodeRow(new ByteReader(bytes, at)), this.#mostBytes)) {
      this.#begin()
      this.#writer.row(part)
      yield this.#take()
    }
  }

  /** What is left of the partition. */
  *rest(): Generator<RowMutation> {
    if (this.#items > 0) yield this.#take()
  }

  #take(): RowMutation {
    const items = this.#items
    this.#items = 0
    this.#writer.endUpdate()
    return { mutation: this.#writer.end(), items }
  }

  #begin(): void {
    if (this.#items++ > 0) return
    const key = this.#key as Buffer
    this.#writer.reset()
    this.#writer.beginWithToken(key, 0, key.length, this.#token.high, this.#token.low)
    this.#writer.beginUpdate(this.#table)
  }
}

/** The row's cells in several rows. The first one has what else it says: a deletion hides nothing that comes behind it, or the cells would not be there. */
function partsOf(row: Row, mostBytes: number): Row[] {
  const parts: Cell[][] = [[]]
  let bytes = 0
  for (const cell of row.cells) {
    const size = CELL_BYTES + (cell.path?.length ?? 0) + (cell.value?.length ?? 0)
    if (bytes > 0 && bytes + size > mostBytes) {
      parts.push([])
      bytes = 0
    }
    bytes += size
    parts.at(-1)?.push(cell)
  }
  return parts.map((cells, index) =>
    index === 0 ? { ...row, cells } : { ...row, cells, marker: null, deletion: null, complexDeletions: [] },
  )
}
