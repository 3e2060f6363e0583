// Decides whether a view that has stages also stores its last join, which readers would otherwise compute.
import { typeName } from "../../../data/types/type-name.ts"
import { canFail } from "../../expressions/fallible-expressions.ts"
import { conditionOf } from "../../language/conditions.ts"
import { columnsIn, selectorName } from "../../terms/expression-tree.ts"
import { coversKey, joinKeys } from "../bind/join-keys.ts"
import { Join } from "../plan/join.ts"
import { wrappedIn } from "../plan/nullable-keys.ts"
import type { Scan } from "../plan/scan.ts"
import { hasConstantKey } from "./constant-key.ts"
import type { Layout } from "./layout.ts"
import { unmatchedSides } from "../plan/anti-joins.ts"

export interface FilteringJoin {
  /** Why a stage should not store the rows that pass, with advice, or null if it should. */
  readonly obstacle: string | null
}

/**
 * Returns null unless the later tables select among the rows of the first, as after NOT EXISTS. A stage is worth its cost
 * if it can follow that without rereading rows that stay as they are. `isTotal` recognizes the result of an aggregate
 * without GROUP BY.
 */
export function filteringJoin(layout: Layout, isTotal: (scan: Scan) => boolean): FilteringJoin | null {
  const { source: join, groups, rank, selectors } = layout
  if (!(join instanceof Join) || (groups ?? rank) !== undefined) return null
  const { keys, on, where } = joinKeys(layout.where.map(conditionOf), join)
  const ofKeys = keys.flatMap(({ equalities }) => equalities.map(({ conjunct }) => conjunct))
  const tested = [...on.filter((_, side) => !join.isOuter(side)).flat(), ...where]
    .flatMap((node) => (ofKeys.includes(node) ? [] : columnsIn(node)))
    .map((name) => join.named(name))
    .filter(({ side }) => side > 0)
  const needsTotal = join.inputs.some((scan, side) => side > 0 && !join.isOuter(side) && isTotal(scan))
  if (tested.length === 0 && !needsTotal) return null
  // NOT IN joins such a total, which tells whether its subquery has a null.
  const isFlag = (scan: Scan): boolean =>
    isTotal(scan) && scan.table.regulars.every(({ type, hidden }) => hidden !== null || typeName(type) === "boolean")
  if (hasConstantKey(layout) && !join.inputs.slice(1).every(isFlag))
    return {
      obstacle:
        "it has no equality, so a stage would reread all its rows: add one, or if the query has NOT IN, write NOT EXISTS instead",
    }
  // A stored failure would also fail the reads of the row's other columns.
  const fallible = selectors?.find(({ selectable }) => canFail(selectable, join.table))
  if (fallible !== undefined)
    return {
      obstacle: `the column ${selectorName(fallible)} can fail: select its operands, and compute it when reading`,
    }
  const joined = keys.flatMap(({ expressions }) => expressions)
  const hasOneRow = join.inputs.map((scan, side) => isTotal(scan) || coversKey(joined, side, join))
  // A change of a later table makes the stage reread the partition, or in an anti-join each row's first match.
  const probed = hasOneRow[0] === true ? unmatchedSides(join, where) : []
  const repeated = hasOneRow.findIndex((isOne, side) => side > 0 && !isOne && !probed.includes(side))
  if (repeated !== -1) {
    const values = joined.map((node) => wrappedIn(node) ?? node)
    return {
      obstacle: coversKey(values, repeated, join)
        ? "its key can be null: exclude the nulls in WHERE"
        : "a later table can have several rows for one join key: join it by its whole primary key",
    }
  }
  // A stored count or average changes with every write, and seldom changes which rows pass.
  const changesOften = tested.some(
    ({ side, column: { kind, type } }) =>
      join.tables[side]?.descriptor.stage !== undefined && kind === "regular" && typeName(type) !== "boolean",
  )
  if (changesOften && hasOneRow[0] === false)
    return {
      obstacle:
        "it tests a subquery's value that many rows share, and a stage would reread them whenever it changes: " +
        "if possible, test the value inside the subquery",
    }
  return { obstacle: null }
}
