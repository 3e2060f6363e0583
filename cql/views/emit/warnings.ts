// Finds the warnings of CREATE MATERIALIZED VIEW for one stored view (place/warning-texts.ts).
import { isMultiCell } from "../../../data/types/cql-type.ts"
import { frozenLimitsOf } from "../../../data/entries/frozen-elements.ts"
import { resolveTable } from "../../../data/schema/resolve-schema.ts"
import type { ColumnSchema, Schema, TableDescriptor, TableSchema, ViewDescriptor } from "../../../data/schema/schema.ts"
import { rowsTable } from "../../../data/schema/shown-table.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { baseColumnOf, isElement } from "../../../data/entries/view-shape.ts"
import { isWrapperType } from "../../functions/key-functions.ts"
import type { Relation } from "../../language/ast-relations.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { groupsDefinition } from "../../select/run/view-aggregates.ts"
import { columnsIn, expressionCql, replaceColumns, selectorName } from "../../terms/expression-tree.ts"
import type { Layout } from "../place/layout.ts"
import { NO_GROUP, NO_RANK, nullWarning, overflowWarnings } from "../place/warning-texts.ts"
import { type Join, qualifiedCql } from "../plan/join.ts"
import { rejectsNull } from "../plan/null-inputs.ts"
import { isNullableKey } from "../plan/nullable-keys.ts"
import { nodesOf } from "../plan/operator.ts"
import type { JoinDefinition } from "./join-definition.ts"

/** Returns the warnings for the groups or ranking of a view without a join. */
export function tableWarnings(layout: Layout, table: TableDescriptor, schema: Schema): string[] {
  const { groups, rank, selectors, where } = layout
  if ((groups ?? rank) === undefined) return []
  const [from, view] = [layout.source.table, resolveTable(table)]
  const selected = (selectors ?? []).map((each) => [selectorName(each), each.selectable] as const)
  const keys = [...(groups?.keys ?? selected.filter(([name]) => view.columnByName.get(name)?.kind !== "regular"))]
  const restricted = new Set(where.flatMap(nonNullColumns))
  const nullable = keys
    .filter(([, node]) => !isNullableKey(node))
    .flatMap(([name, node]) => (restricted.has(name) && !from.columnByName.has(name) ? [] : columnsIn(node)))
    .filter((name) => !restricted.has(name) && mayBeNull(from.columnByName.get(name) as ColumnSchema, from))
  return [
    ...nullable.map((name) => nullWarning(view.name, quoteIdentifier(name), groups === undefined ? NO_RANK : NO_GROUP)),
    ...(groups === undefined ? [] : overflowWarnings([...groupsDefinition(view).nodes], view, schema, expressionCql)),
  ]
}

/** Warns about nullable key columns, because a side stores no row with a null there, and about groups or a ranking. */
export function joinWarnings(definition: JoinDefinition, join: Join, table: TableDescriptor, schema: Schema): string[] {
  const { partitionKey, clustering, where, outputs } = definition
  const { groups, ranking } = table.view as ViewDescriptor
  const nullable = (nodes: readonly Selectable[]): string[] =>
    nodes.flatMap(columnsIn).filter((name) => !where.excludesNull(join.named(name)))
  const despite = join.sides.slice(1).every(({ isOuter }) => isOuter) ? ", although it is a LEFT JOIN" : ""
  const ofKey = nullable(partitionKey.flatMap(({ expressions }) => expressions))
    .filter((name) => !join.isOuter(join.named(name).side))
    .map((name) => nullWarning(table.name, name, despite))
  if ((groups ?? ranking) === undefined) return ofKey
  const view = rowsTable(resolveTable(table))
  const overTables = (node: Selectable): string =>
    qualifiedCql(replaceColumns(node, (name) => outputs.find((each) => each.name === name)?.node as Selectable))
  return [
    ...ofKey,
    ...nullable(nodesOf(clustering)).map((name) =>
      nullWarning(table.name, name, groups === undefined ? NO_RANK : NO_GROUP),
    ),
    ...(groups === undefined ? [] : overflowWarnings([...groupsDefinition(view).nodes], view, schema, overTables)),
  ]
}

/** Warns about the limits that a view puts on the frozen collection that it unnests. */
export function unnestWarnings({ name, view }: TableDescriptor, schema: Schema): string[] {
  if (view?.written?.unnest === undefined || view.unnest === undefined || view.unnest.hop !== undefined) return []
  const base = schema.tableById(view.baseTable)
  const type = base?.columnById[view.unnest.source]?.type
  if (type !== undefined && isMultiCell(type)) return []
  // The user wrote no such list. Reads report it if one is too long.
  if (view.written.unnest.argument.includes("$") && base?.descriptor.stage !== undefined) return []
  const { elements, bytes } = frozenLimitsOf(view.unnest)
  return [
    `Materialized view '${name}' limits ${view.written.unnest.argument} to ${elements} elements and ${bytes / 1024} KiB: ` +
      (base?.descriptor.stage === undefined
        ? "larger writes are rejected, and larger existing values are left out. Non-frozen collections have no such limit"
        : "it is frozen in a stage, and larger values are left out. To avoid the limit, unnest a non-frozen column in the SELECT that reads its table"),
  ]
}

function nonNullColumns(relation: Relation): string[] {
  if (relation.kind !== "predicate") return "column" in relation ? [relation.column] : []
  return columnsIn(relation.expression).filter((name) => rejectsNull(relation.expression, name))
}

/** Returns true if the column can be null. A view's column cannot be null if that view's WHERE clause restricts it. */
function mayBeNull({ kind, id, type, computed }: ColumnSchema, { view }: TableSchema): boolean {
  if (kind !== "regular" || isElement(id) || isWrapperType(type)) return false
  if (view === null) return true
  const inputs = (computed?.sources ?? [id]).map((each) => baseColumnOf(view, each) ?? -1)
  return !inputs.every((input) => isElement(input) || view.filters.some(({ column }) => column === input))
}
