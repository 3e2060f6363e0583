// Starts and stops a node that is wired.
//
// Start: links to the peers are opened and heartbeats sent; addresses that have changed are announced; the client port is opened last.
// Stop: clients are answered and sent away, the links closed, the log synced. Nothing is lost without it either.
import { MetadataUnavailableError, type Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import { isLost } from "../../coordinator/cluster/moves.ts"
import { createPagingKeyAfterUpgrade } from "../../coordinator/statements/paging-key.ts"
import { schemaEvents, topologyEvents } from "../members/events.ts"
import { answerJoins, askToJoin } from "../members/join.ts"
import { JoinRefusedError, describeSelf } from "../members/membership.ts"
import { OPEN } from "../settings/security-settings.ts"
import { StaleDataWatch, othersOf } from "./stale-data.ts"
import type { NodeEvents, NodeParts } from "./wire-node.ts"
import { stateOf } from "../members/member-state.ts"

const PEERS_WAIT_MS = 2000
/** Nobody can log in before it is made. It takes a majority, whose other nodes may be started only when this one is ready. */
const FIRST_ROLE_WAIT_MS = 45_000
const ANNOUNCE_RETRY_MS = 50
const REFUSAL_WAIT_MS = 100

export const NODE_EVENTS: NodeEvents = { peerChanged, stopTransports }

/** Resolves once clients are served. */
export async function startNode(parts: NodeParts): Promise<void> {
  const { ports, log, metadata, router, heartbeats, views, hints, coordinator, mover, scrubber } = parts
  metadata.subscribe((snapshot, before) => snapshotChanged(parts, snapshot, before))
  setPeers(parts, metadata.current())
  const watch = new StaleDataWatch(parts, { open: () => openBinary(parts), close: () => closeBinary(parts) })
  parts.staleDataWatch = watch
  const asking = watch.askAll()
  // Peers of older releases do not check this node, and read here as soon as they hear of it. Peers that are up answer at once.
  await Promise.race([asking, ports.clock.sleep(REFUSAL_WAIT_MS)])
  if (parts.admission.refusal?.remedy !== "wait") await watch.untilAdmitted()
  router.start()
  metadata.start()
  answerJoins(parts)
  heartbeats.start()
  watch.start()
  views.start()
  hints.start(coordinator.deliverHint)
  mover.start()
  scrubber.start()
  parts.dirtyWork.start()
  parts.viewJobs.start()
  parts.viewPressure.start()
  parts.repairSchedule?.start()
  const asked = Promise.race([asking, ports.clock.sleep(PEERS_WAIT_MS)])
  const announcing = announceAddresses(parts)
  announcing.catch((error: unknown) =>
    log.error(`The cluster does not know this node's new addresses: ${String(error)}`),
  )
  await Promise.all([Promise.race([announcing, ports.clock.sleep(PEERS_WAIT_MS)]), untilPeersSeen(parts)])
  await asked
  await watch.untilAdmitted()
  parts.diskAge.start(() => parts.store.lastPosition())
  await untilOwner(parts, watch)
  if (parts.logins !== null)
    await Promise.race([parts.logins.makeFirstRole(() => parts.isStopped), ports.clock.sleep(FIRST_ROLE_WAIT_MS)])
  if (parts.logins !== null) {
    createPagingKeyAfterUpgrade({ ...ports, metadata: parts.metadata }, () => parts.isStopped).catch((error: unknown) =>
      log.error(`The key for paging states was not created: ${String(error)}`),
    )
  }
  await watch.untilAdmitted()
  await openBinary(parts)
  parts.isReady = true
  watch.serving()
  log.info("Startup complete")
}

/** Opens the clients' port. */
export async function openBinary(parts: NodeParts): Promise<void> {
  const { ports, config, log, protocol } = parts
  if (parts.isBinaryOpen) return
  const nativeAddress = config.nativeAddress ?? config.address
  if (parts.logins === null && !isLoopback(nativeAddress))
    log.warn(
      `Whoever reaches /${nativeAddress}:${config.nativePort} may do everything: --authenticator PasswordAuthenticator asks for passwords`,
    )
  // Before the wait: whoever asks meanwhile must not open it as well.
  parts.isBinaryOpen = true
  const { clientEncryption, serverEncryption, clusterSecret, adminToken } = config.security ?? OPEN
  if (parts.logins !== null && clientEncryption === null && !isLoopback(nativeAddress)) {
    log.info("Passwords and data of clients travel in the clear: --client-encryption-options turns on TLS")
  }
  for (const [option, secret] of [
    ["--cluster-secret-file", clusterSecret],
    ["--admin-token-file", adminToken],
  ]) {
    // Refusing it, or decoding it otherwise, would cut this node off from those that use the same file.
    if (secret?.includes("\uFFFD") !== true) continue
    log.warn(`${option}: bytes that are not UTF-8 all count as one character, which weakens the secret. Use hex digits`)
  }
  const isInternodeOpen = serverEncryption?.clientCertificates !== "required" && clusterSecret === null
  // With logins, loopback is no excuse: any local user could join as a node and so bypass them.
  if (isInternodeOpen && (parts.logins !== null || !isLoopback(config.address))) {
    const gain = parts.logins === null ? "" : " and read all data and password hashes without logging in"
    const port = `/${config.address}:${config.listenPort}`
    log.warn(`Whoever reaches ${port} may be a node${gain}: --cluster-secret-file keeps strangers out`)
  }
  try {
    await ports.listener.listen(nativeAddress, config.nativePort, protocol.accept)
  } catch (error) {
    parts.isBinaryOpen = false
    throw error
  }
  log.info(
    `Starting listening for CQL clients on /${nativeAddress}:${config.nativePort} (${clientEncryption === null ? "unencrypted" : "encrypted"})...`,
  )
}

/** Closes the clients' port and their connections; the node goes on as a replica. */
export async function closeBinary(parts: NodeParts): Promise<void> {
  if (!parts.isBinaryOpen) return
  parts.isBinaryOpen = false
  parts.log.info("Stop listening for CQL clients")
  await parts.ports.listener.stop()
}

export function isLoopback(address: string): boolean {
  return address.startsWith("127.") || address === "::1" || address === "localhost"
}

/** Whoever joins a cluster that holds data serves clients once it has its part of them. */
async function untilOwner({ ports: { clock }, log, metadata, self }: NodeParts, watch: StaleDataWatch): Promise<void> {
  const isJoining = (): boolean =>
    metadata.current().move !== null && metadata.current().nodes.get(self)?.state === "joining"
  if (isJoining()) log.info("JOINING: waiting for the data that this node is to own")
  while (isJoining()) await clock.sleep(20).then(() => watch.untilAdmitted())
  if (!metadata.current().nodes.has(self)) throw new JoinRefusedError(watch.leftReason)
}

function snapshotChanged(parts: NodeParts, snapshot: Snapshot, before: Snapshot): void {
  if (!isLost(before, parts.self) && isLost(snapshot, parts.self)) {
    const wasJoining = before.nodes.get(parts.self)?.state === "joining"
    if (!wasJoining) parts.log.info("DECOMMISSIONED: this node owns nothing any more, and can be stopped")
    stopTransports(parts)
  }
  setPeers(parts, snapshot)
  for (const event of schemaEvents(before, snapshot)) parts.protocol.broadcast(event)
  for (const event of topologyEvents(before, snapshot)) parts.protocol.broadcast(event)
  // Whoever waits for everybody to have applied this epoch learns it now, not at the next beat.
  parts.heartbeats.beat()
}

function setPeers({ network }: NodeParts, snapshot: Snapshot): void {
  // Who is lost is not dialled any more: the node in its place may have its address, and would take both links for the same one.
  const members = [...snapshot.nodes.values()].filter(({ node }) => !isLost(snapshot, node))
  network.setPeers(
    members.map(({ node, hostId, listenAddress, listenPort }) => ({
      node,
      hostId,
      address: listenAddress,
      port: listenPort,
    })),
  )
}

/**
 * A node that comes back under other addresses tells the leader, and learns from the answer what has changed about others. Whoever it asks
 * knows its address from then on, leader or not: so members that have all moved find each other, and elect one.
 */
async function announceAddresses(parts: NodeParts): Promise<void> {
  const { ports, config, identity, network, metadata, self } = parts
  const now = describeSelf(config, identity.hostId)
  const isKnown = (): boolean => {
    const known = metadata.current().nodes.get(self)
    return (
      known !== undefined &&
      known.listenAddress === now.listenAddress &&
      known.listenPort === now.listenPort &&
      known.nativeAddress === now.nativeAddress &&
      known.nativePort === now.nativePort
    )
  }
  while (!parts.isStopped && !isKnown()) {
    const known = metadata.current().nodes.get(self)
    // It has left.
    if (known === undefined) return
    if (metadata.isLeader) {
      try {
        await metadata.propose({ kind: "addresses", node: now })
        return
      } catch (error) {
        // It has lost its majority meanwhile.
        if (!(error instanceof MetadataUnavailableError)) throw error
      }
    }
    for (const target of othersOf(parts)) {
      const answer = await askToJoin({ config, hostId: identity.hostId, network, hasJoined: true }, target)
      if (answer.kind === "refused") throw new JoinRefusedError(answer.reason)
      if (answer.kind === "welcome") return metadata.install(answer.membership.state)
    }
    await ports.clock.sleep(ANNOUNCE_RETRY_MS)
  }
}

/** A node that was down is up at once for those that stayed up, but it must hear from them before it coordinates for clients. */
async function untilPeersSeen({ ports: { clock }, metadata, heartbeats, self }: NodeParts): Promise<void> {
  const deadlineMs = clock.monotonicMs() + PEERS_WAIT_MS
  const isComplete = (): boolean =>
    [...metadata.current().nodes.keys()].every((node) => node === self || heartbeats.isAlive(node))
  while (!isComplete() && clock.monotonicMs() < deadlineMs) await clock.sleep(10)
}

function peerChanged(
  { log, metadata, protocol, hints, views, scrubber, purgeGuard }: NodeParts,
  node: number,
  change: "UP" | "DOWN",
): void {
  const peer = metadata.current().nodes.get(node)
  if (peer === undefined) return
  log.info(`${peer.listenAddress}:${peer.listenPort} is now ${change}`)
  if (peer.tokens.length > 0)
    protocol.broadcast({ kind: "status", change, address: peer.nativeAddress, port: peer.nativePort })
  if (change === "UP") {
    purgeGuard?.nodeUp(node)
    hints.nodeUp(node)
    views.nodeUp(node)
    scrubber.nodeUp()
  }
}

/** The disk has failed: nobody is served any more, other nodes take this one for down; /health tells why. */
function stopTransports(parts: NodeParts): void {
  const { ports, protocol, heartbeats, log } = parts
  parts.isReady = false
  parts.isBinaryOpen = false
  protocol.destroy()
  ports.listener.stop().catch((error: unknown) => log.error(`The client port stays open: ${String(error)}`))
  heartbeats.stop()
}

/**
 * For an operator who is about to stop the node: clients are answered and sent away, others take it for dead and keep hints for it, and all that it has is in
 * SSTables, so that the next start has no log to replay. False: that was done before.
 */
export async function drainNode(parts: NodeParts): Promise<boolean> {
  if (parts.isDrained) return false
  parts.isDrained = true
  parts.log.info("DRAINING: starting drain process")
  parts.isReady = false
  parts.isBinaryOpen = false
  await parts.protocol.drain()
  await parts.ports.listener.stop()
  parts.heartbeats.stop()
  await parts.store.flush()
  parts.log.info("DRAINED")
  return true
}

/** Cassandra's word for what the node is doing. */
export function modeOf({ self, metadata, isDrained, isReady }: NodeParts): string {
  const node = metadata.current().nodes.get(self)
  if (node === undefined) return "DECOMMISSIONED"
  const state = stateOf(node)
  if (isDrained) return "DRAINED"
  return state === "normal" && !isReady ? "STARTING" : state.toUpperCase()
}

export async function stopNode(parts: NodeParts): Promise<void> {
  const { ports, log } = parts
  log.info("Stop listening for CQL clients")
  parts.isReady = false
  parts.isBinaryOpen = false
  parts.isStopped = true
  await parts.protocol.drain()
  await ports.listener.stop()
  parts.ticker.stop()
  parts.staleDataWatch?.stop()
  parts.mover.stop()
  parts.scrubber.stop()
  parts.dirtyWork.stop()
  parts.viewJobs.stop()
  parts.viewPressure.stop()
  parts.repairSchedule?.stop()
  parts.repairs.stop()
  parts.repairRecords.stop()
  parts.views.stop()
  parts.hints.stop()
  parts.diskAge.stop()
  parts.heartbeats.stop()
  parts.metadata.stop()
  parts.coordinator.stop()
  await parts.network.stop()
  await parts.changes.close()
  await parts.store.close()
  await Promise.all([ports.jobs.stop(), ports.passwordJobs.stop()])
  ports.audit?.close()
  parts.lock.release()
  log.info("DRAINED")
}
