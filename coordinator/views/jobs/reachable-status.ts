// A view's status among the nodes that have reported, without their updates for the others. If those nodes are a quorum
// of every range, it is what a reader at QUORUM sees (docs/internals/views.md, 4.9).
import { maxOf } from "../../../data/support/arrays.ts"
import type { TableSchema } from "../../../data/schema/schema.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { nodeName } from "../../cluster/node-names.ts"
import type { Responses } from "../state/broadcast.ts"
import { totalSize } from "../state/view-sizes.ts"
import type { NodeReport, ViewReport } from "./node-reports.ts"
import { viewStatus } from "./view-status.ts"

/** Drops the nodes that did not report, and the backlog for them. */
export function amongReachable(answers: Responses<NodeReport>): ReadonlyMap<number, NodeReport> {
  const reached = [...answers].flatMap(([node, answer]) => (answer === null ? [] : [[node, answer] as const]))
  if (reached.length === answers.size) return new Map(reached)
  const narrowed = (report: ViewReport): ViewReport => {
    const { byReplica } = report
    if (byReplica === undefined) return report
    const parts = reached.flatMap(([node]) => byReplica[node] ?? [])
    return {
      ...report,
      rows: maxOf(
        parts.map(({ rows }) => rows),
        0,
      ),
      oldestAgeMs: maxOf(
        parts.map(({ oldestAgeMs }) => oldestAgeMs),
        0,
      ),
      isAgeKnown: parts.every(({ isAgeKnown }) => isAgeKnown),
      dirtyBuckets: 0,
    }
  }
  return new Map(
    reached.map(([node, answer]) => {
      const views = Object.entries(answer.views).map(([id, report]) => [id, narrowed(report)] as const)
      return [node, { ...answer, views: Object.fromEntries(views) }]
    }),
  )
}

/** Returns these columns of system_views.view_status. `reachable` is from `amongReachable`. */
export function reachableStatus(
  snapshot: Snapshot,
  view: TableSchema,
  answers: Responses<NodeReport>,
  reachable: ReadonlyMap<number, NodeReport>,
  isQuorum: boolean,
  nowMs: number,
): Record<string, string | number | null> {
  const status = viewStatus(snapshot, view, reachable, nowMs)
  const sizes = [...reachable.values()].flatMap((answer) => answer.sizes[view.id] ?? [])
  const size = sizes.length === reachable.size ? totalSize(sizes) : null
  const absent = [...answers.keys()].filter((node) => !reachable.has(node))
  return {
    quorum_staleness_bound_ms: isQuorum ? (status["staleness_bound_ms"] ?? null) : null,
    reachable_backlog_rows: status["backlog_rows"] ?? null,
    reachable_oldest_age_ms: status["oldest_obligation_age_ms"] ?? null,
    reachable_stored_bytes: size?.bytes ?? null,
    reachable_stored_rows: size?.rows ?? null,
    unreachable_node_names:
      absent
        .map((node) => nodeName(snapshot.nodes, node))
        .toSorted()
        .join(", ") || null,
  }
}
