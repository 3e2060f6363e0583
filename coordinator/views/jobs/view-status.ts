// Computes a view's cluster-wide health (backlog, staleness and mismatches with the base table) from the metadata and
// the reports of all nodes (node-reports.ts). docs/reference/glossary.md defines the terms in the column names.
import { scheduleEntries } from "../../../cql/views/stored/refresh-option.ts"
import { shownFullName, shownName } from "../../../data/schema/logical-schema.ts"
import { maxOf, minOf } from "../../../data/support/arrays.ts"
import type { KeyspaceDescriptor, TableSchema } from "../../../data/schema/schema.ts"
import { isRefreshed, maintenanceOf } from "../../../data/views/view-maintenance.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { type JobCounts, jobId, sumCounts } from "../../cluster/view-jobs.ts"
import {
  baseTableOf,
  buildState,
  isCatchingUp,
  refreshedAt,
  refreshesBehind,
  storedChain,
} from "../state/view-state.ts"
import { chainOf, isResult } from "../../cluster/view-chain.ts"
import { semanticsOf } from "../../../data/views/view-semantics.ts"
import { guaranteeOf } from "../../../data/views/view-guarantee.ts"
import { bucketColumnOf } from "../../../cql/fills/filled-tables.ts"
import { wrongBucketWarning } from "../../../cql/fills/wrong-buckets.ts"
import { aggregationOf, whyCopied } from "../../../cql/schema/view-aggregation.ts"
import { filledTableOf, isFillingView } from "../../../data/views/fills.ts"
import { listedIntervals, shownFloorMs } from "../fills/fill-listing.ts"
import { storesRows, belongsToTotalsView } from "../../../data/views/view-forms.ts"
import { findKeyspace } from "../../../cql/catalog/edit.ts"
import { TOO_MANY_GROUPS } from "../totals/view-counting.ts"
import type { TotalsAdvice } from "../totals/totals-advice.ts"
import { successorIn } from "./view-versions.ts"
import type { TotalsReport } from "../totals/node-totals.ts"
import type { Responses } from "../state/broadcast.ts"
import type { NodeReport, ViewReport } from "./node-reports.ts"
import { nodeName } from "../../cluster/node-names.ts"
import { totalSize } from "../state/view-sizes.ts"
import { outdatedAdvice } from "./view-rebuilds.ts"
import { releaseOf } from "./view-release.ts"

/**
 * Returns a row of system_views.view_status (docs/views/monitoring.md). Times are milliseconds since the Unix
 * epoch.
 */
export function viewStatus(
  snapshot: Snapshot,
  view: TableSchema,
  answers: Responses<NodeReport>,
  nowMs: number,
): Record<string, string | number | null> {
  const chain = storedChain(snapshot, view)
  const stored = chain.filter((each) => !isResult(each))
  const results = isFillingView(view) ? [...chain, filledTableOf(snapshot.schema, view)] : chain
  const stages = [...answers.values()].flatMap((answer) => results.flatMap(({ id }) => answer?.stages[id] ?? []))
  const reports = [...answers.values()].flatMap((answer) => stored.flatMap(({ id }) => answer?.views[id] ?? []))
  const sum = (name: "rows" | "bytes" | "held" | "dirtyBuckets"): number =>
    reports.reduce((all, report) => all + report[name], 0)
  const rows = stages.reduce((all, { groups }) => all + groups, sum("rows"))
  const dirtyRanges = stages.reduce((all, { dirtyBuckets }) => all + dirtyBuckets, sum("dirtyBuckets"))
  const { missing, ghost, stale, hiding } = mismatchesOf(stored, answers)
  const { refresh } = maintenanceOf(view)
  const state = buildState(snapshot, view)
  const unreachableNodes = !storesRows(view)
    ? [...answers.values()].filter((answer) => answer === null).length
    : answers.size - reports.length / stored.length
  const ages = [...reports, ...stages].map(({ oldestAgeMs }) => oldestAgeMs)
  const oldestMs = Math.ceil(maxOf(ages, 0))
  const refreshTimes = state === "built" ? refreshesBehind(snapshot, view).map(({ atSeconds }) => atSeconds) : []
  const refreshed = refreshTimes.length === 0 ? null : minOf(refreshTimes)
  // The age of the oldest pending update bounds the staleness only if the view cannot be wrong for any other reason.
  const isBounded =
    state === "built" &&
    (unreachableNodes === 0 || !storesRows(view)) &&
    sum("held") + dirtyRanges === rangesAwaitingRefresh(stored, answers) &&
    // An update does not record how long it has spent in the earlier steps of a chain.
    stages.every(({ failure }) => rows === 0 && failure === undefined) &&
    reports.every(({ isAgeKnown }) => isAgeKnown) &&
    !isCatchingUp(snapshot, view)
  // If a source was refreshed after the view, the time of the rows that the view has read is no longer known.
  const hasSourceRows = isRefreshed(view) ? maxOf(refreshTimes, 0) === refreshedAt(snapshot, view) : isBounded
  const isAsRefreshed =
    hasSourceRows && !isCatchingUp(snapshot, view) && !reports.some(({ hasLostFiles }) => hasLostFiles === true)
  const sinceRefreshMs = refreshed !== null && isAsRefreshed ? Math.max(0, nowMs - refreshed * 1000) : null
  const scrubbedMs = unreachableNodes > 0 || !storesRows(view) ? 0 : oldestScrubMs(reports)
  const rebuild = successorIn(snapshot, view)?.view?.rebuild
  return {
    keyspace_name: view.keyspace,
    view_name: view.name,
    base_table_name: baseTableOf(snapshot, chain[0] ?? view)?.name ?? null,
    state,
    refresh: typeof refresh === "string" ? refresh : scheduleEntries(refresh).flat().join(" "),
    backlog_rows: rows,
    backlog_bytes: sum("bytes"),
    backlog_rows_in_log: rowsInLog(stored, answers),
    cpu_percent: cpuPercent(stored, answers),
    dirty_ranges: dirtyRanges,
    oldest_obligation_age_ms: oldestMs,
    last_full_scrub: Math.max(scrubbedMs, snapshot.viewJobs.repairedAtMs[view.id] ?? 0) || null,
    last_refresh: refreshed === null ? null : refreshed * 1000,
    mismatches_missing: missing,
    mismatches_ghost: ghost,
    mismatches_stale: stale,
    mismatches_hiding: hiding,
    held_entries: sum("held"),
    guarantee: guaranteeOf(view, snapshot.schema),
    semantics: semanticsOf(view.view),
    release: releaseOf(view.descriptor, (baseTableOf(snapshot, view) as TableSchema).descriptor),
    replacement_job: rebuild?.kind === "replace" || rebuild?.isAutomatic === true ? jobId("build", rebuild.head) : null,
    stage_error: stageError(snapshot, results, answers),
    staleness_bound_ms: refreshed !== null ? sinceRefreshMs : isBounded ? oldestMs : null,
    unreachable_nodes: unreachableNodes,
  }
}

function oldestScrubMs(reports: readonly ViewReport[]): number {
  return minOf(reports.map(({ scrubbedAtMicros }) => Math.floor(scrubbedAtMicros / 1000)))
}

function cpuPercent(parts: readonly TableSchema[], answers: Responses<NodeReport>): number {
  const ofNodes = [...answers.values()].map((answer) =>
    parts.reduce((sum, { id }) => sum + (answer?.views[id]?.cpuFraction ?? 0), 0),
  )
  return Math.round(100 * maxOf(ofNodes, 0))
}

/** A node does not know which views these updates are for, so the counts of the parts overlap. */
function rowsInLog(parts: readonly TableSchema[], answers: Responses<NodeReport>): number {
  const ofNodes = [...answers.values()].map((answer) =>
    maxOf(
      parts.map(({ id }) => answer?.views[id]?.inLog ?? 0),
      0,
    ),
  )
  return ofNodes.reduce((sum, count) => sum + count, 0)
}

/** Returns the columns of the same row that concern entries and totals. */
export function aggregationStatus(
  snapshot: Snapshot,
  view: TableSchema,
  answers: Responses<NodeReport>,
  advice: TotalsAdvice,
): Record<string, string | number | null> {
  const { schema, schemaDescriptor } = snapshot
  const keyspace = findKeyspace(schemaDescriptor, view.keyspace) as KeyspaceDescriptor
  const reportsOf = (version: TableSchema | null): TotalsReport[][] =>
    [...answers.values()].map((answer) =>
      (version === null ? [] : chainOf(schema, version)).flatMap(({ id }) => answer?.totals[id] ?? []),
    )
  const overflows = (version: TableSchema | null): boolean =>
    reportsOf(version)
      .flat()
      .some(({ hasOverflowed }) => hasOverflowed)
  const successor = successorIn(snapshot, view)
  const bytes = reportsOf(view).map((reports) => reports.reduce((sum, report) => sum + report.bytes, 0))
  const sizes = [...answers.values()].flatMap((answer) => answer?.sizes[view.id] ?? [])
  const size = sizes.length === answers.size ? totalSize(sizes) : null
  const stuck = `The new version of ${shownFullName(view)} has too many groups for the memory of totals: cancel job build-${successor?.id}`
  return {
    aggregation: aggregationOf(view.descriptor),
    stored_rows: size?.rows ?? null,
    stored_bytes: size?.bytes ?? null,
    totals_bytes: belongsToTotalsView(view) ? maxOf(bytes, 0) : null,
    advice: overflows(successor)
      ? stuck
      : overflows(view)
        ? `Materialized view ${shownFullName(view)} ${TOO_MANY_GROUPS}`
        : ((isFillingView(view) ? wrongBucketWarning(view, schemaDescriptor) : null) ??
          outdatedAdvice(view.descriptor) ??
          (isFillingView(view) ? null : advice.of(view, schema, keyspace))),
  }
}

/** Returns the columns of the same row that concern a filled table. They are null for other views. */
export function fillStatus(
  snapshot: Snapshot,
  view: TableSchema,
  answers: Responses<NodeReport>,
  nowMs: number,
): Record<string, string | number | null> {
  const filling = isFillingView(view) ? view : null
  const table = filling && filledTableOf(snapshot.schema, filling)
  const keyspace = findKeyspace(snapshot.schemaDescriptor, view.keyspace) as KeyspaceDescriptor
  const counts = [...answers.values()].flatMap((answer) => answer?.lateWrites[view.id] ?? [])
  return {
    filled_table: table?.name ?? null,
    bucket: filling && bucketColumnOf(filling).name,
    bucket_seconds: filling && filling.view.fills.bucket.lengthSeconds,
    until_seconds: filling && filling.view.fills.untilSeconds,
    copy_reason: filling && whyCopied(keyspace, view.descriptor),
    closed_before: table && shownFloorMs(snapshot, table),
    listed_intervals: table && listedIntervals(snapshot, table, nowMs).length,
    late_writes: table && counts.reduce((sum, { late }) => sum + late, 0),
    expiring_writes: table && counts.reduce((sum, { expiring }) => sum + expiring, 0),
  }
}

function mismatchesOf(views: readonly TableSchema[], answers: Responses<NodeReport>): JobCounts {
  return sumCounts(
    [...answers.values()].flatMap((answer) =>
      views.map(({ id }) => (answer?.views[id] ?? answer?.totals[id])?.mismatches ?? {}),
    ),
  )
}

/** The dirty ranges of a refreshed view hold only writes since its refresh, so they do not make it any staler. */
function rangesAwaitingRefresh(views: readonly TableSchema[], answers: Responses<NodeReport>): number {
  return [...answers.values()]
    .flatMap((answer) => views.filter(isRefreshed).map(({ id }) => answer?.views[id]?.dirtyBuckets ?? 0))
    .reduce((all, count) => all + count, 0)
}

/** Describes the oldest current failure of any stage of the chain. */
function stageError({ nodes }: Snapshot, chain: readonly TableSchema[], answers: Responses<NodeReport>): string | null {
  const failures = [...answers].flatMap(([node, answer]) =>
    chain.flatMap((result) => {
      const failure = answer?.stages[result.id]?.failure
      return failure === undefined ? [] : { ...failure, node, result }
    }),
  )
  const [oldest] = failures.sort((a, b) => b.ageMs - a.ageMs)
  if (oldest === undefined) return null
  const { node, result, ageMs, text } = oldest
  const stage = `${shownName(result)} on ${nodeName(nodes, node)}`
  return `The stage of ${stage} has been failing for ${Math.round(ageMs / 1000)} s: ${text}`
}
