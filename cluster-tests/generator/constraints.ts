// Generates column constraints. Their limits lie within the range of random-values.ts, so that ordinary writes of every
// kind sometimes violate them.
import { typeName } from "../../data/types/type-name.ts"
import { numericName } from "../../cql/values/numbers.ts"
import type { Choices } from "./choices.ts"
import { type Column, isText, nameOf } from "./model.ts"

const SIZES = ["> 0", ">= 1", "< 5", "<= 8", "!= 2", "= 1"]
const TIME_LIMITS: Readonly<Record<string, string>> = {
  date: "> '2016-07-18'",
  time: "<= '20:00:00'",
  timestamp: ">= '2017-07-14T03:00:00Z'",
}

/**
 * Whether the column may get a constraint. A comparison avoids those that Cassandra mishandles (`unchecked-constraints`
 * and `quoted-constraints` in differences.md), because a write that only one server accepts ends the world.
 */
export function canConstrain({ profile }: Choices, column: Column): boolean {
  if (!profile.isComparable) return true
  if (typeName(column.type) === "counter" || nameOf(column) !== column.name) return false
  return column.kind === "regular" || (column.kind === "clustering" && !profile.hasConditions)
}

/** Returns the end of a column definition, which is sometimes a valid constraint and otherwise empty. */
export function constraintSuffix(choices: Choices, column: Column): string {
  if (!choices.dialect.hasConstraints || !canConstrain(choices, column) || !choices.chance(isKey(column) ? 6 : 25))
    return ""
  if (!isKey(column) && choices.chance(8)) return " NOT NULL"
  const check = choices.maybe(validChecks(choices, column))
  return check === null ? "" : ` CHECK ${check}`
}

/** Returns the text after CHECK. It may be contradictory, or unsuitable for the column. */
export function anyCheck(choices: Choices, column: Column): string {
  const valid = validChecks(choices, column)
  const others = ["NOT NULL", "JSON", "LENGTH() < 4", "REGEXP() = 'a'", `${nameOf(column)} > 0`, "other > 0", "UNKNOWN"]
  return choices
    .many(1, choices.one([1, 2]), () => choices.one(valid.length > 0 && choices.chance(85) ? valid : others))
    .join(" AND ")
}

function validChecks(choices: Choices, column: Column): string[] {
  const [name, type] = [nameOf(column), typeName(column.type)]
  if (numericName(column.type) !== null)
    return ["> -2", ">= 0", "< 8", "<= 7", "!= 1", `> -3 AND ${name} < 9`].map((limit) => `${name} ${limit}`)
  const sizes = [`LENGTH() ${choices.one(SIZES)}`, `OCTET_LENGTH() ${choices.one(SIZES)}`]
  if (isText(column.type)) return [...sizes, "JSON", "REGEXP() = '[a-z].*'", "REGEXP() != 'a.?'"]
  if (type === "blob") return sizes
  return type in TIME_LIMITS ? [`${name} ${TIME_LIMITS[type]}`] : []
}

function isKey({ kind }: Column): boolean {
  return kind === "partition_key" || kind === "clustering"
}
