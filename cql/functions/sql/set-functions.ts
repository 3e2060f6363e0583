// PostgreSQL's set-returning functions, other than unnest. For each function `f`, the scalar function `f$list` takes the
// same arguments and returns the rows as a frozen list, so that a view can expand them with UNNEST.
import type { Selectable } from "../../language/ast-terms.ts"
import { systemCall } from "../../language/parse-keyword-calls.ts"
import type { ViewFunction } from "../view-function-call.ts"
import { series, subscripts } from "./series.ts"

export interface SetFunction {
  /** An expression whose value is a frozen list, with one element for each row. Null means no rows. */
  readonly elements: Selectable
  readonly columns: readonly SetColumn[]
}

export interface SetColumn {
  /** Null if the column takes the call's alias or, without one, the function's name. */
  readonly name: string | null
  of(element: Selectable): Selectable
}

const SCALAR: readonly SetColumn[] = [{ name: null, of: (element) => element }]

const DEFINITIONS = new Map<string, readonly [ViewFunction, readonly SetColumn[]]>([
  ["generate_series", [series, SCALAR]],
  ["generate_subscripts", [subscripts, SCALAR]],
])

/** The scalar functions behind the set-returning ones. Their errors have the name that the user wrote. */
export const SET_ELEMENT_FUNCTIONS: ReadonlyMap<string, ViewFunction> = new Map(
  Array.from(DEFINITIONS, ([name, [define]]): [string, ViewFunction] => [
    `${name}$list`,
    (call) => define({ ...call, name }),
  ]),
)

/** Returns null unless the node is a plain call of a set-returning function. */
export function setFunctionOf(call: Selectable): SetFunction | null {
  if (call.kind !== "function" || (call.name.keyspace ?? "system") !== "system") return null
  const columns = DEFINITIONS.get(call.name.name)?.[1]
  if (columns === undefined || call.over !== undefined || call.filter !== undefined) return null
  return { elements: systemCall(`${call.name.name}$list`, call.arguments), columns }
}
