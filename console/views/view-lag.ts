// Puts a view's status into words. A view is called up to date only if the cluster reports a staleness bound.
import type { ViewStatus } from "../../cli/local/console/view-types.ts"
import { bytesText, durationText } from "../../data/amount-text.ts"

export interface Lag {
  readonly level: "good" | "warn" | "bad" | "idle"
  readonly text: string
}

const SLOW_MS = 2000

export function lagOf(view: ViewStatus): Lag {
  const { staleness_bound_ms: boundMs, oldest_obligation_age_ms: oldestMs } = view
  if (view.stage_error !== null) return { level: "bad", text: "Failing" }
  if (view.state === "deferred") return { level: "idle", text: "Not built" }
  if (view.state !== "built") return { level: "warn", text: "Building" }
  if (boundMs === null)
    return { level: "warn", text: oldestMs > 0 ? `At least ${durationText(oldestMs)} behind` : "Lag unknown" }
  if (view.last_refresh !== null) return { level: "idle", text: `Refreshed ${durationText(boundMs)} ago` }
  if (boundMs === 0) return { level: "good", text: "Up to date" }
  return { level: boundMs < SLOW_MS ? "good" : "warn", text: `${durationText(boundMs)} behind` }
}

export function factsOf(view: ViewStatus): (readonly [label: string, value: string])[] {
  return [
    [view.totals_bytes === null ? "Size on all replicas" : "Memory on one node", sizeOf(view)],
    ["Rows on all replicas", view.stored_rows?.toLocaleString("en") ?? "unknown"],
    ["Pending updates", view.backlog_rows.toLocaleString("en")],
    ["Staleness bound", view.staleness_bound_ms === null ? "unknown" : durationText(view.staleness_bound_ms)],
    ["Unreachable nodes", String(view.unreachable_nodes)],
    ["Refresh", view.refresh],
  ]
}

export function sizeOf({ totals_bytes: totalsBytes, stored_bytes: bytes }: ViewStatus): string {
  if (totalsBytes !== null) return `${bytesText(totalsBytes)} of totals`
  return bytes === null ? "size unknown" : bytesText(bytes)
}
