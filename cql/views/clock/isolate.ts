// Moves the clock out of a SELECT that has just been bound. Each clock term (clock-terms.ts) becomes a column or a
// condition of a stage, and the SELECT reads that stage's result like a table. No later pass sees the clock.
//
// A term is computed as early as possible: on one table of a join, or else on the rows, or else on the groups.
import { InvalidRequestError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { readsClock } from "../../language/clock-calls.ts"
import { conjunctsOf, withoutParentheses } from "../../language/conditions.ts"
import { hasAggregate, isNativeAggregate } from "../../select/run/select-having.ts"
import { columnNode, columnsIn, expressionCql, replaceColumns, replaceNodes } from "../../terms/expression-tree.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import { Join, fullNameOf, qualifiedCql } from "../plan/join.ts"
import { propagatesNull } from "../plan/null-inputs.ts"
import { type Replace, nodesOf } from "../plan/operator.ts"
import { Project } from "../plan/project.ts"
import { Selection } from "../plan/selection.ts"
import { type Block, isBlock, sourceOf, whereOf, withSource } from "../rewrite/merge.ts"
import { ClockTerms, continuousClock } from "./clock-terms.ts"
import { ClockStage, type StoreTimed } from "./clock-stage.ts"

/** Returns an equivalent block that does not read the clock. Throws InvalidRequestError. */
export function withoutClock(block: Block, store: StoreTimed): Block {
  const source = sourceOf(block)
  if (isBlock(source)) {
    const lower = withoutClock(source, store)
    if (lower !== source) return withoutClock(withSource(block, lower), store)
  }
  const join = source instanceof Join ? source : null
  const timed = [...(join?.expressions ?? []), ...whereOf(block), ...block.expressions].find(readsClock)
  if (timed === undefined) return block
  // The source may have no types yet. `ClockStage.attach` checks the terms again.
  const terms = new ClockTerms(() => true)
  const order: Replace = (node) => terms.ordered(node)
  const from = join?.over(join.inputs, order) ?? source
  const ordered = block.over([Filter.of(from, whereOf(block).map(order))], order)
  const next = overTimedSides(ordered, terms, store) ?? overTimedRows(ordered, terms, store) ?? overGroups(ordered)
  if (next === null) throw continuousClock(join?.unqualify(timed) ?? timed)
  return withoutClock(next, store)
}

/** Returns null if no term of a join reads a single table. */
function overTimedSides(block: Block, terms: ClockTerms, store: StoreTimed): Block | null {
  const join = sourceOf(block)
  if (!(join instanceof Join)) return null
  const stages = join.inputs.map(({ names }) => new ClockStage("$side", names))
  /** A column of a stage is null in unmatched rows, which a table's own ON (that of `own`) never sees. */
  const sideOf = (term: Selectable, own: number): number | null => {
    const [side = own, other] = join.sidesOf(term)
    const isSame = side === own || !join.isOuter(side) || columnsIn(term).some((name) => propagatesNull(term, name))
    return other === undefined && isSame ? side : null
  }
  const replacer = (own: number): Replace => {
    return (expression) =>
      terms.replace(expression, (term) => {
        const side = sideOf(term, own)
        // The ON of a LEFT JOIN cannot wait for the joined rows, but the operands of its term may read one table each.
        if (side === null)
          return join.isOuter(own) ? replaceNodes(term, (part) => (part === term ? null : replacer(own)(part))) : null
        const name = (stages[side] as ClockStage).select(join.unqualify(term))
        return columnNode(fullNameOf(join.aliases[side] as string, name))
      })
  }
  const rewritten = (conditions: readonly Selectable[], own: number): Selectable[] =>
    conditions.flatMap(conjunctsOf).flatMap((node) => {
      const side = terms.isTerm(node) ? sideOf(node, own) : null
      if (side === null || (side !== own && (join.isOuter(own) || join.isOuter(side)))) return replacer(own)(node)
      stages[side]?.conditions.push(join.unqualify(node))
      return []
    })
  const on = join.on.map(rewritten)
  const stuck = on.flatMap((nodes, side) => (join.isOuter(side) ? nodes : [])).find(readsClock)
  if (stuck !== undefined)
    throw new InvalidRequestError(
      `In the ON of a LEFT JOIN, a materialized view can compare the current time only with the columns of one table (got ${qualifiedCql(stuck)})`,
    )
  const moved = on.flat().filter(readsClock)
  const where = [...rewritten(whereOf(block), 0), ...moved]
  const rest = withRowExpressions(block, replacer(0))
  if (moved.length === 0 && stages.every(({ isEmpty }) => isEmpty)) return null
  const used = new Set([...join.expressions, ...whereOf(block), ...block.expressions].flatMap(columnsIn))
  const inputs = join.inputs.map((input, side) => {
    const stage = stages[side] as ClockStage
    const names = input.names.filter((name) => used.has(fullNameOf(join.aliases[side] as string, name)))
    const outputs = names.map((name) => ({ name, node: columnNode(name) }))
    return stage.isEmpty ? input : store(new Project(new Filter(input, []), outputs), stage)
  })
  const sides = join.sides.map((side, at) => ({ ...side, on: (on[at] ?? []).filter((node) => !readsClock(node)) }))
  return rest.over([Filter.of(new Join(inputs, sides), where)], (node) => node)
}

/** Returns null if no term can be computed from one row of the block's source. */
function overTimedRows(block: Block, terms: ClockTerms, store: StoreTimed): Block | null {
  const source = sourceOf(block)
  const named = block.outputs.filter(({ node }) => node.kind === "column")
  const rows = new Selection(source, named, [...block.names, "scope"])
  const stage = new ClockStage("$clock", [...source.names, ...block.names])
  const fixed = whereOf(block).filter((node) => !readsClock(node))
  // Groups are stored in any case, so a SELECT of their columns would add a stage.
  const isWhole = source instanceof Aggregate && fixed.length === 0
  const stored: Replace = (node) =>
    replaceColumns(node, (name) => columnNode(isWhole || stage.has(name) ? name : rows.select(columnNode(name))))
  const replace: Replace = (node) => terms.replace(node, (term) => columnNode(stage.select(stored(term))))
  const where = whereOf(block).flatMap((node) => {
    if (!terms.isTerm(node)) return readsClock(node) ? replace(node) : []
    stage.conditions.push(stored(node))
    return []
  })
  const timed = withRowExpressions(block, replace)
  if (stage.isEmpty) return null
  const [rest, conditions] = [timed.over(timed.inputs, stored), where.map(stored)]
  const result = store(isWhole ? source : new Project(Filter.of(source, fixed), rows.outputs), stage)
  return rest.over([Filter.of(result, conditions)], (node) => node)
}

/** Makes the expressions over groups that read the clock a SELECT of their own. Returns null if there are none. */
function overGroups(block: Block): Block | null {
  if (!(block instanceof Aggregate)) return null
  let isInRows = whereOf(block).some(readsClock)
  withRowExpressions(block, (node) => {
    isInRows ||= readsClock(node)
    return node
  })
  if (isInRows) return null
  const fixed = block.outputs.filter(({ node }) => !readsClock(node))
  const groups = new Selection(sourceOf(block), fixed, block.names)
  const grouped: Replace = (expression) =>
    replaceNodes(expression, (node) => {
      if (readsClock(node) || (node.kind === "tuple" && node.elements.length > 1)) return null
      const isConstant = columnsIn(node).length === 0 && !hasAggregate(node)
      return isConstant ? node : columnNode(groups.select(withoutParentheses(node), `$group${groups.columns.size}`))
    })
  const outputs = block.outputs.map(({ name, node }) => ({
    name,
    node: readsClock(node) ? grouped(node) : columnNode(name),
  }))
  const having = nodesOf(block.having).flatMap(conjunctsOf)
  const conditions = having.filter(readsClock).map(grouped)
  const kept = having.flatMap((node) => (readsClock(node) ? [] : { node }))
  const aggregate = new Aggregate(block.inputs[0], groups.outputs, block.groupBy, kept, block.needsNullGroups)
  return new Project(Filter.of(aggregate, conditions), outputs)
}

/** Rewrites the expressions that the block computes for each input row, except those of WHERE. */
function withRowExpressions(block: Block, replace: Replace): Block {
  if (!(block instanceof Aggregate)) return block.over(block.inputs, replace)
  const keys = new Set(block.keys.map(({ node }) => expressionCql(withoutParentheses(node))))
  return block.over(block.inputs, (expression) =>
    replaceNodes(expression, (node) => {
      if (!readsClock(node)) return node
      return isNativeAggregate(node) || keys.has(expressionCql(node)) ? replace(node) : null
    }),
  )
}
