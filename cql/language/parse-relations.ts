// Parses WHERE and IF clauses.
import type { ComparisonOperator, Condition, ConditionTarget, InValues, Relation } from "./ast-relations.ts"
import type { Term } from "./ast-terms.ts"
import { tokenize } from "./lexer.ts"
import { parseMarker, parseTerm } from "./parse-terms.ts"
import { parseQualifiedName } from "./parse-types.ts"
import type { TokenStream } from "./token-stream.ts"
import { TOKEN, type Token } from "./tokens.ts"
import { relationsOf, sqlNode } from "./conditions.ts"
import { parseSelectable } from "./parse-selectables.ts"
import { spanned } from "./source-spans.ts"

/** One relation, or the two halves of a BETWEEN. */
type Parsed = Relation | Relation[]

type Compared =
  | { readonly kind: "comparison"; readonly column: string }
  | { readonly kind: "token" | "tupleComparison"; readonly columns: readonly string[] }

/** Parses the relations after WHERE, which are joined by AND. */
export function parseWhere(stream: TokenStream): Relation[] {
  if (stream.isSql) return relationsOf(parseSelectable(stream))
  const relations: Parsed[] = []
  do relations.push(spanned(stream, stream.at, parseRelation(stream, parseColumn)))
  while (stream.takeWord("and"))
  return relations.flat()
}

/** Parses the WHERE clause of a SELECT, the only one in which a dialect may allow `column IS NULL`. */
export function parseSelectWhere(stream: TokenStream): Relation[] {
  if (stream.isSql || !stream.dialect.hasNullFilters) return parseWhere(stream)
  const relations: Parsed[] = []
  do relations.push(parseIsNull(stream) ?? parseRelation(stream, parseColumn))
  while (stream.takeWord("and"))
  return relations.flat()
}

/**
 * Lists the relations in the stored WHERE clause of a view without SQL. Each begins with its column. Their values are not
 * parsed, because a few are stored in a form that does not parse.
 */
export function storedRelations(whereClause: string): { column: Token; isNotNull: boolean }[] {
  const { list } = tokenize(whereClause, true)
  const isWord = (at: number, word: string): boolean => list[at]?.kind === TOKEN.word && list[at].text === word
  return list.flatMap((column, at) =>
    column.kind !== TOKEN.end && (at === 0 || isWord(at - 1, "and"))
      ? { column, isNotNull: isWord(at + 1, "is") && isWord(at + 2, "not") && isWord(at + 3, "null") }
      : [],
  )
}

function parseIsNull(stream: TokenStream): Relation | null {
  if (!stream.isIdentifier() || !stream.isWord("is", 1) || !stream.isWord("null", 2)) return null
  const name = stream.identifier()
  stream.takeWords("is", "null")
  return { kind: "predicate", expression: sqlNode("isNull", [{ kind: "column", name }]) }
}

/** `parseName` parses the column that begins the relation. */
export function parseRelation(stream: TokenStream, parseName: typeof parseColumn): Parsed {
  if (stream.isSymbol("(")) return parseParenthesised(stream, parseName)
  if (stream.isWord("token")) return parseTokenRelation(stream)
  if (stream.isWord("expr") && stream.isSymbol("(", 1)) return parseCustomIndex(stream)
  const start = stream.at
  const column = parseName(stream)
  if (stream.takeSymbol("[")) {
    const key = parseTerm(stream)
    stream.expectSymbol("]")
    return { kind: "element", column, key, operator: parseOperator(stream), value: parseTerm(stream) }
  }
  const { hasNotIn, hasNegatedRelations, hasUniformRestrictions } = stream.dialect
  if (stream.takeWord("in"))
    return { kind: "in", column, values: parseInValues(stream, parseTerm, hasUniformRestrictions ? undefined : start) }
  if (hasNotIn && stream.takeWords("not", "in"))
    return { kind: "notIn", column, values: parseInValues(stream, parseTerm) }
  if (hasNegatedRelations && stream.takeWord("not")) {
    if (!stream.takeWord("contains")) throw stream.noAlternative(stream.at - 1)
    return { kind: "notContains", column, key: stream.takeWord("key"), value: parseTerm(stream) }
  }
  if (stream.takeWord("contains"))
    return { kind: "contains", column, key: stream.takeWord("key"), value: parseTerm(stream) }
  if (stream.takeWord("like")) return { kind: "like", column, value: parseTerm(stream) }
  if (stream.takeWord("is")) {
    stream.expectWord("not")
    stream.expectWord("null")
    return { kind: "isNotNull", column }
  }
  return parseComparison(stream, { kind: "comparison", column }, parseTerm, start)
}

function parseComparison(
  stream: TokenStream,
  left: Compared,
  parse: (stream: TokenStream) => Term,
  start?: number,
): Parsed {
  if (stream.dialect.hasBetween && stream.takeWord("between")) {
    const lower: Relation = { ...left, operator: ">=", value: parse(stream), isBetween: true }
    stream.expectWord("and")
    return [lower, { ...left, operator: "<=", value: parse(stream), isBetween: true }]
  }
  const operator = parseOperator(stream, start)
  const value = parse(stream)
  // Unprepared statements pass here on every request, and literals are cheaper than a spread.
  return left.kind === "comparison"
    ? { kind: left.kind, column: left.column, operator, value }
    : { kind: left.kind, columns: left.columns, operator, value }
}

function parseTokenRelation(stream: TokenStream): Parsed {
  stream.next()
  stream.expectSymbol("(")
  const columns = stream.list(parseColumn)
  stream.expectSymbol(")")
  return parseComparison(stream, { kind: "token", columns }, parseTerm)
}

function parseCustomIndex(stream: TokenStream): Relation {
  stream.next()
  stream.expectSymbol("(")
  const index = parseQualifiedName(stream)
  stream.expectSymbol(",")
  const value = parseTerm(stream)
  stream.expectSymbol(")")
  return { kind: "customIndex", index, value }
}

const parseColumn = (stream: TokenStream): string => stream.identifier()

/** Parses `(a, b) = ...`, `(a, b) IN ...`, or a relation in parentheses. */
function parseParenthesised(stream: TokenStream, parseName: typeof parseColumn): Parsed {
  const isColumns = stream.isIdentifier(1) && (stream.isSymbol(",", 2) || stream.isSymbol(")", 2))
  stream.next()
  if (!isColumns) {
    stream.enter()
    const relation = parseRelation(stream, parseName)
    stream.leave()
    stream.expectSymbol(")")
    return relation
  }
  const columns = stream.list(parseColumn)
  stream.expectSymbol(")")
  if (stream.takeWord("in")) return { kind: "tupleIn", columns, values: parseInValues(stream, parseTupleOrMarker) }
  if (stream.dialect.hasNotIn && stream.takeWord("not")) {
    stream.expectWord("in")
    return { kind: "tupleNotIn", columns, values: parseInValues(stream, parseTupleOrMarker) }
  }
  return parseComparison(stream, { kind: "tupleComparison", columns }, parseTupleOrMarker)
}

function parseTupleOrMarker(stream: TokenStream): Term {
  const marker = parseMarker(stream)
  if (marker !== null) return marker
  if (stream.dialect.hasUniformRestrictions && !stream.isSymbol("(")) throw stream.noAlternative()
  stream.expectSymbol("(")
  const elements = stream.list(parseTerm)
  stream.expectSymbol(")")
  return { kind: "tuple", elements }
}

/** Parses what follows IN: `(a, b)`, or one bind marker for the whole list. */
function parseInValues(stream: TokenStream, parse: (stream: TokenStream) => Term, start?: number): InValues {
  const marker = parseMarker(stream)
  if (marker !== null) return { kind: "marker", marker }
  if (!stream.takeSymbol("(")) throw stream.noAlternative(start)
  return { kind: "values", values: stream.listUntil(")", parse) }
}

const OPERATORS: ReadonlySet<string> = new Set<ComparisonOperator>(["=", "<", "<=", ">", ">=", "!="])

/** Parses a comparison operator. `start` is the first token of the relation, which is used in the error message. */
export function parseOperator(stream: TokenStream, start?: number): ComparisonOperator {
  const text = stream.text()
  if (!stream.isSymbol(text) || !OPERATORS.has(text)) throw stream.noAlternative(start)
  return stream.next() as ComparisonOperator
}

/** Parses the conditions after IF, which are joined by AND. */
export function parseConditions(stream: TokenStream): Condition[] {
  const conditions = [parseCondition(stream)]
  while (stream.takeWord("and")) conditions.push(parseCondition(stream))
  return conditions
}

function parseCondition(stream: TokenStream): Condition {
  const column = stream.identifier()
  const target = parseTarget(stream)
  if (stream.takeWord("in")) return { kind: "in", column, target, values: parseInValues(stream, parseTerm) }
  if (stream.dialect.hasNotInConditions && stream.takeWords("not", "in"))
    return { kind: "in", column, target, values: parseInValues(stream, parseTerm), isNegated: true }
  if (stream.dialect.hasLikeConditions && stream.takeWord("like"))
    return { kind: "like", column, target, value: parseTerm(stream) }
  // CONTAINS applies only to a whole column, not to an element or a field.
  if (target.kind === "column" && stream.takeWord("contains"))
    return { kind: "contains", column, target, key: stream.takeWord("key"), value: parseTerm(stream) }
  return { kind: "comparison", column, target, operator: parseOperator(stream), value: parseTerm(stream) }
}

function parseTarget(stream: TokenStream): ConditionTarget {
  if (stream.takeSymbol("[")) {
    const key = parseTerm(stream)
    stream.expectSymbol("]")
    return { kind: "element", key }
  }
  return stream.takeSymbol(".") ? { kind: "field", field: stream.identifier() } : { kind: "column" }
}
