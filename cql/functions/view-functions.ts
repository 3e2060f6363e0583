// View functions: the SQL functions that exist only in view definitions and in queries on views
// (docs/views/expressions.md). They have PostgreSQL's names and meanings where it has them.
//
// INVARIANT: a function's result for given arguments never changes, and neither does the set of arguments for which it
// fails. Results become the keys of stored rows, which a node of any release must be able to compute again in order to
// remove them. Nothing here may therefore depend on a locale, a time zone database or a Unicode version.
import { DATE_FUNCTIONS } from "./date-functions.ts"
import { CHECK_FAILURE, checkFailure } from "./failure-functions.ts"
import { QUOTING_FUNCTIONS } from "./format/format-text.ts"
import { numberOfText } from "./format/template-functions.ts"
import { JSON_FUNCTIONS } from "./json/functions.ts"
import { KEY_FUNCTIONS } from "./key-functions.ts"
import { NUMBER_FUNCTIONS } from "./number-functions.ts"
import { SINGLE_VALUE, singleValue } from "./single-value.ts"
import { DURATION_LENGTH, durationLength } from "./sort-order.ts"
import { ARRAY_FUNCTIONS } from "./sql/array-functions.ts"
import { ADDED_NUMBER_FUNCTIONS } from "./sql/number-functions.ts"
import { PATTERN_FUNCTIONS } from "./sql/pattern-functions.ts"
import { REGEXP_FUNCTIONS } from "./sql/regular-expressions.ts"
import { SCALAR_FUNCTIONS } from "./sql/scalar-functions.ts"
import { SET_ELEMENT_FUNCTIONS } from "./sql/set-functions.ts"
import { SORT_KEY, sortKey } from "./sql/sort-keys.ts"
import { ADDED_TEXT_FUNCTIONS } from "./sql/text-functions.ts"
import { ADDED_TIME_FUNCTIONS } from "./sql/time-functions.ts"
import { TRIGONOMETRIC_FUNCTIONS } from "./sql/trigonometry.ts"
import { STATISTICAL_AGGREGATES } from "./statistical-aggregates.ts"
import { STRING_FUNCTIONS } from "./string-functions.ts"
import { TIME_CONSTRUCTORS } from "./time/constructors.ts"
import type { ViewFunction } from "./view-function-call.ts"
import { EQUAL_KEY, equalKey } from "./sql/equal-keys.ts"
import { BOUNDED_LIST, boundedList } from "./sql/bounded-list.ts"

export const VIEW_FUNCTIONS: ReadonlyMap<string, ViewFunction> = new Map([
  [DURATION_LENGTH, durationLength],
  [SINGLE_VALUE, singleValue],
  ...STRING_FUNCTIONS,
  ...NUMBER_FUNCTIONS,
  ...DATE_FUNCTIONS,
  [CHECK_FAILURE, checkFailure],
  ...ADDED_NUMBER_FUNCTIONS,
  ...ADDED_TEXT_FUNCTIONS,
  ...ADDED_TIME_FUNCTIONS,
  ...TIME_CONSTRUCTORS,
  ...QUOTING_FUNCTIONS,
  ["to_number", numberOfText],
  ...TRIGONOMETRIC_FUNCTIONS,
  ...SCALAR_FUNCTIONS,
  [SORT_KEY, sortKey],
  [EQUAL_KEY, equalKey],
  [BOUNDED_LIST, boundedList],
  ...REGEXP_FUNCTIONS,
  ...PATTERN_FUNCTIONS,
  ...ARRAY_FUNCTIONS,
  ...JSON_FUNCTIONS,
  ...SET_ELEMENT_FUNCTIONS,
  ...KEY_FUNCTIONS,
  ...STATISTICAL_AGGREGATES,
])
