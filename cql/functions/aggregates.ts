// The native aggregate functions: COUNT, MIN, MAX, SUM and AVG. They skip nulls, and an average has the type of its
// argument. Their running states are in accumulators.ts.
import type { CqlType } from "../../data/cql-type.ts"
import type { ValueComparator } from "../../data/types/operations.ts"
import { Count, DecimalSum, Extreme, FloatingSum, IntegerSum } from "./accumulators.ts"
import { type AggregateFunction, type AggregateState, type Overload, native } from "./function.ts"
import { NUMERIC_TYPES, type NumericName } from "../values/numbers.ts"

function numericState(name: NumericName, average: boolean): AggregateState {
  if (name === "decimal") return new DecimalSum(average)
  if (name === "float" || name === "double") return new FloatingSum(name, average)
  return new IntegerSum(name, average)
}

/** COUNT(*), which the parser turns into a call without arguments. */
export const COUNT_ROWS: AggregateFunction = {
  kind: "aggregate",
  name: "count",
  argumentTypes: [],
  returnType: native("bigint"),
  newState: () => new Count(true),
}

function count(type: CqlType): AggregateFunction {
  return {
    kind: "aggregate",
    name: "count",
    argumentTypes: [type],
    returnType: native("bigint"),
    newState: () => new Count(false),
  }
}

export function aggregateFunctions(comparatorOf: (type: CqlType) => ValueComparator): [string, readonly Overload[]][] {
  const extreme = (name: "min" | "max", type: CqlType): AggregateFunction => {
    const compare = comparatorOf(type)
    return {
      kind: "aggregate",
      name,
      argumentTypes: [type],
      returnType: type,
      newState: () => new Extreme(name, compare),
    }
  }
  const ofAnyType =
    (make: (type: CqlType) => AggregateFunction): Overload =>
    (args) => {
      const type = args.length === 1 ? args[0]?.type : null
      return type === null || type === undefined ? null : make(type)
    }
  const numeric = (name: "sum" | "avg"): Overload[] =>
    NUMERIC_TYPES.map((type) => ({
      kind: "aggregate" as const,
      name,
      argumentTypes: [native(type)],
      returnType: native(type),
      newState: () => numericState(type, name === "avg"),
    }))
  return [
    ["count", [ofAnyType(count)]],
    ["min", [ofAnyType((type) => extreme("min", type))]],
    ["max", [ofAnyType((type) => extreme("max", type))]],
    ["sum", numeric("sum")],
    ["avg", numeric("avg")],
  ]
}
