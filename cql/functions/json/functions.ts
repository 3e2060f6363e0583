// PostgreSQL's scalar functions on JSON, by name. to_json also exists in CQL, so it is an overload (../sql/overloads.ts).
import type { ViewFunction } from "../view-function-call.ts"
import { arrayToJson, buildArray, buildObject, convertToJson, rowToJson } from "./build-functions.ts"
import { jsonConcatenation, jsonbSet, stripNulls } from "./edit-functions.ts"
import { extractPath, inBothForms, jsonArrayLength, jsonTypeOf } from "./read-functions.ts"

/** Like json_build_object, with the spacing that PostgreSQL gives the row of a table. */
export const JSON_ROW = "json_row"

export const JSON_FUNCTIONS: ReadonlyMap<string, ViewFunction> = new Map<string, ViewFunction>([
  ["to_jsonb", (call) => convertToJson(call, "jsonb")],
  ["array_to_json", arrayToJson],
  ["row_to_json", rowToJson],
  [JSON_ROW, (call) => buildObject(call, "json", "")],
  ...inBothForms("build_array", buildArray),
  ...inBothForms("build_object", buildObject),
  ...inBothForms("typeof", jsonTypeOf),
  ...inBothForms("array_length", jsonArrayLength),
  ...inBothForms("extract_path", extractPath("json")),
  ...inBothForms("extract_path_text", extractPath("text")),
  ...inBothForms("strip_nulls", stripNulls),
  ["jsonb_set", jsonbSet],
  ["jsonb_concat", jsonConcatenation],
])
