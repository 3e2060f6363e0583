// Records what readers see of a view whose key has columns that its query does not select.
import { canonicalJson } from "../../../data/support/canonical-json.ts"
import { resolveTable } from "../../../data/schema/resolve-schema.ts"
import type {
  ColumnSchema,
  KeyspaceDescriptor,
  TableDescriptor,
  TableSchema,
  ViewDescriptor,
} from "../../../data/schema/schema.ts"
import { shownTable } from "../../../data/schema/shown-table.ts"
import { findTable } from "../../catalog/edit.ts"
import type { CreateViewStatement } from "../../language/ast-schema.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { starsOf } from "../../language/query-tree.ts"
import { columnNode, selectorName } from "../../terms/expression-tree.ts"
import { isSameExpression } from "../bind/join-keys.ts"
import { isGiven } from "../bind/key.ts"
import type { Layout } from "../place/layout.ts"
import { Join, fullNameOf } from "../plan/join.ts"
import { keyNameOf, keyValue, sortsNullsFirst, wrappedIn } from "../plan/nullable-keys.ts"
import type { Scan } from "../plan/scan.ts"
import { scanOf } from "../plan/selection.ts"

export type WrappedColumns = NonNullable<ViewDescriptor["wrappedColumns"]>

/**
 * Whether an extended view only selects columns of one table, filters its rows and gives them a PRIMARY KEY, which `*` may
 * omit. Its descriptor is then its whole definition, so that it follows ALTER TABLE as a Cassandra-style view does. With `*`,
 * it also has that view's order of columns.
 */
export function onlyRekeys(
  statement: CreateViewStatement,
  { view }: TableDescriptor,
  source: TableDescriptor | null,
): boolean {
  const { query, columnNames } = statement
  const { written, join, groups, ranking } = view as ViewDescriptor
  if (!("from" in query) || query.from?.form !== "table") return false
  // A view's `*` is not all of its stored columns.
  if (starsOf(query).length > 0 ? query.selectors.length > 1 || source?.view !== null : !isGiven(statement))
    return false
  return (written ?? join ?? groups ?? ranking ?? columnNames ?? query.orderBy) === undefined
}

/** Returns a text that is equal for two plans of a view if clients see the same columns, key, masks and options. */
export function interfaceOf(keyspace: KeyspaceDescriptor, view: string): string {
  const table = shownTable(resolveTable(findTable(keyspace, view) as TableDescriptor))
  const { listed, order, isStaged, wrappedColumns = [] } = table.view as ViewDescriptor
  const columns = withoutUnseenWrappers(table).map(({ name, type, kind, position, reversed, mask }) => ({
    name,
    type,
    kind,
    position,
    reversed,
    mask,
  }))
  return canonicalJson({
    columns,
    bareKey: table.descriptor.bareKey,
    listed,
    order,
    isStaged,
    wrapped: wrappedColumns.map(canonicalJson).toSorted(),
  })
}

/** A stage wraps the clustering columns of a LEFT JOIN's table. That changes no result unless the view selects them. */
function withoutUnseenWrappers({ columns, regulars, view }: TableSchema): ColumnSchema[] {
  const unseen = regulars.filter(({ name }) => view?.listed?.includes(name) === false)
  const holds = (key: ColumnSchema, value: ColumnSchema): boolean =>
    key.kind === "clustering" && key.name === keyNameOf(value.name)
  return columns.flatMap((column) => {
    if (unseen.includes(column) && columns.some((key) => holds(key, column))) return []
    const { name, type } = unseen.find((value) => holds(column, value)) ?? column
    return { ...column, name, type }
  })
}

/** Pairs each wrapped column of the layout with the column that has its value. `inherited` does so for a table in FROM. */
export function wrappedColumnsOf(layout: Layout, inherited: (scan: Scan) => WrappedColumns): WrappedColumns {
  const { source, groups } = layout
  const valueIn = (node: Selectable): WrappedValue | null => {
    const value = wrappedIn(node)
    if (value !== null) return { value, ...(sortsNullsFirst(node) ? { nullsFirst: true } : {}) }
    if (node.kind !== "column" || groups !== undefined) return null
    const { side = 0, column = node } = source instanceof Join ? source.named(node.name) : {}
    const scan = source instanceof Join ? (source.inputs[side] as Scan) : scanOf(source)
    const pair = inherited(scan).find(({ key }) => key === column.name)
    if (pair === undefined || (source instanceof Join && source.isOuter(side))) return null
    const name = source instanceof Join ? fullNameOf(source.aliases[side] as string, pair.column) : pair.column
    return { ...pair, value: columnNode(name) }
  }
  const shown = groups?.values ?? layout.selectors ?? []
  const candidates: (readonly [string, WrappedValue | null])[] = [
    ...[...(groups?.keys.keys() ?? [])].map((name) => [name, { value: keyValue(columnNode(name)) }] as const),
    ...shown.map((each) => [selectorName(each), valueIn(each.selectable)] as const),
  ]
  return candidates.flatMap(([key, wrapped]) => {
    const found =
      wrapped === null ? undefined : shown.find(({ selectable }) => isSameExpression(selectable, wrapped.value))
    const order = wrapped?.nullsFirst === true ? { nullsFirst: true as const } : {}
    return found === undefined ? [] : [{ column: selectorName(found), key, ...order }]
  })
}

interface WrappedValue {
  readonly value: Selectable
  readonly nullsFirst?: true
}
