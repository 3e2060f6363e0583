// The fourth pass: merges a SELECT with the subqueries below it into one block, which one stored view can compute.
// Expressions are substituted for the subquery's columns, and conditions are pushed down to its Filter or, if it ranks,
// to its Window.
import { assert } from "../../../runtime/pure.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { conjunctsOf, withoutParentheses } from "../../language/conditions.ts"
import { checkTreeDepth } from "../../language/tree-depth.ts"
import { checkExpressionLength, checkedType } from "../../expressions/computation.ts"
import { asOperand, columnsIn, replaceColumns } from "../../terms/expression-tree.ts"
import type { Expansions } from "../limits.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import type { Join } from "../plan/join.ts"
import { type Operator, type Replace, replacedOutputs, replacedTerms } from "../plan/operator.ts"
import { Project } from "../plan/project.ts"
import type { Scan } from "../plan/scan.ts"
import type { Unnest } from "../plan/unnest.ts"
import { Window, replacedRanking, usesWindow } from "../plan/window.ts"

/** One SELECT. Its input is a Filter, whose input is the block's source. */
export type Block = Project | Aggregate | Window
/** A source that a stored view can read directly. */
export type Source = Scan | Unnest | Join

export function isBlock(plan: Operator): plan is Block {
  return plan instanceof Project || plan instanceof Aggregate || plan instanceof Window
}

export function filterOf({ inputs: [filter] }: Block): Filter {
  assert(filter instanceof Filter, "a block reads a Filter")
  return filter
}

export function sourceOf(block: Block): Operator {
  return filterOf(block).inputs[0]
}

/** Returns the conjuncts of a block's WHERE. */
export function whereOf(block: Block): Selectable[] {
  return filterOf(block).expressions.flatMap(conjunctsOf)
}

/** Returns the block over another source with the same columns. */
export function withSource(block: Block, source: Operator): Block {
  const same: Replace = (node) => node
  return block.over([filterOf(block).over([source], same)], same)
}

/** Returns a block whose source is a Source, an Aggregate or, below a Window, another one. Throws InvalidRequestError. */
export function merged(outer: Block, expansions: Expansions): Block {
  const source = sourceOf(outer)
  if (!(source instanceof Project || (source instanceof Window && !(outer instanceof Window)))) return outer
  assert(!(outer instanceof Aggregate), "the subquery of an Aggregate is stored")
  const inner = merged(source as Block, expansions) as Project | Window
  checkUnusedColumns(outer, inner)
  const expand = substitution(inner, expansions)
  const conditions = replacedTerms(filterOf(outer).conditions, expand)
  if (inner instanceof Window) {
    assert(outer instanceof Project, "a ranking is stored before it is ranked again")
    const qualify = [...inner.qualify, ...conditions.map(({ node }) => node)]
    return new Window(inner.inputs[0], replacedOutputs(outer.outputs, expand), inner.ranking, qualify)
  }
  const filter = new Filter(sourceOf(inner), [...filterOf(inner).conditions, ...conditions])
  const block = outer.over([filter], expand)
  return block instanceof Window ? withBareTerms(block) : block
}

function substitution({ outputs }: Block, expansions: Expansions): Replace {
  const nodes = new Map(outputs.map(({ name, node }) => [name, node]))
  return (expression) => {
    // Each level of subqueries can multiply the size of an expression.
    let length = 0
    const expanded = replaceColumns(expression, (name) => {
      const node = nodes.get(name)
      assert(node !== undefined, "a bound expression names only columns of its input")
      if (node.kind !== "column") checkExpressionLength((length += expansions.add(node)))
      return expression.kind === "column" ? node : asOperand(node)
    })
    if (length > 0) checkTreeDepth(expanded)
    return expanded
  }
}

function withBareTerms({ inputs, outputs, ranking, qualify }: Window): Window {
  return new Window(inputs[0], outputs, replacedRanking(ranking, withoutParentheses), qualify)
}

/** The view omits the subquery's unused columns, so no later pass would report their mistakes. */
function checkUnusedColumns(outer: Block, inner: Block): void {
  const source = sourceOf(inner)
  if (isBlock(source)) return
  const used = new Set([...outer.expressions, ...filterOf(outer).expressions].flatMap(columnsIn))
  for (const { name, node } of inner.outputs)
    if (!used.has(name) && node.kind !== "column" && !usesWindow(node)) checkedType(node, (source as Source).table, [])
}
