// The groups of a join are defined over the joined rows, whose column names users never see.
import type { ViewDescriptor, ViewGroups } from "../../data/schema.ts"
import { expressionCql, parseExpression } from "../terms/expression-tree.ts"
import { overJoinedTables } from "../views/over-join.ts"

/** Returns the view's groups with their expressions in terms of FROM. */
export function writtenGroups(view: ViewDescriptor): ViewGroups | undefined {
  const { groups, join } = view
  if (groups === undefined || join === undefined) return groups
  const overTables = overJoinedTables(view)
  const written = (text: string): string => expressionCql(overTables(parseExpression(text)))
  const having = groups.having === undefined ? {} : { having: written(groups.having) }
  return { ...groups, selectors: groups.selectors.map(written), ...having }
}
