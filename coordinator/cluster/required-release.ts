// Finds out whether the schema requires a minimum release. An older release would accept the descriptor of a view that
// uses newer rules or syntax, but would return different rows. Once the schema has such a view, older releases must
// therefore not join the cluster. Up to FEATURE_LEVEL.sqlViews, the formats of data directories and backups exclude them
// too; above it, they do not.
import { hasAggregate } from "../../cql/select/select-having.ts"
import { parseExpression } from "../../cql/terms/expression-tree.ts"
import type { SchemaDescriptor, ViewDescriptor } from "../../data/schema.ts"
import { shownName } from "../../data/stages.ts"
import { FEATURE_LEVEL, OWN_FEATURE_LEVEL } from "./features.ts"

export interface RequiredRelease {
  /** The lowest FEATURE_LEVEL at which a node understands every view. */
  readonly level: number
  /** The qualified name of a view that needs this level. It is empty for FEATURE_LEVEL.none. */
  readonly view: string
}

export function requiredRelease({ keyspaces }: SchemaDescriptor): RequiredRelease {
  let required: RequiredRelease = { level: FEATURE_LEVEL.none, view: "" }
  for (const { name, tables } of keyspaces) {
    for (const table of tables) {
      const level = levelOf(table.view)
      if (level <= required.level) continue
      required = { level, view: `${name}.${shownName(table)}` }
    }
  }
  return required
}

/** The reason why a node with this feature level cannot be a member, or null if it can. */
export function whyTooOld(schema: SchemaDescriptor, nodeLevel: number): string | null {
  if (nodeLevel >= OWN_FEATURE_LEVEL) return null
  const { level, view } = requiredRelease(schema)
  return nodeLevel >= level ? null : `materialized view ${view} requires a newer release than the node runs. Upgrade it`
}

function levelOf(view: ViewDescriptor | null): number {
  // Earlier releases would describe a union that has stages by the names of its hidden views.
  if (view?.union !== undefined && view.queryText !== undefined) return FEATURE_LEVEL.purgeProof
  // They would also fail to read a total whose only aggregates are in HAVING.
  const { isWhole, having, selectors = [] } = view?.groups ?? {}
  if (isWhole === true && having !== undefined && !selectors.map((text) => parseExpression(text)).some(hasAggregate))
    return FEATURE_LEVEL.purgeProof
  if (view?.needsSqlViews === true) return FEATURE_LEVEL.sqlViews
  return view?.rules === undefined ? FEATURE_LEVEL.none : FEATURE_LEVEL.viewRules
}
