// The native aggregate functions: COUNT, MIN, MAX, SUM and AVG. They skip nulls, and an average has the type of its
// argument. Their running states are in accumulators.ts.
import type { CqlType } from "../../data/types/cql-type.ts"
import { compareValues } from "../../data/types/type-operations.ts"
import { type Accumulator, Count, DecimalSum, Extreme, FloatingSum, IntegerSum } from "./accumulators.ts"
import { type AggregateFunction, type Overload, native } from "./function.ts"
import { NUMERIC_TYPES, type NumericName, isInteger, numericName } from "../values/numbers.ts"
import { type SemanticRules, usesFullRanges } from "./semantics.ts"

/** Identifies one of these functions to another node. Serialized as JSON; property names are part of the format. */
export interface NativeAggregate {
  readonly name: "count" | "min" | "max" | "sum" | "avg"
  /** The type of the argument, or null for COUNT(*). */
  readonly type: CqlType | null
}

const NATIVE = new WeakMap<AggregateFunction, NativeAggregate>()

/** COUNT(*), which the parser turns into a call without arguments. */
export const COUNT_ROWS = nativeAggregate({ name: "count", type: null })

export const AGGREGATE_FUNCTIONS: readonly [string, readonly Overload[]][] = [
  ...(["count", "min", "max"] as const).map((name): [string, Overload[]] => [name, [ofAnyType(name)]]),
  ...(["sum", "avg"] as const).map((name): [string, Overload[]] => [
    name,
    NUMERIC_TYPES.map((type) => nativeAggregate({ name, type: native(type) })),
  ]),
]

export function nativeAggregateOf(aggregate: AggregateFunction): NativeAggregate | undefined {
  return NATIVE.get(aggregate)
}

/**
 * Returns the function that a call in a view's definition uses. In a definition that an earlier release has stored, a sum of
 * integers still wraps around, because the replicas of both releases must store the same rows.
 */
export function inDefinition(aggregate: AggregateFunction, rules: SemanticRules): AggregateFunction {
  const { name, type = null } = NATIVE.get(aggregate) ?? {}
  const numeric = name === "sum" && type !== null ? numericName(type) : null
  if (numeric === null || !isInteger(numeric) || numeric === "varint" || usesFullRanges(rules)) return aggregate
  return { ...aggregate, newState: () => new IntegerSum(numeric, false, true) }
}

export function accumulatorsOf({ name, type }: NativeAggregate): () => Accumulator {
  if (name === "count" || type === null) return () => new Count(type === null)
  if (name === "min" || name === "max") {
    const compare = compareValues(type)
    return () => new Extreme(name, compare)
  }
  const [numeric, isAverage] = [(type as { readonly name: NumericName }).name, name === "avg"]
  if (numeric === "decimal") return () => new DecimalSum(isAverage)
  if (numeric === "float" || numeric === "double") return () => new FloatingSum(numeric, isAverage)
  return () => new IntegerSum(numeric, isAverage)
}

function nativeAggregate({ name, type }: NativeAggregate): AggregateFunction {
  const aggregate: AggregateFunction = {
    kind: "aggregate",
    name,
    argumentTypes: type === null ? [] : [type],
    returnType: name === "count" || type === null ? native("bigint") : type,
    newState: accumulatorsOf({ name, type }),
  }
  NATIVE.set(aggregate, { name, type })
  return aggregate
}

function ofAnyType(name: NativeAggregate["name"]): Overload {
  return (args) => {
    const type = args.length === 1 ? args[0]?.type : null
    return type === null || type === undefined ? null : nativeAggregate({ name, type })
  }
}
