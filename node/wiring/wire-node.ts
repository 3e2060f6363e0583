// One cluster node, wired from its ports: the same for a process of its own and for a node of a simulated cluster.
//
// 1. The data directory is locked, the node's identity read, the internode port opened.
// 2. The metadata state is read, or the cluster begun, or joined: from here the tables are known.
// 3. The store is opened: the log is replayed; obligations of views found in it go to the view manager.
// 4. Coordinator, views and protocol are built on it.
//
// Nothing runs yet when `wireNode` has resolved: start-node.ts starts it.
import { BacklogPace } from "../../coordinator/requests/backlog-pace.ts"
import { OPERATION } from "../../coordinator/requests/request-latencies.ts"
import { storedTables } from "../../coordinator/cluster/schema-follower.ts"
import { DEFAULT_SIZES } from "../../data/internal-sizes.ts"
import type { TableId } from "../../data/schema.ts"
import { DiskError } from "../../runtime/disk.ts"
import { assert } from "../../runtime/pure.ts"
import { BugLog } from "../support/bug-log.ts"
import type { NodeConfig } from "../settings/config.ts"
import { EXIT_CODE, FailurePolicy } from "./failure-policy.ts"
import { findMembership } from "../members/find-cluster.ts"
import { openIdentity } from "../support/identity.ts"
import type { Log } from "../support/log.ts"
import { putSupersededAside } from "../members/self-replacement.ts"
import { type Membership, openMembership } from "../members/membership.ts"
import type { NodePorts } from "../ports.ts"
import { makeDurableDirectory } from "../support/state-file.ts"
import { OPEN } from "../settings/security-settings.ts"
import { Ticker } from "../support/ticker.ts"
import type { Base } from "./base.ts"
import { diskSpaceOf, loadBytes } from "./disk-usage.ts"
import { type ClusterParts, wireCluster } from "./wire-cluster.ts"
import { type RequestParts, wireRequests } from "./wire-requests.ts"
import { type StorageParts, wireStorage } from "./wire-storage.ts"

/** How often averages of figures move on. */
const TICK_MS = 5000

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
  const identity = await openIdentity(
    disk,
    config.dataDirectory,
    config.clusterName,
    random,
    config.onStaleData === "keep",
  )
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
    commit: config.storage.commitFailurePolicy,
    disk: config.storage.diskFailurePolicy,
    log,
    stopTransports: () => (parts?.isReady === true ? events.stopTransports(parts) : ports.exit(EXIT_CODE)),
    exit: ports.exit,
  })
  const cluster = wireCluster(base, membership, failures, wired, (node, change) =>
    events.peerChanged(wired(), node, change),
  )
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
  parts = {
    ...base,
    ...cluster,
    ...storage,
    ...requests,
    ticker,
    isReady: false,
    isBinaryOpen: false,
    isStopped: false,
    isDrained: false,
  }
  measureDisk(parts)
  await cluster.metadata.catchUp()
  return parts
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
