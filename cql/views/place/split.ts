// Splits a block that one view cannot compute into a part that is stored and an equivalent block over its result.
import { assert } from "../../../runtime/pure.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"

import { columnNode, columnsIn, replaceColumns } from "../../terms/expression-tree.ts"
import { equalities, joinKeys } from "../bind/join-keys.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import { Join, fullNameOf, qualifiedCql, innerConditions } from "../plan/join.ts"
import { rejectsNull } from "../plan/null-inputs.ts"
import { type Operator, type Replace, replacedOutputs } from "../plan/operator.ts"
import { Project } from "../plan/project.ts"
import type { Scan } from "../plan/scan.ts"
import { Selection, takeName } from "../plan/selection.ts"
import { type Block, sourceOf, whereOf } from "../rewrite/merge.ts"

/** Makes the plan a hidden view, and returns the Scan of its result. Throws InvalidRequestError. */
export type Store = (plan: Operator) => Scan

/** Stores the columns that the block reads. REQUIRES: an Aggregate has no columns outside its terms and aggregates. */
export function overStoredRows(block: Block, store: Store): Block {
  const source = sourceOf(block)
  // The terms of GROUP BY are computed before they are stored, so they may read any tables and replace nulls.
  const terms = new Map(block instanceof Aggregate ? block.keys.map(({ name, node }) => [node, name]) : [])
  const named = block.outputs.filter(({ node }) => terms.has(node) || node.kind === "column")
  const rows = new Selection(source, named, [...block.names, "scope"])
  const rest = block.over(block.inputs, (node) => {
    const term = terms.get(node)
    if (term !== undefined) return columnNode(term)
    return replaceColumns(node, (name) => columnNode(rows.select(columnNode(name))))
  })
  const stored = store(new Project(Filter.of(source, whereOf(block)), rows.outputs))
  return rest.over([new Filter(stored, [])], (node) => node)
}

/** Stores the first tables that have a common key, and joins the others to them. Throws InvalidRequestError. */
export function overStoredPrefix(project: Block, store: Store): Project {
  const join = sourceOf(project)
  assert(project instanceof Project && join instanceof Join, "only the rows of a join are joined in stages")
  const where = whereOf(project)
  const count = prefixLength(join, where)
  checkOuterKeys(join, where, count)
  const { outputs } = project
  const named = outputs.filter(({ node }) => node.kind === "column" && isWithin(node, count, join))
  const rows = new Selection(join, named, project.names)
  const alias = takeName(join.aliases.slice(0, count).join("_"), "joined", new Set(join.aliases))
  const overPrefix: Replace = (expression) =>
    replaceColumns(expression, (name) =>
      columnNode(join.named(name).side < count ? fullNameOf(alias, rows.select(columnNode(name))) : name),
    )
  const selected = replacedOutputs(outputs, overPrefix)
  const sides = join.sides.slice(count).map((side) => ({ ...side, using: undefined, on: side.on.map(overPrefix) }))
  const conditions = where.filter((node) => !isWithin(node, count, join)).map(overPrefix)
  const stored = store(new Project(prefixOf(join, where, count), rows.outputs))
  const rest = new Join([stored, ...join.inputs.slice(count)], [{ alias, isOuter: false, on: [] }, ...sides])
  return new Project(Filter.of(rest, conditions), selected)
}

/** The join of the first `count` tables, with the conditions that need no others. */
function prefixOf(join: Join, where: readonly Selectable[], count: number): Filter {
  const prefix = new Join(join.inputs.slice(0, count), join.sides.slice(0, count))
  return Filter.of(
    prefix,
    where.filter((node) => isWithin(node, count, join)),
  )
}

function prefixLength(join: Join, where: readonly Selectable[]): number {
  for (let count = join.tables.length - 1; count >= 2; count--) {
    const { inputs, expressions } = prefixOf(join, where, count)
    if (joinKeys(expressions, inputs[0] as Join).keys.length > 0) return count
  }
  throw new InvalidRequestError(
    `The join of ${join.aliases[1]} needs an equality with an earlier table: change the order of the tables in FROM`,
  )
}

/** A row with a null join key is left out, which would undo the earlier LEFT JOIN. */
function checkOuterKeys(join: Join, where: readonly Selectable[], count: number): void {
  const later = join.on.flatMap((conjuncts, side) => (side >= count && join.isOuter(side) ? conjuncts : []))
  const isOptional = (name: string): boolean => {
    const { side } = join.named(name)
    return side < count && join.isOuter(side) && !innerConditions(join, where).some((node) => rejectsNull(node, name))
  }
  for (const [key] of equalities(later, join)) {
    if (!columnsIn(key).some(isOptional)) continue
    throw new InvalidRequestError(
      `A materialized view cannot LEFT JOIN on ${qualifiedCql(key)}, which an earlier LEFT JOIN can make null: ` +
        "use JOIN for the earlier table, or join the later two in a subquery",
    )
  }
}

function isWithin(node: Selectable, count: number, join: Join): boolean {
  return join.sidesOf(node).every((side) => side < count)
}
