// Tables whose data is being thrown away on this node, for a TRUNCATE that is not applied here yet.
//
// The data goes first, then the metadata epoch is made durable, then it counts (schema-follower.ts). A write that came
// between the first and the last would be void and yet in the table, and a crash would bring it back from the log. So
// whoever writes to such a table waits for the epoch, and asks again whether the write is still good.
import type { Epoch, TableId } from "../../data/schema.ts"

const NONE: ReadonlySet<TableId> = new Set()

export class VoidedTables {
  /** That will count soon; 0: no table is being emptied. */
  epoch: Epoch = 0
  #tables = NONE
  #emptied = NONE

  begin(epoch: Epoch, tables: readonly TableId[]): void {
    this.epoch = epoch
    this.#tables = new Set(tables)
    this.#emptied = this.#tables
  }
  /** The disk has refused a step, and all is tried again later. */
  interrupt(): void {
    this.epoch = 0
    this.#tables = NONE
  }
  end(): void {
    this.interrupt()
    this.#emptied = NONE
  }
  /** Writes to it wait. */
  has(table: TableId): boolean {
    return this.#tables.has(table)
  }
  /** Rows may be gone that the epoch of now still has, also between two tries: nothing is to be decided by what is read of it. */
  isEmptied(table: TableId): boolean {
    return this.#emptied.has(table)
  }
}
