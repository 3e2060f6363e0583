// Compiles the window functions of a view that have a frame (ViewWindowCall).
import type { CqlType } from "../../../data/types/cql-type.ts"
import type { ColumnId, ColumnSchema, TableSchema } from "../../../data/schema/schema.ts"
import { compareValues } from "../../../data/types/type-operations.ts"
import type { ViewFrame, ViewFrameBound, ViewWindowCall } from "../../../data/schema/view-descriptor.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { compileExpression, sourceTable } from "../../expressions/computation.ts"
import { afterFailure, ofDefinition } from "../../expressions/failing-expressions.ts"
import type { AggregateCall } from "../../expressions/select-expression.ts"
import { type SemanticRules, storedRules } from "../../functions/semantics.ts"
import type { Constant, Selectable } from "../../language/ast-terms.ts"
import { isListCall } from "../../language/parse-aggregate-calls.ts"
import { parseExpression } from "../../terms/expression-tree.ts"
import { RowReader } from "../run/select-row-reader.ts"
import { type Arguments, type FrameState, ValueAt } from "./frame-states.ts"
import { type RowsPlan, type WindowRow, comparePeers } from "./partition-rows.ts"
import { beginRowWork, endRowWork, workLimitOf } from "../../functions/json/row-work.ts"

/** What the rows of one partition are read with. */
export interface FrameScope {
  readonly plan: RowsPlan
  readonly key: Buffer
  readonly nowSeconds: number
}

/** Returns a function that tells whether a row is before (negative), at or after the bound of the `current` row. */
export type Bound = (current: WindowRow, scope: FrameScope) => (row: WindowRow) => number

export interface FramePlan {
  readonly column: ColumnId
  /** Null stands for UNBOUNDED. */
  readonly start: Bound | null
  readonly end: Bound | null
  /** Whether the end is found by counting rows or groups, instead of comparing them. */
  readonly countsToEnd: boolean
  /** The bound from which a read that resumes needs the rows before the current one, if there is one. */
  readonly lookBack: Bound | null
  readonly newState: () => FrameState
  /** Whether states can be merged in constant time. */
  readonly merges: boolean
  readonly argumentsOf: (row: WindowRow, scope: FrameScope) => Arguments
  readonly resultOf: (state: Pick<FrameState, "compute">) => Uint8Array | null
}

export function framePlan(table: TableSchema, call: ViewWindowCall, frame: ViewFrame): FramePlan {
  const node = parseExpression(call.text)
  const source = sourceTable(table, call)
  const { type, newState, compiled, operands } = compileCall(node, source, storedRules(call))
  const { compiler, terms } = compiled
  const fetched = compiler.fetched.map(({ id }) => table.columnById[id] as ColumnSchema)
  const read = readerOf(table, fetched)
  const [start = null, end = null] = [frame.start, frame.end].map((bound) => boundOf(table, frame.unit, bound))
  const countsToEnd = frame.unit !== "range" && end !== null
  const startsEarlier = frame.unit !== "rows" || (frame.start as number) < 0
  return {
    column: call.column,
    start,
    end,
    countsToEnd,
    lookBack: start === null ? (countsToEnd && (frame.end as number) < 0 ? end : null) : startsEarlier ? start : null,
    newState,
    merges: newState().merge !== undefined && !(node.kind === "function" && isListCall(node)),
    resultOf: (state) => {
      try {
        return state.compute()
      } catch (error) {
        return afterFailure(error, type, { node, table: source })
      }
    },
    argumentsOf: (row, scope) => {
      const values = { row: read(row, scope), terms: terms(), aggregates: [], nowSeconds: 0 }
      beginRowWork(workLimitOf(source))
      try {
        return operands.map((operand) => copy(operand.evaluate(values)))
      } finally {
        endRowWork()
      }
    },
  }
}

interface CompiledCall {
  readonly type: CqlType
  readonly newState: () => FrameState
  readonly operands: AggregateCall["arguments"]
  readonly compiled: ReturnType<typeof compileExpression>
}

/** `node` calls an aggregate, last_value or nth_value, without OVER. Throws InvalidRequestError. */
export function compileCall(
  node: Selectable,
  table: TableSchema,
  rules: Omit<SemanticRules, "allowsSql"> = {},
): CompiledCall {
  if (node.kind === "function" && ["last_value", "nth_value"].includes(node.name.name)) {
    const [value, position] = node.arguments as [Selectable, Constant?]
    const compiled = compileExpression(value, table, rules)
    const newState = (): ValueAt => new ValueAt(position === undefined ? "last" : Number(position.text))
    return {
      type: compiled.expression.type,
      newState,
      operands: [ofDefinition(compiled.expression, { node: value, table })],
      compiled,
    }
  }
  const compiled = compileExpression(node, table, rules)
  const call = compiled.compiler.aggregates[0] as AggregateCall
  const newState = (): FrameState => call.function.newState()
  return {
    type: compiled.expression.type,
    newState,
    operands: call.arguments.map((each) => ofDefinition(each, { node, table })),
    compiled,
  }
}

function boundOf(table: TableSchema, unit: ViewFrame["unit"], bound: ViewFrameBound): Bound | null {
  if (bound === null) return null
  const byPeers: Bound = (current, scope) => (row) => comparePeers(scope.plan, row.clustering, current.clustering)
  if (typeof bound === "number") {
    if (unit === "range") return byPeers
    const field = unit === "rows" ? "index" : "group"
    return (current) => (row) => row[field] - current[field] - bound
  }
  const [valueColumn, limitColumn] = [bound.value, bound.limit].map((id) => table.columnById[id] as ColumnSchema)
  const readValue = readerOf(table, [valueColumn as ColumnSchema])
  const readLimit = readerOf(table, [limitColumn as ColumnSchema])
  const compare = compareValues((valueColumn as ColumnSchema).type)
  return (current, scope) => {
    const [limit, ofPeers] = [copy(readLimit(current, scope).value(0)), byPeers(current, scope)]
    return (row) => {
      const value = readValue(row, scope).value(0)
      // Nulls are within any distance of each other, and of nothing else.
      if (value === null || limit === null) return ofPeers(row)
      return (bound.isDescending ? -1 : 1) * compare(value, 0, value.length, limit, 0, limit.length)
    }
  }
}

function readerOf(table: TableSchema, columns: ColumnSchema[]): (row: WindowRow, scope: FrameScope) => RowReader {
  const reader = new RowReader(table, columns, false)
  return ({ bytes }, { key, nowSeconds }) => {
    reader.partition(key)
    reader.row(bytes, 0, nowSeconds)
    return reader
  }
}

function copy(value: Uint8Array | null): Buffer | null {
  return value === null ? null : Buffer.from(value)
}
