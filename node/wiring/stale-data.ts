// Acts on the cluster's verdict about this node's data directory (members/admission.ts), during the start and at any
// later time. A refused node is fenced: it serves neither clients nor peers.
//
// INVARIANT: only --on-stale-data replace moves files aside (members/self-replacement.ts), only before the node has
// served, and only if the previous start lacked the option. An option that was left in a service file, or a verdict
// that arrives later, therefore discards nothing.
import { confirmDialect, reviewDialect } from "./review-dialect.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { Timer } from "../../runtime/clock.ts"
import { BOOTSTRAP_ABORTED, LEFT, type Rejection } from "../members/admission.ts"
import { recordDuplicate } from "../members/duplicate.ts"
import { askWhetherMember, fetchOwnRemoval } from "../members/member-request.ts"
import { JoinRefusedError, isOwnAddress } from "../members/membership.ts"
import { endpointOf } from "../members/peer-judge.ts"
import { supersede } from "../members/self-replacement.ts"
import type { NodeParts } from "./wire-node.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import { recordLeft } from "../members/left-nodes.ts"

const TICK_MS = 1000
/**
 * The interval between membership checks (requests for a verdict, members/member-request.ts) sent to peers that are
 * down. They may have dropped their links to this node on purpose.
 */
const ASK_EVERY_MS = 3000
const REPLACE_IGNORED =
  "--on-stale-data replace was ignored, because it applies only during startup and after a start without it. Start " +
  "the node once without the option first"

/** Opens and closes the client port. */
export interface Clients {
  open(): Promise<void>
  close(): Promise<void>
}

export class StaleDataWatch {
  /** The error message with which startup fails if this node turns out to be no longer a member. */
  readonly leftReason: string
  readonly #parts: NodeParts
  readonly #clients: Clients
  /** Whether the node's own metadata listed it as a member at startup. */
  readonly #wasMember: boolean
  #timer: Timer | null = null
  #askedMs = -Infinity
  #isAsking = false
  #removalFetches = 0
  #isServing = false
  #isActing = false
  #hasFailed = false
  /** Set if this class closed the client port. A port that the operator closed stays closed. */
  #mustReopen = false
  /** The logged reason for which service to clients was stopped, or null if it was not. */
  #reason: string | null = null

  constructor(parts: NodeParts, clients: Clients) {
    this.#parts = parts
    this.#clients = clients
    this.#wasMember = parts.metadata.current().nodes.has(parts.self)
    this.leftReason = parts.metadata.current().nodes.get(parts.self)?.state === "joining" ? BOOTSTRAP_ABORTED : LEFT
    parts.admission.onChange = () => this.#changed()
  }

  /** Sends a membership check to all seeds and peers by address. Resolves when each has responded or timed out. */
  async askAll(): Promise<void> {
    this.#askedMs = this.#parts.ports.clock.monotonicMs()
    await Promise.all(Array.from(othersOf(this.#parts), (target) => this.ask(target)))
  }

  /** Sends one membership check. Resolves with whether the target responded. */
  async ask(target: string): Promise<boolean> {
    if (this.#parts.admission.holder !== null) return false
    const hasResponded = await askWhetherMember(this.#parts, target)
    reviewDialect(this.#parts)
    return hasResponded
  }

  /**
   * Resolves with whether the metadata records another address for this node. If its host id still answers there, the
   * node is rejected as a duplicate. The copy of a single node has no peers to mislead, and may run beside it.
   */
  async checkFormerAddress(): Promise<boolean> {
    const { admission, config, identity, metadata, network, self } = this.#parts
    const { nodes } = metadata.current()
    const recorded = nodes.get(self)
    const own = formatEndpoint(config.broadcastAddress, config.listenPort)
    if (recorded === undefined || nodes.size === 1 || endpointOf(recorded) === own) return false
    const found = await network.identify(recorded.listenAddress, recorded.listenPort)
    if (found?.hostId === identity.hostId && formatEndpoint(found.address, found.port) !== own)
      admission.reportHolder(endpointOf(recorded))
    return true
  }

  /** REQUIRES: the router has started. */
  start(): void {
    this.#timer = this.#parts.ports.clock.every(TICK_MS, () => {
      this.#parts.peerChecks.tick()
      this.#checkOwnMetadata()
      void this.#askDownPeers()
      reviewDialect(this.#parts)
      if (this.#isServing) void confirmDialect(this.#parts)
      if (this.#parts.router.isFenced || this.#reason !== null) this.#changed()
    })
  }
  stop(): void {
    if (this.#timer !== null) this.#parts.ports.clock.cancel(this.#timer)
  }

  /** Called during startup. Rejects with SupersededError or JoinRefusedError if the node must not serve. */
  async checkAdmitted(): Promise<void> {
    const { admission, config, identity, ports } = this.#parts
    this.#checkOwnMetadata()
    const { rejection } = admission
    if (rejection === null) return
    recordLeft(ports.disk, config, rejection.why === "left")
    if (admission.holder !== null) await this.#retireDuplicate(admission.holder)
    // An aborted bootstrap must not restart by itself, regardless of --on-stale-data.
    if (rejection.why === "left" && this.leftReason === BOOTSTRAP_ABORTED) throw new JoinRefusedError(this.leftReason)
    if (this.#wantsReplace(rejection) && identity.followsStartWithoutReplace)
      await supersede(ports.disk, config.dataDirectory, { hostId: identity.hostId, seeds: [...othersOf(this.#parts)] })
    throw new JoinRefusedError(this.#explain(rejection))
  }

  /** Called when startup is complete. From then on this class reacts to verdicts by itself. */
  serving(): void {
    this.#isServing = true
    this.#changed()
  }

  /** A running node that is declared lost may learn that from the metadata log before its peers drop their links. */
  #checkOwnMetadata(): void {
    const { admission, metadata, self } = this.#parts
    if (metadata.current().nodes.get(self)?.lost !== undefined) admission.addReport("this node", "left")
  }

  /** Whether the node was decommissioned during this run. It has then closed its ports already, and does not rejoin. */
  get #isDecommissioned(): boolean {
    return this.#wasMember && !this.#parts.metadata.current().nodes.has(this.#parts.self)
  }

  #changed(): void {
    const { admission, router, isStopped, ports, config } = this.#parts
    if (admission.rejection?.why === "left") recordLeft(ports.disk, config, true)
    if (isStopped || this.#isDecommissioned) return
    const { rejection } = admission
    router.isFenced = rejection !== null
    if (this.#isServing && !this.#isActing) void this.#act(rejection)
  }

  async #act(rejection: Rejection | null): Promise<void> {
    const parts = this.#parts
    this.#isActing = true
    try {
      if (rejection === null) await this.#resume()
      else await this.#refuse(rejection)
    } catch (error) {
      // The next tick tries again. Only a bug that may have corrupted shared state must end the process.
      if (kindOfError(error) === "sharedState") throw error
      if (!this.#hasFailed)
        parts.log.warn(`The node cannot ${rejection === null ? "resume" : "stop"} service yet: ${String(error)}`)
      this.#hasFailed = true
    }
    this.#isActing = false
    if ((parts.admission.rejection === null) !== (rejection === null)) this.#changed()
  }

  async #refuse(rejection: Rejection): Promise<void> {
    const parts = this.#parts
    if (rejection.reason !== this.#reason)
      parts.log.error(`Stopping service to clients and to other nodes. ${this.#explain(rejection)}`)
    this.#reason = rejection.reason
    parts.isReady = false
    this.#mustReopen ||= parts.isBinaryOpen
    await this.#clients.close()
    if (parts.admission.holder !== null) await this.#retireDuplicate(parts.admission.holder)
  }

  async #resume(): Promise<void> {
    const parts = this.#parts
    if (this.#reason === null || parts.isDrained || parts.failures.stoppedBy !== null) return
    if (this.#mustReopen) await this.#clients.open()
    this.#mustReopen = false
    this.#reason = null
    parts.log.info("The other nodes accept this node's data directory: service resumes")
    parts.isReady = true
  }

  /** Leaves the network for good, so that peers never take this process for the node, even while the holder is down. */
  async #retireDuplicate(holder: string): Promise<void> {
    const { network, ports, config } = this.#parts
    this.stop()
    await network.stop()
    await recordDuplicate(ports.disk, config.dataDirectory, holder)
  }

  #wantsReplace({ why }: Rejection): boolean {
    return this.#parts.config.onStaleData === "replace" && why !== "dialect" && why !== "duplicate"
  }

  #explain(rejection: Rejection): string {
    return this.#wantsReplace(rejection) ? `${rejection.reason}. ${REPLACE_IGNORED}` : rejection.reason
  }

  async #askDownPeers(): Promise<void> {
    const parts = this.#parts
    const {
      metadata,
      network,
      heartbeats,
      ports: { clock },
    } = parts
    if (this.#isAsking || clock.monotonicMs() - this.#askedMs < ASK_EVERY_MS) return
    const snapshot = metadata.current()
    if (this.#isDecommissioned) return
    const peers = [...snapshot.nodes.keys()]
      .filter((node) => !heartbeats.isAlive(node))
      .flatMap((node) => network.peerAddress(node) ?? [])
      .map(({ address, port }) => formatEndpoint(address, port))
    if (peers.length === 0) return
    this.#askedMs = clock.monotonicMs()
    this.#isAsking = true
    await this.checkFormerAddress()
    // A leaving node expects its removal, so it asks for the state instead of a verdict. That may be large, so it asks the
    // peers in turn.
    if (parts.mover.departure.isImminent)
      await fetchOwnRemoval(parts, peers[this.#removalFetches++ % peers.length] as string)
    else await Promise.all(peers.map((peer) => this.ask(peer)))
    this.#isAsking = false
  }
}

/** Returns the addresses of all seeds and known peers, except this node's own. */
export function othersOf({ config, metadata, network }: NodeParts): Set<string> {
  const peers = [...metadata.current().nodes.keys()].flatMap((node) => network.peerAddress(node) ?? [])
  const targets = [...config.seeds, ...peers.map(({ address, port }) => formatEndpoint(address, port))]
  return new Set(targets.filter((target) => !isOwnAddress(config, target)))
}
