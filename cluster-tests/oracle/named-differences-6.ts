// Recognises the intentional differences that arise only with Cassandra 6. See named-differences.ts.
import { type Difference, NAME, columnsWith } from "./difference.ts"
import { rejectionOf } from "./requests.ts"

export const CASSANDRA_6_RULES: Readonly<Record<string, (difference: Difference) => boolean>> = {
  "descending-relations": isRelationOnDescendingColumn,
  "view-like-queries": isSqlLike,
}

/** Whether Cassandra's error fails to see the collection or user type of a descending column. */
function isRelationOnDescendingColumn(difference: Difference): boolean {
  const error = rejectionOf(difference.theirs)
  const tuple = /Invalid tuple literal for \((.*)\): component (\d+) is not of type frozen</.exec(error)
  const name =
    tuple?.[1]?.split(", ")[Number(tuple[2])] ?? /NOT CONTAINS (?:KEY )?on non-\w+ column (.*)/.exec(error)?.[1]
  return ["DESC", "frozen<"].every((suffix) =>
    columnsWith(difference, suffix).some((each) => each.replaceAll('"', "") === name?.replaceAll('"', "")),
  )
}

/** Whether a query on a view has a LIKE that means something else in SQL. */
function isSqlLike({ statement, question, ours, theirs }: Difference): boolean {
  if (!new RegExp(String.raw`^SELECT .* FROM w\d+ WHERE .*${NAME} LIKE `, "s").test(statement)) return false
  if (rejectionOf(theirs).endsWith("LIKE value can't be empty.")) return true
  if (rejectionOf(ours).includes("LIKE is allowed only on string types")) return true
  const patterns = [...statement.matchAll(/ LIKE (?:'([^']*)'|\?|:b\d+)/g)].map(({ 1: literal, index }) => {
    const markersBefore = statement.slice(0, index).match(/\?|:b\d+/g)?.length ?? 0
    return literal ?? question.requests[0]?.values[markersBefore]?.toString() ?? ""
  })
  return !rejectionOf(ours) && ours.length >= theirs.length && patterns.some((pattern) => /_|.%.|^%+$/.test(pattern))
}
