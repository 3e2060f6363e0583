// Definitions of system_views.view_status, view_jobs and listed_intervals. Unlike the other tables of system_views,
// they report on the whole cluster.
//
// A view job is a cluster-wide operation on a view, such as a verification or refresh. An obligation is a pending view
// update, an entry is a stored view row, and a scrub compares a view with its base table.
import type { SystemTableDefinition } from "./system-table.ts"
import { BIGINT, BOOLEAN, DOUBLE, INT, TEXT, TIMESTAMP } from "./system-types.ts"

export const VIEW_TABLES: readonly SystemTableDefinition[] = [
  {
    id: 470,
    name: "view_status",
    description:
      "The [state and lag](../views/monitoring.md#status) of each materialized view, combined from the reports of all nodes.",
    options: { comment: "how far each materialized view is behind, on all nodes" },
    partitionKey: { keyspace_name: [TEXT, "The keyspace."] },
    clustering: { view_name: [TEXT, "The view."] },
    regular: {
      advice: [
        TEXT,
        "Why the other [form of aggregation](../views/totals.md) would suit the view better, that its totals do not fit in memory, that its buckets close too early, or why it lacks the corrections of this release.",
      ],
      aggregation: [
        TEXT,
        "`entries` if it stores rows, `totals` if the table's replicas keep totals, or `table` if it reads its table.",
      ],
      backlog_bytes: [BIGINT, "The size of its pending updates in memory."],
      backlog_rows: [BIGINT, "Its pending updates in memory, and the pending groups of its stages."],
      backlog_rows_in_log: [BIGINT, "The pending updates, of all views, that are only in the commit log."],
      base_table_name: [TEXT, "Its base table, or the first of several."],
      bucket: [TEXT, "If it fills a table, the column of its key that is the time bucket."],
      bucket_seconds: [BIGINT, "If it fills a table, the length of its longest bucket."],
      closed_before: [
        TIMESTAMP,
        "If it [fills a table](../views/history.md#monitoring), the start of the first bucket that is not closed.",
      ],
      copy_reason: [
        TEXT,
        "If it fills a table, why it stores a copy of every row, or null if it [stores nothing](../views/history.md#views-that-store-nothing).",
      ],
      cpu_percent: [
        INT,
        "The time that [computing its updates](../operations/slow.md#a-costly-view) took in the last ten seconds, on the node where it took most.",
      ],
      dirty_ranges: [
        INT,
        "The parts of the token ring with [known gaps](../views/monitoring.md#known-gaps), summed over the nodes.",
      ],
      expiring_writes: [
        BIGINT,
        "If it fills a table, the rows that expire in an open bucket, counted since each node started.",
      ],
      filled_table: [TEXT, "The table that it fills, or null."],
      guarantee: [TEXT, "Its [kind](../views/guarantees.md): `asynchronous`, `synchronous`, `refreshed` or `atomic`."],
      held_entries: [BIGINT, "The wrong rows that are waiting to be replaced."],
      last_full_scrub: [TIMESTAMP, "The end of the last full scrub or repair, or null."],
      last_refresh: [TIMESTAMP, "The start of the last completed refresh, or null."],
      late_writes: [
        BIGINT,
        "If it fills a table, the rows that arrived after their bucket had closed, counted since each node started.",
      ],
      listed_intervals: [INT, "If it fills a table, the number of that table's rows in `listed_intervals`."],
      mismatches_ghost: [BIGINT, "Rows without a base row, found since each node started."],
      mismatches_hiding: [BIGINT, "Deletions that would hide a later write, found since each node started."],
      mismatches_missing: [BIGINT, "Rows that a replica lacked, found since each node started."],
      mismatches_stale: [BIGINT, "Rows whose cells differed, found since each node started."],
      oldest_obligation_age_ms: [BIGINT, "The age of its oldest pending update."],
      omitted_rows: [
        BIGINT,
        "The rows that it [cannot hold](../views/limits.md#omitted-rows). Null if it stores no rows.",
      ],
      quorum_staleness_bound_ms: [
        BIGINT,
        "Like `staleness_bound_ms`, for reads and writes at `QUORUM` on the nodes that reported. Null if those are no quorum of every range.",
      ],
      reachable_backlog_rows: [BIGINT, "Like `backlog_rows`, without the updates that only unreachable nodes lack."],
      reachable_oldest_age_ms: [BIGINT, "The age of the oldest update in `reachable_backlog_rows`."],
      reachable_stored_bytes: [BIGINT, "Like `stored_bytes`, on the nodes that reported."],
      reachable_stored_rows: [BIGINT, "Like `stored_rows`, on the nodes that reported."],
      refresh: [TEXT, "Its [option](../views/refresh.md) `refresh`, such as `immediate`, or its schedule."],
      release: [
        TEXT,
        "The release that compiled the view, for [upgrades](../operations/upgrades.md). Null for a Cassandra-style view.",
      ],
      semantics: [TEXT, "`cql` for a Cassandra-style view or a view that is not yet translated, and otherwise `sql`."],
      stage_error: [TEXT, "The node, duration and error of the stage that has been failing longest, or null."],
      replacement_job: [TEXT, "The job of a pending [replacement](../views/changes.md), or null."],
      staleness_bound_ms: [
        BIGINT,
        "Every older write is in the view, barring undetected disk loss. In a refreshed view, the time since `last_refresh`. Null when unknown, as during a build, with known gaps, while a node is unreachable, or while a view with stages has pending updates.",
      ],
      state: [TEXT, "`deferred`, `building` or `built`."],
      stored_bytes: [BIGINT, "The size of the view and its stages on all replicas. Null unless all nodes report it."],
      stored_rows: [BIGINT, "The rows of the view and its stages on all replicas. Null unless all nodes report them."],
      totals_bytes: [BIGINT, "The memory of its totals on the node that has most, or null if it has no totals."],
      unreachable_node_names: [TEXT, "The addresses of the nodes that did not report, separated by commas, or null."],
      unreachable_nodes: [INT, "The number of nodes that did not report."],
      until_seconds: [BIGINT, "If it fills a table, the age at which a bucket closes."],
    },
  },
  {
    id: 471,
    name: "view_jobs",
    description:
      "The [jobs](../views/monitoring.md#jobs) of each view, on all nodes. The counts and times are null for builds and scrubs, and each replica's copy of a row counts separately, except in a refresh of a time range.",
    options: { comment: "builds, scrubs, repairs and refreshes of materialized views, on all nodes" },
    partitionKey: { keyspace_name: [TEXT, "The keyspace."] },
    clustering: {
      view_name: [TEXT, "The view."],
      job_id: [TEXT, "The id that `belvedere view` takes, such as `repair-57`."],
    },
    regular: {
      added: [BIGINT, "For a refresh of a time range: the missing rows that it has written."],
      checked: [BIGINT, "The rows that it has compared."],
      corrected: [BIGINT, "For a refresh of a time range: the rows that it has overwritten."],
      dry_run: [BOOLEAN, "Whether it only counts differences."],
      ended_at: [TIMESTAMP, "When it ended, or null."],
      ghost: [BIGINT, "The rows that it found without a base row."],
      hiding: [BIGINT, "The deletions that it found that would hide a later write."],
      kind: [TEXT, "`build`, `scrub`, `verify`, `repair`, `prune` or `refresh`."],
      left_alone: [BIGINT, "For a refresh of a time range: the rows that differ, and that it must not change."],
      missing: [BIGINT, "The rows that it found missing."],
      omitted: [BIGINT, "The base rows that the view omits at present. No job can repair them."],
      progress_percent: [DOUBLE, "The mean progress of the nodes."],
      remaining_seconds: [
        BIGINT,
        "The estimate of the slowest node. Null unless the job is running and waits for nothing.",
      ],
      rows_per_second: [
        INT,
        "The limit on each node, or null. A scrub exceeds its default if a pass would take over a week.",
      ],
      stale: [BIGINT, "The rows that it found with different cells."],
      started_at: [TIMESTAMP, "When it started."],
      state: [
        TEXT,
        "`running`, `paused`, `done`, `incomplete` or `cancelled`. A build can also be `deferred`, and a scrub is `idle` between passes.",
      ],
      unsettled: [BIGINT, "The rows that it could not compare or replace, which make it `incomplete`."],
      waits_for: [TEXT, "What a running job is waiting for, or null."],
    },
  },
  {
    id: 475,
    name: "listed_intervals",
    description: "The time buckets in which a [filled table](../views/history.md) may be wrong or lack rows.",
    options: { comment: "the time buckets in which a table that a view fills may be wrong or lack rows" },
    partitionKey: { keyspace_name: [TEXT, "The keyspace."] },
    clustering: { table_name: [TEXT, "The filled table."], starts_at: [TIMESTAMP, "The start of the interval."] },
    regular: {
      cause: [
        TEXT,
        "`unverified` if the buckets were computed when readings may have been gone or a refresh has left a row different, `behind` if they closed while the view was behind, or `lost` after a `TRUNCATE` or a restore.",
      ],
      ends_at: [TIMESTAMP, "Its end. It covers the buckets that start before this time."],
    },
  },
]
