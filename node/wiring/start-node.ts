// Starts a node that wire-node.ts has assembled.
//
// Startup opens the links to the peers, starts heartbeats, announces changed addresses, and opens the client port last.
import { NO_ROLE_CREATED } from "../support/log.ts"
import { confirmDialect } from "./review-dialect.ts"
import { MetadataUnavailableError, type Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import { isLost } from "../../coordinator/cluster/moves.ts"
import { mayLeaveWithLastCopy } from "../../coordinator/moves/last-copies.ts"
import { migratePagingKey } from "../migrations/paging-key.ts"
import { ALL_BUCKETS } from "../../coordinator/cluster/ring-buckets.ts"
import { allViews } from "../../coordinator/views/state/view-state.ts"
import { isImmediate } from "../../data/views/view-maintenance.ts"
import { announceChanges, announceStatus } from "./client-events.ts"
import { askToJoin } from "../members/join.ts"
import { serveJoinRequests } from "../members/join-server.ts"
import { JoinRefusedError, describeSelf, hasAddresses } from "../members/membership.ts"
import { DEFAULTS } from "../settings/config.ts"
import { OPEN } from "../settings/security-settings.ts"
import { StaleDataWatch, othersOf } from "./stale-data.ts"
import type { NodeEvents, NodeParts } from "./wire-node.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import { resultWithin } from "../../runtime/clock.ts"
import { proposeUpgrade } from "../members/upgrade-entry.ts"
import { recordLeft } from "../members/left-nodes.ts"

const PEERS_WAIT_MS = 2000
const LAST_RESPONSES_MS = 10_000
/**
 * How long startup waits for the default superuser, without which no client can log in. The wait is bounded because
 * creating the role needs a majority, whose other nodes may be started only after this one is ready.
 */
const FIRST_ROLE_WAIT_MS = 45_000
const ANNOUNCE_RETRY_MS = 50
const REJECTION_WAIT_MS = 100
const UPGRADE_WAIT_MS = 10_000
const MOVED_WAIT_MS = 3000
const FIRST_JOIN_ADVICE_MS = 10_000
const JOIN_ADVICE_INTERVAL_MS = 60_000
const KEEP_WARNING =
  "With --on-stale-data keep, this node serves from its disk even if that is an old copy. Remove the option once " +
  "every other node has been up"

export const NODE_EVENTS: NodeEvents = { peerChanged, stopTransports }

/** Resolves once clients are served. */
export async function startNode(parts: NodeParts): Promise<void> {
  const { ports, log, metadata, router, heartbeats, views, hints, coordinator, mover, scrubber } = parts
  if (parts.config.onStaleData === "keep") {
    log.warn(KEEP_WARNING)
    // The disk may have been rolled back, and may hold view rows whose base rows are in no copy.
    await suspectViews(parts)
  }
  metadata.subscribe((snapshot, before) => snapshotChanged(parts, snapshot, before))
  setPeers(parts, metadata.current())
  const watch = new StaleDataWatch(parts, {
    open: () => openBinary(parts),
    close: () => resultWithin(ports.clock, LAST_RESPONSES_MS, closeBinary(parts), undefined),
  })
  parts.staleDataWatch = watch
  const hasMoved = await watch.checkFormerAddress()
  const asking = watch.askAll()
  // Wait briefly for the peers' verdicts on whether this node's data is stale (stale-data.ts), so that a stale node starts
  // no background work. Peers that are up respond immediately. A node with a new dialect waits longer, so that several
  // such nodes do not elect a leader.
  // So does a node at a new address, because its peers first try the old one.
  const waitMs = hasMoved ? MOVED_WAIT_MS : parts.dialectAgreement.isConfirmed ? REJECTION_WAIT_MS : PEERS_WAIT_MS
  await Promise.race([asking, ports.clock.sleep(waitMs)])
  await watch.checkAdmitted()
  parts.totals.start()
  router.start()
  metadata.start()
  serveJoinRequests(parts)
  heartbeats.start()
  watch.start()
  views.start({
    waitForStage: (result) => parts.viewJobs.caughtUp(result),
    reportOmissions: (view) => parts.omittedRows.settled(view),
  })
  hints.start(coordinator.deliverHint)
  mover.start()
  parts.damage.start()
  scrubber.start()
  parts.dirtyWork.start()
  parts.stages.start(parts.viewCheckpoint.restore())
  parts.cacheWarmer.start()
  parts.omittedRows.start()
  parts.viewJobs.start((view, deadlineMs) => parts.transactions.views.waitFor(view, deadlineMs))
  parts.transactions.start()
  parts.conversions.fences.start()
  parts.viewPressure.start()
  parts.viewStalls.start()
  parts.bucketCloser.start()
  parts.repairSchedule?.start()
  const asked = Promise.race([asking, ports.clock.sleep(PEERS_WAIT_MS)])
  const announcing = keepAddressesKnown(parts, watch)
  await Promise.all([Promise.race([announcing, ports.clock.sleep(PEERS_WAIT_MS)]), untilPeersSeen(parts)])
  await asked
  await watch.checkAdmitted()
  await confirmDialect(parts)
  parts.diskAge.start(() => parts.store.lastPosition())
  await untilOwner(parts, watch)
  await startLogins(parts)
  // After the last node of a rolling upgrade is ready, clients expect everything to work.
  await resultWithin(ports.clock, UPGRADE_WAIT_MS, proposeUpgrade(metadata), undefined)
  parts.protection.start()
  await acquireLease(parts)
  await watch.checkAdmitted()
  await openBinary(parts)
  parts.isReady = true
  watch.serving()
  if (parts.logins === null) log.info(NO_ROLE_CREATED)
  log.info("Startup complete")
}

async function startLogins(parts: NodeParts): Promise<void> {
  const { logins, ports, metadata, log } = parts
  if (logins === null) return
  await Promise.race([logins.makeFirstRole(() => parts.isStopped), ports.clock.sleep(FIRST_ROLE_WAIT_MS)])
  migratePagingKey({ ...ports, metadata }, () => parts.isStopped).catch((error: unknown) =>
    log.error(`The key for paging states was not created: ${String(error)}`),
  )
}

/** Opens the client (native protocol) port, and warns about insecure settings. */
export async function openBinary(parts: NodeParts): Promise<void> {
  const { ports, config, log, protocol } = parts
  if (parts.binaryClosing) {
    await parts.binaryClosing
    if (parts.isStopped || parts.isDrained || parts.failures.stoppedBy !== null || parts.admission.rejection !== null)
      throw new Error("The node has stopped serving clients")
  }
  if (parts.isBinaryOpen) return
  const nativeAddress = config.nativeAddress ?? config.address
  if (parts.logins === null && !isLoopback(nativeAddress))
    log.warn(
      `Anyone who can reach /${formatEndpoint(nativeAddress, config.nativePort)} has full access: --authenticator PasswordAuthenticator requires passwords`,
    )
  // Set the flag before the await, so that a concurrent call does not open the port as well.
  parts.isBinaryOpen = true
  const { clientEncryption, clusterSecret, adminToken } = config.security ?? OPEN
  if (parts.logins !== null && clientEncryption === null && !isLoopback(nativeAddress)) {
    log.info("Client passwords and data are sent unencrypted: --client-encryption-options turns on TLS")
  }
  for (const [option, secret] of [
    ["--cluster-secret-file", clusterSecret],
    ["--admin-token-file", adminToken],
  ]) {
    // Only warn: rejecting the secret, or decoding it differently, would cut this node off from nodes with the same
    // file.
    if (secret?.includes("\uFFFD") !== true) continue
    log.warn(`${option}: bytes that are not UTF-8 all count as one character, which weakens the secret. Use hex digits`)
  }
  const isInternodeOpen = !parts.secret.hasCertificates && !parts.secret.isRequired
  const internode = `/${formatEndpoint(config.address, config.listenPort)}`
  // With logins, this matters even on loopback, because any local user could join as a node and bypass them.
  if (isInternodeOpen && parts.logins !== null)
    log.warn(
      `Anyone who can reach ${internode} can join as a node and read all data and password hashes, until every member runs this release with logins`,
    )
  else if (isInternodeOpen && !isLoopback(config.address))
    log.warn(
      `Anyone who can reach ${internode} can join as a node: --cluster-secret-file keeps unauthenticated nodes out`,
    )
  try {
    await ports.listener.listen(nativeAddress, config.nativePort, protocol.accept)
  } catch (error) {
    parts.isBinaryOpen = false
    throw error
  }
  log.info(
    `Starting listening for CQL clients on /${formatEndpoint(nativeAddress, config.nativePort)} (${clientEncryption === null ? "unencrypted" : "encrypted"})...`,
  )
}

/** Closes the client port and all client connections. The node continues to serve as a replica. */
export async function closeBinary(parts: NodeParts): Promise<void> {
  if (parts.isBinaryOpen) {
    parts.log.info("Stop listening for CQL clients")
    parts.isBinaryOpen = false
    parts.binaryClosing = parts.protocol
      .closeAll()
      .then(() => parts.ports.listener.stop())
      .finally(() => (parts.binaryClosing = null))
  }
  await parts.binaryClosing
}

/** Has every view compared with its table, as soon as all replicas are up. */
async function suspectViews({ metadata, views }: NodeParts): Promise<void> {
  const maintained = allViews(metadata.current()).filter(isImmediate)
  await Promise.all(maintained.map(({ id }) => views.dirty.suspect(id, ALL_BUCKETS)))
}

export function isLoopback(address: string): boolean {
  return address.startsWith("127.") || address === "::1" || address === "localhost"
}

/** Waits for bootstrap: a node that joins a cluster with data serves clients only after it has streamed its ranges. */
async function untilOwner(parts: NodeParts, watch: StaleDataWatch): Promise<void> {
  const { ports, log, metadata, mover, self } = parts
  const isJoining = (): boolean =>
    metadata.current().move !== null && metadata.current().nodes.get(self)?.state === "joining"
  if (isJoining()) log.info("JOINING: waiting for this node's ranges to be streamed")
  let adviseAtMs = ports.clock.monotonicMs() + FIRST_JOIN_ADVICE_MS
  while (isJoining()) {
    await ports.clock.sleep(20).then(() => watch.checkAdmitted())
    if (ports.clock.monotonicMs() < adviseAtMs) continue
    adviseAtMs = ports.clock.monotonicMs() + JOIN_ADVICE_INTERVAL_MS
    for (const down of mover.blockers.flatMap((node) => metadata.current().nodes.get(node) ?? [])) {
      log.warn(
        `JOINING: waiting for ${formatEndpoint(down.listenAddress, down.listenPort)}, which is down. Start it. If its ` +
          `disk is lost, start another node with --replace ${down.hostId}. If you will not replace it, or this is ` +
          `that node with an empty disk, run: nodetool removenode ${down.hostId}`,
      )
    }
  }
  const isMember = metadata.current().nodes.has(self)
  recordLeft(ports.disk, parts.config, !isMember)
  if (!isMember) throw new JoinRefusedError(watch.leftReason)
}

function snapshotChanged(parts: NodeParts, snapshot: Snapshot, before: Snapshot): void {
  if (!isLost(before, parts.self) && isLost(snapshot, parts.self)) {
    const wasJoining = before.nodes.get(parts.self)?.state === "joining"
    if (!wasJoining) parts.log.info("DECOMMISSIONED: this node no longer owns any data, and can be stopped")
    if (mayLeaveWithLastCopy(before, snapshot, parts.self))
      parts.log.warn("Keep this node's data directory: it may have the last copy of some rows")
    recordLeft(parts.ports.disk, parts.config, true)
    stopTransports(parts)
  }
  if (snapshot.nodes !== before.nodes || snapshot.ringEpoch !== before.ringEpoch) setPeers(parts, snapshot)
  announceChanges(parts, before, snapshot)
  // Heartbeats carry the epoch, this node's position in the metadata log. Send one now, so that a node that is waiting
  // for all nodes to apply this change need not wait for the next periodic one.
  parts.heartbeats.sendHeartbeats()
}

function setPeers({ network, config }: NodeParts, snapshot: Snapshot): void {
  // Stop dialling lost (permanently gone) nodes. A replacement may have the same address, and would mistake the two
  // links for one.
  const members = [...snapshot.nodes.values()].filter(({ node }) => !isLost(snapshot, node))
  const { internodeCompression: links = DEFAULTS.internodeCompression } = config
  const home = snapshot.nodes.get(network.self)?.dataCenter
  network.setPeers(
    members.map(({ node, hostId, listenAddress, listenPort, dataCenter }) => ({
      node,
      hostId,
      address: listenAddress,
      port: listenPort,
      isCompressed: links === "all" || (links === "dc" && dataCenter !== home),
    })),
  )
}

/**
 * Announces this node's addresses now, and again if it learns that a copy of its disk had replaced them. Returns the
 * first announcement.
 */
function keepAddressesKnown(parts: NodeParts, watch: StaleDataWatch): Promise<void> {
  const { config, identity, log, metadata, self } = parts
  const announce = (): Promise<void> => {
    const announcing = announceAddresses(parts, watch)
    announcing.catch((error: unknown) =>
      log.error(`The cluster does not know this node's new addresses: ${String(error)}`),
    )
    return announcing
  }
  const own = describeSelf(config, identity.hostId)
  metadata.subscribe(({ nodes }, before) => {
    if (hasAddresses(before.nodes.get(self), own) && !hasAddresses(nodes.get(self), own)) void announce()
  })
  return announce()
}

/**
 * If the node has restarted with different addresses, reports them to the leader and learns from the response which
 * other addresses have changed. Every node that it contacts, leader or not, remembers its new address. Members
 * therefore find each other and elect a leader even if all their addresses have changed.
 */
async function announceAddresses(parts: NodeParts, watch: StaleDataWatch): Promise<void> {
  const { ports, config, identity, network, metadata, self } = parts
  const ownDescriptor = describeSelf(config, identity.hostId)
  const isKnown = (): boolean => hasAddresses(metadata.current().nodes.get(self), ownDescriptor)
  while (!parts.isStopped && parts.admission.holder === null && !isKnown()) {
    const recorded = metadata.current().nodes.get(self)
    // The node is no longer a member.
    if (recorded === undefined) return
    if (metadata.isLeader) {
      try {
        await metadata.propose({ kind: "addresses", node: ownDescriptor })
        return
      } catch (error) {
        // This node has lost its majority in the meantime. Try the other nodes.
        if (!(error instanceof MetadataUnavailableError)) throw error
      }
    }
    for (const target of othersOf(parts)) {
      // A rejected copy must not take the address of the node that it was copied from.
      if (!(await watch.ask(target)) || parts.admission.rejection !== null) continue
      const answer = await askToJoin({ config, hostId: identity.hostId, network, hasJoined: true }, target)
      if (answer.kind === "refused") throw new JoinRefusedError(answer.reason)
      if (answer.kind === "welcome") return metadata.install(answer.membership.state)
    }
    await ports.clock.sleep(ANNOUNCE_RETRY_MS)
  }
}

/**
 * Waits briefly for a heartbeat from every peer. Peers mark a restarted node as up immediately, but until it has heard
 * from them it would treat them as down when it coordinates requests.
 */
async function untilPeersSeen({ ports: { clock }, metadata, heartbeats, self }: NodeParts): Promise<void> {
  const deadlineMs = clock.monotonicMs() + PEERS_WAIT_MS
  const isComplete = (): boolean =>
    [...metadata.current().nodes.keys()].every((node) => node === self || heartbeats.isAlive(node))
  while (!isComplete() && clock.monotonicMs() < deadlineMs) await clock.sleep(10)
}

/**
 * Gets a metadata lease before the node reports that it is ready. A rolling restart may stop the leader next, and
 * without a lease every read would wait for the election. There is no leader to wait for while most voters are down.
 */
async function acquireLease({ ports: { clock }, metadata, heartbeats, self }: NodeParts): Promise<void> {
  const live = metadata.voters.filter((node) => node === self || heartbeats.isAlive(node))
  if (2 * live.length > metadata.voters.length && metadata.mayBeStale(clock.monotonicMs()))
    await metadata.catchUpToLatest()
}

function peerChanged(parts: NodeParts, node: number, change: "UP" | "DOWN"): void {
  const { log, metadata, hints, views, scrubber } = parts
  const peer = metadata.current().nodes.get(node)
  if (peer === undefined) return
  log.info(`${formatEndpoint(peer.listenAddress, peer.listenPort)} is now ${change}`)
  announceStatus(parts, peer, change)
  if (change === "UP") {
    hints.nodeUp(node)
    views.nodeUp(node)
    scrubber.nodeUp()
  }
}

/**
 * Stops serving clients and sending heartbeats, so that peers mark this node as down. Used when the disk has failed,
 * which /health then reports, or when the node has left the cluster.
 */
function stopTransports(parts: NodeParts): void {
  const { ports, protocol, heartbeats, log } = parts
  parts.isReady = false
  parts.isBinaryOpen = false
  // A request may wait for a failed disk forever.
  resultWithin(ports.clock, LAST_RESPONSES_MS, protocol.drain(), undefined)
    .then(() => {
      protocol.destroy()
      return ports.listener.stop()
    })
    .catch((error: unknown) => log.error(`The client port stays open: ${String(error)}`))
  heartbeats.stop()
}
