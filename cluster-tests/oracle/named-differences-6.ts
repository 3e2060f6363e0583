// Recognises the intentional differences that arise only with Cassandra 6. See named-differences.ts.
import { type Difference, NAME, columnsWith, schemaText } from "./difference.ts"
import { rejectionOf } from "./requests.ts"

const VIOLATION =
  /^error invalid: (?:Column value does not satisfy|Value for column|Value does (?:not )?match|Column '.*' has to be)/
/** Errors that arise while values are evaluated. */
const WRONG_VALUE =
  /The floor |For time values, the floor|The padding argument|LIKE value can't be empty|Invalid null (?:value|element)|the operation '.*' failed/
const ANNOTATION = /\s+(?:COMMENT|SECURITY LABEL) ON .*? IS .*?';/g

export const CASSANDRA_6_RULES: Readonly<Record<string, (difference: Difference) => boolean>> = {
  "descending-relations": isRelationOnDescendingColumn,
  "view-like-queries": isSqlLike,
  "violation-order": isAnotherViolation,
  "early-errors": isRejectedEarlier,
  "annotation-order": (difference) => differsInAnnotations(difference, () => false),
  "kept-annotations": (difference) =>
    differsInAnnotations(difference, (line) => {
      const type = / ON (?:TYPE|FIELD) ks\.(u\d+)/.exec(line)?.[1]
      return type !== undefined && schemaText(difference).includes(`ALTER TYPE ${type} `)
    }),
  // The hint is the column's own type.
  "vector-hints": ({ ours, theirs }) =>
    rejectionOf(ours) === "" &&
    /Cannot assign value \((vector<.*\bu\d+.*?)\).* of type \1$/s.test(rejectionOf(theirs).replaceAll("ks.", "")),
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

/** Whether both servers reject a write, for different ones of its mistakes, of which one violates a constraint. */
function isAnotherViolation({ statement, ours, theirs }: Difference): boolean {
  const errors = [ours, theirs].map(rejectionOf)
  const violations = errors.filter((error) => VIOLATION.test(error))
  if (violations.length < 2) return violations.length === 1 && errors.some((error) => WRONG_VALUE.test(error))
  const [mine, other] = violations.map((error) => /column '(.*?)'/i.exec(error)?.[1])
  return mine !== other || /\bBATCH\b/.test(statement)
}

/** Whether Belvedere rejects a statement as such, while Cassandra first meets another error or an empty range. */
function isRejectedEarlier({ statement, question, ours, theirs }: Difference): boolean {
  const [mine, other] = [rejectionOf(ours), rejectionOf(theirs)]
  const hasTwoBounds = / BETWEEN | >=? .* <=? | <=? .* >=? /s.test(statement)
  if (mine.endsWith("included indexes with this query."))
    return other === "" ? hasTwoBounds && theirs.length === 1 : WRONG_VALUE.test(other)
  if (!mine.endsWith("Range deletions are not supported for specific columns")) return false
  return other === ""
    ? hasTwoBounds
    : question.requests.length > 1 || /\bBATCH\b/.test(statement) || WRONG_VALUE.test(other)
}

/** Whether DESCRIBE differs only in the order and quoting of annotations, and in those that Cassandra may have lost. */
function differsInAnnotations({ statement, ours, theirs }: Difference, mayBeLost: (line: string) => boolean): boolean {
  const [mine, other] = [ours.join("\n"), theirs.join("\n")]
  if (!statement.startsWith("DESCRIBE") || mine.replace(ANNOTATION, "") !== other.replace(ANNOTATION, "")) return false
  const linesOf = (text: string): Set<string> => new Set(text.replaceAll('"', "").match(ANNOTATION))
  return linesOf(other).isSubsetOf(linesOf(mine)) && [...linesOf(mine).difference(linesOf(other))].every(mayBeLost)
}
