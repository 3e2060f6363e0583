// Places rows under a PRIMARY KEY that is unique, although it is not the key of their source. A join is stored in a stage
// first. The rest of the stage's key then follows the written one, so that each stored row still has one base row.
import { columnNode, selectorName } from "../../terms/expression-tree.ts"
import { Join } from "../plan/join.ts"
import type { Project } from "../plan/project.ts"
import { Selection } from "../plan/selection.ts"
import { joinedKeyOf } from "./joined-key.ts"
import type { Layout, Misfit } from "./layout.ts"
import { withClustering } from "./rows.ts"
import { isAmong } from "../bind/join-keys.ts"
import { nodesOf } from "../plan/operator.ts"

/** Whether the columns are provably unique. If so, the view is marked as relying on that. */
export type ProveKey = (plan: Project, columns: readonly string[]) => boolean

/** Returns `layout` itself if its key needs no proof, or has none and will be refused. */
export function underUniqueKey(project: Project, layout: Layout, proves: ProveKey): Layout | Misfit {
  const { source, selectors, primaryKey } = layout
  const outputs = selectors?.map((each) => ({ name: selectorName(each), node: each.selectable })) ?? project.outputs
  const isUnique = (): boolean =>
    proves(project.selecting(outputs), [...primaryKey.partitionKey, ...primaryKey.clustering])
  if (source instanceof Join) {
    const rule = joinedKeyOf(layout, source)
    return typeof rule === "string" && isUnique() ? `Without one, the PRIMARY KEY ${rule}` : layout
  }
  if (source.table.descriptor.stage === undefined) return layout
  const rows = new Selection(source, outputs)
  const held = outputs.filter(({ name }) => [...primaryKey.partitionKey, ...primaryKey.clustering].includes(name))
  const missing = source.table.columns.filter(
    ({ name, position }) => position >= 0 && !isAmong(columnNode(name), nodesOf(held)),
  )
  if (missing.length === 0 || !isUnique()) return layout
  const key = withClustering(
    layout,
    missing.map(({ name }) => rows.select(columnNode(name))),
  )
  return { ...layout, ...key, selectors: selectors && rows.selectors }
}
