// Formats CREATE MATERIALIZED VIEW from the view's plan and its stored texts. Every spelling of a top-N view becomes one
// SELECT with QUALIFY. Without GROUP BY or PARTITION BY, the constant partition key is left out, as it was by the user.
import { unwrappedName } from "../../data/schema/logical-columns.ts"
import { joinCql } from "../../data/views/join-sides.ts"
import type { TableSchema, ViewDescriptor, ColumnSchema } from "../../data/schema/schema.ts"
import type { Dialect } from "../../data/schema/dialect.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { type TableLookup, rootTables } from "../../data/views/stages.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { hiddenPartIds } from "../../data/views/view-parts.ts"
import type { CreateViewStatement } from "../language/ast-schema.ts"
import { parseStatement } from "../language/parse.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { allOf } from "../language/conditions.ts"
import { isRankingCall } from "../language/parse-windows.ts"
import { columnNode, expressionCql, parseExpression, replaceColumns, replaceNodes } from "../terms/expression-tree.ts"
import { Aggregate } from "../views/plan/aggregate.ts"
import { decodeView } from "../views/plan/decode.ts"
import { qualifiedCql } from "../views/plan/join.ts"
import { type Output, operatorsIn } from "../views/plan/operator.ts"
import type { Project } from "../views/plan/project.ts"
import { Union } from "../views/plan/union.ts"
import { Window } from "../views/plan/window.ts"
import { columnListText, fromText, selectText, selectorText } from "../views/stored/from-text.ts"
import { optionsText, viewOptions } from "./create-text-options.ts"
import { INDENT, primaryKeyText, tableName } from "./create-text-tables.ts"
import { isCassandraStatement } from "../views/plan/cassandra-views.ts"
import { isWrapperType } from "../functions/key-functions.ts"
import type { ViewIndex } from "../../data/schema/view-descriptor.ts"

/** A select list, and the clauses that follow WHERE. */
type Clauses = readonly [selectors: readonly string[], rest: readonly string[]]

export function createViewText(view: TableSchema, byId: TableLookup, withInternals: boolean): string {
  const shown = shownTable(view)
  const lines = viewQueryText(view, byId, INDENT)
  const needsOption = view.semantics === "sql" && viewOptions(view).length === 0 && hasCassandraQuery(view, byId)
  const options = optionsText({ ...shown, clustering: writtenClustering(shown) }, false, withInternals).replace(
    /;$/,
    needsOption ? `\n${INDENT}AND semantics = 'sql';` : ";",
  )
  return `CREATE MATERIALIZED VIEW ${tableName(view)}${columnListText(view.view)} AS\n${INDENT}${lines}\n${options}`
}

/** Whether the view's statement creates a Cassandra-style view if it has no options. */
export function hasCassandraQuery(view: TableSchema, byId: TableLookup, dialect?: Dialect): boolean {
  const text = `CREATE MATERIALIZED VIEW v${columnListText(view.view)} AS ${viewQueryText(view, byId)}`
  return isCassandraStatement(
    text,
    (name) => rootTables(view.descriptor, byId).find((each) => each.name === name),
    dialect,
  )
}

export function createViewIndexText(view: TableSchema, { name, columns, isUnique }: ViewIndex): string {
  const list = columns.map((each) => quoteIdentifier(each.name) + (each.isDescending ? " DESC" : "")).join(", ")
  return `CREATE ${isUnique ? "UNIQUE " : ""}INDEX ${quoteIdentifier(name)} ON ${tableName(view)} (${list});`
}

/** Returns what follows AS, without the options. */
export function viewQueryText(view: TableSchema, byId: TableLookup, indent = ""): string {
  return view.view?.queryText ?? definitionLines(view, byId, primaryKeyText(shownTable(view))).join(`\n${indent}`)
}

/** Returns the columns of CLUSTERING ORDER BY. A wrapper that the query's own key causes gets its column's name. */
function writtenClustering({ clustering: stored, columnByName, view }: TableSchema): readonly ColumnSchema[] {
  const clustering = stored.slice(0, view?.provenClustering)
  const { queryText, ranking, groups, wrappedColumns = [] } = view as ViewDescriptor
  // Generated key columns such as `position$5` are ascending by default, so the clause need not name them.
  if (
    queryText !== undefined &&
    clustering.some(({ name }) => /\$\d/.test(name)) &&
    clustering.every((each) => isImplied(each, view as ViewDescriptor))
  )
    return []
  if (queryText === undefined || !clustering.some(({ type }) => isWrapperType(type))) return clustering
  // A window implies its order.
  if (ranking !== undefined) return []
  const { primaryKey } = parseStatement(`CREATE MATERIALIZED VIEW v AS ${queryText}`, () => true) as CreateViewStatement
  return clustering.map((each) => {
    const name = unwrappedName(each.name)
    const isGrouped =
      groups !== undefined && wrappedColumns.some(({ key, column }) => key === each.name && column === name)
    const isWritten = isWrapperType(each.type) && (isGrouped || primaryKey.clustering.includes(name))
    // A wrapper that completes the key can be named after a column that is in the key itself.
    const isOther = (columnByName.get(name)?.position ?? -1) >= 0 || queryText.includes(each.name)
    return isWritten && !isOther ? { ...each, name } : each
  })
}

function isImplied({ name, reversed }: ColumnSchema, { listed }: ViewDescriptor): boolean {
  return !reversed && listed?.includes(unwrappedName(name)) === false
}

function definitionLines(table: TableSchema, byId: TableLookup, key: string): string[] {
  const view = table.view as ViewDescriptor
  const plan = decodeView(table.descriptor, byId)
  const sourceOf = ({ written, baseTable }: ViewDescriptor): string => tableName(byId(written?.from ?? baseTable))
  let from = view.join === undefined ? fromText(sourceOf(view), view) : joinCql(view.join)
  if (operatorsIn(plan).some((each) => each instanceof Union)) {
    const branches = [view, ...hiddenPartIds(view).map((id) => byId(id).view as ViewDescriptor)]
    const lines = branches.flatMap((branch) => ["UNION ALL", selectText(sourceOf(branch), branch)]).slice(1)
    if (plan instanceof Union) return [...lines, key]
    from = ["(", ...lines.map((line) => INDENT + line), ")"].join(`\n${INDENT}`)
  }
  const [selectors, rest] =
    plan instanceof Aggregate
      ? groupClauses(plan, view, key)
      : plan instanceof Window
        ? rankingClauses(plan, table, key)
        : [rowSelectors(plan as Project, view), [key]]
  const { whereClause } = view.written?.outer ?? view
  return [
    `SELECT ${selectors.join(", ")}`,
    `FROM ${from}`,
    ...(whereClause === "" ? [] : [`WHERE ${whereClause}`]),
    ...rest,
  ]
}

function rowSelectors({ outputs }: Project, { includeAllColumns, listed }: ViewDescriptor): string[] {
  return includeAllColumns ? ["*"] : (listed?.map(quoteIdentifier) ?? outputs.map((each) => selector(each)))
}

function groupClauses({ inputs, outputs, groupBy }: Aggregate, { groups, join }: ViewDescriptor, key: string): Clauses {
  const rows = new Map((inputs[0] as Project).outputs.map((each) => [each.name, each]))
  // Users never see the names of the joined rows' columns.
  const overFrom = (text: string): string =>
    join === undefined
      ? text
      : qualifiedCql(replaceColumns(parseExpression(text), (name) => (rows.get(name) as Output).node))
  const keys = new Set(groupBy)
  const selectors = outputs.map((each) =>
    keys.has(each.name) ? selector(rows.get(each.name) as Output) : selector(each, overFrom(each.spelling as string)),
  )
  const having = groups?.having === undefined ? [] : [`HAVING ${overFrom(groups.having)}`]
  if (groupBy.length === 0) return [selectors.slice(1), having]
  return [selectors, [`GROUP BY ${groupBy.map(quoteIdentifier).join(", ")}`, ...having, key]]
}

function rankingClauses({ inputs, outputs, ranking, qualify }: Window, table: TableSchema, key: string): Clauses {
  const { join, union } = table.view as ViewDescriptor
  const { partitionBy, orderBy } = ranking
  const over = { partitionBy, orderBy }
  const isRank = (node: Selectable): boolean => isRankingCall(node) && node.name.name === ranking.function
  const print = (node: Selectable, rankName?: string): string =>
    (join === undefined ? expressionCql : qualifiedCql)(
      replaceNodes(node, (each) =>
        rankName !== undefined && isRank(each) ? columnNode(rankName) : isRankingCall(each) ? { ...each, over } : null,
      ),
    )
  const alias = outputs.find(({ node }) => isRank(node))?.name
  // In QUALIFY, a column of FROM takes precedence over an alias.
  const hasAlias = alias !== undefined && !inputs[0].names.includes(alias) && (join ?? union) === undefined
  const written = outputs.filter((each) => over.partitionBy.length > 0 || each.name !== table.partitionKey[0]?.name)
  const selectors = written.map((each) => selector(each, print(each.node)))
  if (qualify.length === 0) return [selectors, [key]]
  return [selectors, [`QUALIFY ${print(allOf(qualify), hasAlias ? alias : undefined)}`, key]]
}

function selector({ name, spelling }: Output, text = spelling ?? quoteIdentifier(name)): string {
  return selectorText({ name, text })
}
