// Splits a block that one view cannot compute into a part that is stored and an equivalent block over its result.
import { assert } from "../../../runtime/pure.ts"
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { sqlNode } from "../../language/conditions.ts"
import { columnNode, replaceNodes } from "../../terms/expression-tree.ts"
import { CONSTANT_KEY, type JoinKey, isAmong, joinKeys } from "../bind/join-keys.ts"
import { withNullReferences } from "../bind/null-joins.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import { Join, fullNameOf } from "../plan/join.ts"
import { canBeNull, isNullableKey } from "../plan/nullable-keys.ts"
import { type Operator, type Replace, nodesOf, replacedOutputs } from "../plan/operator.ts"
import { Project } from "../plan/project.ts"
import type { Scan } from "../plan/scan.ts"
import { Selection, takeName } from "../plan/selection.ts"
import { usesWindow } from "../plan/window.ts"
import { type Block, filterOf, sourceOf, whereOf } from "../rewrite/merge.ts"
import { inJoinableOrder } from "./constant-key.ts"

/** The tables that one stored view joins. A read holds a page of each in memory. */
export const MAX_JOIN_SIDES = 8

/** Makes the plan a hidden view, and returns the Scan of its result. Throws InvalidRequestError. */
export type Store = (plan: Operator) => Scan

/**
 * Stores the columns that the block reads, and the values of `computed`, of the arguments `sorted` and of the terms of
 * GROUP BY, which may therefore read any tables and replace nulls. REQUIRES: an Aggregate has no columns outside its terms
 * and aggregates.
 */
export function overStoredRows(
  block: Block,
  store: Store,
  computed: readonly Selectable[] = [],
  sorted: readonly Selectable[] = [],
): Block {
  const source = sourceOf(block)
  const terms = new Map(block instanceof Aggregate ? block.keys.map(({ name, node }) => [node, name]) : [])
  // Groups and windows may also compute the wrapped keys of a block above them, which are not values of an input row.
  const isOfRow = (node: Selectable): boolean =>
    block instanceof Aggregate ? isAmong(node, nodesOf(block.keys)) : !usesWindow(node)
  const isStored = (node: Selectable): boolean =>
    node.kind === "column" || (isNullableKey(node) && isOfRow(node)) || isAmong(node, [...computed, ...sorted])
  const named = block.outputs.filter(({ node }) => terms.has(node) || isStored(node))
  const rows = new Selection(source, named, [...block.names, "scope"])
  const rest = block.over(block.inputs, (expression) => {
    const term = terms.get(expression)
    if (term !== undefined) return columnNode(term)
    return replaceNodes(expression, (node) => (isStored(node) ? columnNode(rows.select(node)) : null))
  })
  const stored = store(new Project(Filter.of(source, whereOf(block)), rows.outputs))
  // The conditions change no result. They tell later passes what was known about the values before they were stored.
  const present = computed.filter((node) => !isNullableKey(node) && !canBeNull(node, filterOf(block)))
  const where = present.map((node) => sqlNode("isNull", [columnNode(rows.select(node))], true))
  return rest.over([Filter.of(stored, where)], (node) => node)
}

/** Stores the first tables that have a common key, and joins the others to them. Throws InvalidRequestError. */
export function overStoredPrefix(project: Block, store: Store): Project {
  const written = sourceOf(project)
  assert(project instanceof Project && written instanceof Join, "only the rows of a join are joined in stages")
  const where = whereOf(project)
  const count = prefixLength(written, where)
  const isProduct = keysOfPrefix(written, where, count)[0]?.expressions[0] === CONSTANT_KEY
  const reordered = isProduct ? inJoinableOrder(written, where) : null
  if (reordered !== null) return new Project(reordered, project.outputs)
  return overStoredTables(project, count, store)
}

/** Stores the join of the first `count` tables, and joins the others to it. Throws InvalidRequestError. */
export function overStoredTables(project: Project, count: number, store: Store): Project {
  const [written, where] = [sourceOf(project) as Join, whereOf(project)]
  // Leaving out the rows with a null key would undo an earlier LEFT JOIN.
  const isOptional = (key: Selectable): boolean =>
    written.sidesOf(key).some((side) => side < count && written.isOuter(side))
  const join = withNullReferences(written, filterOf(project), (key, side) => side >= count && isOptional(key))
  const { outputs } = project
  const named = outputs.filter(({ node }) => node.kind === "column" && isWithin(node, count, join))
  const rows = new Selection(join, named, project.names)
  const alias = takeName(join.aliases.slice(0, count).join("_"), "joined", new Set(join.aliases))
  const overPrefix: Replace = (expression) =>
    replaceNodes(expression, (node) =>
      (node.kind === "column" || isNullableKey(node)) && isWithin(node, count, join)
        ? columnNode(fullNameOf(alias, rows.select(node)))
        : null,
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

export function keysOfPrefix(join: Join, where: readonly Selectable[], count: number): readonly JoinKey[] {
  const { inputs, expressions } = prefixOf(join, where, count)
  return joinKeys(expressions, inputs[0] as Join).keys
}

function prefixLength(join: Join, where: readonly Selectable[]): number {
  for (let count = Math.min(join.tables.length - 1, MAX_JOIN_SIDES); count >= 2; count--)
    if (keysOfPrefix(join, where, count).length > 0) return count
  throw new InvalidRequestError(
    `The join of ${join.aliases[1]} needs an equality with an earlier table: change the order of the tables in FROM`,
  )
}

function isWithin(node: Selectable, count: number, join: Join): boolean {
  return join.sidesOf(node).every((side) => side < count)
}
