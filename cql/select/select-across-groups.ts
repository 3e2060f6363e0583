// What a SELECT makes of all groups of a view together: their totals (`sum(revenue)`), or the first in an order that they are not
// stored in (`ORDER BY revenue DESC LIMIT 3`). The coordinator passes each complete group through here, and answers with one page.
import type { ByteWriter } from "../../data/bytes.ts"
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

/** The largest LIMIT of a ranking. Twice as many groups are held at most. */
const MOST_RANKED = 10_000

/** The values of `AcrossGroups.columns`. */
type Group = readonly (Buffer | null)[]
type GroupOrder = (a: Group, b: Group) => number

export interface AcrossGroups {
  /** What is needed of each group; begins with what `selection` fetches. */
  readonly columns: readonly ColumnSchema[]
  /** The reader's, with groups as its rows. */
  readonly selection: Selection
  /** The first that tells two groups apart decides. Empty: totals. */
  readonly orders: readonly GroupOrder[]
}

export interface GroupCollector {
  /** May keep the values. */
  add(group: Group): void
  /** Appends the result rows, and returns how many. */
  finish(out: ByteWriter): number
}

/** `shown`: the view as readers see it. Throws InvalidRequestError. */
export function compileAcrossGroups(asked: SelectStatement, shown: TableSchema, context: CompileContext): AcrossGroups {
  // Groups come with their masks applied.
  const selection = compileSelection(shown, asked, { ...context, table: shown, hidesMasked: false })
  const isTotals = selection.aggregates.length > 0
  const refuse = (clause: string): never => {
    throw new InvalidRequestError(
      `${clause} is not supported when the groups of ${shown.name} are ${isTotals ? "aggregated" : "sorted"}`,
    )
  }
  if (asked.distinct) refuse("DISTINCT")
  if (asked.perPartitionLimit !== null) refuse("PER PARTITION LIMIT")
  if (selection.needsCells) refuse("writetime() or ttl()")
  if (isTotals && asked.orderBy.length > 0) refuse("ORDER BY")
  const columns = [...selection.fetched]
  const orders = asked.orderBy.map(({ column: name, descending, ann }) => {
    const column = columnNamed(shown, name)
    if (ann !== null) refuse("ANN OF")
    if (referencesDuration(column.type)) refuse("ORDER BY a duration")
    return orderBy(column, columns.push(column) - 1, descending)
  })
  return { columns, selection, orders }
}

/** Nulls come last in both directions. */
function orderBy({ type }: ColumnSchema, slot: number, descending: boolean): GroupOrder {
  const compare = compareValues(type)
  return (first, second) => {
    const a = first[slot] ?? null
    const b = second[slot] ?? null
    if (a === null || b === null) return Number(a === null) - Number(b === null)
    return (descending ? -1 : 1) * compare(a, 0, a.length, b, 0, b.length)
  }
}

/** For one request. Throws InvalidRequestError. */
export function groupCollector(
  across: AcrossGroups,
  values: BoundValues,
  nowSeconds: number,
  limit: number,
): GroupCollector {
  const { selection } = across
  const aggregates = selection.aggregates.map((call) => call.function.newState())
  const scope: Scope = { row: rowOf([]), terms: bindTerms(selection, values), aggregates, nowSeconds }
  return across.orders.length === 0 ? totals(selection, scope) : ranking(across, scope, limit)
}

function totals({ aggregates, expressions }: Selection, scope: Scope): GroupCollector {
  let first: Group | null = null
  for (const state of scope.aggregates) state.reset()
  return {
    add(group) {
      first ??= group
      scope.row = rowOf(group)
      aggregates.forEach((call, index) =>
        scope.aggregates[index]?.add(call.arguments.map((argument) => argument.evaluate(scope))),
      )
    },
    finish(out) {
      writeRow(expressions, { ...scope, row: rowOf(first ?? []) }, out)
      return 1
    },
  }
}

function ranking({ selection, orders }: AcrossGroups, scope: Scope, limit: number): GroupCollector {
  if (limit > MOST_RANKED) {
    throw new InvalidRequestError(
      `Ordering groups by other than their clustering columns needs a LIMIT of at most ${MOST_RANKED}`,
    )
  }
  const best: Group[] = []
  const trim = (): void =>
    void best.sort((a, b) => orders.reduce((sign, order) => sign || order(a, b), 0)).splice(limit)
  return {
    add(group) {
      if (best.push(group) >= 2 * limit) trim()
    },
    finish(out) {
      trim()
      for (const group of best) writeRow(selection.expressions, { ...scope, row: rowOf(group) }, out)
      return best.length
    },
  }
}

function rowOf(group: Group): RowValues {
  return { value: (slot) => group[slot] ?? null, cells: () => [] }
}
