// The response to POST /console/views. The page imports this file, so it must not use Node.js.

/** The columns of system_views.view_status that the page uses. See docs/views/monitoring.md. */
export interface ViewStatus {
  readonly keyspace_name: string
  readonly view_name: string
  readonly state: string
  readonly refresh: string
  readonly last_refresh: string | null
  readonly backlog_rows: number
  readonly oldest_obligation_age_ms: number
  readonly staleness_bound_ms: number | null
  readonly stage_error: string | null
  readonly stored_bytes: number | null
  readonly stored_rows: number | null
  readonly totals_bytes: number | null
  readonly unreachable_nodes: number
  readonly unreachable_node_names: string | null
  readonly quorum_staleness_bound_ms: number | null
  readonly reachable_backlog_rows: number
  readonly reachable_oldest_age_ms: number
  readonly reachable_stored_bytes: number | null
  readonly reachable_stored_rows: number | null
}

export interface ViewsResponse {
  /** Plans change only when this does. */
  readonly schemaVersion: string
  readonly views: readonly ViewStatus[]
}
