// Describes the window functions of a view, apart from its rank. Each gets a column without cells, which readers fill.
import type { CqlType } from "../../../data/types/cql-type.ts"
import type { ColumnId, Computation, TableSchema } from "../../../data/schema/schema.ts"
import { nativeType, typeName } from "../../../data/types/type-name.ts"
import type { ViewFrame, ViewFrameBound } from "../../../data/schema/view-descriptor.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Frame, FrameBound, Selectable, SortKey, WindowCall } from "../../language/ast-terms.ts"
import { isWindowCall } from "../../language/parse-windows.ts"
import { checkedType, computationOf, rejectionOf } from "../../expressions/computation.ts"
import { compileCall } from "../../select/sources/frame-plan.ts"
import { asOperand, expressionCql, nodesIn, parseExpression } from "../../terms/expression-tree.ts"
import { numericName } from "../../values/numbers.ts"
import { distanceOf, withoutOver } from "../plan/window-functions.ts"
import { reparsed } from "../../terms/reparse.ts"

export interface CallScope {
  /** Has the columns of the rows, by their names in expressions. */
  readonly table: TableSchema
  readonly userFunctions: readonly string[]
  /** Adds a hidden column that is computed from those. */
  readonly compute: (node: Selectable) => ColumnId
}

/** REQUIRES: the call has been `reduced`. Throws InvalidRequestError. */
export function describeCall(node: Selectable, scope: CallScope): Computation & { type: CqlType; frame?: ViewFrame } {
  if (!isWindowCall(node)) return { ...computationOf(node, scope.table), type: nativeType("bigint") }
  const call = withoutOver(node)
  for (const each of nodesIn(call)) {
    const rejection = rejectionOf(each, `(got ${expressionCql(call)})`, scope.userFunctions)
    if (rejection !== null) throw new InvalidRequestError(rejection, each)
  }
  // Nodes evaluate the stored text, so it must fit the parser's limits.
  const { type } = compileCall(reparsed(call), scope.table)
  return { ...computationOf(call, scope.table), type, frame: frameOf(node, scope) }
}

function frameOf({ over }: WindowCall, scope: CallScope): ViewFrame {
  const { unit, start, end } = over.frame as Frame
  const boundOf = (bound: FrameBound): ViewFrameBound =>
    unit === "range" && bound.offset !== undefined
      ? rangeBound(over.orderBy[0] as SortKey, bound.side === "preceding", bound.offset, scope)
      : distanceOf(bound)
  return { unit, start: boundOf(start), end: boundOf(end) }
}

function rangeBound(key: SortKey, isPreceding: boolean, written: Selectable, scope: CallScope): ViewFrameBound {
  const typeOf = (node: Selectable): CqlType => checkedType(node, scope.table, scope.userFunctions)
  const cast = (operand: Selectable, name: string): Selectable => ({
    kind: "cast",
    operand,
    type: { kind: "native", name },
  })
  const type = typeOf(key.expression)
  const numeric = numericName(type)
  if (numeric === null && !["timestamp", "date", "time"].includes(typeName(type)))
    throw new InvalidRequestError(
      `A frame in RANGE with an offset needs a number or a time in ORDER BY, but got one of type ${typeName(type)}`,
    )
  // A limit must neither overflow nor lose the offset's fraction.
  const wide =
    numeric === null
      ? typeName(type).replace("date", "timestamp")
      : numeric === "float" || numeric === "double"
        ? "double"
        : "decimal"
  const value = wide === typeName(type) ? key.expression : cast(key.expression, wide)
  const isInterval = numeric === null && written.kind === "constant" && written.type === "string"
  const offset = isInterval ? parseExpression(`INTERVAL ${expressionCql(written)}`) : written
  const limit: Selectable = {
    kind: "arithmetic",
    operator: isPreceding === key.descending ? "+" : "-",
    left: asOperand(value),
    right: numeric === null ? asOperand(offset) : cast(offset, wide),
  }
  if (typeName(typeOf(limit)) !== wide)
    throw new InvalidRequestError(`The offset of a frame in RANGE must be an interval (got ${expressionCql(written)})`)
  return { value: scope.compute(value), limit: scope.compute(limit), isDescending: key.descending }
}
