// Definitions of system_views.view_status and system_views.view_jobs. Unlike the other tables of system_views, they
// report on the whole cluster.
//
// A view job is a cluster-wide operation on a view, such as a verification or refresh. An obligation is a pending view
// update, an entry is a stored view row, and a scrub compares a view with its base table. docs/views/monitoring.md
// explains the columns.
import type { SystemTableDefinition } from "./system-table.ts"
import { BIGINT, BOOLEAN, DOUBLE, INT, TEXT, TIMESTAMP } from "./system-types.ts"

export const VIEW_TABLES: readonly SystemTableDefinition[] = [
  {
    id: 470,
    name: "view_status",
    options: { comment: "how far each materialized view is behind, on all nodes" },
    partitionKey: { keyspace_name: TEXT },
    clustering: { view_name: TEXT },
    regular: {
      advice: TEXT,
      aggregation: TEXT,
      backlog_bytes: BIGINT,
      backlog_rows: BIGINT,
      backlog_rows_in_log: BIGINT,
      base_table_name: TEXT,
      dirty_ranges: INT,
      guarantee: TEXT,
      held_entries: BIGINT,
      last_full_scrub: TIMESTAMP,
      last_refresh: TIMESTAMP,
      mismatches_ghost: BIGINT,
      mismatches_hiding: BIGINT,
      mismatches_missing: BIGINT,
      mismatches_stale: BIGINT,
      oldest_obligation_age_ms: BIGINT,
      omitted_rows: BIGINT,
      refresh: TEXT,
      semantics: TEXT,
      stage_error: TEXT,
      replacement_job: TEXT,
      staleness_bound_ms: BIGINT,
      state: TEXT,
      stored_bytes: BIGINT,
      stored_rows: BIGINT,
      totals_bytes: BIGINT,
      unreachable_nodes: INT,
    },
  },
  {
    id: 471,
    name: "view_jobs",
    options: { comment: "builds, scrubs, repairs and refreshes of materialized views, on all nodes" },
    partitionKey: { keyspace_name: TEXT },
    clustering: { view_name: TEXT, job_id: TEXT },
    regular: {
      checked: BIGINT,
      dry_run: BOOLEAN,
      ended_at: TIMESTAMP,
      ghost: BIGINT,
      hiding: BIGINT,
      kind: TEXT,
      missing: BIGINT,
      omitted: BIGINT,
      progress_percent: DOUBLE,
      remaining_seconds: BIGINT,
      rows_per_second: INT,
      stale: BIGINT,
      started_at: TIMESTAMP,
      state: TEXT,
      unsettled: BIGINT,
      waits_for: TEXT,
    },
  },
]
