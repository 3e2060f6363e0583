// The last pass: writes the descriptors of one placed view, which are the view and its hidden parts.
import type { Schema, TableDescriptor, ViewDescriptor } from "../../../data/schema/schema.ts"
import { assert } from "../../../runtime/pure.ts"
import { withTables } from "../../catalog/edit.ts"
import { CorrectableError, InvalidRequestError, RequestError, problemOf } from "../../errors.ts"
import { revisionOf } from "../../expressions/computation.ts"
import { canFail } from "../../expressions/fallible-expressions.ts"
import { mergedRevision } from "../../functions/semantics.ts"
import type { Layout } from "../place/layout.ts"
import { Join } from "../plan/join.ts"
import { Scan } from "../plan/scan.ts"
import { scanOf } from "../plan/selection.ts"
import type { Unnest } from "../plan/unnest.ts"
import { withFailureColumn } from "../stored/failures.ts"
import { withMaintenance } from "../stored/maintenance.ts"
import { withSqlNotNull } from "../stored/not-null-conditions.ts"
import { checkRules, withCurrentRules } from "../stored/rules.ts"
import { correctedView, viewText } from "./correction.ts"
import { withDistinctParts } from "./distinct.ts"
import { withGroups } from "./groups.ts"
import { joinDefinition } from "./join-definition.ts"
import { joinedView } from "./join.ts"
import { withJoinRanking, withRanking } from "./ranking.ts"
import { type Target, partTarget, rowsView } from "./rows.ts"
import { withFeatureLevel } from "./sql-features.ts"
import { type StoredExpression, storedExpressions } from "./stored-expressions.ts"
import { unnestWarnings } from "./unnest-warnings.ts"

export interface CompiledView {
  /** The view, followed by its hidden parts. */
  readonly views: TableDescriptor[]
  readonly warnings: readonly string[]
}

/** Throws InvalidRequestError. REQUIRES: the source is not a union (union.ts), though it may be a branch of one. */
export function emitView(layout: Layout, target: Target): CompiledView {
  const { statement, schema } = target
  const { source } = layout
  const from = scanOf(source).table.descriptor
  const built = source instanceof Join ? ofJoin(layout, source, target) : ofTable(layout, source, target)
  assert(
    built.every(({ id }, at) => id === target.id + at),
    "a view and its parts have consecutive ids",
  )
  const maintained = withFeatureLevel(built, layout, statement.isSql === true, from, schema).map((view) =>
    withSqlNotNull(
      withMaintenance(withFailureFlag(withRevision(view, schema), schema), statement.properties, target.nowMicros),
      from,
    ),
  )
  const keyspace = withTables(target.keyspace, maintained)
  const created = maintained[0] as TableDescriptor
  const warnings = [...checkRules(keyspace, created), ...unnestWarnings(created, schema)]
  return { views: withCurrentRules(keyspace, created), warnings }
}

/** If `build` fails and `advise` succeeds, its error is thrown instead. It replaces any earlier advice. */
export function withCorrection<T>(
  build: () => T,
  advise: (problem: string, syntax?: object) => InvalidRequestError,
): T {
  try {
    return build()
  } catch (error) {
    if (!(error instanceof InvalidRequestError)) throw error
    let refusal = error instanceof CorrectableError ? new InvalidRequestError(problemOf(error)) : error
    try {
      refusal = advise(refusal.message, error.syntax)
    } catch (other) {
      if (!(other instanceof RequestError)) throw other
    }
    throw refusal
  }
}

function withRevision(part: TableDescriptor, schema: Schema): TableDescriptor {
  const revisions = storedExpressions(part, schema).map(({ node, condition = node, table }) =>
    revisionOf(condition, table),
  )
  return { ...part, view: { ...(part.view as ViewDescriptor), ...mergedRevision(revisions) } }
}

function withFailureFlag(part: TableDescriptor, schema: Schema): TableDescriptor {
  const view = part.view as ViewDescriptor
  const isFallible = ({ node, condition = node, table }: StoredExpression): boolean => canFail(condition, table)
  if (!storedExpressions(part, schema).some(isFallible)) return part
  return { ...part, view: { ...view, canFail: true } }
}

function ofTable(layout: Layout, source: Scan | Unnest, target: Target): TableDescriptor[] {
  const { groups, rank, where } = layout
  const { schema } = target
  const rows = (): TableDescriptor => rowsView(layout, source, target)
  if (rank !== undefined) return [withRanking(rows(), rank, source.table, schema)]
  if (groups !== undefined)
    return withDistinctParts(withGroups(rows(), groups, schema), {
      groups,
      from: source.table,
      schema,
      build: (part, offset) => rowsView({ ...part, where }, source, partTarget(target, offset)),
    })
  if (target.functions.hasViewExtensions !== true) return [rows()]
  const advise = (problem: string): InvalidRequestError => {
    const corrected = correctedView(layout, source.table)
    const { view } = rowsView(corrected, source, target)
    return new CorrectableError(
      problem,
      viewText(target.statement, corrected, view as ViewDescriptor, source.table.descriptor),
    )
  }
  return [withCorrection(rows, advise)]
}

function ofJoin(layout: Layout, source: Join, target: Target): TableDescriptor[] {
  const inputs = source.inputs.map(({ table, alias }) => new Scan(withFailureColumn(table), alias))
  const join = source.over(inputs, (node) => node)
  const { groups, rank } = layout
  const { schema } = target
  const definition = joinDefinition(target.statement.view.name, layout, join)
  const [rows, ...parts] = joinedView({
    join,
    definition,
    schema,
    // A wait gives a stage's replicas the writes that they missed only through stored sides.
    storesAllSides: target.isRefreshed === true || (target.isInner === true && target.isSynchronous === true),
    buildSide: (side, at, offset) =>
      rowsView(side, new Scan((join.inputs[at] as Scan).table, join.aliases[at]), partTarget(target, offset)),
  }) as [TableDescriptor, ...TableDescriptor[]]
  const grouped = groups === undefined ? rows : withGroups(rows, groups, schema)
  const view = rank === undefined ? grouped : withJoinRanking(rows, layout, rank, schema)
  return [view, ...parts]
}
