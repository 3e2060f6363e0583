// The aggregates that only views have: the variance, the standard deviation, min_by, max_by and those of SQL.
import { compareValues } from "../../data/types/type-operations.ts"
import { referencesDuration } from "../values/types.ts"
import { InvalidRequestError } from "../errors.ts"
import { booleanAggregate } from "./boolean-aggregates.ts"
import { arrayAgg, stringAgg, jsonAgg } from "./list-aggregates.ts"
import { SORTED_VALUES } from "./percentiles.ts"
import { ExtremeBy } from "./extreme-by.ts"
import { type AggregateFunction, native } from "./function.ts"
import { VARIANCE_FORMS, Variance, type VarianceForm } from "./variance.ts"
import { type Call, INT, type ViewFunction, numberParameter, wrongArgument } from "./view-function-call.ts"
import { inBothForms } from "./json/read-functions.ts"

export const STATISTICAL_AGGREGATES: ReadonlyMap<string, ViewFunction> = new Map<string, ViewFunction>([
  ...[...VARIANCE_FORMS].map(([name, form]): [string, ViewFunction] => [name, variance(form)]),
  ["min_by", (call) => extremeBy(call, "min")],
  ["max_by", (call) => extremeBy(call, "max")],
  ["bool_and", booleanAggregate("all")],
  ["every", booleanAggregate("all")],
  ["bool_or", booleanAggregate("any")],
  ["array_agg", arrayAgg],
  ["string_agg", stringAgg],
  ...inBothForms("agg", jsonAgg),
  ...inBothForms("object_agg", jsonAgg),
  ["percentile_cont", withoutOrder],
  ["percentile_disc", withoutOrder],
  ["mode", withoutOrder],
  [SORTED_VALUES, withoutOrder],
])

/** A call with WITHIN GROUP is not resolved by its arguments (cql/expressions/aggregate-calls.ts). */
function withoutOrder({ name }: Call): never {
  const example = `${name}(${name === "mode" ? "" : "0.5"}) WITHIN GROUP (ORDER BY amount)`
  throw new InvalidRequestError(`${name} needs WITHIN GROUP, as in ${example}`)
}

function variance(form: VarianceForm): ViewFunction {
  return (call) => {
    const type = numberParameter(call, 0)
    return {
      kind: "aggregate",
      name: call.name,
      argumentTypes: [native(type)],
      returnType: native("double"),
      newState: () => new Variance(type, form),
    }
  }
}

function extremeBy(call: Call, extreme: "min" | "max"): AggregateFunction {
  // The defaults stand in for missing arguments, which the caller reports.
  const [value = INT, key = INT] = call.args.map(({ type }, index) => {
    if (type === null) throw wrongArgument(call, index, "of a known type")
    return type
  })
  if (referencesDuration(key)) throw wrongArgument(call, 1, "of a type that has an order")
  const order = ExtremeBy.pairOrder(extreme, compareValues(value), compareValues(key))
  return {
    kind: "aggregate",
    name: call.name,
    argumentTypes: [value, key],
    returnType: value,
    newState: () => new ExtremeBy(extreme, order),
  }
}
