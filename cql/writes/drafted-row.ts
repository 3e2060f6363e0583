// The row that an operation on a list sees: the existing row after the earlier operations of the same statement.
// In `l = [0] + l, l[1] = 9` the index counts the 0.
import { compareCells, isLiveCell, mergeRows } from "../../data/reconcile.ts"
import type { Cell } from "../../data/row.ts"
import type { ColumnSchema } from "../../data/schema.ts"
import { nativeType } from "../../data/types/type-name.ts"
import { compareValues } from "../../data/types/type-operations.ts"
import { assert } from "../../runtime/pure.ts"
import type { BoundValues } from "../request.ts"
import { ExistingRow } from "./existing-rows.ts"
import type { RowDraft } from "./row-draft.ts"
import type { Operation } from "./write-operation.ts"

const comparePaths = compareValues(nativeType("timeuuid"))

/** Applies the operations to `draft` in order. Throws InvalidRequestError. */
export function applyOperations(
  operations: readonly Operation[], draft: RowDraft, values: BoundValues, existing: ExistingRow | null,
): void {
  let drafted: DraftedRow | null = null
  for (const operation of operations) {
    if (operation.needsRead === true) drafted ??= new DraftedRow(existing, draft)
    else drafted = null
    operation.apply(draft, values, drafted)
  }
}

/**
 * Merges the draft into the existing row once, then follows the draft cell by cell, because a merge for each of N
 * operations on a list of N elements would be quadratic. REQUIRES: cells added to the draft later overwrite or delete
 * live list elements, as all operations with `needsRead` do.
 */
class DraftedRow {
  readonly #merged: ExistingRow | null
  readonly #draft: RowDraft
  /** The lists that the draft has changed since the merge, by column id. */
  readonly #edited = new Map<number, Cell[]>()
  readonly #columns = new Map<number, ColumnSchema>()
  /** How many cells of the draft are accounted for. */
  #seen: number

  constructor(existing: ExistingRow | null, draft: RowDraft) {
    this.#merged = draft.isEmpty ? existing : merge(existing, draft)
    this.#draft = draft
    this.#seen = draft.cells.length
  }

  cells(column: ColumnSchema): readonly Cell[] {
    this.#columns.set(column.id, column)
    const { cells } = this.#draft
    while (this.#seen < cells.length) this.#edit(cells[this.#seen++] as Cell)
    return this.#edited.get(column.id) ?? this.#merged?.cells(column) ?? []
  }

  #edit(cell: Cell): void {
    const column = this.#columns.get(cell.column)
    assert(column !== undefined && this.#merged !== null, "an operation reads a list before it changes an element")
    const list = this.#edited.get(column.id) ?? [...this.#merged.cells(column)]
    this.#edited.set(column.id, list)
    const index = indexOfPath(list, cell.path as Uint8Array)
    if (compareCells(cell, list[index] as Cell) <= 0) return
    if (isLiveCell(cell, this.#draft.time.nowSeconds)) list[index] = cell
    else list.splice(index, 1)
  }
}

function merge(existing: ExistingRow | null, draft: RowDraft): ExistingRow | null {
  const written = draft.build(existing?.row.isStatic ?? false, null)
  const row = mergeRows(existing === null ? [written] : [existing.row, written], null)
  return row === null ? null : new ExistingRow(row, draft.time.nowSeconds)
}

/** REQUIRES: the list has an element with this path. */
function indexOfPath(list: readonly Cell[], path: Uint8Array): number {
  let low = 0
  let high = list.length
  while (low < high) {
    const middle = (low + high) >>> 1
    const other = (list[middle] as Cell).path as Uint8Array
    const order = comparePaths(other, 0, other.length, path, 0, path.length)
    if (order === 0) return middle
    if (order < 0) low = middle + 1
    else high = middle
  }
  assert(false, "an operation changes an element that it has read")
}
