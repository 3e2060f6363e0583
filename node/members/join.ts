// The join protocol. A node sends a join request by address to ask for membership under its host id and addresses. New
// nodes send it, and so do members whose addresses have changed. Only the leader of the metadata log (the Raft log of
// schema and membership) admits nodes; other members redirect to it.
//
//   request    [ "join", the requester's descriptor as JSON, number of tokens, whether it is the first seed,
//                the node to replace (an address, a host id or ""), whether it has joined before,
//                whether its rack is the default, the number of nodes that start with it, its index among them ]
//   responses  [ "welcome", node number, metadata state as JSON ]
//              [ "refused", reason ]                                 final; retrying does not help
//              [ "redirect", address:port ]                          the leader's endpoint
//              [ "later", reason ]                                   retry
//              [ "empty", whether it is the first seed, host id ]    the responder is not a member either
//
// A node that joins a cluster with keyspaces first bootstraps in a move, that is, a range movement
// (coordinator/moves/). join-server.ts is the leader's side.
import { dialectNamed } from "../../data/schema/dialect.ts"
import { confirmedDialectIn } from "../../runtime/dialect-claim.ts"
import { dialectMismatch } from "./dialect-agreement.ts"
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import type { NodeDescriptor } from "../../data/ring/topology.ts"
import type { JoinNetwork } from "../../runtime/network.ts"
import type { NodeConfig } from "../settings/config.ts"
import { decodeControl, encodeControl } from "../metadata/control-message.ts"
import { askByAddress } from "./ask-by-address.ts"
import { type Membership, describeSelf, isFirstSeed } from "./membership.ts"
import { formatEndpoint, isEndpoint, splitEndpoint } from "../../runtime/endpoint.ts"

const MAX_HOPS = 3
/** The largest value of --tokens. */
const MAX_TOKENS = 256

export interface JoinRequest {
  readonly node: NodeDescriptor
  readonly tokens: number
  readonly isFirst: boolean
  readonly replaced: string
  readonly hasJoined: boolean
  readonly hasDefaultRack: boolean
  /** Set if the node starts together with the other nodes of its machine. `replaced` then names a machine. */
  readonly slot: { readonly index: number; readonly nodes: number } | null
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
  // A node with stale data replaces only itself.
  const slot = config.isSuperseded === true ? undefined : config.machine
  const question = encodeControl([
    "join",
    JSON.stringify(describeSelf(config, hostId)),
    tokens,
    isFirstSeed(config),
    config.replace ?? "",
    hasJoined,
    config.hasDefaultRack === true,
    slot?.nodes ?? 0,
    slot?.index ?? 0,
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
  // Each redirect names the leader of a later term.
  return { kind: "later", reason: "the metadata leader keeps changing; the members may be overloaded" }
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
  const [, text, tokens, isFirst, replaced, hasJoined, hasDefaultRack, nodes, index] = control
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
          hasDefaultRack: hasDefaultRack === true,
          slot: Number(nodes) > 0 ? { index: Number(index), nodes: Number(nodes) } : null,
        }
      : null
  } catch {
    return null
  }
}

/** The descriptor goes into the metadata log, where a malformed field would reach every node at every start. */
function isDescriptor(node: NodeDescriptor): boolean {
  // oxlint-disable-next-line typescript/no-unnecessary-condition -- The request may hold anything.
  const texts = [node.hostId, node.dataCenter, node.rack, node.releaseVersion ?? "", node.machine ?? ""]
  const hasEndpoints =
    isEndpoint(node.listenAddress, node.listenPort) && isEndpoint(node.nativeAddress, node.nativePort)
  const hasNumber = Number.isInteger(node.node) && node.node >= 0 && node.node < 2 ** 31
  return hasEndpoints && hasNumber && node.listenPort > 0 && texts.every((text) => typeof text === "string")
}
