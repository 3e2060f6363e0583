// Emits a view with UNION ALL, or on a view that has it.
//
// Each branch is stored as an ordinary view: the first in the union's own table, and the others in hidden parts. A
// query on a union is pushed into each branch as a view on a view, and so is again a union. Its groups or ranking then
// apply to the merged rows. A union in FROM works the same way, but its own branches are not stored.
import { resolveTable, underSemantics } from "../../../data/schema/resolve-schema.ts"
import type { TableDescriptor, ViewDescriptor, WrittenView } from "../../../data/schema/schema.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { assert } from "../../../runtime/pure.ts"
import { CorrectableError, InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { isFixed, selectorOf } from "../../terms/expression-tree.ts"
import { type Key, NO_KEY, isGiven } from "../bind/key.ts"
import { unnested } from "../bind/unnest.ts"
import type { Layout } from "../place/layout.ts"
import { type Branch, unionColumns } from "../place/union-branches.ts"
import { type KeyedColumns, completedKey, constantsOf } from "../place/union-key.ts"
import { Scan } from "../plan/scan.ts"
import { scanOf } from "../plan/selection.ts"
import { Unnest } from "../plan/unnest.ts"
import { correctedView, unionText, viewText } from "./correction.ts"
import { type Target, partTarget } from "./rows.ts"
import { rowKeyOf } from "../stored/source.ts"
import { combinedBranches } from "./union-layout.ts"
import { type CompiledView, emitView, withCorrection } from "./view.ts"
import { queriesIn } from "../../language/query-tree.ts"

/** The branches of a union in FROM have ids from here, which stay below those of all tables. */
const UNSTORED_ID = -1000

/** Throws InvalidRequestError. */
export function emitUnion(branches: readonly Branch[], key: Key, target: Target): CompiledView {
  const columns = unionColumns(branches, target.schema)
  const build = (keyed: KeyedColumns, { clusteringOrder }: Key): CompiledView => {
    checkKeyHasValues(keyed, branches)
    const layouts = branches.map(({ source, where }, at) => {
      const selectors = keyed.columns.map(({ name, nodes }) => selectorOf(nodes[at] as Selectable, name))
      return { source, where, selectors, primaryKey: keyed.primaryKey, clusteringOrder }
    })
    return combined(layouts, target)
  }
  const completed = (): KeyedColumns => completedKey(branches, columns, key.primaryKey)
  if (!isGiven(key)) return build(completed(), key)
  return withCorrection(
    () => build({ columns, primaryKey: key.primaryKey }, key),
    (problem) => {
      const keyed = completed()
      const corrected = withCompleteOrder({ ...key, primaryKey: keyed.primaryKey })
      return new CorrectableError(problem, unionText(target.statement, corrected, build(keyed, corrected).views))
    },
  )
}

/** Returns a union in FROM as the Scan of a named union, which is not added to the schema. Throws InvalidRequestError. */
export function unstoredUnion(branches: readonly Branch[], target: Target): Scan {
  const { views } = emitUnion(branches, NO_KEY, { ...target, id: UNSTORED_ID })
  const unstored = views.map((branch) => ({ ...branch, name: `${branch.name}$from` }))
  const table = resolveTable({ ...(unstored[0] as TableDescriptor), name: "subquery" })
  return new Scan(underSemantics(table, "sql"), undefined, unstored)
}

/** Throws InvalidRequestError. REQUIRES: the layout reads a union. */
export function emitOnUnion(layout: Layout, target: Target): CompiledView {
  const { table: union, branches } = scanOf(layout.source)
  const isStored = union.id !== UNSTORED_ID
  const tables = isStored ? target.keyspace.tables : [...target.keyspace.tables, ...branches]
  const pushedDown = (query: Layout): CompiledView =>
    combined(
      branches.map((branch) => overBranch(query, branch, target)),
      { ...target, keyspace: { ...target.keyspace, tables } },
    )
  const { views, warnings } = withCorrection(
    () => pushedDown(layout),
    (problem) => {
      const corrected = withCompleteOrder(correctedView(layout, union))
      const [first] = pushedDown(corrected).views
      if (queriesIn(target.statement.query).length === 1)
        return new CorrectableError(
          problem,
          viewText(target.statement, corrected, first?.view as ViewDescriptor, union.descriptor),
        )
      const key = rowKeyOf(union).map(quoteIdentifier).join(", ")
      return new InvalidRequestError(`${problem}. Select the union's key (${key}), and include it in PRIMARY KEY`)
    },
  )
  if (isStored) return { views, warnings }
  const withTexts = views.map((part, at) => {
    const view = part.view as ViewDescriptor
    const { written, whereClause } = (branches[at] as TableDescriptor).view as ViewDescriptor
    const outer = { selectors: (view.written as WrittenView).selectors, whereClause: view.whereClause }
    return { ...part, view: { ...view, whereClause, written: { ...(written as WrittenView), outer } } }
  })
  return { views: withTexts, warnings }
}

/** The branch takes the union's name, which errors and DESCRIBE show. */
function overBranch(layout: Layout, branch: TableDescriptor, { schema }: Target): Layout {
  const { source } = layout
  const { table, alias } = scanOf(source)
  const scan = new Scan(underSemantics(resolveTable({ ...branch, name: table.name }), "sql"), alias)
  if (!(source instanceof Unnest)) return { ...layout, source: scan }
  return { ...layout, source: new Unnest(scan, source.clause, unnested(source.clause, scan.table, schema).table) }
}

function combined(layouts: readonly Layout[], target: Target): CompiledView {
  const compiled = layouts.map((layout, at) => emitView(layout, partTarget(target, at)))
  const branches = compiled.flatMap(({ views }) => views)
  assert(branches.length === layouts.length, "a branch has no parts of its own")
  return { views: combinedBranches(branches, target.keyspace), warnings: compiled.flatMap(({ warnings }) => warnings) }
}

function checkKeyHasValues({ columns, primaryKey }: KeyedColumns, branches: readonly Branch[]): void {
  const key = [...primaryKey.partitionKey, ...primaryKey.clustering]
  for (const column of columns.filter(({ name }) => key.includes(name))) {
    const { values } = constantsOf(column, branches)
    const branch = column.nodes.findIndex((node, at) => isFixed(node) && values[at] === null)
    if (branch >= 0)
      throw new InvalidRequestError(
        `Key column ${column.name} is null in branch ${branch + 1} of UNION ALL, which would have no rows: select a constant instead`,
      )
  }
}

function withCompleteOrder<Keyed extends Key>(keyed: Keyed): Keyed {
  const { clusteringOrder: given, primaryKey } = keyed
  const clusteringOrder = primaryKey.clustering.map(
    (column) => given.find((each) => each.column === column) ?? { column, descending: false },
  )
  return given.length === 0 ? keyed : { ...keyed, clusteringOrder }
}
