// Derives the PRIMARY KEY of a view that has neither that clause nor aggregates (for those, see grouped-view.ts). Key
// columns that the view does not select are added to it, because drivers need a view's whole key.
import type { ColumnSchema, TableSchema } from "../../data/schema.ts"
import type { Selector } from "../language/ast-dml.ts"
import { type CreateViewStatement, type JoinClause, QUALIFIER_MARK } from "../language/ast-schema.ts"
import { columnNode, selectorName, selectorOf } from "../select/expression-tree.ts"
import { hasAggregate } from "../select/select-having.ts"
import type { JoinColumn, JoinScope } from "./join-scope.ts"
import { selectedName } from "./view-shorthands.ts"
import { isElement } from "./element-columns.ts"

/**
 * Gives the view the key of the table or view that it selects from, if it needs one. With UNNEST or windows, the
 * first column that they add comes before it, as the partition key.
 */
export function withDerivedKey(statement: CreateViewStatement, from: TableSchema): CreateViewStatement {
  if (!needsKey(statement)) return statement
  const selectors = [...(statement.selectors ?? [])]
  const taken = new Set(selectors.map(selectorName))
  const namesOf = (columns: readonly ColumnSchema[]): string[] =>
    columns.map(({ name }) => {
      const selected = selectedName(statement, name)
      if (selected !== null) return selected
      const added = takeName(name, statement.alias ?? from.name, taken)
      selectors.push(selectorOf(columnNode(name), added))
      return added
    })
  const element = from.descriptor.columns.find(({ id }) => isElement(id))
  const partitionKey = element === undefined ? from.partitionKey : [element]
  const clustering = [...from.partitionKey, ...from.clustering].filter(
    (column) => column.hidden !== "source" && !partitionKey.includes(column),
  )
  const primaryKey = { partitionKey: namesOf(partitionKey), clustering: namesOf(clustering) }
  return { ...statement, primaryKey, selectors: statement.selectors === null ? null : selectors }
}

/** Keys a join by its joined columns and then the other key columns of both tables, if it needs a key. */
export function withDerivedJoinKey(
  statement: CreateViewStatement,
  join: JoinClause,
  scope: JoinScope,
): CreateViewStatement {
  if (!needsKey(statement)) return statement
  const given = (statement.selectors ?? []).map((each) => ({ ...each, selectable: scope.qualify(each.selectable) }))
  const isSelected = ({ fullName }: JoinColumn): boolean =>
    selectedName({ ...statement, selectors: given }, fullName) !== null
  const pairs = join.on.map((names) => names.map((name) => scope.find(name)))
  const partitionKey = pairs.map((pair) => {
    const [left, right] = (pair[0]?.side === "left" ? pair : pair.toReversed()) as [JoinColumn, JoinColumn]
    return !join.isOuter && !isSelected(left) && isSelected(right) ? right : left
  })
  const joined = new Set(pairs.flat())
  const clustering = scope.columns.filter((each) => each.column.position >= 0 && !joined.has(each))
  const written = ({ side, column }: JoinColumn): string => scope.aliases[side] + QUALIFIER_MARK + column.name
  const taken = new Set(given.map((each) => selectorName({ ...each, selectable: scope.unqualify(each.selectable) })))
  const added = [...partitionKey, ...clustering]
    .filter((each) => !isSelected(each))
    .map((each): Selector =>
      selectorOf(columnNode(written(each)), takeName(each.column.name, scope.aliases[each.side], taken)),
    )
  return {
    ...statement,
    primaryKey: { partitionKey: partitionKey.map(written), clustering: clustering.map(written) },
    selectors: statement.selectors === null ? null : [...statement.selectors, ...added],
  }
}

function needsKey({ primaryKey, groupBy, having, selectors }: CreateViewStatement): boolean {
  if (primaryKey.partitionKey.length > 0 || groupBy.length > 0 || having !== undefined) return false
  return !(selectors ?? []).some(({ selectable }) => hasAggregate(selectable))
}

/** Returns an unused name for an added column, and adds it to `taken`. */
export function takeName(column: string, table: string, taken: Set<string>): string {
  let name = column
  while (taken.has(name)) name = `${table}_${name}`
  taken.add(name)
  return name
}
