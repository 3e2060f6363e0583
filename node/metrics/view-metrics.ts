// The view metrics on /metrics: this node's contribution to system_views.view_status and system_views.view_jobs.
//
// An obligation is a pending view update, and an entry is a stored view row. A view scrub compares a view with its base
// table in the background, and a dirty range is a token range that awaits one. A view job is a cluster-wide operation
// such as a verification or refresh; a task is one node's part of it. See docs/reference/glossary.md.
import { chainOf } from "../../coordinator/cluster/view-chain.ts"
import { MISMATCHES } from "../../coordinator/cluster/view-jobs.ts"
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import { listedIntervals } from "../../coordinator/views/fills/fill-listing.ts"
import { filledTableOf, fillingViews } from "../../data/fills.ts"
import type { NodeReport, ViewReport } from "../../coordinator/views/jobs/node-reports.ts"
import type { ViewPressure } from "../../coordinator/views/outbox/pressure.ts"
import type { StageReport } from "../../coordinator/views/stages/stages.ts"
import { allDefinedViews, allViews, refreshedAt } from "../../coordinator/views/state/view-state.ts"
import { maxOf } from "../../data/arrays.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { Family, Sample } from "./exposition.ts"
import type { SystemSource } from "../system-tables/system-source.ts"

export function viewStatusFamilies(system: SystemSource): Family[] {
  if (system.views === undefined) return []
  const snapshot = system.snapshot()
  const { viewJobs, viewPressure } = system.views()
  const { views, stages = {}, totals = {}, lateWrites = {}, shares: tasks } = viewJobs.ownReport()
  const all = allViews(snapshot).map((view) => ({
    view,
    report: views[view.id] as ViewReport,
    labels: { keyspace: view.keyspace, view: view.name },
  }))
  const ofEach = (name: string, help: string, of: (report: ViewReport, view: TableSchema) => number): Family =>
    family(
      name,
      help,
      all.map(({ view, report, labels }) => ({ labels, value: of(report, view) })),
    )
  const maxOfStages = (view: TableSchema, of: (report: StageReport) => number): number =>
    maxOf(
      chainOf(snapshot.schema, view)
        .flatMap(({ id }) => stages[id] ?? [])
        .map(of),
      0,
    )
  const mismatches = allDefinedViews(snapshot).flatMap((view) =>
    mismatchSamples(view, (views[view.id] ?? totals[view.id])?.mismatches),
  )
  return [
    ofEach("backlog_bytes", "Size of this node's pending updates for the view.", ({ bytes }) => bytes),
    ofEach(
      "oldest_obligation_age_seconds",
      "Age of this node's oldest pending update for the view.",
      ({ oldestAgeMs }, view) =>
        Math.max(
          oldestAgeMs,
          maxOfStages(view, (stage) => stage.oldestAgeMs),
        ) / 1000,
    ),
    ofEach(
      "stage_failing_seconds",
      "How long a stage that the view depends on has been failing on this node, or 0.",
      (_, view) => maxOfStages(view, ({ failure }) => failure?.ageMs ?? 0) / 1000,
    ),
    ofEach("dirty_ranges", "Token buckets, out of 4096, that await a view scrub.", ({ dirtyBuckets }) => dirtyBuckets),
    ofEach(
      "last_scrub_timestamp_seconds",
      "When this node last finished a full background view scrub, or 0 if never.",
      (report) => report.scrubbedAtMicros / 1e6,
    ),
    ofEach(
      "last_refresh_timestamp_seconds",
      "When the last completed refresh started, or 0 if there was none.",
      (_, view) => refreshedAt(snapshot, view) ?? 0,
    ),
    family("mismatches_total", "Incorrect view entries found by scrubs and repairs on this node.", mismatches),
    ofEach(
      "expression_failures_total",
      "Rows that this node left out of the view because an expression in its key or WHERE clause failed.",
      ({ failedRows = 0 }) => failedRows,
    ),
    jobProgressFamily(snapshot, tasks),
    ...fillFamilies(snapshot, lateWrites, stages, viewJobs.clusterTimeMs),
    ...pressureFamilies(viewPressure),
  ]
}

function jobProgressFamily({ viewJobs }: Snapshot, tasks: NodeReport["shares"]): Family {
  const running = Object.entries(tasks).filter(
    ([id]) => !viewJobs.jobs.some((job) => job.id === id && job.state !== "running"),
  )
  return family(
    "job_progress_ratio",
    "Completed fraction of this node's part of a view job.",
    running.map(([id, { fraction }]) => ({ labels: { job_id: id }, value: fraction })),
  )
}

function fillFamilies(
  snapshot: Snapshot,
  counts: NonNullable<NodeReport["lateWrites"]>,
  stages: NonNullable<NodeReport["stages"]>,
  nowMs: number,
): Family[] {
  const ofEach = (name: string, help: string, of: (view: TableSchema, filled: TableSchema) => number): Family =>
    family(
      name,
      help,
      fillingViews(snapshot.schema).map((view) => ({
        labels: { keyspace: view.keyspace, view: view.name },
        value: of(view, filledTableOf(snapshot.schema, view)),
      })),
    )
  return [
    ofEach(
      "late_writes_total",
      "Rows written through this node whose bucket in the filled table had closed.",
      ({ id }) => counts[id]?.late ?? 0,
    ),
    ofEach(
      "expiring_writes_total",
      "Rows written through this node that expire while their bucket in the filled table is open.",
      ({ id }) => counts[id]?.expiring ?? 0,
    ),
    ofEach(
      "listed_behind_seconds",
      "The length of the filled table's intervals that closed while the view was behind.",
      (_, table) =>
        listedIntervals(snapshot, table, nowMs).reduce(
          (sum, { fromMs, toMs, cause }) => sum + (cause === "behind" ? (toMs - fromMs) / 1000 : 0),
          0,
        ),
    ),
    ofEach(
      "fill_failing_seconds",
      "How long this node has been failing to update the filled table, or 0.",
      (_, { id }) => (stages[id]?.failure?.ageMs ?? 0) / 1000,
    ),
  ]
}

function pressureFamilies(viewPressure: ViewPressure): Family[] {
  return [
    family("pressure_ratio", "Largest view backlog of any node, divided by max_pending_view_updates.", [
      { labels: {}, value: viewPressure.level },
    ]),
    family(
      "stage_pressure_ratio",
      "Largest backlog of any working stage, from 0 to 1. Above 0.1, writes are delayed.",
      [{ labels: {}, value: viewPressure.stageLevel }],
    ),
    family("throttled_writes_total", "Writes delayed because views were behind.", [
      { labels: {}, value: viewPressure.throttled },
    ]),
    family("refused_writes_total", "Writes rejected because views were behind.", [
      { labels: {}, value: viewPressure.refused },
    ]),
  ]
}

function family(name: string, help: string, samples: Family["samples"]): Family {
  return { name: `belvedere_view_${name}`, type: name.endsWith("_total") ? "counter" : "gauge", help, samples }
}

function mismatchSamples({ keyspace, name }: TableSchema, found: ViewReport["mismatches"] | undefined): Sample[] {
  if (found === undefined) return []
  return MISMATCHES.map((kind) => ({ labels: { keyspace, view: name, class: kind }, value: found[kind] }))
}
