// Prepares the input of a Window. A term that can be null is wrapped (plan/nullable-keys.ts).
import type { Selectable, SortKey } from "../../language/ast-terms.ts"
import { sqlNode } from "../../language/conditions.ts"
import { asOperand, columnNode, replaceColumns } from "../../terms/expression-tree.ts"
import { isAmong } from "../bind/join-keys.ts"
import { rankLimit } from "../bind/rank-limit.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import { canBeNull, isNullableKey, keyNameOf, nullableKey, nullableKeys } from "../plan/nullable-keys.ts"
import { replacedOutputs } from "../plan/operator.ts"
import { Selection, defaultName, scanOf } from "../plan/selection.ts"
import { hasIntervals, sortedTerm } from "../rewrite/sorted-terms.ts"
import { type Ranking, Window, replacedRanking } from "../plan/window.ts"
import { type Block, filterOf, sourceOf, whereOf } from "../rewrite/merge.ts"
import { MAX_NEW_KEY_COLUMNS } from "../stored/key-inputs.ts"
import { type Store, overStoredRows } from "./split.ts"
import { equalTerm, hasEqualValues } from "../rewrite/equal-terms.ts"

interface Stages {
  readonly store: Store
  readonly showsKeyColumns: boolean
}

/** Returns the window itself if it is ready to be laid out. Throws InvalidRequestError. */
export function withKeyTerms(written: Window, stages: Stages): Block {
  const { store } = stages
  const { ranking, qualify } = written
  if (ranking.isWrapped === true) return written
  const isPlain = ranking.isGeneral !== true && rankLimit(qualify, ranking.function).limit !== undefined
  const needsWrapper = (term: Selectable): boolean =>
    canBeNull(term, filterOf(written)) ||
    hasEqualValues(term, filterOf(written)) ||
    hasIntervals(term, filterOf(written))
  if (isPlain && stages.showsKeyColumns && !written.terms.some(needsWrapper))
    return written.withRanking({ ...ranking, isWrapped: true })
  const window = written.withRanking(wrapped(ranking, filterOf(written)))
  const source = sourceOf(window)
  if (source instanceof Aggregate || source instanceof Window) return overStoredBlock(window, source, store)
  // Each branch of a union has its own columns, so the merged rows have none for the functions to read.
  return !isPlain && scanOf(source).branches.length > 0 ? overStoredRows(window, store, window.terms) : window
}

function wrapped(ranking: Ranking, input: Filter): Ranking {
  const { partitionBy, orderBy } = ranking
  const keyOf = (term: Selectable, isSorted: boolean, isNullLeast: boolean): Selectable => {
    const equal = equalTerm(term, input)
    const node = isSorted ? sortedTerm(equal, input) : equal
    const needsWrapper = canBeNull(node, input) || (equal === term && hasEqualValues(term, input))
    return needsWrapper ? nullableKey(node, isNullLeast) : node
  }
  const isLong = partitionBy.length + orderBy.length > MAX_NEW_KEY_COLUMNS
  // A key can gain only a few columns, so neighbours in a long one share a column if they are sorted alike.
  const runs: SortKey[][] = []
  for (const { expression, descending, nullsFirst = descending } of orderBy) {
    if (isLong && orderBy.length > 1 && isAmong(expression, partitionBy)) continue
    const key = { expression: keyOf(expression, true, nullsFirst !== descending), descending }
    if (isLong && runs.at(-1)?.[0]?.descending === descending) runs.at(-1)?.push(key)
    else runs.push([key])
  }
  const keys = partitionBy.map((node) => keyOf(node, hasIntervals(node, input), false))
  return {
    ...ranking,
    partitionBy: isLong && keys.length > 0 ? [packed(keys)] : keys,
    orderBy: runs.map((run) => ({ ...(run[0] as SortKey), expression: packed(run.map((key) => key.expression)) })),
    isWrapped: true,
  }
}

function packed(keys: readonly Selectable[]): Selectable {
  return keys.length === 1 ? (keys[0] as Selectable) : nullableKeys(keys)
}

/** The block below is stored anyway, so it computes the terms too. */
function overStoredBlock(window: Window, block: Aggregate | Window, store: Store): Window {
  const nodes = new Map(block.outputs.map(({ name, node }) => [name, node]))
  const added = new Selection(block, [], [...block.names, ...window.names])
  const ranking = replacedRanking(window.ranking, (node) =>
    node.kind === "column"
      ? node
      : columnNode(added.select(node, isNullableKey(node) ? defaultName(node) : keyNameOf("term"))),
  )
  const terms = replacedOutputs(added.outputs, (term) =>
    replaceColumns(term, (name) => asOperand(nodes.get(name) as Selectable)),
  )
  const stored = store(block.selecting([...block.outputs, ...terms]))
  const keyed = window.withRanking(ranking)
  // The conditions change no result. They tell later passes what was known about the values before they were stored.
  const present = keyed.terms.flatMap((term) => (canBeNull(term, stored) ? sqlNode("isNull", [term], true) : []))
  return keyed.over([Filter.of(stored, [...whereOf(window), ...present])], (node) => node)
}
