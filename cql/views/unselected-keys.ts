// A subquery that is stored, or is a UNION ALL, also has the key columns that it does not select. A column takes
// precedence over an alias, so such a key would capture a name that in SQL means an alias of the outer query.
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { Selector } from "../language/ast-dml.ts"
import type { ViewQuery } from "../language/ast-schema.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { columnsTestedBy, replaceNodes, selectorName, withoutQualifier } from "../terms/expression-tree.ts"
import { levelsOf } from "./flat-query-checks.ts"

type ColumnTest = (table: string, column: string) => boolean

interface Source {
  readonly table: string
  readonly alias: string
  readonly subquery: ViewQuery | undefined
}

/** Throws InvalidRequestError if the query refers to an alias that is named like an unselected key. */
export function checkAliases(query: ViewQuery, isUnselected: ColumnTest): void {
  const reaches = (name: string, { table, subquery }: Source): boolean =>
    subquery === undefined ? isUnselected(table, name) : starred(subquery).some((each) => reaches(name, each))
  for (const level of levelsOf(query)) {
    for (const selector of level.selectors ?? []) {
      const { alias } = selector
      if (alias === null || !sourcesOf(level).some((each) => reaches(alias, each))) continue
      if (defaultNameOf(selector, level) === alias || !bareNames(level).has(alias)) continue
      throw new InvalidRequestError(
        `Name ${quoteIdentifier(alias)} is both an alias and a key column that the subquery does not select: choose another alias`,
      )
    }
  }
}

/** Whether the select list has a column of this name. `isInStar` tests the `*` of a table. */
export function selects(query: ViewQuery, name: string, isInStar: ColumnTest): boolean {
  return (
    (query.selectors ?? []).some((each) => (each.alias ?? defaultNameOf(each, query)) === name) ||
    starred(query).some(({ table, subquery }) =>
      subquery === undefined ? isInStar(table, name) : selects(subquery, name, isInStar),
    )
  )
}

/** The first branch of a union names its columns, and so counts as its source. */
function sourcesOf({ baseTable, alias, subquery, join, unionAll }: ViewQuery): Source[] {
  const first = {
    table: baseTable,
    alias: alias ?? join?.leftAlias,
    subquery: subquery ?? join?.leftSubquery ?? unionAll?.[0],
  }
  return [first, ...(join?.steps ?? [])].map((each) => ({
    table: each.table.name,
    alias: each.alias ?? each.table.name,
    subquery: each.subquery,
  }))
}

/** Returns the sources whose columns the query selects with `*`. */
function starred(query: ViewQuery): Source[] {
  if (query.selectors !== null && query.hasStar !== true) return []
  return sourcesOf(query).filter(({ alias }) => alias === (query.join?.starred ?? alias))
}

function defaultNameOf({ selectable, text }: Selector, query: ViewQuery): string {
  const plain = sourcesOf(query).reduce((node, { alias }) => withoutQualifier(node, alias), selectable)
  return selectorName({ selectable: plain, alias: null, text })
}

/** Returns the unqualified names of one SELECT, except for whole sort terms, where an alias takes precedence. */
function bareNames(query: ViewQuery): Set<string> {
  const { selectors, where, groupBy, having = [], distinctOn = [], orderBy = [], qualify, join } = query
  const tables = sourcesOf(query).map(({ alias }) => alias)
  const names = new Set(where.flatMap((each) => (each.kind === "predicate" ? [] : columnsTestedBy(each))))
  const expressions: Selectable[] = [
    ...(selectors ?? []).map(({ selectable }) => selectable),
    ...(join?.steps ?? []).flatMap(({ on }) => on ?? []),
    ...where.flatMap((each) => (each.kind === "predicate" ? each.expression : [])),
    ...(query.isDistinct === true ? [] : groupBy),
    ...having.map(({ operand }) => operand),
    ...[...distinctOn, ...orderBy.map(({ expression }) => expression)].filter(({ kind }) => kind !== "column"),
    ...(qualify === undefined ? [] : [qualify]),
  ]
  for (const expression of expressions) {
    replaceNodes(expression, (node) => {
      if (node.kind === "column") names.add(node.name)
      return node.kind === "field" && node.operand.kind === "column" && tables.includes(node.operand.name) ? node : null
    })
  }
  return names
}
