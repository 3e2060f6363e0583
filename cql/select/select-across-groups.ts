// Queries across all groups of a view with GROUP BY: totals, such as `sum(revenue)`, and rankings in an order other
// than the stored one, such as `ORDER BY revenue DESC LIMIT 3`. The coordinator passes each completed group to a
// collector and returns the result as a single page.
import { type ByteWriter, copyOf } from "../../data/bytes.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import { compareValues } from "../../data/types/type-operations.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import type { BoundValues } from "../request.ts"
import { referencesDuration } from "../values/types.ts"
import type { CompileContext } from "../terms/term.ts"
import type { RowValues, Scope } from "./select-expression.ts"
import { writeRow } from "./select-output.ts"
import { columnNamed } from "./select-restriction.ts"
import { type Selection, bindTerms, compileSelection } from "./selection.ts"

/** The largest LIMIT of a ranking. At most twice as many groups are held in memory. */
const MAX_RANKED = 10_000

/** One group's values for `AcrossGroups.columns`. */
type Group = readonly (Uint8Array | null)[]
type CopiedGroup = readonly (Buffer | null)[]
type GroupOrder = (a: Group, b: Group) => number

export interface AcrossGroups {
  /** The columns needed from each group: those that `selection` fetches, then the ORDER BY columns. */
  readonly columns: readonly ColumnSchema[]
  /** The client's selection, compiled with the groups as its rows. */
  readonly selection: Selection
  /** The ORDER BY comparators, most significant first. Empty if the query computes totals. */
  readonly orders: readonly GroupOrder[]
}

export interface GroupCollector {
  /** Adds a group. Its values are valid only during the call. */
  add(group: Group): void
  /** Appends the result rows and returns their number. */
  finish(out: ByteWriter): number
}

/**
 * Compiles a total or a ranking. `clientSchema` is the view as clients see it, with one row for each group. Throws
 * InvalidRequestError.
 */
export function compileAcrossGroups(
  query: SelectStatement,
  clientSchema: TableSchema,
  context: CompileContext,
): AcrossGroups {
  // Column masks have already been applied to the groups, so they must not be applied again.
  const selection = compileSelection(clientSchema, query, { ...context, table: clientSchema, hidesMasked: false })
  const isTotals = selection.aggregates.length > 0
  const refuse = (clause: string): never => {
    throw new InvalidRequestError(
      `${clause} is not supported when the groups of ${clientSchema.name} are ${isTotals ? "aggregated" : "sorted"}`,
    )
  }
  if (query.distinct) refuse("DISTINCT")
  if (query.perPartitionLimit !== null) refuse("PER PARTITION LIMIT")
  if (selection.needsCells) refuse("writetime() or ttl()")
  if (isTotals && query.orderBy.length > 0) refuse("ORDER BY")
  const columns = [...selection.fetched]
  const orders = query.orderBy.map(({ column: name, descending, ann }) => {
    const column = columnNamed(clientSchema, name)
    if (ann !== null) refuse("ANN OF")
    if (referencesDuration(column.type)) refuse("ORDER BY a duration")
    return orderBy(column, columns.push(column) - 1, descending)
  })
  return { columns, selection, orders }
}

/** Returns a comparator for one column. Nulls sort last in both directions. */
function orderBy({ type }: ColumnSchema, slot: number, descending: boolean): GroupOrder {
  const compare = compareValues(type)
  return (first, second) => {
    const a = first[slot] ?? null
    const b = second[slot] ?? null
    if (a === null || b === null) return Number(a === null) - Number(b === null)
    return (descending ? -1 : 1) * compare(a, 0, a.length, b, 0, b.length)
  }
}

/** Creates the collector for one request. Throws InvalidRequestError. */
export function groupCollector(
  across: AcrossGroups,
  values: BoundValues,
  nowSeconds: number,
  limit: number,
): GroupCollector {
  const { selection } = across
  const scope: Scope = { row: rowOf([]), terms: bindTerms(selection, values), aggregates: [], nowSeconds }
  return across.orders.length === 0 ? totals(selection, scope) : ranking(across, scope, limit)
}

function totals({ aggregates, expressions }: Selection, scope: Scope): GroupCollector {
  let first: CopiedGroup | null = null
  const states = aggregates.map((call) => call.function.newState())
  return {
    add(group) {
      const copy = copyGroup(group)
      first ??= copy
      scope.row = rowOf(copy)
      aggregates.forEach((call, index) =>
        states[index]?.add(call.arguments.map((argument) => argument.evaluate(scope))),
      )
    },
    finish(out) {
      writeRow(expressions, { ...scope, aggregates: states, row: rowOf(first ?? []) }, out)
      return 1
    },
  }
}

function ranking({ selection, orders }: AcrossGroups, scope: Scope, limit: number): GroupCollector {
  if (limit > MAX_RANKED) {
    throw new InvalidRequestError(
      `Ordering groups by other than their clustering columns needs a LIMIT of at most ${MAX_RANKED}`,
    )
  }
  const best: CopiedGroup[] = []
  const compare: GroupOrder = (a, b) => orders.reduce((sign, order) => sign || order(a, b), 0)
  /** The last of a full ranking. Most groups do not beat it, and are rejected without a copy. */
  let cutoff: Group | undefined
  const trim = (): void => {
    best.sort(compare).splice(limit)
    cutoff = best[limit - 1]
  }
  return {
    add(group) {
      if (cutoff !== undefined && compare(group, cutoff) >= 0) return
      if (best.push(copyGroup(group)) >= 2 * limit) trim()
    },
    finish(out) {
      trim()
      for (const group of best) writeRow(selection.expressions, { ...scope, row: rowOf(group) }, out)
      return best.length
    },
  }
}

function copyGroup(group: Group): CopiedGroup {
  return group.map((value) => (value === null ? null : copyOf(value, 0, value.length)))
}

function rowOf(group: CopiedGroup): RowValues {
  return { value: (slot) => group[slot] ?? null, cells: () => [] }
}
