// Decides whether a view that has stages also stores its last join, which readers would otherwise compute.
import { typeName } from "../../../data/types/type-name.ts"
import { canFail } from "../../expressions/fallible-expressions.ts"
import { conditionOf } from "../../language/conditions.ts"
import { columnsIn } from "../../terms/expression-tree.ts"
import { coversKey, joinKeys } from "../bind/join-keys.ts"
import { Join } from "../plan/join.ts"
import type { Scan } from "../plan/scan.ts"
import { hasConstantKey } from "./constant-key.ts"
import type { Layout } from "./layout.ts"

/**
 * True if the later tables select among the rows of the first, as after NOT EXISTS, and if a stage can follow that
 * without rereading rows that stay as they are. `isTotal` recognizes the result of an aggregate without GROUP BY.
 */
export function isWorthStoring(layout: Layout, isTotal: (scan: Scan) => boolean): boolean {
  const { source: join, groups, rank, selectors } = layout
  if (!(join instanceof Join) || (groups ?? rank) !== undefined || hasConstantKey(layout)) return false
  // A stored failure would also fail the reads of the row's other columns.
  if (selectors?.some(({ selectable }) => canFail(selectable, join.table)) === true) return false
  const { keys, on, where } = joinKeys(layout.where.map(conditionOf), join)
  const joined = keys.flatMap(({ expressions }) => expressions)
  const hasOneRow = join.inputs.map((scan, side) => isTotal(scan) || coversKey(joined, side, join))
  // A change of a later table makes the stage reread the partition.
  if (hasOneRow.includes(false, 1)) return false
  const ofKeys = keys.flatMap(({ equalities }) => equalities.map(({ conjunct }) => conjunct))
  const tested = [...on.filter((_, side) => !join.isOuter(side)).flat(), ...where]
    .flatMap((node) => (ofKeys.includes(node) ? [] : columnsIn(node)))
    .map((name) => join.named(name))
    .filter(({ side }) => side > 0)
  // A stored count or average changes with every write, and seldom changes which rows pass.
  const changesOften = tested.some(
    ({ side, column: { kind, type } }) =>
      join.tables[side]?.descriptor.stage !== undefined && kind === "regular" && typeName(type) !== "boolean",
  )
  if (changesOften && hasOneRow[0] === false) return false
  return tested.length > 0 || join.inputs.some((scan, side) => side > 0 && !join.isOuter(side) && isTotal(scan))
}
