// Decodes the descriptor of a stored view, of any release, into its definition over the tables, views and result tables
// that it selects from. From the bottom, the tree has:
//
//   Scan, Unnest of a Scan, Join of Scans, or Union of Projects
//   Filter, if there is a WHERE clause
//   Window for a view with window functions, and otherwise Project, which an Aggregate may follow
//
// A plain UNION ALL is only the Union. The Project below an Aggregate names the columns of the stored rows. A `spelling`
// is the stored text. A column that the view selects twice under its own name is listed twice.
import type { CqlType } from "../../../data/types/cql-type.ts"
import { joinSides } from "../../../data/views/join-sides.ts"
import { resolveTable, underSemantics } from "../../../data/schema/resolve-schema.ts"
import type {
  ColumnSchema,
  TableDescriptor,
  TableSchema,
  ViewDescriptor,
  ViewGroups,
  ViewJoin,
  ViewRanking,
  WrittenView,
} from "../../../data/schema/schema.ts"
import { rowsTable, shownTable } from "../../../data/schema/shown-table.ts"
import type { TableLookup } from "../../../data/views/stages.ts"
import { hiddenPartIds } from "../../../data/views/view-parts.ts"
import { WINDOW_END, baseColumnOf } from "../../../data/entries/view-shape.ts"
import { assert } from "../../../runtime/pure.ts"
import { isAggregateName } from "../../functions/view-function-names.ts"
import type { Selectable, SqlNode } from "../../language/ast-terms.ts"
import { TRUE_NODE, allOf, conditionOf, conjunctsOf, sqlNode } from "../../language/conditions.ts"
import { parseWhere } from "../../language/parse-relations.ts"
import { parseHaving } from "../../language/parse-select.ts"
import { parseSelectable } from "../../language/parse-selectables.ts"
import { parseCqlOrSql } from "../../language/sql-fallback.ts"
import { asOperand, columnNode, parseExpression, replaceColumns, replaceNodes } from "../../terms/expression-tree.ts"
import { Aggregate } from "./aggregate.ts"
import { Filter } from "./filter.ts"
import { Join, fullNameOf } from "./join.ts"
import type { Operator, Output, Replace } from "./operator.ts"
import { Project } from "./project.ts"
import { Scan } from "./scan.ts"
import { Union } from "./union.ts"
import { Unnest } from "./unnest.ts"
import { Window } from "./window.ts"

/** A view's descriptor outlives changes to its tables, so a plan is valid only with the descriptors that were read. */
const plans = new WeakMap<TableDescriptor, { readonly plan: Operator; readonly read: readonly TableDescriptor[] }>()

/** Returns the plan of a view, which is cached. REQUIRES: it is not the hidden side of a join. */
export function decodeView(table: TableDescriptor, byId: TableLookup): Operator {
  const cached = plans.get(table)
  if (cached?.read.every((each) => byId(each.id) === each) === true) return cached.plan
  const read: TableDescriptor[] = []
  const plan = decode(table, (id) => read[read.push(byId(id)) - 1] as TableDescriptor)
  plans.set(table, { plan, read })
  return plan
}

function decode(table: TableDescriptor, byId: TableLookup): Operator {
  const { view } = table
  assert(view !== null, "only a view has a plan")
  const { written, union, groups, ranking } = view
  const stored = resolveTable(table)
  let select = selectOf(stored, byId)
  // A view on a union is stored in branches too, but its definition only scans that union.
  const isUnion = union !== undefined && byId((written as WrittenView).from).view?.union === undefined
  const others = isUnion ? hiddenPartIds(view).map((id) => selectOf(resolveTable(byId(id)), byId)) : []
  const rows = isUnion ? new Union([select, ...others]) : select
  if (written?.outer !== undefined) select = project(rows, written.outer)
  else if (isUnion) return rows
  if (groups !== undefined) return aggregate(select, groups)
  return ranking === undefined ? select : window(select, ranking, rowsTable(stored))
}

/** Returns the innermost SELECT, without its groups or ranking. */
function selectOf(table: TableSchema, byId: TableLookup): Project {
  const view = table.view as ViewDescriptor
  const { written, whereClause, join } = view
  const scan = scanOf(byId(written?.from ?? view.baseTable), table, byId)
  if (written !== undefined) {
    const from = join === undefined ? withUnnest(scan, view) : joinOf(table, join, byId)
    return project(from, { selectors: written.selectors, whereClause })
  }
  // RENAME leaves the names in a hidden part as they are.
  const outputs = table.columns.map(({ id, name }) => ({
    name,
    node: columnNode(scan.table.columnById[baseColumnOf(view, id) ?? -1]?.name ?? name),
  }))
  return new Project(filtered(scan, whereClause, outputs), outputs, view.includeAllColumns)
}

/** Expressions over the scan follow the semantics of `reader`, as they did when it was compiled. */
function scanOf(table: TableDescriptor, reader: TableSchema, byId: TableLookup, alias?: string): Scan {
  const branches = table.view?.union === undefined ? [] : [table, ...hiddenPartIds(table.view).map(byId)]
  return new Scan(underSemantics(shownTable(resolveTable(table)), reader.semantics), alias, branches)
}

function withUnnest(scan: Scan, { written, unnest }: ViewDescriptor): Operator {
  if (written?.unnest === undefined || unnest === undefined) return scan
  const { argument, names } = written.unnest
  const { hop, columns: stored } = unnest
  const path = stored[0] as ColumnSchema
  const length = (ms: number): Selectable => parseExpression(ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`)
  const clause = {
    argument: parseExpression(argument),
    names,
    // Only a list's position follows the value. Other paths come first.
    hasOrdinality: hop === undefined && path.name === names[1],
    ...(hop === undefined ? {} : { hop: { slide: length(hop.slideMs), size: length(hop.sizeMs) } }),
  }
  // The end of a window is not stored, and an element that can be null is stored wrapped.
  const wrapper = stored[1]?.type
  const type = wrapper?.kind === "tuple" ? (wrapper.elements[1] as CqlType) : path.type
  const added = names.map(
    (name) => stored.find((each) => each.name === name) ?? { ...path, id: WINDOW_END, name, type },
  )
  // Under a derived key, the id of a list element has a name that the clause lacks.
  const id = path.name === `${names[0]}$id` ? [path] : []
  const columns = [...scan.table.columns, ...added, ...id]
  const columnByName = new Map(columns.map((column) => [column.name, column]))
  const clustering = [...scan.table.clustering, path]
  return new Unnest(scan, clause, { ...scan.table, clustering, columns, columnByName })
}

function joinOf(table: TableSchema, join: ViewJoin, byId: TableLookup): Join {
  const texts = ["", join.on, ...(join.further ?? []).map(({ on }) => on)]
  const sides = joinSides(table.descriptor)
  return new Join(
    sides.map(({ base, alias }) => scanOf(byId(base), table, byId, alias)),
    sides.map(({ alias, isOuter }, at) => ({ alias, isOuter, on: conditionsIn(texts[at]).map(withFullNames) })),
  )
}

/** The texts of a join qualify every column, which the parser reads as a field of the alias. */
function withFullNames(expression: Selectable): Selectable {
  return replaceNodes(expression, (node) =>
    node.kind === "field" && node.operand.kind === "column"
      ? columnNode(fullNameOf(node.operand.name, node.field))
      : null,
  )
}

function resolverFor(input: Operator): Replace {
  return input instanceof Join ? withFullNames : (node) => node
}

function project(input: Operator, { selectors, whereClause }: NonNullable<WrittenView["outer"]>): Project {
  const resolve = resolverFor(input)
  const outputs = selectors.map(({ name, text }) => ({ name, node: resolve(parseExpression(text)), spelling: text }))
  return new Project(filtered(input, whereClause, outputs), outputs)
}

/**
 * WHERE is one term, which is parsed on demand. Reads do not need it, and must not depend on it: a stored view may have
 * some constants, such as a computed duration of zero, in a form that does not parse.
 */
function filtered(input: Operator, spelling: string, outputs: readonly Output[]): Operator {
  if (spelling === "") return input
  const parse = (): Selectable => {
    // A name that FROM lacks is an alias.
    const aliases = nodesByName(outputs)
    for (const name of input.names) aliases.delete(name)
    const condition = resolverFor(input)(allOf(conditionsIn(spelling)))
    return replaceColumns(condition, (name) => asOperand(aliases.get(name) ?? columnNode(name)))
  }
  let parsed: Selectable | undefined
  const term = {
    spelling,
    get node(): Selectable {
      return (parsed ??= parse())
    },
  }
  return new Filter(input, [term])
}

/** Parses a stored WHERE or ON clause into its conjuncts, without resolving names. */
function conditionsIn(text = ""): Selectable[] {
  if (text === "") return []
  return parseCqlOrSql(text, (stream) => {
    const conditions = stream.isSql ? conjunctsOf(parseSelectable(stream)) : parseWhere(stream).map(conditionOf)
    stream.expectEnd()
    return conditions
  })
}

function aggregate(rows: Project, { columns, selectors, having, isWhole }: ViewGroups): Aggregate {
  const outputs = columns.map(({ name }, at) => {
    const spelling = selectors[at] as string
    return { name, node: parseExpression(spelling), spelling }
  })
  const groupBy = isWhole === true ? [] : columns.flatMap(({ name, kind }) => (kind === "regular" ? [] : name))
  const aliases = nodesByName(outputs)
  // Outside an aggregate, a name in HAVING is an alias first.
  const resolve = (node: Selectable): Selectable | null =>
    node.kind === "column"
      ? asOperand(aliases.get(node.name) ?? node)
      : node.kind === "countRows" || (node.kind === "function" && isAggregateName(node.name))
        ? node
        : null
  const parsed = parseCqlOrSql(having === undefined ? "" : `HAVING ${having}`, (stream) => {
    const conditions = parseHaving(stream).having ?? []
    stream.expectEnd()
    return conditions
  })
  const conditions = parsed.map(({ operand, operator, values, text }) => {
    const node = values[0] === TRUE_NODE ? operand : sqlNode(values.length > 1 ? "in" : operator, [operand, ...values])
    return { node: replaceNodes(node, resolve), spelling: text }
  })
  return new Aggregate(rows, outputs, groupBy, conditions)
}

/** The window is not stored, because it follows from the view's key. */
function window({ inputs: [input], outputs }: Project, ranking: ViewRanking, key: TableSchema): Window {
  const nodes = nodesByName(outputs)
  const nodeOf = ({ name }: ColumnSchema): Selectable => nodes.get(name) as Selectable
  const partitionBy = ranking.isWhole === true ? [] : key.partitionKey.map(nodeOf)
  const orderBy = key.clustering
    .slice(0, ranking.orderColumns)
    .map((column) => ({ expression: nodeOf(column), descending: column.reversed }))
  const { function: name, limit, filterText } = ranking
  const texts = [limit === undefined ? [] : `${name}() <= ${limit}`, filterText ?? []].flat()
  const condition = texts.length === 0 ? [] : [parseExpression(texts.join(" AND "))]
  const qualify = texts.length < 2 ? condition : (condition[0] as SqlNode).operands
  const resolve = resolverFor(input instanceof Filter ? input.inputs[0] : input)
  return new Window(
    input,
    outputs,
    { function: name, partitionBy, orderBy, ...(limit === undefined ? {} : { limit }) },
    qualify.map(resolve),
  )
}

function nodesByName(outputs: readonly Output[]): Map<string, Selectable> {
  return new Map(outputs.map(({ name, node }) => [name, node]))
}
