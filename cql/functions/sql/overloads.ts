// The functions that differ from CQL's under the semantics 'sql', by name. The registry tries them before any other.
import { sqlToChar, timeOfText } from "../format/template-functions.ts"
import { convertToJson } from "../json/build-functions.ts"
import { NULLS_FIRST_KEY, NULLS_LAST_KEY, wrappingLengths } from "../key-functions.ts"
import { SINGLE_VALUE, sqlSingleValue } from "../single-value.ts"
import { makeTimestampInZone } from "../time/constructors.ts"
import { REVISED_TIME_FUNCTIONS } from "../time/revised-functions.ts"
import { atTimeZone, sqlDateTrunc } from "../time/zone-functions.ts"
import type { SqlOverload } from "../view-function-call.ts"
import { SQL_AGGREGATES } from "./aggregates.ts"
import { SQL_NUMBER_FUNCTIONS } from "./number-functions.ts"
import { ORDERED_FUNCTIONS } from "./ordered-functions.ts"
import { REVISED_TEXT_FUNCTIONS, SQL_TEXT_FUNCTIONS, stringToArray } from "./text-functions.ts"
import { datePart } from "./time-functions.ts"

/** Scalar and aggregate functions. */
export const SQL_OVERLOADS: ReadonlyMap<string, SqlOverload> = new Map<string, SqlOverload>([
  [SINGLE_VALUE, sqlSingleValue],
  ...SQL_AGGREGATES,
  ...SQL_NUMBER_FUNCTIONS,
  ...SQL_TEXT_FUNCTIONS,
  ["date_part", (call) => (call.isQualified === true ? datePart(call, true) : null)],
])

/** The same, for the functions that still had their result under 'cql' in release 0.4.0. */
export const REVISED_OVERLOADS: ReadonlyMap<string, SqlOverload> = new Map<string, SqlOverload>([
  ["timezone", atTimeZone],
  ["date_trunc", sqlDateTrunc],
  ["make_timestamptz", makeTimestampInZone],
  ["to_char", sqlToChar],
  ["to_date", timeOfText],
  ["to_timestamp", timeOfText],
  [NULLS_FIRST_KEY, wrappingLengths],
  [NULLS_LAST_KEY, wrappingLengths],
  ...REVISED_TEXT_FUNCTIONS,
  ...REVISED_TIME_FUNCTIONS,
  ...ORDERED_FUNCTIONS,
  ["to_json", (call) => convertToJson(call, "json")],
  ["string_to_array", stringToArray],
])
