// Recognises the intentional differences from Cassandra in queries that use an index. See named-differences.ts.
import {
  type Difference,
  STATIC,
  WITHIN_TYPE,
  WRONG_VALUES,
  cellOf,
  cellsOf,
  columnsWith,
  isAcceptedByBoth,
  isSearched,
  rowsOnlyHere,
  searchedColumns,
} from "./difference.ts"
import { type RecordedResponse, rejectionOf } from "./requests.ts"

export function isFilterBesideIndex(difference: Difference): boolean {
  const has = (types: string, operators: string): boolean =>
    columnsWith(difference, types).some((name) => new RegExp(` ${name} (${operators})`).test(difference.statement))
  if (rejectionOf(difference.theirs).startsWith("error invalid: Use of ANN OF "))
    return !difference.statement.includes(" ANN OF ")
  // Cassandra may also fail, if it evaluates the selection on a row that it should have filtered out.
  const isOfRows =
    isAcceptedByBoth(difference) ||
    (!rejectionOf(difference.ours) && WRONG_VALUES.some((pattern) => pattern.test(rejectionOf(difference.theirs))))
  return (
    isOfRows &&
    / ALLOW FILTERING($| WITH )/.test(difference.statement) &&
    searchedColumns(difference).length > 0 &&
    (has("vector<", "[=<>]|BETWEEN") || has("frozen<", "[<>]|BETWEEN|CONTAINS"))
  )
}

export function isSearchOverEmptyValue(difference: Difference): boolean {
  const rows = rowsOnlyHere(difference)
  const bounded = searchedColumns(difference).filter(
    (name) => difference.statement.includes(` ${name} <`) && !difference.statement.includes(` ${name} >`),
  )
  return rows.length > 0 && rows.every((row) => bounded.some((name) => cellOf(difference, row, name) === "empty"))
}

/** Whether SAI misses rows of a table that has a NaN in a clustering, and into which a logarithm was written. */
export function isSearchBesideSignedNaN(difference: Difference): boolean {
  const { statement, history, ours, theirs } = difference
  const table = new RegExp(String.raw` ${/ FROM (t\d+)/.exec(statement)?.[1]}\b`)
  const ofTable = history.filter(({ question }) => question.requests.some(({ text }) => table.test(text)))
  const writesLogarithm = ({ question }: RecordedResponse): boolean =>
    question.requests.some(({ text }) => /^(INSERT|UPDATE|BEGIN).*\blog(10)?\(/s.test(text))
  const showsNaN = ({ theirs: [headings, ...rows] }: RecordedResponse): boolean =>
    cellsOf(headings).some((heading, at) => /^c\d/i.test(heading) && rows.some((row) => cellsOf(row)[at] === "NaN"))
  // Under a LIMIT, later rows take the place of the missed ones.
  const hasTheirs = statement.includes(" LIMIT ") || theirs.every((line) => ours.includes(line))
  return (
    isAcceptedByBoth(difference) &&
    searchedColumns(difference).length > 0 &&
    ours.length >= theirs.length &&
    hasTheirs &&
    ofTable.some(writesLogarithm) &&
    ofTable.some(showsNaN)
  )
}

/** Whether every row that only one server returned has an IPv4 address against an IPv6 bound, or the reverse. */
export function isRangeOfMixedAddresses(difference: Difference): boolean {
  const { statement, ours, theirs } = difference
  const rows = [...ours, ...theirs].filter((line) => ours.includes(line) !== theirs.includes(line))
  const isMixed = (row: string, name: string): boolean =>
    [...statement.matchAll(new RegExp(` ${name} [<>]=? '([^']+)'`, "g"))].some(
      ([, limit = ""]) => cellOf(difference, row, name)?.includes(limit.includes(":") ? "." : ":") === true,
    )
  const addresses = columnsWith(difference, "inet")
  return (
    isAcceptedByBoth(difference) &&
    searchedColumns(difference).length > 0 &&
    rows.length > 0 &&
    rows.every((row) => addresses.some((name) => isMixed(row, name)))
  )
}

export function isSearchForDecimal(difference: Difference): boolean {
  return (
    isAcceptedByBoth(difference) &&
    difference.ours.length > difference.theirs.length &&
    columnsWith(difference, `${WITHIN_TYPE}decimal`).some((name) => isSearched(difference, name))
  )
}

export function isPartOfPartitionByStaticIndex(difference: Difference): boolean {
  const { question, ours, theirs } = difference
  const isFirstPage =
    theirs.length > 1 &&
    theirs.length - 1 === question.requests[0]?.pageSize &&
    theirs.every((line, index) => line === ours[index])
  const where = difference.statement.split(" WHERE")[1] ?? ""
  const isSlice =
    /[ (]"?k\d/i.test(where) &&
    /[ (]"?c\d/i.test(where) &&
    theirs.slice(1).every((line) => cellsOf(line).every((cell) => cell === "null" || cell === "0"))
  return (
    isAcceptedByBoth(difference) &&
    (isFirstPage || isSlice) &&
    columnsWith(difference, STATIC).some((name) => isSearched(difference, name))
  )
}
