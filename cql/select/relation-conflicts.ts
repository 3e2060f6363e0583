// Which relations may share a column in a dialect with uniform restrictions. `=` and IN stand alone. A column has at
// most one lower and one upper bound, and any number of gaps and patterns. A collection is tested either as a whole or
// by its elements.
import type { ColumnSchema } from "../../data/schema.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { Searchable } from "./select-index.ts"
import { frozenMapEntry } from "./uniform-relation.ts"

/** How one relation uses its columns. */
export interface ColumnUse {
  readonly kind: Searchable["kind"]
  readonly columns: readonly ColumnSchema[]
  readonly bounds: readonly ("start" | "end")[]
}

export class RelationConflicts {
  /** For each column, its first use and those with bounds or gaps. Repetitions are dropped, so the lists stay short. */
  readonly #uses = new Map<ColumnSchema, ColumnUse[]>()

  /** Throws InvalidRequestError if the use conflicts with an earlier one. */
  add(use: ColumnUse): void {
    for (const column of use.columns) {
      const earlier = this.#uses.get(column) ?? []
      for (const other of earlier) checkPair(other, use)
      if (use.bounds.length > 0 || !earlier.some(({ kind }) => kind === use.kind))
        this.#uses.set(column, [...earlier, use])
    }
  }
}

function checkPair(a: ColumnUse, b: ColumnUse): void {
  const alone = [a, b].find(({ kind }) => kind === "eq" || kind === "in")
  if (alone !== undefined)
    throw new InvalidRequestError(
      `${listed(alone.columns)} cannot be restricted by more than one relation if it includes ${alone.kind === "eq" ? "an Equal" : "a IN"}`,
    )
  const shared = a.columns.filter((column) => b.columns.includes(column))
  const column = shared[0] as ColumnSchema
  if (testsElements(a) !== testsElements(b)) {
    if (a.kind === "element" || b.kind === "element") throw frozenMapEntry(column)
    throw new InvalidRequestError(
      `Collection column ${a.columns[0]?.name} can only be restricted by CONTAINS, CONTAINS KEY, NOT_CONTAINS, ` +
        "NOT_CONTAINS_KEY or map-entry equality if it already restricted by one of those",
    )
  }
  if (a.kind === "slice" && b.kind === "slice" && a.columns[0] !== b.columns[0])
    throw new InvalidRequestError(
      `Column "${column.name}" cannot be restricted by two inequalities not starting with the same column`,
    )
  const bound = a.bounds.find((each) => b.bounds.includes(each))
  if (bound !== undefined)
    throw new InvalidRequestError(`More than one restriction was found for the ${bound} bound on ${listed(shared)}`)
}

function testsElements({ kind }: ColumnUse): boolean {
  return kind === "contains" || kind === "containsKey" || kind === "element"
}

function listed(columns: readonly ColumnSchema[]): string {
  return columns.map(({ name }) => quoteIdentifier(name)).join(" ,")
}
