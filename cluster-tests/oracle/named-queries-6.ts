// Recognises the intentional differences from Cassandra 6 in SELECT statements. See named-differences.ts.
import { type Difference, NAME, columnsWith, schemaText } from "./difference.ts"
import { rejectionOf } from "./requests.ts"

/** A name may also have a rule in another file, for other statements. */
export const QUERY_6_RULES: Readonly<Record<string, (difference: Difference) => boolean>> = {
  "static-contains": isNegationOnEmptiedStatic,
  "ignored-relations": isEntryOfPartitionKey,
  "descending-relations": isTupleWithDescendingVector,
  "sai-later-indexes": isMissedByLaterIndex,
  "group-after-limit": isErrorAfterLastGroup,
  "padding-warning": ({ ours, theirs }) =>
    rejectionOf(ours).startsWith("error invalid: The padding argument ") &&
    theirs[0]?.startsWith("warning: Aggregation query used ") === true &&
    theirs.slice(1).join("\n") === ours.join("\n"),
}

/** Whether both responses are results, and `fewer` is `more` without some of its rows. */
function lacksRows(fewer: readonly string[], more: readonly string[]): boolean {
  if (rejectionOf(fewer) || rejectionOf(more) || fewer[0] !== more[0]) return false
  return more.reduce((matched, line) => matched + Number(line === fewer[matched]), 0) === fewer.length
}

function tableOf({ statement }: Difference): string | undefined {
  return /^SELECT .* FROM ([tw]\d+) /s.exec(statement)?.[1]
}

function wasAccepted({ history }: Difference, pattern: RegExp): boolean {
  return history.some(
    ({ question, theirs }) => !rejectionOf(theirs) && question.requests.some(({ text }) => pattern.test(text)),
  )
}

/** Whether Cassandra ends paging early, or returns further rows, after elements left a static collection. */
function isNegationOnEmptiedStatic(difference: Difference): boolean {
  const { statement, question, ours, theirs } = difference
  const endsEarly =
    question.requests[0]?.pageSize !== 0 && lacksRows(theirs, ours) && theirs.every((line, at) => line === ours[at])
  return (
    (endsEarly || lacksRows(ours, theirs)) &&
    columnsWith(difference, String.raw`(?:list|set|map)<(?:\w+[<>,][<>,\d ]*)*static`).some(
      (name) =>
        statement.includes(` ${name} NOT CONTAINS `) &&
        wasAccepted(difference, new RegExp(String.raw` ${name} = (${name} - |\[\]|\{\}|null)`)),
    )
  )
}

/** Whether Cassandra ignores a map entry in a partition key column that was renamed, or is one only in a view. */
function isEntryOfPartitionKey(difference: Difference): boolean {
  const schema = schemaText(difference)
  const table = tableOf(difference)
  const key =
    new RegExp(String.raw`(?:TABLE|VIEW) ${table} .*PRIMARY KEY \(\((.*?)\)`).exec(schema)?.[1]?.split(", ") ?? []
  for (const [, from = "", to = ""] of schema.matchAll(new RegExp(`TABLE ${table} RENAME (.*) TO (.*)`, "g")))
    if (key.includes(from)) key.push(to)
  return (
    lacksRows(difference.ours, difference.theirs) &&
    key.some((name) => new RegExp(String.raw` (WHERE|AND) ${name}\[`).test(difference.statement))
  )
}

function isTupleWithDescendingVector(difference: Difference): boolean {
  const tuple = /Invalid tuple literal for \((.*)\): component (\d+) is not of type vector</.exec(
    rejectionOf(difference.theirs),
  )
  const name = tuple?.[1]?.split(", ")[Number(tuple[2])]?.replaceAll('"', "")
  return (
    !rejectionOf(difference.ours) && columnsWith(difference, "DESC").some((each) => each.replaceAll('"', "") === name)
  )
}

/** Whether Cassandra misses rows in an index built on a table with rows, an added static column and another index. */
function isMissedByLaterIndex(difference: Difference): boolean {
  const { statement, history, ours, theirs } = difference
  const table = tableOf(difference)
  if (!lacksRows(theirs, ours)) return false
  const creation = new RegExp(String.raw`^CREATE INDEX .*ON ${table} \((${NAME})\) USING 'sai'`)
  return history.some((response, at) => {
    const name = creation.exec(response.question.requests[0]?.text ?? "")?.[1]
    if (name === undefined || rejectionOf(response.theirs) || !statement.includes(` WHERE ${name} = `)) return false
    const before = { ...difference, history: history.slice(0, at) }
    return (
      !statement.includes(" AND ") &&
      wasAccepted(before, creation) &&
      wasAccepted(before, new RegExp(`^ALTER TABLE ${table} ADD .* static`)) &&
      wasAccepted(before, new RegExp(`(INTO|UPDATE) ${table} `))
    )
  })
}

/** Whether Cassandra reaches its LIMIT, after a deletion, while Belvedere fails to compute the next row's group. */
function isErrorAfterLastGroup(difference: Difference): boolean {
  const { statement, question, ours, theirs } = difference
  const limit = / GROUP BY .*floor\(.*(?<!PARTITION) LIMIT (\d+|\?|:b\d+)/s.exec(statement)?.[1]
  if (limit === undefined || rejectionOf(theirs) || !rejectionOf(ours).includes("floor function starting time"))
    return false
  const bound = question.requests[0]?.values.at(-1)
  const groups = /^\d/.test(limit) || !Buffer.isBuffer(bound) ? Number(limit) : bound.readInt32BE()
  return (
    theirs.filter((line) => !line.startsWith("warning: ")).length === groups + 1 &&
    wasAccepted(difference, new RegExp(`DELETE [^;]*FROM ${tableOf(difference)} `))
  )
}
