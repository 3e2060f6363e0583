// Recognises the intentional differences from Cassandra that generated statements can hit. Each rule is named after an
// entry in differences.md, and identifies it from the two responses. Rules are kept as narrow as possible, because only a
// difference that matches no rule fails the run.
//
// The patterns rely on the generator's name prefixes: t for tables, w for views, u for user types, k for partition key
// columns, c for clustering columns and r for renamed key columns.
import { hash } from "node:crypto"
import { DIALECTS } from "../../data/schema/dialect.ts"
import {
  type CellTest,
  type Difference,
  NAME,
  STATIC,
  WITHIN_TYPE,
  WRONG_VALUES,
  cellOf,
  cellsOf,
  columnsWith,
  differsOnlyIn,
  isAcceptedByBoth,
  isNotApplied,
  isSearched,
  rowsOnlyHere,
  schemaText,
  searchedColumns,
  unquoted,
} from "./difference.ts"
import {
  isFilterBesideIndex,
  isPartOfPartitionByStaticIndex,
  isRangeOfMixedAddresses,
  isSearchBesideSignedNaN,
  isSearchForDecimal,
  isSearchOverEmptyValue,
} from "./index-differences.ts"
import { CASSANDRA_6_RULES } from "./named-differences-6.ts"
import { QUERY_6_RULES } from "./named-queries-6.ts"
import { type RecordedResponse, rejectionOf } from "./requests.ts"

type Rule = (difference: Difference) => boolean

const JAVA_EXCEPTION = /^error (server: java\.|functionFailure: org\.apache\.cassandra\.)/
const UNRESOLVED_CALL = /^error invalid: (Ambiguous call to function |Cannot infer type of argument f\d+\()/
const FROZEN_ARGUMENT =
  /^error invalid: Type error: (\(frozen<.* of function ks\.f\d+ of type |.* argument 1 of function system\.mask_replace of type (frozen<)?(list<|set<|map<|u\d))/s
const REJECTED_DESCENDING =
  /^error invalid: (Invalid call to function system\.(cast_as_\w+|_negate), none|.+ cannot be cast to |the '.' operation is not supported between .*[crCR]\d[^,]*[[.]|Cannot infer type for term [[({]+[crCR]\d[^,]*[[.]|Cannot use CONTAINS (KEY on non-map|on non-collection) column |Function system\.\w+ requires an? .*argument.*, but found argument |Type error: .* cannot be passed as argument \d+ of function system\.token )/s
const TIME_OF_ELEMENT = /\b(writetime|ttl)\([^()[]+\[/

/** Rules that apply to single cells. One response may contain several kinds of differing cells. */
const CELL_RULES: Readonly<Record<string, (difference: Difference) => CellTest>> = {
  "mask-timeuuid": () => (_ours, _theirs, heading) => heading.includes("db.marshal.LegacyTimeUUIDType'"),
  // Cassandra's serialized value contains an element of length -1.
  "null-in-literals": (difference) => (ours, theirs, heading) =>
    /^SELECT(.*[ (]| )[[{]/s.test(difference.statement) &&
    (/0x[0-9a-f]*ffffffff[0-9a-f]* \(no /.test(theirs) ||
      (heading === "[json] text" && ours === withoutNullNumbers(difference, theirs))),
  "nan-bits": () => (ours, theirs) => ours === withoutSignsOfNaN(theirs),
  "equal-clusterings": () => (ours, theirs, heading) =>
    /^c\d+(?: x|"q)? decimal$/i.test(heading) && withoutZeros(ours) === withoutZeros(theirs),
  "overlapping-slices":
    ({ statement }) =>
    (ours, theirs, heading) =>
      new RegExp(String.raw`(${NAME})\[.*\1\[.* FROM `, "s").test(statement) &&
      statement.includes("..") &&
      /( |\] list<)(map|set)<|^\[json\]/.test(heading) &&
      (theirs === "null" || theirs.includes(": empty") || theirs.length < ours.length),
  "exact-sums":
    ({ statement }) =>
    (ours, theirs, heading) =>
      /(sum|avg)\(/.test(/^a\d /.test(heading) ? statement : heading) && isRoundedOtherwise(ours, theirs, heading),
  "julian-dates":
    ({ statement }) =>
    (ours, theirs) => {
      const withoutOldDates = (cell: string): string => cell.replaceAll(/\b15(?:[0-7]\d|8[0-2])-\d\d-\d\d/g, "")
      return / [-+] |floor\(/.test(statement) && withoutOldDates(ours) === withoutOldDates(theirs)
    },
  "element-times":
    ({ statement }) =>
    (_ours, _theirs, heading) =>
      TIME_OF_ELEMENT.test(statement) && /<list<(big)?int>/.test(heading),
}

const RULES: Readonly<Record<string, Rule>> = {
  // A read or write failure also means a Java exception, thrown on the replica.
  "java-exceptions": ({ theirs }) =>
    JAVA_EXCEPTION.test(rejectionOf(theirs)) || /^error (read|write)Failure: /.test(rejectionOf(theirs)),
  "ignored-relations": (difference) =>
    rejectionOf(difference.ours).endsWith("[index] = value) are not supported.") ||
    (isAcceptedByBoth(difference) && /^SELECT .* (WHERE|AND) "?k\d+(?: x|""q)?"?\[/is.test(difference.statement)),
  "descending-columns": (difference) =>
    REJECTED_DESCENDING.test(rejectionOf(difference.theirs)) &&
    columnsWith(difference, "DESC").some((name) => difference.statement.includes(name)),
  "syntax-wording": ({ ours, theirs }) =>
    [ours, theirs].every((lines) => rejectionOf(lines).startsWith("error syntax: line ")),
  "function-signatures": ({ ours, theirs }) =>
    UNRESOLVED_CALL.test(rejectionOf(theirs)) && !rejectionOf(ours).startsWith("error syntax"),
  "frozen-arguments": ({ ours, theirs }) =>
    FROZEN_ARGUMENT.test(rejectionOf(theirs)) && !rejectionOf(ours).includes("Type error"),
  "unreadable-values": ({ statement, ours }) =>
    /JSON|json/.test(statement) && / Unable to (make \w+ from|convert) ''/.test(rejectionOf(ours)),
  "vector-warnings": ({ ours, theirs }) =>
    theirs[0]?.startsWith("warning: SAI ANN indexes on vector columns") === true &&
    theirs.slice(-ours.length).join("\n") === ours.join("\n"),
  "sum-overflow": ({ statement, ours }) =>
    /sum\(/i.test(statement) && rejectionOf(ours).startsWith("error invalid: Sum overflow."),
  "far-decimals": ({ ours, theirs }) =>
    /^error invalid: (Decimals that differ by more than|A decimal's scale cannot be)/.test(rejectionOf(ours)) ||
    / failed: (BigInteger would overflow supported range|Underflow)$/.test(rejectionOf(theirs)),
  "long-clusterings": ({ statement, ours, theirs }) =>
    /^DELETE .* [<>]| IF /s.test(statement) &&
    /Key length of \d+ is longer than maximum of 65535$/.test(rejectionOf(ours)) &&
    !rejectionOf(theirs),
  "long-messages": isMessageCutElsewhere,
  "first-mistake": isAnotherMistake,
  "element-times": isTimeOfElement,
  "condition-order": ({ statement, ours, theirs }) =>
    / IF .* (AND|IF) /s.test(statement) &&
    [ours, theirs].some(isEmptyComparison) &&
    [ours, theirs].every((lines) => isEmptyComparison(lines) || isNotApplied(lines)),
  "map-conditions": isConditionOnMap,
  "lwt-static-row": isRowBesideStatics,
  "statics-beside-maps": ({ statement, ours }) =>
    rejectionOf(ours).endsWith("when selecting only static columns") && /\)[[({]*\{.*: .* FROM /s.test(statement),
  "view-long-keys": ({ ours }) =>
    /Key length of \d+ is longer than maximum of 65535 in materialized view/.test(rejectionOf(ours)),
  "json-order": (difference) =>
    /^SELECT JSON .* IN .* ORDER BY /s.test(difference.statement) && isOtherOrder(difference),
  "sai-filters": isFilterBesideIndex,
  "sai-addresses": isRangeOfMixedAddresses,
  "sai-empty-values": isSearchOverEmptyValue,
  "sai-signed-nans": isSearchBesideSignedNaN,
  "equal-clusterings": (difference) => isTokenOfKeyForm(difference) || isViewOfTwoZeros(difference),
  "readded-under-views": (difference) =>
    isOfReaddedColumn(
      difference,
      String.raw`(?=.*TABLE \1 ADD \2 )`,
      /(?: FROM|INDEX [^(;]*?ON) (t\d+) (?!\((?!"?[kc]\d))/gi,
    ),
  "readded-after-compaction": (difference) =>
    isOfReaddedColumn(difference, String.raw` USING TIMESTAMP(?=.*TABLE \1 ADD \2 )`, /(t\d+) WITH compaction/g),
  "lists-beside-conditions": isListBesideConditions,
  "equal-in-indexes": isSearchForDecimal,
  "nan-bits": (difference) => isPartitionOfNaN(difference) || isViewPartitionOfNaN(difference),
  "readded-user-types": isUserTypeAddedAgain,
  "rewritten-statics": isStaticRowAfterDeletion,
  "rewritten-rows": isOlderRowAfterDeletion,
  "static-contains": isAfterRemovalFromStatic,
  "pages-of-rows": isPageOfGroupsOfRows,
  "static-indexes": isPartOfPartitionByStaticIndex,
  "second-vectors": (difference) =>
    rejectionOf(difference.ours).endsWith("only support ANN queries") &&
    columnsWith(difference, "vector<").filter((name) =>
      new RegExp(` ${name} ([=<>]|NOT IN)`).test(difference.statement),
    ).length > 1,
  "types-in-vectors": isOfAlteredTypeInVector,
}

export const NAMES: readonly string[] = Object.keys({ ...RULES, ...CASSANDRA_6_RULES, ...QUERY_6_RULES, ...CELL_RULES })

/**
 * Returns the difference's name in differences.md, or null if it is not intentional. It never is if Belvedere returned an
 * error other than invalid, syntax or functionFailure.
 */
export function nameOfDifference(difference: Difference): string | null {
  if (/^error (?!invalid|syntax|functionFailure)/.test(rejectionOf(difference.ours))) return null
  const rules = DIALECTS[difference.dialect].reportsCassandra6 ? [RULES, CASSANDRA_6_RULES, QUERY_6_RULES] : [RULES]
  return (
    rules.flatMap((set) => Object.entries(set)).find(([, rule]) => rule(difference))?.[0] ?? nameOfCells(difference)
  )
}

/** If every differing cell matches a cell rule, returns the last cell's rule name, and otherwise null. */
function nameOfCells(difference: Difference): string | null {
  let name: string | null = null
  const isNamed: CellTest = (...cell) => {
    name = Object.entries(CELL_RULES).find(([, rule]) => rule(difference)(...cell))?.[0] ?? null
    return name !== null
  }
  return differsOnlyIn(difference, isNamed) ? name : null
}

/** Whether Cassandra's response is a rejection that counts as an intentional difference however Belvedere responds. */
export function isKnownCassandraRejection(theirs: readonly string[]): boolean {
  return [JAVA_EXCEPTION, UNRESOLVED_CALL, FROZEN_ARGUMENT].some((pattern) => pattern.test(rejectionOf(theirs)))
}

/** Whether the servers report two different errors in the statement, rather than one error in different words. */
function isAnotherMistake({ ours, theirs }: Difference): boolean {
  const [mine, other] = [ours, theirs].map((lines) =>
    WRONG_VALUES.map((pattern) => pattern.exec(rejectionOf(lines))?.[0]).find((found) => found !== undefined),
  )
  return mine !== undefined && other !== undefined && mine !== other
}

/** Whether Belvedere cut its message to a third of the [string] limit, and one message is a prefix of the other. */
function isMessageCutElsewhere({ ours, theirs }: Difference): boolean {
  const [mine, other] = [rejectionOf(ours), rejectionOf(theirs)]
  return (
    mine.replace(/^error \w+: /, "").length === 0xffff / 3 &&
    other !== "" &&
    (mine.startsWith(other) || other.startsWith(mine))
  )
}

function isTimeOfElement(difference: Difference): boolean {
  if (!TIME_OF_ELEMENT.test(difference.statement)) return false
  return /operation is not supported between .*(writetime|ttl)\(|function system\.(_negate|cast_as_\w+), none of/s.test(
    rejectionOf(difference.theirs),
  )
}

function isEmptyComparison(lines: readonly string[]): boolean {
  return rejectionOf(lines).startsWith("error invalid: Invalid comparison with an empty ")
}

function isConditionOnMap(difference: Difference): boolean {
  const { statement, ours, theirs } = difference
  const maps = columnsWith(difference, "(?:frozen<)?map<")
  return (
    !rejectionOf(ours) &&
    isNotApplied(ours) !== isNotApplied(theirs) &&
    maps.some((name) => statement.includes(` IF ${name}[`) || statement.includes(` AND ${name}[`))
  )
}

/** Whether Cassandra's failed condition returns a row with no regular column read, while ours omits that row. */
function isRowBesideStatics(difference: Difference): boolean {
  const { ours, theirs } = difference
  if (!isNotApplied(ours) || !isNotApplied(theirs) || theirs.length !== 2) return false
  const headings = cellsOf(theirs[0])
  const statics = columnsWith(difference, STATIC).map(unquoted)
  if (!headings.some((heading) => statics.some((name) => heading.startsWith(`${name} `)))) return false
  if (ours[1] === "false")
    return cellsOf(theirs[1]).every((cell, at) => cell === "null" || /^(\[|[kcr]\d)/i.test(headings[at] ?? ""))
  return differsOnlyIn(difference, (mine, _theirs, heading) => mine === "null" && /^[cr]\d/i.test(heading))
}

/** Whether the results have the same rows in another order. With a LIMIT, only the row count must match. */
function isOtherOrder(difference: Difference): boolean {
  const { statement, ours, theirs } = difference
  return (
    isAcceptedByBoth(difference) &&
    ours.length === theirs.length &&
    (/(?<!PARTITION) LIMIT /.test(statement) || ours.toSorted().join("\n") === theirs.toSorted().join("\n"))
  )
}

/** Normalises Cassandra's JSON, which shows a null number in a list of columns as "". */
function withoutNullNumbers(difference: Difference, json: string): string {
  const number = `(?:${columnsWith(difference, "decimal|varint").join("|")})`
  return json.replaceAll(new RegExp(String.raw`("\[${number}(?:, ${number})*\]": )\[""(?:, "")*\]`, "g"), "$1[]")
}

/** Whether a view is partitioned by a base clustering column whose equal values can differ in bytes, and so token. */
function isTokenOfKeyForm(difference: Difference): boolean {
  const key = viewKeyOf(difference)
  const hasForms = columnsWith(difference, String.raw`${WITHIN_TYPE}(?:decimal|tuple|u\d)`).some(
    (name) => /^"?[cr]/i.test(name) && key.includes(name),
  )
  return hasForms && followsFromTokens(difference)
}

/** Whether Cassandra has returned a zero with an exponent in a view's partition key. Belvedere treats it as 0. */
function isViewOfTwoZeros(difference: Difference): boolean {
  const keys = columnsWith(difference, "decimal").filter(
    (name) => viewKeyOf(difference).includes(name) && concerns(difference, name),
  )
  const showsZero = ({ theirs }: RecordedResponse): boolean =>
    keys.some((name) => theirs.some((row) => /^0E[+-]\d+$/.test(cellOf({ ours: theirs }, row, name) ?? "")))
  return isAcceptedByBoth(difference) && [difference, ...difference.history].some(showsZero)
}

/**
 * Whether, in a conditional batch, Cassandra failed to read the row that holds a list. It then rejects the batch, or
 * returns the partition's first row for a condition on static columns.
 */
function isListBesideConditions(difference: Difference): boolean {
  const { statement, ours, theirs } = difference
  if (!/ IF /.test(statement) || !statement.includes(";")) return false
  if (ours.at(-1) === "true") return rejectionOf(theirs).endsWith(" a list which is null")
  const readsList = columnsWith(difference, "list<").some(
    (name) => statement.includes(` ${name}[`) || statement.includes(`= ${name} - `),
  )
  const headings = cellsOf(theirs[0])
  const statics = columnsWith(difference, STATIC).map(unquoted)
  const isOfStatics = headings.every(
    (heading) => /^(\[|[kcr]\d)/i.test(heading) || statics.some((name) => heading.startsWith(`${name} `)),
  )
  const withoutClustering = (row: string | undefined): string =>
    cellsOf(row)
      .filter((_, at) => !/^[cr]\d/i.test(headings[at] ?? ""))
      .join()
  return (
    readsList &&
    isOfStatics &&
    isNotApplied(theirs) &&
    isAcceptedByBoth(difference) &&
    ours.slice(1).every((row) => withoutClustering(row) === withoutClustering(theirs[1]))
  )
}

/** Returns the partition key columns of the view that the statement reads, or none if it reads a table. */
function viewKeyOf(difference: Difference): string[] {
  return (
    new RegExp(String.raw`VIEW ${/ FROM (w\d+)/.exec(difference.statement)?.[1]} AS .* PRIMARY KEY \(\((.*?)\)`)
      .exec(schemaText(difference))?.[1]
      ?.split(", ") ?? []
  )
}

/** Whether a partition with a different token would explain the difference. */
function followsFromTokens(difference: Difference): boolean {
  const { statement, ours, theirs } = difference
  // Plain columns selected alongside an aggregate come from the first row, which depends on token order.
  const isOneGroup = ours.length <= 3 && ours.length === theirs.length && /\b(count|min|max|sum|avg)\(/i.test(statement)
  return isAcceptedByBoth(difference) && (statement.includes("token(") || isOneGroup || isOtherOrder(difference))
}

/**
 * Whether the difference involves a column that was dropped and added again. `suffix` is a pattern for the schema text
 * after its DROP, and `tables` captures the tables to which the rule applies.
 */
function isOfReaddedColumn(difference: Difference, suffix: string, tables: RegExp): boolean {
  const schema = schemaText(difference)
  const counted = new Set([...schema.matchAll(tables)].map(([, table]) => table))
  const readded = [...schema.matchAll(new RegExp(String.raw`TABLE (t\d+) DROP (${NAME})${suffix}`, "gs"))]
  return (
    isAcceptedByBoth(difference) &&
    readded.some(([, table, name = ""]) => counted.has(table) && concerns(difference, name))
  )
}

/** Clears the sign bit of NaNs, both in raw bytes and in their `mask_hash` digests. */
function withoutSignsOfNaN(cell: string): string {
  const hashOf = (bytes: string): string => hash("sha256", Buffer.from(bytes, "hex"))
  return ["c00000", "f8000000000000"].reduce(
    (text, rest) =>
      text
        .replaceAll(new RegExp(String.raw`0xff${rest}\b`, "g"), `0x7f${rest}`)
        .replaceAll(hashOf(`ff${rest}`), hashOf(`7f${rest}`)),
    cell,
  )
}

function withoutZeros(decimal: string): string {
  return /^-?\d+\.\d+$/.test(decimal) ? decimal.replace(/\.?0*$/, "") : decimal
}

/**
 * Whether the values differ only by rounding. Decimals must have the same scale and differ by less than 0.5, since
 * Cassandra rounds at the scale it has seen so far. Doubles may differ in their last bits.
 */
function isRoundedOtherwise(ours: string, theirs: string, heading: string): boolean {
  const distance = Math.abs(Number(ours) - Number(theirs))
  // Belvedere rounds an average halfway between two integers to the even one.
  if (/avg\(.*\) decimal$/.test(heading) && /^-?\d*[02468]$/.test(ours) && /^-?\d+$/.test(theirs)) return distance === 1
  // A double cannot hold all digits. If the values are equal as doubles, require their integer parts to match.
  const isNear = distance > 0 ? distance < 0.5 : ours.includes(".") && ours.split(".")[0] === theirs.split(".")[0]
  if (heading.endsWith(" decimal")) return isNear && ours.split(".")[1]?.length === theirs.split(".")[1]?.length
  return heading.endsWith(" double") && distance > 0 && distance <= Math.abs(Number(ours)) * 1e-15
}

/** Whether only rows with a NaN in the partition key differ. A NaN with different bytes has a different token. */
function isPartitionOfNaN(difference: Difference): boolean {
  const { ours, theirs } = difference
  const keys = columnsWith(difference, "float|double").filter((name) => /^"?[kr]/i.test(name))
  const others = (lines: readonly string[]): string => lines.filter((line) => !cellsOf(line).includes("NaN")).join("\n")
  return keys.some((name) => concerns(difference, name)) && others(ours) === others(theirs)
}

/** Whether a NaN in a view's partition key, in this or an earlier Cassandra response, explains the difference. */
function isViewPartitionOfNaN(difference: Difference): boolean {
  const keys = columnsWith(difference, "float|double").filter((name) => viewKeyOf(difference).includes(name))
  const showsNaN = ({ question, theirs }: RecordedResponse): boolean =>
    theirs.some((line) => cellsOf(line).includes("NaN")) &&
    keys.some((name) => concerns({ statement: question.requests[0]?.text ?? "", theirs }, name))
  return keys.length > 0 && followsFromTokens(difference) && [difference, ...difference.history].some(showsNaN)
}

/** Whether Cassandra alone rejects re-adding a column with exactly the user type that it had before. */
function isUserTypeAddedAgain(difference: Difference): boolean {
  const column = /^ALTER TABLE \w+ ADD (.*<u\d+>.*)/.exec(difference.statement)?.[1]
  return (
    column !== undefined &&
    schemaText(difference).includes(column) &&
    !rejectionOf(difference.ours) &&
    /Cannot re-add .* previous type .*tuple</.test(rejectionOf(difference.theirs))
  )
}

/** Whether Cassandra's index on a partition key column misses only static rows, after a partition deletion. */
function isStaticRowAfterDeletion(difference: Difference): boolean {
  const { statement, history, ours, theirs } = difference
  const table = / FROM (t\d+)/.exec(statement)?.[1]
  const deletion = new RegExp(`DELETE FROM ${table} (?![^;]*\\b[cC]\\d+\\b)`)
  const isStaticRow = (line: string, _: number, [headings]: readonly string[]): boolean =>
    cellsOf(line)[cellsOf(headings).findIndex((heading) => /^c\d/i.test(heading))] === "null"
  const others = ours.filter((line, at) => theirs.includes(line) || !isStaticRow(line, at, ours))
  // If the selection does not reveal which rows are static, an earlier scan of the table in Cassandra must have shown
  // one.
  const hasTheirs = ours.length > theirs.length ? theirs.every((line) => ours.includes(line)) : isOtherOrder(difference)
  const wasShown =
    !statement.startsWith("SELECT * ") &&
    isAcceptedByBoth(difference) &&
    hasTheirs &&
    history.some(
      ({ question, theirs: lines }) =>
        question.requests[0]?.text === `SELECT * FROM ${table}` && lines.some(isStaticRow),
    )
  return (
    (others.join("\n") === theirs.join("\n") || wasShown) &&
    columnsWith(difference, "").some((name) => /^"?k/i.test(name) && isSearched(difference, name)) &&
    history.some(({ question }) => question.requests.some(({ text }) => deletion.test(text)))
  )
}

/**
 * Whether Cassandra's index on a partition key column misses rows that its own last full scan returned. This happens
 * after a deletion, an index lookup, and a write with an explicit timestamp.
 */
function isOlderRowAfterDeletion(difference: Difference): boolean {
  const { statement, history } = difference
  const [, whole, table, name = ""] =
    new RegExp(String.raw`^(SELECT .* FROM (t\d+)) WHERE (?="?[kK])(${NAME}) = (?!.* AND )`, "s").exec(statement) ?? []
  const rows = rowsOnlyHere(difference)
  if (
    whole === undefined ||
    rows.length === 0 ||
    !isSearched(difference, name) ||
    searchedColumns(difference).length > 0
  )
    return false
  const texts = history.map(({ question }) => question.requests.map(({ text }) => text).join(";"))
  const deletedAt = texts.findIndex((text) => text.includes("DELETE ") && text.includes(` FROM ${table} `))
  const writtenAt = texts.findLastIndex((text) => new RegExp(`(INTO|UPDATE) ${table} .*TIMESTAMP`, "s").test(text))
  const isSearchedBetween =
    deletedAt >= 0 &&
    writtenAt > deletedAt &&
    texts.slice(deletedAt, writtenAt).some((text) => text.startsWith("SELECT") && text.includes(` WHERE ${name} = `))
  return isSearchedBetween && rows.every((row) => history[texts.lastIndexOf(whole)]?.theirs.includes(row) === true)
}

function isAfterRemovalFromStatic(difference: Difference): boolean {
  const { statement, history } = difference
  const isRemovedFrom = (name: string): boolean =>
    history.some(({ question }) =>
      question.requests.some(
        ({ text }) => /^(UPDATE|BEGIN)/.test(text) && (text.includes(`= ${name} - `) || text.includes(` ${name}[`)),
      ),
    )
  return (
    statement.startsWith("SELECT") &&
    isAcceptedByBoth(difference) &&
    columnsWith(difference, STATIC).some((name) => statement.includes(` ${name} CONTAINS `) && isRemovedFrom(name))
  )
}

function isOfAlteredTypeInVector(difference: Difference): boolean {
  const altered = [...schemaText(difference).matchAll(/ALTER TYPE (u\d+) /g)]
  return altered.some(([, type]) =>
    columnsWith(difference, String.raw`${WITHIN_TYPE}vector<${WITHIN_TYPE}${type}\b`).some((name) =>
      concerns(difference, name),
    ),
  )
}

/** Whether the column appears in the statement or at the start of Cassandra's response. */
function concerns({ statement, theirs }: Pick<Difference, "statement" | "theirs">, name: string): boolean {
  return new RegExp(String.raw`\b${/\w+/.exec(name)?.[0]}\b`).test([statement, ...theirs.slice(0, 2)].join(" "))
}

function isPageOfGroupsOfRows(difference: Difference): boolean {
  const { statement, question, ours, theirs } = difference
  const table = / FROM (\w+) WHERE .* IN .* GROUP BY /s.exec(statement)?.[1]
  const hasNoClustering = new RegExp(String.raw`(TABLE|VIEW) ${table} .*PRIMARY KEY \(\([^)]*\)\)`).test(
    schemaText(difference),
  )
  // Cassandra processes all IN keys at once, so it also evaluates functions on rows beyond the LIMIT.
  const failsBehindLimit =
    statement.includes(" LIMIT ") && !rejectionOf(ours) && rejectionOf(theirs).startsWith("error functionFailure")
  return (
    hasNoClustering &&
    question.requests[0]?.pageSize !== 0 &&
    (failsBehindLimit || (theirs.length < ours.length && theirs.every((line) => ours.includes(line))))
  )
}
