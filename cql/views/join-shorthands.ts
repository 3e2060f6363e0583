// Spells out what the definition of a join may leave implicit: the columns of `*`, and the PRIMARY KEY.
import { InvalidRequestError } from "../errors.ts"
import type { Selector } from "../language/ast-dml.ts"
import type { CreateViewStatement, ViewQuery } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { columnNode, expressionCql, parseExpression, selectorName } from "../terms/expression-tree.ts"
import { needsKey, takeName } from "./place/derived-key.ts"
import { isSameExpression, joinKeys, starredColumns, unjoinedKeyColumns } from "./place/join-keys.ts"
import { type JoinScope, qualifiedCql } from "./join-scope.ts"

/** Replaces `*` or `t.*` with its columns. Throws InvalidRequestError. */
export function withoutJoinStar<Query extends ViewQuery>(query: Query, scope: JoinScope): Query {
  const { hasStar, ...rest } = query
  if (query.selectors !== null && hasStar !== true) return query
  const table = query.join?.starred
  const columns =
    table === undefined
      ? starredColumns(scope, joinKeys(query.where, scope).keys)
      : scope.columns.filter(({ side }) => scope.aliases[side] === table)
  if (columns.length === 0)
    throw new InvalidRequestError(`${table}.* must name a table in FROM: ${scope.aliases.join(" or ")}`)
  const starred = columns.map(({ fullName, column }) => writtenSelector(columnNode(fullName), column.name))
  return { ...(rest as Query), selectors: [...starred, ...(query.selectors ?? [])] }
}

/** Keys a join by its joined values and then the other key columns of all tables, if it needs a key. */
export function withDerivedJoinKey(statement: CreateViewStatement, scope: JoinScope): CreateViewStatement {
  if (!needsKey(statement)) return statement
  const selectors = [...(withoutJoinStar(statement, scope).selectors ?? [])]
  const outputs = selectors.map((each) => scope.outputOf(each))
  const taken = new Set(outputs.map(({ name }) => name))
  // Returns the name of the first of some equal expressions that is selected. If there is none, it selects one.
  const nameOf = (equal: readonly Selectable[]): string => {
    const [selected] = equal.flatMap((node) => outputs.filter(({ expression }) => isSameExpression(expression, node)))
    if (selected !== undefined) return selected.name
    const node = equal.find(({ kind }) => kind === "column") ?? (equal[0] as Selectable)
    const selectable = scope.unqualify(node)
    const wanted = selectorName({ selectable, alias: null, text: expressionCql(selectable) })
    const name = takeName(wanted, scope.aliases[scope.sidesOf(node)[0] as number] as string, taken)
    selectors.push(writtenSelector(node, name))
    return name
  }
  const { keys } = joinKeys(statement.where, scope)
  const partitionKey = keys.map(({ expressions }) => nameOf(expressions.filter((_, side) => !scope.isOuter(side))))
  const clustering = unjoinedKeyColumns(scope, keys).map(({ fullName }) => nameOf([columnNode(fullName)]))
  return { ...statement, primaryKey: { partitionKey, clustering }, selectors }
}

/** Returns a selector in the parser's form for an expression over full names. */
function writtenSelector(node: Selectable, alias: string): Selector {
  const text = qualifiedCql(node)
  return { selectable: parseExpression(text), alias, text }
}
