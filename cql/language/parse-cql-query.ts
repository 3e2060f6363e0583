// Parses the query of a view in the CQL grammar. To Cassandra's it adds groups, and one join on equal columns.
import type { Relation } from "./ast-relations.ts"
import type { Selectable } from "./ast-terms.ts"
import type { FromItem, SelectQuery } from "./ast-view-query.ts"
import { allOf, conditionOver, sqlNode } from "./conditions.ts"
import { takeAlias, takeJoinType } from "./parse-from.ts"
import { parseRelation, parseWhere } from "./parse-relations.ts"
import { parseHaving, takeClause } from "./parse-select.ts"
import { parseSelectable, parseSelectors } from "./parse-selectables.ts"
import { parseQualifiedName, parseTableName } from "./parse-types.ts"
import { spanned } from "./source-spans.ts"
import type { TokenStream } from "./token-stream.ts"

export function parseCqlQuery(stream: TokenStream): SelectQuery {
  stream.expectWord("select")
  const start = stream.at
  const selectors = parseSelectors(stream) ?? [spanned(stream, start, { starOf: null })]
  stream.expectWord("from")
  const from = parseFrom(stream)
  const where = !stream.takeWord("where") ? [] : from.form === "join" ? parseJoinWhere(stream) : parseWhere(stream)
  const groupBy = takeClause(stream, "group") ? stream.list(parseSelectable) : []
  return { selectors, from, where, groupBy, ...parseHaving(stream) }
}

function parseFrom(stream: TokenStream): FromItem {
  const parseTable = (): FromItem => ({
    form: "table",
    table: spanned(stream, stream.at, parseQualifiedName(stream, "table")),
    ...takeAlias(stream),
  })
  const start = stream.at
  const left = parseTable()
  const joinType = takeJoinType(stream, ["left"])
  if (joinType === null) {
    stream.reset(start)
    return { form: "table", table: spanned(stream, start, parseTableName(stream)) }
  }
  const right = parseTable()
  const equalities: Selectable[] = []
  stream.expectWord("on")
  do {
    const first = parseColumn(stream)
    stream.expectSymbol("=")
    equalities.push(sqlNode("=", [first, parseColumn(stream)]))
  } while (stream.takeWord("and"))
  return { form: "join", joinType, left, right, on: allOf(equalities) }
}

/** A relation has no room for its column's table, so each becomes an expression. */
function parseJoinWhere(stream: TokenStream): Relation[] {
  const where: Relation[] = []
  do {
    let column: Selectable | undefined
    const relations = parseRelation(stream, () => {
      column = parseColumn(stream)
      return stream.text(-1)
    })
    for (const each of [relations].flat())
      where.push(
        column === undefined
          ? each
          : { kind: "predicate", expression: conditionOver(each, () => column as Selectable) },
      )
  } while (stream.takeWord("and"))
  return where
}

function parseColumn(stream: TokenStream): Selectable {
  const operand = spanned<Selectable>(stream, stream.at, { kind: "column", name: stream.identifier() })
  return stream.takeSymbol(".") ? { kind: "field", operand, field: stream.identifier() } : operand
}
