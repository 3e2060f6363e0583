// Cluster discovery for a node with an empty data directory. The node either joins an existing cluster or creates a new
// one, and must avoid creating a second cluster beside an existing one of the same name.
//
//   situation                                      what the node does
//   it replaces a member                           never creates a cluster, and keeps the first seed from doing so
//   it was started with --begin                    creates a cluster immediately, without contacting other nodes
//   a member responds                              joins, or fails with the reason for its rejection
//   a node requires a secret that this one lacks   fails, unless a node that was started with it has the secret
//   all are empty, and this is the first seed      creates a cluster after DISCOVERY_WAIT_MS
//   all are empty, and another node is first       keeps polling, because that node will create the cluster
//   a node does not respond                        keeps polling and logs that, because that node may be a member
//
// The node polls all seeds; every member that dials this address, expecting the peer that had it before; and every
// empty node that lists itself as the first seed. If several nodes list themselves first, the one with the lowest host
// id creates the cluster. A node that could not resolve its own name at startup learns that it is the first seed when
// that seed responds with the node's own host id.
//
// Every request opens a connection, and members redirect all of them to the leader. If many nodes polled many seeds at
// the full rate, they would starve the leader until it lost its majority. So only one address, the favourite, is polled
// at the full rate, and the others share as much again.
//
// Limitation: an existing cluster goes unnoticed if all its members are down or cut off and the seeds list only this
// node.
import { LACKS_SECRET, type NodeNetwork } from "../../runtime/network.ts"
import { decodeControl, encodeControl } from "../metadata/control-message.ts"
import type { NodeConfig } from "../settings/config.ts"
import { type NodeSecret, secretRefusal } from "../security/node-secret.ts"
import { checkNewNode, protectNewCluster } from "../security/start-protection.ts"
import { type JoinResponse, askToJoin, readJoinRequest } from "./join.ts"
import type { Log } from "../support/log.ts"
import {
  JoinRefusedError,
  type Membership,
  beginCluster,
  isFirstSeed,
  isOwnAddress,
  isReplacement,
  writeMembership,
} from "./membership.ts"
import type { NodePorts } from "../ports.ts"
import { formatEndpoint, parseEndpoint } from "../../runtime/endpoint.ts"
import { withoutLeftSiblings } from "./left-nodes.ts"

/**
 * How long to wait for members to dial this address. A member redials a missing peer at least every two seconds, and an
 * attempt times out after as long.
 */
const DISCOVERY_WAIT_MS = 3000
/** The pause at the full rate grows between these. It stays below the time for which the leader gathers joiners. */
const MIN_RETRY_MS = 50
const MAX_RETRY_MS = 250
/** The nodes of a larger machine together poll only as often as this many. */
const NODES_AT_FULL_RATE = 3
/** Slow responses stretch the interval between two requests up to this. */
const SLOW_INTERVAL_MS = 6000
const FIRST_PROGRESS_LOG_MS = 2000
const PROGRESS_LOG_INTERVAL_MS = 30_000
/** Limits the addresses that are polled, because any unauthenticated connection can add one. */
const MAX_POLLED_ADDRESSES = 100
const REPLACING = "it replaces a member, and has not found its cluster"

/** The node that looks for its cluster. */
export interface Searcher {
  readonly hostId: string
  readonly network: NodeNetwork
  readonly secret: NodeSecret
  readonly ports: NodePorts
  readonly log: Log
}

/** Creates or joins a cluster, and makes the membership durable. Throws JoinRefusedError. */
export async function findMembership(config: NodeConfig, searcher: Searcher): Promise<Membership> {
  const { network, ports } = searcher
  checkNewNode(config)
  if (
    config.joinRing === false &&
    (config.begin === true || config.seeds.every((seed) => isOwnAddress(config, seed)))
  ) {
    throw new JoinRefusedError(
      "A node that does not join the ring cannot start a new cluster: name other nodes in --seeds",
    )
  }
  const membership =
    config.begin === true && !isReplacement(config)
      ? await createCluster(config, searcher)
      : await search(config, (each) => new ClusterSearch(each, searcher).run())
  await writeMembership(ports.disk, config.dataDirectory, membership)
  network.joined({ self: membership.self, clusterId: membership.state.clusterId })
  return membership
}

async function createCluster(config: NodeConfig, { hostId, secret, ports }: Searcher): Promise<Membership> {
  const protection = await protectNewCluster(config, secret, ports.random)
  const { self, state } = beginCluster(config, hostId, ports.random)
  return { self, state: protection.level === "open" ? state : { ...state, protection } }
}

/**
 * Runs the discovery, and retries it with fallbacks if this node is replacing itself (self-replacement.ts) and is
 * refused. Its former host id may be gone: removed, replaced before, or unknown to the cluster because their metadata
 * logs diverged. The node then asks to replace the dead member at its own address, and finally to join as a new node.
 */
async function search(config: NodeConfig, run: (config: NodeConfig) => Promise<Membership>): Promise<Membership> {
  const fallbacks = config.isSuperseded === true ? [formatEndpoint(config.broadcastAddress, config.listenPort), ""] : []
  let refusal: JoinRefusedError | undefined
  for (const replace of [config.replace ?? "", ...fallbacks]) {
    try {
      return await run({ ...config, replace })
    } catch (error) {
      if (!(error instanceof JoinRefusedError)) throw error
      refusal ??= error
    }
  }
  throw refusal
}

/** The latest response from an address, and when its request was sent. */
interface LatestResponse {
  readonly answer: JoinResponse
  readonly askedMs: number
}

class ClusterSearch {
  #config: NodeConfig
  readonly #searcher: Searcher
  readonly #hostId: string
  readonly #network: NodeNetwork
  readonly #ports: NodePorts
  readonly #log: Log
  #isFirst: boolean
  /** When the wait for members to dial in ended; Infinity until then. The node creates no cluster before that. */
  #waitEndedAtMs = Infinity
  /** The addresses being polled, each with its latest response, or null if there is none yet. */
  readonly #latestResponses = new Map<string, LatestResponse | null>()
  /** An address at which a member responds or, until there is one, the first seed. */
  #favourite = ""
  #isDone = false
  #settle: {
    readonly resolve: (membership: Membership | Promise<Membership>) => void
    readonly reject: (error: Error) => void
  } | null = null

  constructor(config: NodeConfig, searcher: Searcher) {
    const { hostId, network, ports, log } = searcher
    this.#searcher = searcher
    this.#config = config
    this.#hostId = hostId
    this.#network = network
    this.#ports = ports
    this.#log = log
    this.#isFirst = isFirstSeed(config)
  }

  run(): Promise<Membership> {
    this.#network.onAnonymous((bytes, reply) => this.#respond(bytes, reply))
    this.#network.onDialled((address, port) => this.#pollUntrustedAddress(address, port))
    return new Promise((resolve, reject) => {
      this.#settle = { resolve, reject }
      for (const seed of this.#config.seeds) this.#startPolling(seed)
      if (this.#isFirst) this.#startDiscoveryWait()
      this.#ports.clock.after(FIRST_PROGRESS_LOG_MS, () => this.#logProgress())
    })
  }

  #startDiscoveryWait(): void {
    this.#ports.clock.after(DISCOVERY_WAIT_MS, () => {
      this.#waitEndedAtMs = this.#ports.clock.monotonicMs()
      this.#beginIfAlone()
    })
  }

  /**
   * Called when `target` turns out to be this node. Polling continues, because the name may also resolve to other
   * nodes.
   */
  #onReachedSelf(target: string): void {
    const {
      seeds: [first = "", ...others],
      broadcastAddress,
      listenPort,
    } = this.#config
    if (this.#isFirst || target !== this.#targetOf(first)) return
    this.#config = { ...this.#config, seeds: [formatEndpoint(broadcastAddress, listenPort), ...others] }
    this.#isFirst = isFirstSeed(this.#config)
    this.#startDiscoveryWait()
  }

  #targetOf(text: string): string {
    const { address, port } = parseEndpoint(text, this.#config.listenPort)
    return formatEndpoint(address, port)
  }

  /** Responds to a request from another node while this node is not yet a member. */
  #respond(bytes: Buffer, reply: (bytes: Uint8Array) => void): void {
    const question = readJoinRequest(bytes)
    if (question === null) {
      // A starting member waits for the response to its membership check, so reply instead of letting it time out.
      if (decodeControl(bytes)?.[0] === "member?") reply(encodeControl(["later", "not a member yet"]))
      return
    }
    // Register the requester before responding, so that this node cannot create a cluster without consulting it.
    if (question.isFirst) this.#pollUntrustedAddress(question.node.listenAddress, question.node.listenPort)
    if (this.#isDone) reply(encodeControl(["later", "it is about to join"]))
    else if (isReplacement(this.#config)) reply(encodeControl(["later", REPLACING]))
    else reply(encodeControl(["empty", this.#isFirst, this.#hostId]))
  }

  /** Polls an address supplied by an unauthenticated connection, if the address is valid. */
  #pollUntrustedAddress(address: string, port: number): void {
    if (address !== "" && port > 0 && port < 65_536) this.#startPolling(formatEndpoint(address, port))
  }

  /** Starts polling an address, unless it is this node's or already polled. Throws if parseEndpoint rejects it. */
  #startPolling(text: string): void {
    const target = this.#targetOf(text)
    if (
      this.#isDone ||
      this.#latestResponses.has(target) ||
      this.#latestResponses.size >= MAX_POLLED_ADDRESSES ||
      isOwnAddress(this.#config, target)
    )
      return
    this.#latestResponses.set(target, null)
    this.#favourite ||= target
    void this.#pollUntilDone(target)
  }

  async #pollUntilDone(target: string): Promise<void> {
    const { clock } = this.#ports
    const siblings = Math.max(1, (this.#config.machine?.nodes ?? 1) / NODES_AT_FULL_RATE)
    const staggerMs = MIN_RETRY_MS * (this.#latestResponses.size - 1)
    if (staggerMs > 0) await clock.sleep(this.#isFirst ? staggerMs : staggerMs * siblings)
    for (let attempt = 0; !this.#isDone; attempt++) {
      const askedMs = clock.monotonicMs()
      const config = withoutLeftSiblings(this.#ports.disk, this.#config)
      const answer = await askToJoin({ config, hostId: this.#hostId, network: this.#network }, target)
      // oxlint-disable-next-line typescript/no-unnecessary-condition -- It changes during an await.
      if (this.#isDone) return
      this.#latestResponses.set(target, { answer, askedMs })
      if (answer.kind === "empty" && answer.hostId === this.#hostId) this.#onReachedSelf(target)
      if (answer.kind === "welcome") this.#finish(answer.membership)
      else if (answer.kind === "refused") this.#refused(answer.reason)
      else if (this.#lacksSecret(answer)) this.#refused(secretRefusal(target))
      else this.#beginIfAlone()
      if (isFromMember(answer) && !this.#hasFoundMember) this.#favourite = target
      // The first seed needs a fresh response from every address before it can create the cluster.
      const isUrgent = target === this.#favourite || (this.#isFirst && !this.#hasFoundMember)
      const sharers = siblings * (isUrgent ? 1 : this.#latestResponses.size)
      await clock.sleep(pauseMs(attempt, sharers, clock.monotonicMs() - askedMs))
    }
  }

  /** Another request may have found the secret since this one was sent. */
  #lacksSecret(answer: JoinResponse): boolean {
    const { secret } = this.#searcher
    return (
      "reason" in answer && answer.reason.endsWith(LACKS_SECRET) && !secret.isRequired && !secret.adoptFromSibling()
    )
  }

  get #hasFoundMember(): boolean {
    return isFromMember(this.#latestResponses.get(this.#favourite)?.answer)
  }

  #beginIfAlone(): void {
    if (this.#isDone || !this.#isFirst || this.#waitEndedAtMs === Infinity) return
    // Earlier responses may be out of date, so only requests sent after the wait ended count.
    const isEmpty = (latest: LatestResponse | null): boolean =>
      latest !== null &&
      latest.answer.kind === "empty" &&
      latest.askedMs >= this.#waitEndedAtMs &&
      !(latest.answer.isFirst && latest.answer.hostId < this.#hostId)
    if (![...this.#latestResponses.values()].every(isEmpty)) return
    this.#log.info("No member was found: this node starts a new cluster")
    this.#finish(createCluster(this.#config, this.#searcher))
  }

  #finish(membership: Membership | Promise<Membership>): void {
    this.#isDone = true
    this.#settle?.resolve(membership)
  }

  #refused(reason: string): void {
    this.#isDone = true
    this.#settle?.reject(new JoinRefusedError(reason))
  }

  #logProgress(): void {
    if (this.#isDone) return
    const missing = [...this.#latestResponses].map(
      ([target, latest]) => `${target} (${latest === null ? "no response yet" : responseText(latest.answer)})`,
    )
    if (missing.length > 0) {
      this.#log.info(
        `JOINING: waiting for ${missing.join(", ")}${this.#isFirst ? ". This node starts a new cluster once all of them report that they are empty, or with --begin" : ""}`,
      )
    }
    if (isReplacement(this.#config) && !this.#hasFoundMember)
      this.#log.warn("JOINING: a node with --replace never starts a new cluster. Name a surviving member in --seeds")
    this.#ports.clock.after(PROGRESS_LOG_INTERVAL_MS, () => this.#logProgress())
  }
}

/** The pause after a request that took `tookMs`. A slow responder is probably overloaded, and is left time to recover. */
function pauseMs(attempt: number, sharers: number, tookMs: number): number {
  const usualMs = sharers * Math.min(MAX_RETRY_MS, MIN_RETRY_MS * 1.1 ** attempt)
  return Math.max(usualMs, Math.min(4 * tookMs, SLOW_INTERVAL_MS) - tookMs)
}

function isFromMember(answer: JoinResponse | undefined): boolean {
  return answer?.kind === "later" && answer.reason !== REPLACING
}

function responseText(answer: JoinResponse): string {
  if (answer.kind === "empty") return "also empty"
  return answer.kind === "welcome" ? "a member" : answer.reason
}
