// The GROUP BY of a query folds adjacent rows, and a key keeps those of -0.0 apart from those of 0.0. Under 'sql' the query
// fails when it meets a -0.0, instead of returning one group as two.
import type { ColumnSchema, TableSchema } from "../../../data/schema/schema.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { InvalidRequestError } from "../../errors.ts"
import { withZeroSign } from "../../functions/sql/equal-keys.ts"
import { RowReader } from "./select-row-reader.ts"

export class NegativeZeroCheck {
  readonly #columns: readonly ColumnSchema[]
  readonly #reader: RowReader

  constructor(table: TableSchema, columns: readonly ColumnSchema[]) {
    this.#columns = columns
    this.#reader = new RowReader(table, columns, false)
  }

  /** Throws InvalidRequestError. */
  check(key: Buffer, row: Buffer, from: number): void {
    this.#reader.partition(key)
    this.#reader.row(row, from, 0)
    for (const [slot, { name }] of this.#columns.entries()) {
      const value = this.#reader.value(slot)
      if (value !== null && !withZeroSign(value, 0).equals(value))
        throw new InvalidRequestError(
          `GROUP BY cannot merge -0.0 with 0.0 in the key column ${name}: use PREVIEW SELECT or a materialized view`,
        )
    }
  }
}
