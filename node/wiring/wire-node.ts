// One cluster node, wired from its ports: the same for a process of its own and for a node of a simulated cluster.
//
// 1. The data directory is locked, the node's identity read, the internode port opened.
// 2. The metadata state is read, or the cluster begun, or joined: from here the tables are known.
// 3. The store is opened: the log is replayed; obligations of views found in it go to the view manager.
// 4. Coordinator, views and protocol are built on it.
//
// Nothing runs yet when `wireNode` has resolved: start-node.ts starts it.
import { CLOCK_ERROR_SECONDS } from "../../coordinator/repair/digest-exchange.ts"
import { PurgeGuard } from "../../coordinator/repair/purge-guard.ts"
import { BacklogPace, type Pace } from "../../coordinator/requests/backlog-pace.ts"
import { OPERATION } from "../../coordinator/requests/request-latencies.ts"
import { DirtyWork } from "../../coordinator/views/jobs/dirty-work.ts"
import { compileStatement } from "../../cql/compile.ts"
import type { FunctionContext } from "../../cql/functions/context.ts"
import { type ProtocolServer, createProtocolServer } from "../../cql/protocol/server.ts"
import type { RequestHandler } from "../../cql/request.ts"
import { ScriptSandbox } from "../../cql/scripts/sandbox.ts"
import { DEFAULT_SCRIPT_LIMITS } from "../../cql/scripts/script-host.ts"
import { blockFor } from "../../coordinator/cluster/consistency.ts"
import { followSchema, storedTables, truncateFirst } from "../../coordinator/cluster/schema-follower.ts"
import { VoidedTables } from "../../coordinator/cluster/voided-tables.ts"
import { StorageGuardrails } from "../../coordinator/guardrails/storage-guardrails.ts"
import { Hints } from "../../coordinator/hints/hints.ts"
import { Mover } from "../../coordinator/moves/mover.ts"
import type { DiskSpace } from "../../coordinator/moves/stream-space.ts"
import { NodeCoordinator } from "../../coordinator/node-coordinator.ts"
import { scheduledTables } from "../../coordinator/repair/repair-schedule.ts"
import { RepairRecords } from "../../coordinator/repair/repair-records.ts"
import { type CoordinatorTimeouts, DEFAULT_TIMEOUTS } from "../../coordinator/requests/coordinator-deps.ts"
import { MessageRouter } from "../../coordinator/requests/messages.ts"
import { WaitingRequests } from "../../coordinator/requests/waiting-requests.ts"
import { TimedStore } from "../../coordinator/requests/timed-store.ts"
import { StatementExecutor } from "../../coordinator/statements/execute.ts"
import { NewestSchema } from "../../coordinator/statements/newest-schema.ts"
import { type ScrubRecord, type ScrubFile, Scrubber } from "../../coordinator/views/scrub/scrubber.ts"
import { ViewJobs } from "../../coordinator/views/jobs/view-jobs.ts"
import { ViewPressure } from "../../coordinator/views/scrub/pressure.ts"
import { refreshedAt } from "../../coordinator/views/state/view-state.ts"
import { ViewManager } from "../../coordinator/views/view-manager.ts"
import { DEFAULT_SIZES, type InternalSizes } from "../../data/internal-sizes.ts"
import type { CompactionRecord, LocalStore } from "../../data/local-store.ts"
import type { TableId } from "../../data/schema.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import { storeSizes } from "../../storage/tables/store-options.ts"
import { DiskError } from "../../runtime/disk.ts"
import type { NodeNetwork } from "../../runtime/network.ts"
import { assert } from "../../runtime/pure.ts"
import { loadJavaParser } from "../../runtime/real/java-parser.ts"
import { loadQuickJs } from "../../runtime/real/quickjs-module.ts"
import { snapshotBeforeCleanup, takeAutoSnapshots } from "./auto-snapshot.ts"
import { BugLog } from "../support/bug-log.ts"
import { ChangeLog } from "../cdc/change-log.ts"
import { DEFAULTS, type NodeConfig, settingRows } from "../settings/config.ts"
import { EXIT_CODE, FailurePolicy } from "./failure-policy.ts"
import { findMembership } from "../members/find-cluster.ts"
import { type Identity, openIdentity } from "../support/identity.ts"
import type { Log } from "../support/log.ts"
import { putSupersededAside } from "../members/self-replacement.ts"
import { Logins } from "../security/logins.ts"
import { rateLimited } from "../security/rate-limit.ts"
import { type Membership, openMembership, writeMembership } from "../members/membership.ts"
import { type Proposal, logStart } from "../metadata/metadata-entry.ts"
import { MetadataService } from "../metadata/metadata-service.ts"
import type { NodePorts, NodeStore } from "../ports.ts"
import type { MetadataState } from "../../coordinator/cluster/snapshot.ts"
import { LogFile } from "../raft/log-file.ts"
import { makeDurableDirectory, readStateFile, stateFile, writeStateFile } from "../support/state-file.ts"
import { OPEN } from "../settings/security-settings.ts"
import { maxMutationBytes, storeOptionsOf } from "../settings/storage-settings.ts"
import { repairsFile } from "./repairs-file.ts"
import { historyMutation } from "../system-tables/compaction-history.ts"
import { createVirtualTables } from "../system-tables/create-virtual-tables.ts"
import { systemKeyspaces } from "../system-tables/system-keyspaces.ts"
import type { NodeActivity, SystemSource } from "../system-tables/system-source.ts"
import { Ticker } from "../support/ticker.ts"
import { type MemberParts, wireMembers } from "./wire-members.ts"
import { type RepairingParts, wireRepairs } from "./wire-repairs.ts"

/** How often averages of figures move on. */
const TICK_MS = 5000
/** In the data directory: how far scrubs of views have come. */
const SCRUB_FILE = "scrub"

/** What is there before the node knows the cluster. */
interface Base {
  readonly ports: NodePorts
  readonly config: NodeConfig
  readonly log: Log
  readonly lock: { release(): void }
  readonly identity: Identity
  readonly network: NodeNetwork & Partial<NodeActivity["network"]>
  readonly startedMicros: number
  readonly bugs: BugLog
  readonly sizes: InternalSizes
}

/** The cluster as this node knows it. */
interface ClusterParts extends MemberParts {
  readonly self: number
  readonly router: MessageRouter
  readonly metadata: MetadataService
  readonly voided: VoidedTables
  readonly waiting: WaitingRequests
}

interface StorageParts {
  readonly failures: FailurePolicy
  readonly store: NodeStore
  /** The same store, with its work counted: for everything that requests do. */
  readonly local: TimedStore
  readonly views: ViewManager
  readonly hints: Hints
  readonly changes: ChangeLog
  readonly pace: Pace
  readonly guardrails: StorageGuardrails
  readonly repairRecords: RepairRecords
  /** Null without repairs that come by themselves: nothing would end its hold. */
  readonly purgeGuard: PurgeGuard | null
}

/** What looks after views in the background. */
interface ViewWorkParts {
  readonly scrubber: Scrubber
  readonly dirtyWork: DirtyWork
  readonly viewJobs: ViewJobs
  readonly viewPressure: ViewPressure
}

interface RequestParts extends RepairingParts, ViewWorkParts {
  readonly coordinator: NodeCoordinator
  readonly mover: Mover
  readonly executor: StatementExecutor
  /** What clients talk to. */
  readonly handler: RequestHandler
  readonly protocol: ProtocolServer
  readonly system: SystemSource
  /** They may change while the node runs. */
  readonly timeouts: Timeouts
  /** Null: nobody logs in. */
  readonly logins: Logins | null
}

export type Timeouts = { -readonly [K in keyof CoordinatorTimeouts]: CoordinatorTimeouts[K] }

export interface NodeParts extends Base, ClusterParts, StorageParts, RequestParts {
  readonly ticker: Ticker
  /** Set by startNode. */
  staleDataWatch?: { stop(): void }
  /** Clients are served, unless an operator has closed their port. */
  isReady: boolean
  isBinaryOpen: boolean
  isStopped: boolean
  /** See drainNode. */
  isDrained: boolean
}

/** What happens to parts that are wired by then. */
export interface NodeEvents {
  peerChanged(parts: NodeParts, node: number, change: "UP" | "DOWN"): void
  /** The disk has failed: nobody is served any more. */
  stopTransports(parts: NodeParts): void
}

/** Throws when the data directory, an address or the cluster does not fit. */
export async function wireNode(ports: NodePorts, given: NodeConfig, log: Log, events: NodeEvents): Promise<NodeParts> {
  const { clock, disk, random } = ports
  const startedMicros = clock.nowMicros()
  await makeDurableDirectory(disk, given.dataDirectory)
  const lock = disk.lock(`${given.dataDirectory}/node.lock`)
  const config = await putSupersededAside(disk, given)
  const identity = await openIdentity(disk, config.dataDirectory, config.clusterName, random, config.onStaleData === "keep")
  const saved = await openMembership(disk, config.dataDirectory)
  const network = await ports.openNetwork(identity, { self: saved?.self ?? 0, clusterId: saved?.state.clusterId ?? "" })
  const membership = saved ?? (await findMembership(config, identity, network, ports, log))
  const base = { ports, config, log, lock, identity, network, startedMicros, bugs: new BugLog(log, clock) }
  return wireParts({ ...base, sizes: config.sizes ?? DEFAULT_SIZES }, membership, events)
}

async function wireParts(base: Base, membership: Membership, events: NodeEvents): Promise<NodeParts> {
  const { ports, config, log } = base
  let parts: NodeParts | null = null
  const wired = (): NodeParts => {
    assert(parts !== null, "nothing comes from outside before the node is wired")
    return parts
  }
  const failures = new FailurePolicy({
    commit: config.storage.commitFailurePolicy, disk: config.storage.diskFailurePolicy, log,
    stopTransports: () => (parts?.isReady === true ? events.stopTransports(parts) : ports.exit(EXIT_CODE)), exit: ports.exit,
  })
  const cluster = wireCluster(base, membership, failures, wired, events)
  const pace = new BacklogPace(ports.clock, config.storage.catchUpRowsPerSecond, () => requestCount(wired()))
  const storage = await wireStorage(base, cluster, failures, pace)
  const requests = wireRequests(base, cluster, storage)
  const { executor } = requests
  const ticker = new Ticker(ports.clock, TICK_MS, (seconds) => {
    const { schema, nodes } = cluster.metadata.current()
    cluster.attendance.tick(seconds)
    cluster.clockSkew.report()
    void cluster.peerAges.save((node) => nodes.has(node))
    void cluster.storeHealth.tick(storage.store)
    const isKnown = (table: TableId): boolean => schema.tableById(table) !== null
    cluster.heartbeats.ownLoad = loadBytes(cluster.metadata, storage.store)
    measureDisk(wired())
    executor.tick(seconds, isKnown)
    requests.protocol.endSilent(Math.ceil((config.security ?? OPEN).idleTimeoutMs / TICK_MS))
    storage.local.tick(seconds, isKnown)
  })
  parts = { ...base, ...cluster, ...storage, ...requests, ticker, isReady: false, isBinaryOpen: false, isStopped: false, isDrained: false }
  measureDisk(parts)
  await cluster.metadata.catchUp()
  return parts
}

function wireCluster(base: Base, { self, state, unfinished }: Membership, failures: FailurePolicy, wired: () => NodeParts, events: NodeEvents): ClusterParts {
  const { ports: { clock, disk, random }, config, log, identity, network, bugs } = base
  const router: MessageRouter = new MessageRouter(network, () => metadata.current().epoch, bugs.report)
  const voided = new VoidedTables()
  const waiting = new WaitingRequests(clock)
  const save = (next: MetadataState): Promise<void> => writeMembership(disk, config.dataDirectory, { self, state: next })
  const metadata: MetadataService = new MetadataService({
    state, ...(unfinished === undefined ? {} : { unfinished }), log: LogFile.open<Proposal>(disk, config.dataDirectory, logStart(unfinished ?? state)), run: identity.incarnation,
    router, clock, random, system: systemKeyspaces(), isAlive: (node) => members.heartbeats.isAlive(node), failed: failures.metadataFailed, save,
    featureLevelOf: (node) => members.featureLevelOf(node),
    voidData: async (next, snapshot, previous) => {
      const { store } = wired()
      if (config.autoSnapshot && store.operations !== undefined) await takeAutoSnapshots(store.operations, metadata.state(), next, clock.nowMicros(), log)
      await truncateFirst(store, voided, snapshot, previous, () => save(next))
    },
  })
  const members = wireMembers({
    ...base, self, router, metadata, peerChanged: (node, change) => events.peerChanged(wired(), node, change),
    storesAgain: (node) => wired().purgeGuard?.nodeUp(node), hasWork: () => metadata.isUnsettled || wired().views.pending > 0,
    isRepairedSince: (seconds) => scheduledTables(metadata.current()).every(({ id }) => wired().repairRecords.knownBefore(id) + CLOCK_ERROR_SECONDS >= seconds),
  })
  return { ...members, self, router, metadata, voided, waiting }
}

async function wireStorage(base: Base, cluster: ClusterParts, failures: FailurePolicy, pace: Pace): Promise<StorageParts> {
  const { self, router, metadata, voided, waiting, heartbeats, storeHealth } = cluster
  const { ports, config, log, identity, bugs } = base
  const { clock, disk, jobs } = ports
  const views: ViewManager = new ViewManager({
    maxSegments: Math.ceil(config.storage.maxViewBacklogBytes / config.storage.commitlogSegmentSizeBytes),
    dirtyFile: stateFile(disk, config.dataDirectory, "dirty"), buildFile: stateFile(disk, config.dataDirectory, "view-builds"), pace,
    self, incarnation: identity.incarnation, router, metadata, liveness: heartbeats, clock, voided, waiting, store: () => local, log: (line) => log.info(line), reportBug: bugs.report,
    sizes: base.sizes,
    ...(config.maxOwedViewEntries === undefined ? {} : { maxOpen: config.maxOwedViewEntries }),
  })
  const repairRecords = new RepairRecords({ self, router, metadata, clock, ...repairsFile(disk, config.dataDirectory, log) })
  const purgeGuard = config.autoRepair === false ? null : new PurgeGuard({
    metadata, liveness: { isAlive: cluster.isPresent }, clock, records: repairRecords, isAway: (node) => cluster.peerJudge.isAway(node),
  })
  const guardrails = new StorageGuardrails(config.guardrails ?? {}, log)
  let isOpen = false
  const store: NodeStore = await ports.openStore({
    disk, clock, jobs, directory: `${config.dataDirectory}/data`, hostId: identity.hostId, clusterName: config.clusterName,
    options: {
      tables: storedTables(metadata.current()), nextTableId: metadata.state().schema.nextTableId, memtableSpaceBytes: config.memtableSpaceBytes,
      partitionLimits: guardrails.partitionLimits, ...storeOptionsOf(config.storage), ...storeSizes(base.sizes),
    },
    events: {
      obligation: (bytes, position) => views.obligation(bytes, position),
      owed: (table) => views.owed(table), repairedBefore: (table) => repairRecords.knownBefore(table),
      refreshedAt: (view) => refreshedAt(metadata.current(), view),
      writesSlowed: ({ keyspace, name }, behind) => log.warn(`Writes to ${keyspace}.${name} are slowed: compaction is ${behind} SSTables behind`),
      largePartition: (table, path, partition) => guardrails.largePartition(table, path, partition),
      purgeableBefore: (table) => Math.min(purgeGuard?.purgeableBefore(table) ?? Infinity, purgeableByClocks(base, cluster, table)),
      compacted: (record) => recordCompaction(store, record, clock.nowMicros()),
      failed: failures.backgroundFailed, diskFailed: failures.diskFailed,
      logFailed: (error) => {
        // Damage that a start ignores is reported before the store is open.
        if (isOpen) storeHealth.refused(store.lastPosition())
        failures.logFailed(error)
      },
    },
  })
  isOpen = true
  // Before anybody else follows the metadata: later subscribers find the tables changed.
  followSchema(metadata, store, voided)
  const local: TimedStore = new TimedStore(store, clock, router.tracing, (id) => metadata.current().schema.tableById(id))
  const hints = new Hints({
    disk, clock, directory: `${config.dataDirectory}/hints`, metadata, liveness: heartbeats, log: (line) => log.warn(line), diskFailed: failures.diskFailed,
    pace, maxWindowMs: config.storage.maxHintWindowMs, maxBytesPerPeer: config.storage.maxHintsBytesPerHost || Infinity,
    syncsBeforeAck: config.storage.commitlogSync !== "periodic", sizes: base.sizes,
  })
  const changes = new ChangeLog({ disk, clock, metadata, log, dataDirectory: config.dataDirectory, settings: config.storage })
  return { failures, store, changes, local, views, hints, pace, guardrails, repairRecords, purgeGuard }
}

/** A clock that is ahead must not shorten gc_grace_seconds: the grace is counted by the slowest clock of the cluster. */
function purgeableByClocks({ ports: { clock } }: Base, { metadata, purgeLagSeconds }: ClusterParts, id: TableId): number {
  const lagSeconds = purgeLagSeconds()
  const table = metadata.current().schema.tableById(id)
  if (lagSeconds === 0 || table === null) return Infinity
  return Math.max(0, Math.floor(clock.nowMicros() / 1e6) - lagSeconds - table.options.gcGraceSeconds)
}

function wireRequests(base: Base, cluster: ClusterParts, storage: StorageParts): RequestParts {
  const { store, local, views, hints } = storage
  const { self, router, metadata, voided, waiting, heartbeats } = cluster
  const { ports, config, network, bugs, sizes } = base
  const { clock, random, jobs } = ports
  const { operations } = store
  // A simulation has no threads and sockets to count.
  const hasFigures = operations !== undefined && jobs.figures !== undefined && network.linkFigures !== undefined
  const activity: NodeActivity | null = !hasFigures ? null : {
    storage: operations, jobs: jobs as NodeActivity["jobs"], network: network as NodeActivity["network"], hints, views, waiting, local,
    statements: () => executor.figures, requests: () => executor.latencies, batchSizes: () => executor.batchSizes,
  }
  const system: SystemSource = {
    releaseVersion: config.releaseVersion ?? DEFAULTS.releaseVersion, snapshot: () => metadata.current(), self, liveness: heartbeats, generation: Math.floor(base.startedMicros / 1e6),
    activityLog: () => executor.activity,
    settings: () => settingRows({ ...config, timeouts, storage: { ...config.storage, compactionThroughputBytes: operations?.compactor.limitBytes ?? null } }),
    clients: () => protocol.clients(), stats: (table) => store.stats(table), compactions: () => store.compactions?.() ?? [], activity,
    views: () => viewParts,
  }
  const timeouts = { ...(config.timeouts ?? DEFAULT_TIMEOUTS) }
  const coordinator = new NodeCoordinator({
    self, store: local, router, metadata, liveness: heartbeats, clock, random: random.child("coordinator"), hints, voided, waiting, derive: views.derive, virtualTables: createVirtualTables(system),
    viewWaits: views.synchronous, timeouts, changes: storage.changes, maxMutationBytes: maxMutationBytes(config.storage), reportBug: bugs.report,
    bulk: { bytesPerSecond: config.storage.streamThroughputBytes, operations: () => local.operations() }, writesSettled: () => local.writesSettled(),
    sizes, figureSizes: config.figureSizes, syncsBeforeAck: config.storage.commitlogSync !== "periodic",
    ...(config.maxUnansweredBytes === undefined ? {} : { maxUnansweredBytes: config.maxUnansweredBytes }),
    ...(config.maxHeldAnswerBytes === undefined ? {} : { maxHeldAnswerBytes: config.maxHeldAnswerBytes }),
  })
  const repairing = wireRepairs({
    self, store: local, records: storage.repairRecords, router, metadata, liveness: heartbeats, waiting, clock, random: random.child("repair"), reportBug: bugs.report, coordinator, config,
    sizes,
    files: operations ?? null, compile: (text) => compileStatement(text, metadata.current().schema, null, functions), log: (line) => base.log.info(line),
  })
  const mover = wireMover(base, cluster, storage, coordinator)
  const viewParts = wireViewWork(base, cluster, storage, coordinator)
  const functions = functionContext(base)
  const { security = OPEN } = config
  const logins = security.hasLogins ? new Logins({ metadata, clock, jobs: ports.passwordJobs, random: random.child("logins"), log: base.log, settings: security, ...(ports.audit === undefined ? {} : { audit: ports.audit.record }) }) : null
  const executor = new StatementExecutor({
    viewJobs: viewParts.viewJobs, viewPressure: viewParts.viewPressure, tightDisks: heartbeats.tightDisks,
    self, coordinator, metadata, clock, random, reportBug: bugs.report, compile: (text, schema, keyspace, hidesMasked) => compileStatement(text, schema, keyspace, functions, hidesMasked),
    ...(functions.scripts === undefined ? {} : { scripts: functions.scripts }),
    ...(config.guardrails === undefined ? {} : { guardrails: config.guardrails }),
    ...(logins === null ? {} : { logins: { hasPermissions: security.hasPermissions, hashPassword: logins.hashPassword, dataCenter: config.dataCenter, network: security } }),
  })
  if (security.auditCategories.length > 0) executor.audit = ports.audit?.record ?? null
  executor.activity.resize(config.activityLogSize ?? 0)
  if (config.slowQueryMs !== undefined) executor.latencies.slow.thresholdMs = config.slowQueryMs
  const newest = rateLimited(new NewestSchema(executor, metadata, heartbeats.rest.stir), security.maxRequestsPerSecond, clock)
  const handler = base.ports.faultyHandler?.({
    handler: newest, clock, compile: (text, keyspace) => compileStatement(text, metadata.current().schema, keyspace, functions), prepared: () => executor.preparedStatements(),
    blockFor: (consistency, keyspace) => blockFor(consistency, metadata.current().replication(keyspace), config.dataCenter),
  }) ?? newest
  const protocol: ProtocolServer = createProtocolServer({
    handler, atTurnEnd: (fn) => clock.atTurnEnd(fn), beforeWrite: () => store.writeOut(), hasUnwritten: () => store.hasUnwritten?.() === true,
    reportBug: bugs.report, authenticator: logins, maxFrameSize: security.maxFrameBytes, maxTotalBytes: security.maxBytesInFlight,
    maxConnections: security.maxConnections, maxConnectionsPerAddress: security.maxConnectionsPerAddress, overLimit: (line) => base.log.warn(line),
  })
  return { coordinator, mover, ...viewParts, ...repairing, executor, handler, protocol, logins, system, timeouts }
}

function wireMover(base: Base, cluster: ClusterParts, storage: StorageParts, coordinator: NodeCoordinator): Mover {
  const { store, local, views, hints } = storage
  const { self, metadata, heartbeats } = cluster
  const { ports: { clock, disk }, config, sizes } = base
  const { operations } = store
  return new Mover({
    self, metadata, liveness: heartbeats, clock, maxMutationBytes: maxMutationBytes(config.storage), log: (line) => base.log.info(line),
    readFrom: (command, nodes, sink) => coordinator.readFrom(command, nodes, sink), writesSettled: () => local.writesSettled(), beginCopy: () => coordinator.beginCopy(),
    files: operations ?? null, durable: () => new Promise((resolve) => store.onDurable(store.lastPosition(), resolve)), checkpoint: stateFile(disk, config.dataDirectory, "copied"),
    rebuilding: stateFile(disk, config.dataDirectory, "rebuilding"), diskSpace: () => diskSpaceOf(base, metadata, store),
    isLeader: () => metadata.isLeader, needsLeaver: () => metadata.needsLeaver, cleanUp: async (table, owned) => operations?.cleanUp(table, owned),
    autoSnapshot: async (table, name) => {
      if (config.autoSnapshot && operations !== undefined) await snapshotBeforeCleanup(operations, metadata.current().schema, table, name)
    },
    sizes, owesViews: () => views.pending > 0,
    owes: async () => [...metadata.current().nodes.keys()].some((node) => heartbeats.isAlive(node) && hints.pendingBytes(node) > 0) || coordinator.keepsBatches(),
  })
}

/** Clients' requests to this node and writes to its tables. Not local reads and view entries: a backlog makes those itself. */
function requestCount({ metadata, executor, local }: NodeParts): number {
  let count = 0
  for (const { id, kind } of storedTables(metadata.current())) {
    for (const latency of executor.latencies.of(id) ?? []) count += latency.count
    if (kind === "table") count += local.of(id)?.latencies[OPERATION.write].count ?? 0
  }
  return count
}

/** Of all tables' files. Reads nothing from the disk. */
export function loadBytes(metadata: MetadataService, store: LocalStore): number {
  let bytes = 0
  for (const table of storedTables(metadata.current())) bytes += store.stats(table.id).diskBytes
  return bytes
}

/** Throws DiskError. */
function diskSpaceOf({ ports, config }: Base, metadata: MetadataService, store: LocalStore): DiskSpace {
  const memtableBytes = storedTables(metadata.current()).reduce((sum, { id }) => sum + store.stats(id).memtableBytes, 0)
  return { sstableBytes: loadBytes(metadata, store), memtableBytes, freeBytes: ports.disk.freeBytes(`${config.dataDirectory}/data`) }
}

function measureDisk(parts: NodeParts): void {
  const { guardrails, self, metadata, store, heartbeats, log } = parts
  if (!guardrails.watchesDisk) return
  try {
    heartbeats.noteDisk(self, guardrails.judgeDisk(diskSpaceOf(parts, metadata, store)))
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    log.warn(`Disk usage cannot be measured, and counts as before: ${error.message}`)
  }
}

function wireViewWork(base: Base, cluster: ClusterParts, { local, views, pace }: StorageParts, coordinator: NodeCoordinator): ViewWorkParts {
  const { self, router, metadata, voided, heartbeats } = cluster
  const { ports: { clock, disk }, config, identity: { incarnation }, bugs } = base
  const shared = { self, incarnation, metadata, liveness: heartbeats, clock, views, log: (line: string) => base.log.info(line), reportBug: bugs.report }
  const scrubber = new Scrubber({
    ...shared, router, voided, store: () => local, read: coordinator.read.bind(coordinator), file: scrubFile(base), pace, owes: () => views.pending > 0,
    sizes: base.sizes,
  })
  const file = stateFile(disk, config.dataDirectory, "view-jobs")
  const maxPending = config.storage.maxPendingViewUpdates
  return {
    scrubber,
    dirtyWork: new DirtyWork({ ...shared, scrubs: scrubber.dirty }),
    viewJobs: new ViewJobs({ ...shared, store: local, scrubber, file, isLeader: () => metadata.isLeader }),
    viewPressure: new ViewPressure({ ...shared, messages: scrubber.messages, pending: () => views.pressing, maxPending }),
  }
}

function scrubFile({ ports: { disk }, config: { dataDirectory }, log }: Base): ScrubFile {
  return {
    read: () => {
      try {
        return (readStateFile(disk, `${dataDirectory}/${SCRUB_FILE}`) ?? {}) as Record<string, ScrubRecord>
      } catch (error) {
        if (kindOfError(error) === "sharedState") throw error
        log.warn(`Scrubs of views begin from the start: ${String(error)}`)
        return {}
      }
    },
    write: (records) => writeStateFile(disk, dataDirectory, SCRUB_FILE, records),
  }
}

function recordCompaction(store: LocalStore, record: CompactionRecord, nowMicros: number): void {
  const table = systemKeyspaces().find(({ name }) => name === "system")?.tables.get("compaction_history")
  const mutation = table === undefined ? null : historyMutation(table, record, nowMicros)
  if (mutation === null) return
  void Promise.resolve().then(() => store.apply(mutation, "client", null)).catch((error: unknown) => {
    // A log that has failed, a full disk: the compaction was worth more than the note of it.
    if (kindOfError(error) === "sharedState") throw error
  })
}

/** What statements ask of the outside world. QuickJS is loaded when the first function of a user's is called. */
function functionContext({ ports: { clock, random }, config, sizes }: Base): FunctionContext {
  const { userDefinedFunctions = DEFAULT_SCRIPT_LIMITS, hasColumnMasks = false, hasViewExtensions = true } = config
  const nowMicros = (): number => clock.nowMicros()
  const context = {
    nowMicros, hasColumnMasks, hasViewExtensions, sizes, randomBytes: (count: number) => random.bytes(count),
  }
  if (userDefinedFunctions === null) return context
  // A microtask, so that a conditional update that resumes later in the same turn has its own budget for functions.
  const atTurnEnd = (fn: () => void): void => void Promise.resolve().then(fn)
  const sandbox = { load: loadQuickJs, loadJavaParser, nowMicros, atTurnEnd, limits: userDefinedFunctions }
  return { ...context, scripts: new ScriptSandbox(sandbox) }
}
