// Expressions over a row and the current time, which only stages evaluate. The time is passed as one more column, so
// such an expression is an ordinary computation (computation.ts), and can be evaluated as of any time.
import type { Revision } from "../../data/schema/column-descriptor.ts"
import type { CqlType } from "../../data/types/cql-type.ts"
import type { ColumnSchema, TableSchema } from "../../data/schema/schema.ts"
import { nativeType } from "../../data/types/type-name.ts"
import { Buffer } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"
import { mergedRevision } from "../functions/semantics.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { CURRENT_DATE, clockCall } from "../language/clock-calls.ts"
import { columnNode, columnsIn, parseExpression, replaceNodes } from "../terms/expression-tree.ts"
import { checkedType, computationOf, evaluatorOf, revisionOf } from "./computation.ts"

/** Returns the expression's value for one row, as of a time in milliseconds since 1970. */
export type AsOf = (ms: number) => Buffer | null

const NOW = "$now"
const TODAY: Selectable = { kind: "cast", operand: columnNode(NOW), type: { kind: "native", name: "date" } }

/** Throws InvalidRequestError. */
export function typeOverClock(node: Selectable, table: TableSchema): CqlType {
  try {
    return checkedType(withClockColumn(node), withClock(table), [])
  } catch (error) {
    if (!(error instanceof InvalidRequestError)) throw error
    throw new InvalidRequestError(error.message.replaceAll(/"?\$now"?/g, "now()"))
  }
}

export function revisionOverClock(node: Selectable, table: TableSchema): Revision {
  return revisionOf(withClockColumn(node), withClock(table))
}

/** Compiles an expression over `table`, for rows that have the values of the columns `names`. */
export function compileOverClock(
  text: string,
  table: TableSchema,
  names: readonly string[],
): (row: readonly (Buffer | null)[]) => AsOf {
  const node = withClockColumn(parseExpression(text))
  const scope = withClock(table)
  const {
    isRevised: _isRevised,
    equatesZeros: _equatesZeros,
    hasFullRanges: _hasFullRanges,
    zones: _zones,
    ...computation
  } = computationOf(node, scope)
  const evaluate = evaluatorOf(scope, { ...computation, ...mergedRevision([table.view ?? {}]) })
  const indexes = columnsIn(node).map((name) => names.indexOf(name))
  const now = Buffer.alloc(8)
  return (row) => {
    const values = indexes.map((at) => (at < 0 ? now : (row[at] ?? null)))
    return (ms) => {
      now.writeBigInt64BE(BigInt(ms))
      return evaluate(values)
    }
  }
}

function withClockColumn(expression: Selectable): Selectable {
  return replaceNodes(expression, (node) => {
    if (node.kind === "column" && node.name === NOW)
      throw new InvalidRequestError("A column with the reserved name of the clock cannot be compared with it")
    const clock = clockCall(node)
    return clock === null ? null : clock === CURRENT_DATE ? TODAY : columnNode(NOW)
  })
}

function withClock(table: TableSchema): TableSchema {
  const now: ColumnSchema = {
    id: table.columnById.length,
    name: NOW,
    type: nativeType("timestamp"),
    kind: "regular",
    position: -1,
    reversed: false,
    hidden: null,
  }
  return { ...table, columnById: [...table.columnById, now], columnByName: new Map(table.columnByName).set(NOW, now) }
}
