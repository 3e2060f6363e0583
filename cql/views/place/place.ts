// The fifth pass: decides what is stored. It compares the key and order that a block needs with those that its source
// can be given. Where one base row determines each row, a view with another key provides them (a Layout). Otherwise a
// part of the plan becomes a stage: a hidden view whose result is stored, and read like a table.
import { canonicalJson } from "../../../data/support/canonical-json.ts"
import { assert } from "../../../runtime/pure.ts"
import { InvalidRequestError, UnstorableResultError } from "../../errors.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { sqlNode, withoutParentheses } from "../../language/conditions.ts"
import { isListCall } from "../../language/parse-aggregate-calls.ts"
import { asOperand, columnNode, nodesIn, replaceColumns, replaceNodes } from "../../terms/expression-tree.ts"
import { checkJoinable, equalities, joinKeys } from "../bind/join-keys.ts"
import { type Key, NO_KEY, isGiven } from "../bind/key.ts"
import type { Consumer } from "../bind/query.ts"
import type { Definition } from "../bind/select.ts"
import { Aggregate } from "../plan/aggregate.ts"
import { Filter } from "../plan/filter.ts"
import { Join } from "../plan/join.ts"
import { propagatesNull } from "../plan/null-inputs.ts"
import { isNullableKey } from "../plan/nullable-keys.ts"
import { type Operator, operatorsIn, replacedOutputs } from "../plan/operator.ts"
import { Project } from "../plan/project.ts"
import { Scan } from "../plan/scan.ts"
import { Selection, defaultName, scanOf } from "../plan/selection.ts"
import { withJoinedLengths } from "../rewrite/sorted-terms.ts"
import { Union } from "../plan/union.ts"
import { Window } from "../plan/window.ts"
import { aggregatedFirst } from "../rewrite/aggregate-first.ts"
import { withoutBareColumns } from "../rewrite/bare-columns.ts"
import { type Block, type Source, isBlock, merged, sourceOf, whereOf, withSource } from "../rewrite/merge.ts"
import { type GroupRules, withKeyColumns, withNullGroups } from "../rewrite/null-keys.ts"
import { userFunctionNames } from "../stored/source.ts"
import { checkDeterministic, groupsLayout } from "./groups.ts"
import { joinGroupsLayout } from "./join-groups.ts"
import type { Layout, Misfit } from "./layout.ts"
import { rankingLayout } from "./ranking.ts"
import { rowsLayout } from "./rows.ts"
import { argumentsToStore, withGuardedArguments } from "./sorted-arguments.ts"
import { MAX_JOIN_SIDES, type Store, overStoredPrefix, overStoredRows } from "./split.ts"
import { stageAdvice } from "./stage-advice.ts"
import { type KeyScope, hasComputableKey, keyTermsOf, overStoredJoinKeys, replacesNulls } from "./stored-keys.ts"
import { withKeyTerms } from "./window-input.ts"
import { type ProveKey, underUniqueKey } from "./unique-key.ts"
import { withBoundedList } from "../rewrite/bounded-lists.ts"
import { withEqualArguments, withEqualJoinKeys } from "../rewrite/equal-terms.ts"

export interface Stages extends Definition, KeyScope, GroupRules {
  readonly store: Store
  readonly provesKey: ProveKey
  readonly showsKeyColumns: boolean
  /** Like `store`, for a stage that only makes the view cheaper. Null if the view has to do without those. */
  readonly storeOptional: Store | null
  /** Like `store`, for a consumer that depends on neither the key nor the order of the rows. */
  readonly storeUnordered: Store
  /** Tells EXPLAIN why the plan is not a cheaper one. */
  advise(advice: readonly string[]): void
  /** Drops the warnings of the stages that `work` stores, which would name generated columns. */
  withoutWarnings<T>(work: () => T): T
}

export interface Placed {
  readonly layout: Layout
  /** False if the layout's warnings would name generated columns. */
  readonly hasOwnWarnings: boolean
}

const COMPUTED_KEY: Misfit =
  "A materialized view stores a key that can replace a null in a stage: exclude the nulls with IS NOT NULL in WHERE"

/** Whether the rows of a table or subquery have to be stored before `consumer` can read them. */
export function needsStage(input: Operator, consumer: Consumer): boolean {
  if (input instanceof Scan) {
    const views = [input.table, ...input.branches].map(({ view }) => view)
    // The sides of a join are views of tables, and a view has either one UNNEST or null entries.
    return views.some((view) =>
      consumer === "join" ? view !== null : consumer === "unnest" && (view?.unnest ?? view?.nullableKeyColumns),
    )
  }
  if (input instanceof Aggregate || consumer === "join" || consumer === "unnest") return true
  if (input instanceof Union || consumer === "project") return false
  // An aggregate can then group by expressions that replace nulls, which cannot be computed when a row is written.
  return consumer === "aggregate" || operatorsIn(input).some((each) => each instanceof Window)
}

/** `isStage` tells whether the result will be stored. Throws InvalidRequestError. */
export function place(plan: Block, key: Key, stages: Stages, isStage: boolean): Placed {
  if (plan instanceof Aggregate && plan.needsNullGroups) {
    const grouped = withNullGroups(withEqualArguments(plan), key, stages)
    return place(grouped.plan, grouped.key, stages, isStage)
  }
  const block = withEqualJoinKeys(withJoinedLengths(merged(plan, stages.expansions)))
  const keyed =
    block instanceof Window
      ? withKeyTerms(block, stages)
      : block instanceof Aggregate
        ? withGuardedArguments(block)
        : block
  if (keyed !== block) return place(keyed, key, stages, isStage)
  const source = sourceOf(block)
  if (source instanceof Aggregate) return place(overStoredGroups(block, source, stages), key, stages, isStage)
  if (block instanceof Aggregate)
    checkDeterministic(block, userFunctionNames(stages.schema, scanOf(block).table.keyspace))
  // Reading a group of a join or union can take all its rows. A stage for null keys gives the groups cached totals.
  const scansGroups = block instanceof Aggregate && (source instanceof Join || scanOf(block).branches.length > 0)
  const scope = { schema: stages.schema, hasNullEntries: stages.hasNullEntries && !scansGroups }
  const joined = overStoredJoinKeys(block, stages.store, scope)
  if (joined !== null) return place(joined, key, stages, isStage)
  // A ranking derives its key, which a stage may still change. A written key is compared only with the final one.
  const layout = layoutOf(withBoundedList(block, stages.schema), block instanceof Window ? NO_KEY : key, stages.view)
  if (typeof layout === "string") {
    stages.advise(stageAdvice(block, layout))
    return inStages(plan, key, stages, layout)
  }
  if (!hasComputableKey(layout, whereOf(block), scope)) {
    stages.advise(stageAdvice(block, COMPUTED_KEY))
    return inStages(block, key, stages, COMPUTED_KEY)
  }
  if (block instanceof Project && isGiven(key)) {
    const unique = underUniqueKey(block, layout, stages.provesKey)
    return typeof unique === "string" ? inStages(plan, key, stages, unique) : { layout: unique, hasOwnWarnings: true }
  }
  if (block instanceof Window) return { layout: layoutOf(block, key, stages.view) as Layout, hasOwnWarnings: true }
  if (block instanceof Aggregate && argumentsToStore(block, stages).length > 0)
    return inStages(block, key, stages, COMPUTED_KEY)
  const cheaper = isStage && block instanceof Aggregate ? withFewerRows(block, layout, stages) : null
  return cheaper === null ? { layout, hasOwnWarnings: true } : { layout: cheaper, hasOwnWarnings: false }
}

function layoutOf(block: Block, key: Key, view: string): Layout | Misfit {
  const source = sourceOf(block) as Source
  assert(!isBlock(source) && !(source instanceof Union), "subqueries are merged or stored before they are laid out")
  if (source instanceof Join) {
    if (source.tables.length > MAX_JOIN_SIDES)
      return `A materialized view joins more than ${MAX_JOIN_SIDES} tables in stages: join fewer`
    const keys = joinKeys(whereOf(block), source)
    if (keys.keys.length === 0) {
      checkJoinable(keys, source)
      return "A materialized view joins tables on different keys in stages: create a view for each key"
    }
  }
  if (block instanceof Project) return rowsLayout(block, source, key)
  if (block instanceof Window) return rankingLayout(block, source, key)
  return source instanceof Join ? joinGroupsLayout(block, source, key, view) : groupsLayout(block, source, key, view)
}

/**
 * A stage computes a group again when one of its rows changes, and the groups of a join may lack cached totals. So one
 * table is aggregated before the join, if the groups keep their key. Returns null otherwise.
 */
function withFewerRows(aggregate: Aggregate, layout: Layout, stages: Stages): Layout | null {
  const store = stages.storeOptional
  if (!(layout.source instanceof Join) || store === null) return null
  const rewritten = stages.withoutWarnings(() => aggregatedFirst(aggregate, store))
  const cheaper = rewritten === aggregate ? null : layoutOf(rewritten, NO_KEY, stages.view)
  if (cheaper === null || typeof cheaper === "string") return null
  if (canonicalJson(cheaper.groups?.key) !== canonicalJson(layout.groups?.key)) return null
  return cheaper
}

/** The added conditions change no result. They tell later passes that the ranked columns are not null. */
function overStoredGroups(block: Block, groups: Aggregate, stages: Stages): Block {
  // The groups compute the wrapped keys above them, which would otherwise take another stage.
  const columns = new Selection(groups, groups.outputs)
  const overGroups = (node: Selectable): Selectable =>
    replaceColumns(node, (name) => asOperand(columns.columns.get(name) as Selectable))
  const keyed = block.over(block.inputs, (expression) =>
    replaceNodes(expression, (node) =>
      isNullableKey(node) ? columnNode(columns.select(overGroups(node), defaultName(node))) : null,
    ),
  )
  const hasKeys = columns.columns.size > groups.outputs.length
  const stored = stages.store(groups.selecting([...groups.outputs, ...columns.outputs.slice(groups.outputs.length)]))
  const rest = hasKeys ? keyed : block
  if (!(block instanceof Window)) return withSource(rest, stored)
  const ranked = groups.outputs.filter(({ name }) => block.terms.some((term) => propagatesNull(term, name)))
  const where = ranked.map(({ name }) => sqlNode("isNull", [columnNode(name)], true))
  return rest.over([Filter.of(stored, where)], (node) => node)
}

/** For a join without an equality the stage is optional, because it saves work only where compared values repeat. */
function withFactsAggregated(aggregate: Aggregate, join: Join, stages: Stages): Aggregate {
  const hasEquality = equalities([...join.expressions, ...whereOf(aggregate)], join).length > 0
  const store = hasEquality ? stages.store : stages.storeOptional
  return store === null ? aggregate : aggregatedFirst(aggregate, store)
}

/** A ranking breaks ties by the key of its input, and a list has its elements in that order. */
function ignoresOrder(block: Block): boolean {
  return !(block instanceof Window) && !block.expressions.flatMap(nodesIn).some(isListCall)
}

/** Splits the lowest SELECT of the plan, which is the one that reads the source, and places the rest. */
function inStages(plan: Block, key: Key, stages: Stages, misfit: Misfit): Placed {
  const levels = operatorsIn(plan).filter(isBlock)
  const [lowest, ...above] = levels.toReversed() as [Block, ...Block[]]
  const keyed = above.length === 0 ? withKeyColumns(lowest, key) : { block: lowest, key }
  const source = sourceOf(lowest)
  const bare = keyed.block.selecting(replacedOutputs(keyed.block.outputs, withoutParentheses))
  const needsRows = levels.some((level) => !(level instanceof Project)) || isGiven(key)
  const split = (block: Block): Block => {
    if (!needsRows) return overStoredPrefix(block, stages.store)
    const computed = keyTermsOf(block, keyed.key).filter((node) => misfit === COMPUTED_KEY || replacesNulls(node))
    const store = levels.every(ignoresOrder) ? stages.storeUnordered : stages.store
    if (!(block instanceof Aggregate)) return overStoredRows(block, store, computed)
    const whole = withoutBareColumns(block, stages.view)
    const rest = source instanceof Join ? withFactsAggregated(whole, source, stages) : whole
    const keys = misfit === COMPUTED_KEY && !(source instanceof Join) ? computed : []
    return overStoredRows(rest, store, keys, argumentsToStore(rest, stages))
  }
  try {
    const { layout } = stages.withoutWarnings(() => {
      const rest = above.reduce((input, level) => withSource(level, input), split(bare))
      return place(rest, keyed.key, stages, false)
    })
    return { layout, hasOwnWarnings: !(source instanceof Join) || above.some((level) => level instanceof Window) }
  } catch (error) {
    if (!(error instanceof UnstorableResultError)) throw error
    throw new InvalidRequestError(`${error.message}. Or avoid the intermediate result. ${misfit}`)
  }
}
