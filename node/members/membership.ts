// What a node keeps of its membership, and what it says of itself. How it becomes a member: find-cluster.ts; who takes it in: join.ts.
import { OWN_FEATURE_LEVEL } from "../../coordinator/cluster/features.ts"
import { allocateTokens } from "../../coordinator/cluster/token-allocation.ts"
import { type MetadataState, applyChange, emptyState } from "../../coordinator/cluster/snapshot.ts"
import { withVectorsKept } from "../../cql/schema/upgraded-tables.ts"
import { maxOf } from "../../data/arrays.ts"
import type { NodeDescriptor } from "../../data/topology.ts"
import type { Disk } from "../../runtime/disk.ts"
import { assert } from "../../runtime/pure.ts"
import type { Random } from "../../runtime/random.ts"
import { LogFile } from "../raft/log-file.ts"
import { DEFAULTS, type NodeConfig, parseEndpoint } from "../settings/config.ts"
import { readStateFile, writeStateFile } from "../support/state-file.ts"

/** What a node keeps of its membership, besides the metadata itself. */
export interface Membership {
  readonly self: number
  readonly state: MetadataState
  /** Of an earlier release: a state that was being applied and voids data. Part of the data may be gone already: it is finished first. */
  readonly unfinished?: MetadataState
}

/** As releases wrote it in which one fixed node ordered the metadata. */
interface OldMembership extends Membership {
  readonly leader?: number
}

const STATE_FILE = "metadata"

/** Null for a node that has not joined. */
export function readMembership(disk: Disk, directory: string): Membership | null {
  const saved = readStateFile(disk, `${directory}/${STATE_FILE}`) as OldMembership | null
  if (saved === null) return null
  const { self, state, unfinished, leader } = saved
  const known = (one: MetadataState): MetadataState => (leader === undefined ? one : withVoter(one, leader))
  return { self, state: known(state), ...(unfinished === undefined ? {} : { unfinished: known(unfinished) }) }
}

/**
 * As `readMembership`, for a node that starts. Releases without a metadata log stored sets inside vectors as they were
 * bound. If no later release has run here, the node that ordered the metadata records that as one more change, before
 * the log begins, and the other nodes get it with that node's state.
 */
export async function openMembership(disk: Disk, directory: string): Promise<Membership | null> {
  const membership = readMembership(disk, directory)
  if (membership === null || LogFile.exists(disk, directory)) return membership
  const { leader } = readStateFile(disk, `${directory}/${STATE_FILE}`) as OldMembership
  const last = membership.unfinished ?? membership.state
  const schema = leader === membership.self ? withVectorsKept(last.schema) : null
  if (schema === null) return membership
  const next = applyChange(last, { kind: "schema", expected: last.schemaEpoch, schema })
  const marked = { ...membership, ...(membership.unfinished === undefined ? { state: next } : { unfinished: next }) }
  await writeMembership(disk, directory, marked)
  return marked
}

/**
 * The node that ordered the metadata had saved each change before anybody else heard of it. So it votes alone at first, and gives votes to others.
 * Early clusters have no id in their files: theirs is the host id of that node, which all members know.
 */
function withVoter(state: MetadataState, leader: number): MetadataState {
  const clusterId = state.clusterId ?? state.nodes.find(({ node }) => node === leader)?.hostId
  assert(clusterId !== undefined, "the node that began the cluster is a member")
  return {
    ...emptyState(state.clusterName),
    ...state,
    clusterId,
    voters: [leader],
    lastNode: maxOf(state.nodes.map(({ node }) => node)),
  }
}

/** Resolves once it is durable. */
export function writeMembership(disk: Disk, directory: string, membership: Membership): Promise<void> {
  return writeStateFile(disk, directory, STATE_FILE, membership)
}

/** The cluster does not want this node. */
export class JoinRefusedError extends Error {
  override readonly name = "JoinRefusedError"
}

/** What the node says of itself when it joins; tokens and epoch are the leader's to give, and the number, unless the one wished for is free. */
export function describeSelf(config: NodeConfig, hostId: string): NodeDescriptor {
  return {
    node: config.wishedNumber ?? 0,
    hostId,
    state: "normal",
    dataCenter: config.dataCenter,
    rack: config.rack,
    listenAddress: config.broadcastAddress,
    listenPort: config.listenPort,
    nativeAddress: config.broadcastNativeAddress ?? advertisedNativeAddress(config),
    nativePort: config.broadcastNativePort ?? config.nativePort,
    releaseVersion: config.releaseVersion ?? DEFAULTS.releaseVersion,
    featureLevel: OWN_FEATURE_LEVEL,
    tokens: [],
    epoch: 0,
  }
}

/** Where others and the drivers find the client port. */
function advertisedNativeAddress(config: NodeConfig): string {
  const own = config.nativeAddress ?? config.address
  return own === "0.0.0.0" || own === config.address ? config.broadcastAddress : own
}

/** True when the text, an address with or without a port, means this node. */
export function isOwnAddress(config: NodeConfig, text: string): boolean {
  const { address, port } = parseEndpoint(text, config.listenPort)
  return port === config.listenPort && (address === config.broadcastAddress || address === config.address)
}

export function isFirstSeed(config: NodeConfig): boolean {
  const [first] = config.seeds
  // A node that owns nothing begins no cluster.
  return config.joinRing !== false && (first === undefined || isOwnAddress(config, first))
}

/** A new cluster of this one node. */
export function beginCluster(config: NodeConfig, hostId: string, random: Random): Membership {
  const self = config.wishedNumber ?? 1
  const node = { ...describeSelf(config, hostId), node: self, tokens: allocateTokens([], config.tokensPerNode, random) }
  return {
    self,
    state: { ...applyChange(emptyState(config.clusterName, random.uuid()), { kind: "node", node }), voters: [self] },
  }
}
