// Stores the input of a Window that cannot read it directly, together with the terms that will be the window's key. A
// term that can be null is wrapped (nullable-keys.ts), unless the window is a top-N view that leaves such rows out.
import type { Selectable } from "../../language/ast-terms.ts"
import { sqlNode } from "../../language/conditions.ts"
import { asOperand, columnNode, columnsIn, expressionCql, replaceColumns } from "../../terms/expression-tree.ts"
import { rankLimit } from "../bind/rank-limit.ts"
import type { Definition } from "../bind/select.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import { propagatesNull } from "../plan/null-inputs.ts"
import { canBeNull, keyNameOf, nullableKey, wrappedIn } from "../plan/nullable-keys.ts"
import { type Operator, type Replace, replacedOutputs } from "../plan/operator.ts"
import { Project } from "../plan/project.ts"
import { Selection, scanOf } from "../plan/selection.ts"
import { Window, replacedRanking } from "../plan/window.ts"
import { filterOf, sourceOf, whereOf } from "../rewrite/merge.ts"
import type { Store } from "./split.ts"

interface Stages extends Pick<Definition, "semantics"> {
  readonly store: Store
}

/** Returns the window over a stored result, or over its own source if it needs none. Throws InvalidRequestError. */
export function withKeyTerms(written: Window, stages: Stages): Window {
  if (written.ranking.nulls === "wrapped" || !keepsNulls(written, stages)) return written
  const filter = filterOf(written)
  const keyOf = (node: Selectable, sortsNullsFirst = false): Selectable =>
    canBeNull(node, filter) ? nullableKey(node, sortsNullsFirst) : node
  const { partitionBy, orderBy } = written.ranking
  const ranking = {
    ...written.ranking,
    partitionBy: partitionBy.map((node) => keyOf(node)),
    orderBy: orderBy.map(({ expression, descending, nullsFirst = descending }) => ({
      expression: keyOf(expression, nullsFirst !== descending),
      descending,
    })),
    nulls: "wrapped" as const,
  }
  const window = new Window(filter, written.outputs, ranking, written.qualify)
  const source = sourceOf(window)
  if (source instanceof Aggregate || source instanceof Window) return overStoredBlock(window, source, stages)
  // The branches of a union cannot compute anything from the merged rows.
  const isOverUnion = scanOf(source).branches.length > 0 && hasMore(written)
  return isOverUnion || !window.terms.every(isKnownOnWrite) ? overStoredRows(window, stages) : window
}

function keepsNulls(window: Window, { semantics }: Stages): boolean {
  return semantics === "sql" || hasMore(window) || !window.terms.every(isKnownOnWrite)
}

/** Whether the window is more than a plain top-N view. */
function hasMore({ ranking, qualify }: Window): boolean {
  return ranking.nulls !== undefined || rankLimit(qualify, ranking.function).limit === undefined
}

function isKnownOnWrite(term: Selectable): boolean {
  return wrappedIn(term) === null && columnsIn(term).every((name) => propagatesNull(term, name))
}

/** The block below is stored anyway, so it computes the terms too. */
function overStoredBlock(window: Window, block: Aggregate | Window, stages: Stages): Window {
  const nodes = new Map(block.outputs.map(({ name, node }) => [name, node]))
  const columns = new Selection(block, [], [...block.names, ...window.names])
  const keyed = withStoredTerms(window, columns, (node) => node)
  const terms = replacedOutputs(columns.outputs, (term) =>
    replaceColumns(term, (name) => asOperand(nodes.get(name) as Selectable)),
  )
  return over(keyed, block.selecting([...block.outputs, ...terms]), whereOf(window), stages)
}

function overStoredRows(window: Window, stages: Stages): Window {
  const source = sourceOf(window)
  const named = window.outputs.filter(({ node }) => node.kind === "column")
  const columns = new Selection(source, named, [...window.names, "scope"])
  const keyed = withStoredTerms(window, columns, (node) =>
    replaceColumns(node, (name) => columnNode(columns.select(columnNode(name)))),
  )
  return over(keyed, new Project(Filter.of(source, whereOf(window)), columns.outputs), [], stages)
}

/** Adds the computed terms to `columns`. `replace` rewrites the other expressions. */
function withStoredTerms(window: Window, columns: Selection, replace: Replace): Window {
  const nameOf = (node: Selectable): string | undefined =>
    window.outputs.find((each) => expressionCql(each.node) === expressionCql(node))?.name
  const stored = (node: Selectable): Selectable => {
    if (node.kind === "column") return replace(node)
    return columnNode(
      columns.select(node, keyNameOf(nameOf(wrappedIn(node) ?? node) ?? `term$${columns.columns.size}`)),
    )
  }
  const { inputs, outputs, ranking, qualify } = window
  return new Window(
    inputs[0],
    replacedOutputs(outputs, replace),
    replacedRanking(ranking, stored),
    qualify.map(replace),
  )
}

/** The added conditions change no result. They replace the advice to write them, which would name the stored columns. */
function over(window: Window, input: Operator, where: readonly Selectable[], stages: Stages): Window {
  const stored = stages.store(input)
  const regular = window.terms.filter((term) => canBeNull(term, stored))
  const conditions = [...where, ...regular.map((term) => sqlNode("isNull", [term], true))]
  return window.over([Filter.of(stored, conditions)], (node) => node)
}
