// The join protocol. A node sends a join request by address to ask for membership under its host id and addresses. New
// nodes send it, and so do members whose addresses have changed. Only the leader of the metadata log (the Raft log of
// schema and membership) admits nodes; other members redirect to it.
//
//   request    [ "join", the requester's descriptor as JSON, number of tokens, whether it is the first seed,
//                the node to replace (an address, a host id or ""), whether it has joined before ]
//   responses  [ "welcome", node number, metadata state as JSON ]
//              [ "refused", reason ]                                 final; retrying does not help
//              [ "redirect", address:port ]                          the leader's endpoint
//              [ "later", reason ]                                   retry
//              [ "empty", whether it is the first seed, host id ]    the responder is not a member either
//
// A node that joins a cluster with keyspaces first bootstraps in a move, that is, a range movement
// (coordinator/moves/). Only one node does so at a time.
import { dialectNamed } from "../../data/dialect.ts"
import { confirmedDialectIn } from "../../runtime/dialect-claim.ts"
import { dialectMismatch } from "./dialect-agreement.ts"
import { MetadataUnavailableError } from "../../coordinator/cluster/cluster-metadata.ts"
import { FEATURE_LEVEL, outdatedMessage } from "../../coordinator/cluster/features.ts"
import type { MoveChange } from "../../coordinator/cluster/move.ts"
import { mayBegin } from "../../coordinator/cluster/moves.ts"
import { takesPendingRange } from "../../coordinator/cluster/pending-ranges.ts"
import { whyTooOld } from "../../coordinator/cluster/required-release.ts"
import type { MetadataState } from "../../coordinator/cluster/snapshot.ts"
import { allocateTokens } from "../../coordinator/cluster/token-allocation.ts"
import type { NodeDescriptor } from "../../data/topology.ts"
import type { JoinNetwork, NodeNetwork } from "../../runtime/network.ts"
import type { NodeConfig } from "../settings/config.ts"
import { type ControlMessage, decodeControl, encodeControl } from "../metadata/control-message.ts"
import { type Admission, BOOTSTRAP_ABORTED } from "./admission.ts"
import { askByAddress } from "./ask-by-address.ts"
import { watchFormerMembers } from "./former-members.ts"
import type { Heartbeats } from "./heartbeats.ts"
import type { Log } from "../support/log.ts"
import { type MemberCheckParts, memberResponse } from "./member-request.ts"
import { type Membership, describeSelf, hasAddresses, isFirstSeed } from "./membership.ts"
import type { MetadataService } from "../metadata/metadata-service.ts"
import type { NodePorts } from "../ports.ts"
import { canonicalAddress, formatEndpoint, isEndpoint, namesEndpoint, splitEndpoint } from "../../runtime/endpoint.ts"

const MAX_HOPS = 3
/** The largest value of --tokens. */
const MAX_TOKENS = 256
const MOVING: ControlMessage = ["later", "a range movement is already in progress: one node joins or leaves at a time"]

export interface JoinRequest {
  readonly node: NodeDescriptor
  readonly tokens: number
  readonly isFirst: boolean
  readonly replaced: string
  readonly hasJoined: boolean
}

export type JoinResponse =
  | { readonly kind: "welcome"; readonly membership: Membership }
  | { readonly kind: "refused"; readonly reason: string }
  | { readonly kind: "empty"; readonly isFirst: boolean; readonly hostId: string }
  /** "later": a node responded but cannot decide yet. "silent": the target did not respond. */
  | { readonly kind: "later"; readonly reason: string }
  | { readonly kind: "silent"; readonly reason: string }

export interface JoinRequester {
  readonly config: NodeConfig
  readonly hostId: string
  readonly network: JoinNetwork
  /** Set by a member that only announces new addresses and must not be admitted as a new node. */
  readonly hasJoined?: boolean
}

/** Sends a join request to `target`, following redirects to the leader. Never rejects. */
export async function askToJoin(
  { config, hostId, network, hasJoined = false }: JoinRequester,
  target: string,
): Promise<JoinResponse> {
  const tokens = config.joinRing === false ? 0 : config.tokensPerNode
  const question = encodeControl([
    "join",
    JSON.stringify(describeSelf(config, hostId)),
    tokens,
    isFirstSeed(config),
    config.replace ?? "",
    hasJoined,
  ])
  let currentTarget = target
  for (let hops = 0; hops < MAX_HOPS; hops++) {
    const answer = await askByAddress(network, currentTarget, config.listenPort, question)
    const dialect = typeof answer === "string" && !hasJoined ? confirmedDialectIn(answer) : null
    if (dialect !== null)
      return { kind: "refused", reason: dialectMismatch(dialectNamed(config.dialect).name, currentTarget, dialect) }
    if (typeof answer === "string") return { kind: hops === 0 ? "silent" : "later", reason: answer }
    const [kind, first, second] = answer
    if (kind === "welcome") return welcome(Number(first), String(second))
    if (kind === "refused") return { kind, reason: String(first) }
    if (kind === "empty")
      return hops === 0
        ? { kind, isFirst: first === true, hostId: String(second) }
        : { kind: "later", reason: `${currentTarget} has not joined either` }
    if (kind !== "redirect") return { kind: "later", reason: String(first) }
    const leader = splitEndpoint(String(first))
    currentTarget = formatEndpoint(leader.address, leader.port)
  }
  return { kind: "later", reason: "too many redirects while looking for the metadata leader" }
}

function welcome(self: number, text: string): JoinResponse {
  try {
    return { kind: "welcome", membership: { self, state: JSON.parse(text) as MetadataState } }
  } catch (error) {
    return { kind: "later", reason: `invalid welcome response: ${(error as Error).message}` }
  }
}

/** Parses and validates untrusted bytes. Returns null if they are not a valid join request. */
export function readJoinRequest(bytes: Uint8Array): JoinRequest | null {
  const control = decodeControl(bytes)
  if (control === null || control[0] !== "join") return null
  const [, text, tokens, isFirst, replaced, hasJoined] = control
  try {
    const node = JSON.parse(String(text)) as NodeDescriptor
    const hasTokenCount = Number.isInteger(tokens) && Number(tokens) >= 0 && Number(tokens) <= MAX_TOKENS
    const isComplete = hasTokenCount && isDescriptor(node)
    return isComplete
      ? {
          node,
          tokens: Number(tokens),
          isFirst: isFirst === true,
          replaced: typeof replaced === "string" ? replaced : "",
          hasJoined: hasJoined === true,
        }
      : null
  } catch {
    return null
  }
}

/** The descriptor goes into the metadata log, where a malformed field would reach every node at every start. */
function isDescriptor(node: NodeDescriptor): boolean {
  const texts = [node.hostId, node.dataCenter, node.rack, node.releaseVersion ?? ""]
  const hasEndpoints =
    isEndpoint(node.listenAddress, node.listenPort) && isEndpoint(node.nativeAddress, node.nativePort)
  const hasNumber = Number.isInteger(node.node) && node.node >= 0 && node.node < 2 ** 31
  return hasEndpoints && hasNumber && node.listenPort > 0 && texts.every((text) => typeof text === "string")
}

/** The parts of a member that serve join requests. */
export interface JoinResponder extends MemberCheckParts {
  readonly admission: Pick<Admission, "rejection">
  readonly self: number
  readonly config: NodeConfig
  readonly network: NodeNetwork
  readonly metadata: MetadataService
  readonly heartbeats: Pick<Heartbeats, "isAlive">
  readonly ports: Pick<NodePorts, "random">
  readonly log: Log
}

/** Starts serving join requests and membership checks (member-request.ts) on the internode port. */
export function serveJoinRequests(host: JoinResponder): void {
  const formerMembers = watchFormerMembers(host.metadata)
  // Join requests are handled one at a time, so that no two nodes get the same number or tokens.
  let queue: Promise<void> = Promise.resolve()
  host.network.onAnonymous((bytes, reply) => {
    const [kind, hostId, hello] = decodeControl(bytes) ?? []
    if (kind === "member?") {
      memberResponse(host, hostId, hello)
        .then((response) => reply(encodeControl(response)))
        // The request is untrusted, so its content must never end the process.
        .catch((error: unknown) => host.log.info(`A membership check is invalid: ${String(error)}`))
      return
    }
    const question = readJoinRequest(bytes)
    if (question === null) return
    queue = queue.then(async () => {
      try {
        reply(encodeControl(await admit(host, question, formerMembers)))
      } catch (error) {
        // The requester will retry. An unavailable leader is normal while a cluster restarts, so it is not a warning.
        if (error instanceof MetadataUnavailableError) host.log.info(`A node is waiting to join: ${error.message}`)
        else host.log.warn(`A node could not join: ${(error as Error).message}`)
      }
    })
  })
}

/** The members that a join request concerns. */
interface JoinMatches {
  /** All members, at their latest known addresses. */
  readonly nodes: readonly NodeDescriptor[]
  /** The member with the requester's host id. */
  readonly known: NodeDescriptor | undefined
  /** The member that the requester wants to replace. */
  readonly dead: NodeDescriptor | undefined
  /** Another member at the requester's address. */
  readonly rival: NodeDescriptor | undefined
}

function matchMembers(
  { self, config, network, metadata }: JoinResponder,
  { node: requester, replaced }: JoinRequest,
): JoinMatches {
  // Use the address at which each member was last seen, which the metadata may not have recorded yet.
  const nodes = [...metadata.current().nodes.values()].map((node): NodeDescriptor => {
    const heard =
      node.node === self
        ? { address: config.broadcastAddress, port: config.listenPort }
        : network.peerAddress(node.node)
    return heard === null ? node : { ...node, listenAddress: heard.address, listenPort: heard.port }
  })
  const known = nodes.find((node) => node.hostId === requester.hostId)
  const dead =
    known !== undefined || replaced === ""
      ? undefined
      : nodes.find((node) => node.hostId === replaced || namesEndpoint(replaced, node.listenAddress, node.listenPort))
  const rival = nodes.find(
    (node) =>
      node !== dead &&
      (known === undefined || node.lost === undefined) &&
      node.hostId !== requester.hostId &&
      canonicalAddress(node.listenAddress) === canonicalAddress(requester.listenAddress) &&
      node.listenPort === requester.listenPort,
  )
  return { nodes, known, dead, rival }
}

/** The response of a node that is not the metadata leader. */
function respondAsFollower(
  { self, metadata, heartbeats }: JoinResponder,
  { nodes, known, rival }: JoinMatches,
): ControlMessage {
  // A node with a lost disk may have restarted at its old address. If there is no majority without it, no leader will
  // ever be elected to reject it, so reject it here.
  const votersUp = metadata.voters.filter((node) => node === self || heartbeats.isAlive(node)).length
  if (
    rival !== undefined &&
    known === undefined &&
    !heartbeats.isAlive(rival.node) &&
    votersUp * 2 <= metadata.voters.length
  )
    return ["refused", addressTakenMessage(rival)]
  const leader = nodes.find(({ node }) => node === metadata.leader && node !== self)
  return leader === undefined
    ? ["later", "the cluster has no metadata leader at the moment"]
    : // Earlier releases do not accept brackets around an IPv6 address.
      ["redirect", `${leader.listenAddress}:${leader.listenPort}`]
}

/** Decides on a join request. On the leader, it proposes the metadata change that adds or updates the member. */
async function admit(
  host: JoinResponder,
  question: JoinRequest,
  formerMembers: ReadonlySet<string>,
): Promise<ControlMessage> {
  const { metadata, heartbeats, ports, log } = host
  const { node: requester, tokens, replaced } = question
  const matches = matchMembers(host, question)
  const { nodes, known, dead, rival } = matches
  if (host.admission.rejection !== null) return ["later", "the cluster rejects this seed's data as stale"]
  if (!metadata.isLeader) return respondAsFollower(host, matches)
  const tooOld = whyTooOld(metadata.state().schema, requester.featureLevel ?? FEATURE_LEVEL.none)
  if (tooOld !== null) return ["refused", `This node cannot be a member: ${tooOld}`]
  if (known === undefined && question.hasJoined)
    return ["refused", "This node has left the cluster, and cannot rejoin with its old data"]
  if (known === undefined && formerMembers.has(requester.hostId)) return ["refused", BOOTSTRAP_ABORTED]
  if (known?.lost !== undefined) return ["refused", "This node was marked as lost, and cannot rejoin with its old data"]
  // The rival is an earlier attempt to replace the same node, and its disk is lost as well.
  if (dead !== undefined && rival?.state === "joining" && !heartbeats.isAlive(rival.node)) {
    return isAltering(metadata.state())
      ? admitWithStreaming(host, question, nodes, dead)
      : makeWayForReplacement(host, rival)
  }
  // Members that start together may have been given each other's old addresses.
  if (rival !== undefined && (known === undefined || heartbeats.isAlive(rival.node)))
    return ["refused", addressTakenMessage(rival)]
  if (known !== undefined) return updateAddresses(host, known.node, requester)
  const hasData = metadata.state().schema.keyspaces.length > 0
  if (dead?.tokens.length === 0 && tokens === 0 && !heartbeats.isAlive(dead.node))
    await metadata.propose({ kind: "remove", node: dead.node })
  else if (replaced !== "" || (hasData && tokens > 0)) return admitWithStreaming(host, question, nodes, dead)
  // The nodes of a new cluster join in any order and may ask for any free number. Once there are keyspaces, numbers are
  // never reused.
  const isRequestedNumberFree =
    requester.node > (hasData ? metadata.state().lastNode : 0) && !nodes.some(({ node }) => node === requester.node)
  const number = isRequestedNumberFree ? requester.node : metadata.state().lastNode + 1
  const node: NodeDescriptor = {
    ...requester,
    node: number,
    state: "normal",
    tokens: tokens === 0 ? [] : allocateTokens({ ...metadata.state(), nodes }, requester, tokens, ports.random),
  }
  await metadata.propose({ kind: "node", node })
  log.info(`${formatEndpoint(node.listenAddress, node.listenPort)} state jump to NORMAL`)
  return ["welcome", number, JSON.stringify(metadata.state())]
}

/** Records a member's new addresses, unless its host id still answers at the old ones (duplicate.ts). */
async function updateAddresses(
  { self, config, metadata, network }: JoinResponder,
  node: number,
  requester: NodeDescriptor,
): Promise<ControlMessage> {
  const { hostId, listenAddress: address, listenPort: port } = requester
  const isDuplicate =
    node === self
      ? address !== config.broadcastAddress || port !== config.listenPort
      : (await network.claimAddress({ node, hostId, address, port })) !== null
  if (isDuplicate) return ["later", "its host id is in use at another address"]
  if (!hasAddresses(metadata.current().nodes.get(node), requester))
    await metadata.propose({ kind: "addresses", node: requester })
  return ["welcome", node, JSON.stringify(metadata.state())]
}

/** Admits a node that must stream data before it serves, by starting a bootstrap or replacement move. */
async function admitWithStreaming(
  host: JoinResponder,
  { node: requester, tokens, replaced }: JoinRequest,
  nodes: readonly NodeDescriptor[],
  dead: NodeDescriptor | undefined,
): Promise<ControlMessage> {
  const { metadata, heartbeats, ports, log } = host
  if (replaced !== "" && dead === undefined) return ["refused", `Cannot replace ${replaced}: there is no such node`]
  if (dead !== undefined && (dead.tokens.length === 0) !== (tokens === 0))
    return ["refused", `Cannot replace ${replaced}: join_ring differs`]
  if (dead !== undefined && dead.dataCenter !== requester.dataCenter)
    return ["refused", `Cannot replace ${replaced}: it is in data centre ${dead.dataCenter}`]
  // Ask the requester to retry, because the node may have just died without being marked as down yet.
  if (dead !== undefined && heartbeats.isAlive(dead.node))
    return ["later", `${replaced} is up: only a dead node can be replaced`]
  const state = metadata.state()
  // During ALTER KEYSPACE, marking the dead node as lost would remove it, so the replacement becomes a part of that
  // range movement instead.
  const altering = dead !== undefined && dead.state !== "joining" && isAltering(state) ? state.move : null
  const obstacle = dead !== undefined && altering !== null ? whyNotInMove(host, dead) : null
  if (obstacle !== null) return ["later", obstacle]
  if (altering === null && !mayBegin(state, dead, requester))
    return dead === undefined ? MOVING : makeWayForReplacement(host, dead)
  const cleanup = altering === null ? whyNotDuringCleanup(host, dead) : null
  if (cleanup !== null) return ["later", cleanup]
  const isRequestedNumberFree = requester.node > state.lastNode
  const node: NodeDescriptor = {
    ...requester,
    node: isRequestedNumberFree ? requester.node : state.lastNode + 1,
    state: "joining",
    tokens: dead?.tokens ?? allocateTokens({ ...metadata.state(), nodes }, requester, tokens, ports.random),
  }
  const move = { kind: dead === undefined ? "join" : "replace", node: node.node, replaced: dead?.node ?? 0 } as const
  const change: MoveChange =
    altering === null
      ? { kind: "beginMove", move, descriptor: node }
      : { kind: "replaceInMove", move: altering.epoch, replaced: move.replaced, descriptor: node }
  if (altering !== null && takesPendingRange(state, metadata.current(), change)) {
    return ["later", `ALTER KEYSPACE is streaming ranges of ${replaced} to other nodes: let it finish, or abort it`]
  }
  await metadata.propose(change)
  log.info(
    `${formatEndpoint(node.listenAddress, node.listenPort)} state jump to ${dead === undefined ? "JOINING" : `REPLACING ${dead.listenAddress}`}`,
  )
  return ["welcome", node.node, JSON.stringify(metadata.state())]
}

/** Returns why a new node's move cannot take over the cleanup in progress, or null if it can or there is no cleanup. */
function whyNotDuringCleanup({ metadata }: JoinResponder, dead: NodeDescriptor | undefined): string | null {
  const { move, nodes } = metadata.current()
  if (move === null) return null
  const outdated = dead === undefined ? metadata.outdatedMember(FEATURE_LEVEL.operations) : null
  if (outdated !== null) return outdatedMessage(outdated, "Joining during a cleanup")
  // The next move's cleanup skips nodes without tokens, so the data streamed by an aborted join would never be deleted.
  const subject = nodes.get(move.node)
  if (subject?.tokens.length !== 0 || subject.lost !== undefined || move.done.includes(subject.node)) return null
  return `${subject.listenAddress} has yet to clean up after its aborted join. If it is down, start it or remove it`
}

function isAltering({ move }: MetadataState): boolean {
  return move?.kind === "replication" && move.step === "copy"
}

/** Returns why the dead node cannot be replaced as a part of the ALTER KEYSPACE move, or null if it can. */
function whyNotInMove({ metadata, heartbeats }: JoinResponder, dead: NodeDescriptor): string | null {
  const outdated = metadata.outdatedMember(FEATURE_LEVEL.operations)
  if (outdated !== null) return outdatedMessage(outdated, "Replacing a node during ALTER KEYSPACE")
  const replacement = metadata
    .state()
    .nodes.find(({ state, tokens }) => state === "joining" && tokens.some((token) => dead.tokens.includes(token)))
  return replacement !== undefined && heartbeats.isAlive(replacement.node)
    ? `${replacement.listenAddress} is replacing that node`
    : null
}

/**
 * Clears the way for replacing a dead node while another move is in progress, and asks the requester to retry. If that
 * move is the dead node's removal, it is aborted. Otherwise the node is marked as lost (permanently gone; the change
 * "markLost"), so that the move stops waiting for it.
 */
async function makeWayForReplacement(
  { metadata }: JoinResponder,
  { node, state, lost }: NodeDescriptor,
): Promise<ControlMessage> {
  const { move } = metadata.state()
  const isBeingRemoved = move?.kind === "remove" && move.node === node && move.step === "copy"
  if (isBeingRemoved && metadata.outdatedMember(FEATURE_LEVEL.operations) === null) {
    await metadata.propose({ kind: "abortMove", move: move.epoch })
  } else if (lost === undefined || (lost === "remove" && state === "normal")) {
    await metadata.propose({ kind: "giveUp", node, fate: "replace" })
  }
  return MOVING
}

function addressTakenMessage({ listenAddress, listenPort, hostId }: NodeDescriptor): string {
  return (
    `A node with address ${formatEndpoint(listenAddress, listenPort)} already exists, with host id ${hostId}. Is this that node, with an empty disk? ` +
    `Start it with the data directory it had or, if that is lost, with --replace ${listenAddress}`
  )
}
