// Classifies calls by name, for code that examines a syntax tree before it is compiled. A view function is a native
// function that exists only in view definitions and in queries on views (view-functions.ts).
import type { FunctionName } from "./function.ts"
import { NULLS_FIRST_KEY, NULLS_LAST_KEY } from "./key-functions.ts"
import { SINGLE_VALUE } from "./single-value.ts"
import { STATISTICAL_AGGREGATES } from "./statistical-aggregates.ts"
import { VIEW_FUNCTIONS } from "./view-functions.ts"
import { isStateFunction } from "./partial-states.ts"
import { CHECK_FAILURE } from "./failure-functions.ts"
import { NULL_TOLERANT_ARRAY_FUNCTIONS } from "./sql/array-functions.ts"
import { ARRAY_CONCAT } from "../language/sql-symbols.ts"

const CASSANDRA_AGGREGATES: ReadonlySet<string> = new Set(["count", "sum", "avg", "min", "max"])
const NULL_TOLERANT: ReadonlySet<string> = new Set([
  "concat",
  "concat_ws",
  "greatest",
  "least",
  "format",
  "quote_nullable",
  "num_nulls",
  "num_nonnulls",
  ...NULL_TOLERANT_ARRAY_FUNCTIONS.keys(),
  ARRAY_CONCAT,
  SINGLE_VALUE,
  CHECK_FAILURE,
  NULLS_LAST_KEY,
  NULLS_FIRST_KEY,
])
/** Cassandra has these functions too, but not with this number of arguments. */
const ADDED_ARGUMENT_COUNTS: ReadonlyMap<string, number> = new Map([
  ["floor", 1],
  ["round", 2],
])

/** Whether the call names a view function, scalar or aggregate. */
export function isViewFunction(name: FunctionName, argumentCount: number): boolean {
  return isAmong(VIEW_FUNCTIONS, name) && (ADDED_ARGUMENT_COUNTS.get(name.name) ?? argumentCount) === argumentCount
}

/** Whether this is a scalar view function that can return a value although an argument is null. */
export function toleratesNull(name: FunctionName): boolean {
  return isAmong(NULL_TOLERANT, name)
}

/** Whether this names a native aggregate, including those that only views have. */
export function isAggregateName(name: FunctionName): boolean {
  return isAmong(CASSANDRA_AGGREGATES, name) || isAmong(STATISTICAL_AGGREGATES, name) || isStateFunction(name)
}

function isAmong(names: { has(name: string): boolean }, { keyspace, name }: FunctionName): boolean {
  return (keyspace ?? "system") === "system" && names.has(name)
}
