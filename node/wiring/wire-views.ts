// Wires the background work on views (see docs/reference/glossary.md):
//
// - view scrubs, which compare views with their base tables and repair the differences;
// - the repair of dirty ranges, the token ranges in which a view may be wrong although no update is pending;
// - view jobs, which are cluster-wide operations such as a verification or refresh;
// - stages, which store the results of views that other views read, and fill users' tables;
// - back-pressure, which throttles writes while views are behind.
import type { NodeCoordinator } from "../../coordinator/node-coordinator.ts"
import type { ScrubMessages } from "../../coordinator/requests/scrub-messages.ts"
import type { FailedRows } from "../../coordinator/views/entries/failed-rows.ts"
import { DirtyRangeRepair } from "../../coordinator/views/jobs/dirty-range-repair.ts"
import { ViewJobs } from "../../coordinator/views/jobs/view-jobs.ts"
import { OmittedRows } from "../../coordinator/views/omissions/omitted-rows.ts"
import { ViewPressure } from "../../coordinator/views/outbox/pressure.ts"
import { EntryLocator, type LocatorOptions } from "../../coordinator/views/refresh/entry-locator.ts"
import { RowRefresh } from "../../coordinator/views/refresh/row-refresh.ts"
import { Scrubber } from "../../coordinator/views/scrub/scrubber.ts"
import { Stages } from "../../coordinator/views/stages/stages.ts"
import type { FunctionContext } from "../../cql/functions/context.ts"
import type { StateFile } from "../../runtime/state-file.ts"
import { stateFile } from "../support/state-file.ts"
import type { StateFileName } from "../support/state-files.ts"
import type { Base } from "./base.ts"
import type { ClusterParts } from "./wire-cluster.ts"
import type { StorageParts } from "./wire-storage.ts"
import { CacheWarmer } from "../../coordinator/views/aggregates/cache-warmer.ts"
import { RestartCheckpoint, type RestartDeps } from "../../coordinator/views/restart-checkpoint.ts"
import { ownVersion } from "../support/own-version.ts"
import { BucketCloser } from "../../coordinator/views/fills/bucket-closer.ts"
import { ClusterTime } from "../../coordinator/views/state/cluster-time.ts"
import { LateWrites } from "../../coordinator/views/fills/late-writes.ts"
import { ViewStalls } from "../../coordinator/views/jobs/view-stalls.ts"
import { FILLS } from "../../coordinator/views/fills/fill.ts"

/** The parts that maintain views in the background. */
export interface ViewWorkParts {
  readonly scrubMessages: ScrubMessages
  readonly scrubber: Scrubber
  readonly dirtyWork: DirtyRangeRepair
  readonly stages: Stages
  readonly viewCheckpoint: RestartCheckpoint
  readonly cacheWarmer: CacheWarmer
  readonly omittedRows: OmittedRows
  readonly viewStalls: ViewStalls
  readonly viewJobs: ViewJobs
  readonly viewPressure: ViewPressure
  readonly bucketCloser: BucketCloser
  readonly lateWrites: LateWrites
}

export function wireViewWork(
  base: Base,
  cluster: ClusterParts,
  { local, views, totals, rateLimiter }: StorageParts,
  coordinator: NodeCoordinator,
  functions: FunctionContext,
): ViewWorkParts {
  const { truncationBarrier } = cluster
  const { config, ports } = base
  const fileOf = (name: StateFileName): StateFile => stateFile(ports.disk, config.dataDirectory, name)
  const { messages, failedRows } = views
  const shared = { ...sharedDeps(base, cluster), messages, views, totals, omissions: failedRows.omissions }
  const scrubber = new Scrubber({
    ...shared,
    truncationBarrier,
    store: () => local,
    read: coordinator.readFor.bind(coordinator),
    file: fileOf("scrub"),
    rateLimiter,
    hasPendingUpdates: () => views.releaseAndCheckPending(),
    sizes: base.sizes,
  })
  const refresh = wireRefresh({ ...shared, store: () => local }, scrubber, base, failedRows)
  const maxPending = config.storage.maxPendingViewUpdates
  const stages = new Stages({
    ...shared,
    store: local,
    truncationBarrier,
    sizes: base.sizes,
    functions,
    coordinator,
    fills: FILLS,
    claimsFile: fileOf("stage-claims"),
    backlog: () => views.liveBacklog,
    sending: (ids) => views.sending(ids, views.lastVersion),
  })
  const files = { bucketsFile: fileOf("omitted-buckets"), reportsFile: fileOf("omitted-rows") }
  const omittedRows = new OmittedRows({ ...shared, ...files, store: local })
  const lateWrites = new LateWrites(shared)
  const cache = coordinator.aggregateCache
  const jobDeps = { ...shared, store: local, scrubber, refresh, stages, omittedRows, lateWrites, cache }
  const viewJobs = new ViewJobs({
    ...jobDeps,
    sizes: base.sizes,
    functions,
    coordinator,
    random: base.ports.random,
    file: fileOf("view-jobs"),
  })
  return {
    scrubMessages: shared.messages,
    omittedRows,
    scrubber,
    stages,
    viewCheckpoint: wireCheckpoint({ ...shared, store: local, stages, cache }, base),
    cacheWarmer: new CacheWarmer(jobDeps),
    dirtyWork: new DirtyRangeRepair({ ...shared, scrubs: scrubber.dirty }),
    viewStalls: new ViewStalls(jobDeps),
    viewJobs,
    lateWrites,
    bucketCloser: new BucketCloser({ ...shared, waits: viewJobs.waits, omittedRows }),
    viewPressure: new ViewPressure({ ...shared, pending: () => views.liveBacklog, maxPending, stages }),
  }
}

function sharedDeps({ ports, identity, bugs, log }: Base, { self, metadata, ...cluster }: ClusterParts) {
  const { clock } = ports
  return {
    time: new ClusterTime({ self, clock, metadata, skewMs: (node) => cluster.clockSkew.preciseSkewMs(node) }),
    self,
    incarnation: identity.incarnation,
    metadata,
    liveness: cluster.heartbeats,
    clock,
    log: (line: string) => log.info(line),
    warn: (line: string) => log.warn(line),
    isLeader: () => metadata.isLeader,
    reportBug: bugs.report,
  }
}

function wireCheckpoint(
  deps: Omit<RestartDeps, "writer" | "file">,
  { ports, config, identity }: Base,
): RestartCheckpoint {
  const file = stateFile(ports.disk, config.dataDirectory, "view-checkpoint")
  // Time zones and the case of letters come from Node.js.
  return new RestartCheckpoint({ ...deps, file, writer: `${identity.hostId} ${ownVersion()} ${process.version}` })
}

function wireRefresh(
  options: Omit<LocatorOptions, "entries" | "stepEntries">,
  { rows, entries, walk }: Scrubber,
  { sizes, ports: { disk }, config }: Base,
  failedRows: FailedRows,
): RowRefresh {
  const locator = new EntryLocator({ ...options, entries, stepEntries: sizes.refreshStepEntries })
  return new RowRefresh({ rows, locator, walk, failedRows, sizes, disk, directory: `${config.dataDirectory}/refresh` })
}
