// PostgreSQL's set-returning functions, other than unnest. For each function `f`, the scalar function `f$list` takes the
// same arguments and returns the rows as a frozen list, so that a view can expand them with UNNEST.
import type { Selectable } from "../../language/ast-terms.ts"
import { systemCall } from "../../language/parse-keyword-calls.ts"
import type { ViewFunction } from "../view-function-call.ts"
import { series, subscripts } from "./series.ts"
import { type JsonFunction, inBothForms, jsonElements, jsonKeys, jsonMembers } from "../json/read-functions.ts"
import { allMatches, splitAtMatches } from "./pattern-functions.ts"
import { stringToArray } from "./text-functions.ts"
import { withSpanOf } from "../../language/source-spans.ts"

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

type Definition = readonly [ViewFunction, readonly SetColumn[]]

const SCALAR: readonly SetColumn[] = [{ name: null, of: (element) => element }]
const VALUE: readonly SetColumn[] = [{ name: "value", of: (element) => element }]
const MEMBER: readonly SetColumn[] = ["key", "value"].map((name, at) => ({
  name,
  of: (element) => ({ kind: "field", operand: element, field: `f${at + 1}` }),
}))

const DEFINITIONS = new Map<string, Definition>([
  ["generate_series", [series, SCALAR]],
  ["generate_subscripts", [subscripts, SCALAR]],
  ["regexp_split_to_table", [splitAtMatches, SCALAR]],
  ["string_to_table", [stringToArray, SCALAR]],
  ["regexp_matches", [allMatches, SCALAR]],
  ...ofJson("array_elements", jsonElements("json"), VALUE),
  ...ofJson("array_elements_text", jsonElements("text"), VALUE),
  ...ofJson("each", jsonMembers("json"), MEMBER),
  ...ofJson("each_text", jsonMembers("text"), MEMBER),
  ...ofJson("object_keys", jsonKeys, SCALAR),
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
  return { elements: withSpanOf(call, systemCall(`${call.name.name}$list`, call.arguments)), columns }
}

function ofJson(suffix: string, define: JsonFunction, columns: readonly SetColumn[]): [string, Definition][] {
  return inBothForms(suffix, define).map(([name, inForm]) => [name, [inForm, columns]])
}
