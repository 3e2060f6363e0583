// A node's durable membership record (the state file `metadata`) and the descriptor with which the node presents
// itself. find-cluster.ts makes a node a member; join-server.ts admits it.
import { RELEASE } from "../../coordinator/cluster/release.ts"
import { defaultRack } from "../../coordinator/cluster/machines.ts"
import { allocateTokens } from "../../coordinator/cluster/token-allocation.ts"
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import { applyChange, emptyState } from "../../coordinator/cluster/snapshot.ts"
import type { NodeDescriptor } from "../../data/ring/topology.ts"
import type { Disk } from "../../runtime/disk.ts"
import type { Random } from "../../runtime/random.ts"
import { type Proposal, applyCommitted, logStart } from "../metadata/metadata-entry.ts"
import { type SavedMembership, stateForRaft } from "../migrations/fixed-leader.ts"
import { readLog } from "../raft/log-file.ts"
import { releaseVersionOf } from "../settings/reported-versions.ts"
import type { NodeConfig } from "../settings/config.ts"
import { readStateFile, writeStateFile } from "../support/state-file.ts"
import { isWildcard, parseEndpoint } from "../../runtime/endpoint.ts"
import { membershipJson } from "./membership-json.ts"

/** This node's number and the last saved metadata state. Serialized as JSON; property names are part of the format. */
export interface Membership {
  readonly self: number
  readonly state: MetadataState
}

const STATE_FILE = "metadata"

/** Returns null if the node has not joined a cluster. The directory need not be migrated. */
export function readMembership(disk: Disk, directory: string): Membership | null {
  const saved = readStateFile(disk, `${directory}/${STATE_FILE}`) as SavedMembership | null
  return saved === null ? null : { self: saved.self, state: stateForRaft(saved) }
}

/** Like `readMembership`, with the committed entries of the metadata log applied. */
export function readCommittedMembership(disk: Disk, directory: string): Membership | null {
  const membership = readMembership(disk, directory)
  if (membership === null) return null
  const { self, state } = membership
  return { self, state: applyCommitted(state, readLog<Proposal>(disk, directory, logStart(state)).saved) }
}

/** Resolves once the membership is durable. */
export function writeMembership(disk: Disk, directory: string, membership: Membership): Promise<void> {
  return writeStateFile(disk, directory, STATE_FILE, membershipJson(membership))
}

/** The cluster has rejected this node. */
export class JoinRefusedError extends Error {
  override readonly name = "JoinRefusedError"
}

/**
 * Returns the descriptor that this node sends when it joins. The leader assigns the tokens and the epoch, and also the
 * node number unless the requested one is free.
 */
export function describeSelf(config: NodeConfig, hostId: string): NodeDescriptor {
  return {
    node: config.preferredNodeNumber ?? 0,
    hostId,
    state: "normal",
    dataCenter: config.dataCenter,
    rack: config.rack,
    ...(config.machine === undefined ? {} : { machine: config.machine.id, adminPort: config.adminPort }),
    listenAddress: config.broadcastAddress,
    listenPort: config.listenPort,
    nativeAddress: config.broadcastNativeAddress ?? advertisedNativeAddress(config),
    nativePort: config.broadcastNativePort ?? config.nativePort,
    releaseVersion: releaseVersionOf(config),
    featureLevel: RELEASE,
    tokens: [],
    epoch: 0,
  }
}

/** Whether the member is recorded with the internode and client addresses of `wanted`. */
export function hasAddresses(recorded: NodeDescriptor | undefined, wanted: NodeDescriptor): boolean {
  const fields = ["listenAddress", "listenPort", "nativeAddress", "nativePort"] as const
  return fields.every((field) => recorded?.[field] === wanted[field])
}

/** Returns the address at which peers and drivers reach this node's client port. */
function advertisedNativeAddress(config: NodeConfig): string {
  const own = config.nativeAddress ?? config.address
  return isWildcard(own) || own === config.address ? config.broadcastAddress : own
}

/** True when the text, an address with or without a port, means this node. */
export function isOwnAddress(config: NodeConfig, text: string): boolean {
  const { address, port } = parseEndpoint(text, config.listenPort)
  return port === config.listenPort && (address === config.broadcastAddress || address === config.address)
}

export function isFirstSeed(config: NodeConfig): boolean {
  const [first] = config.seeds
  // Neither a replacement nor a node that does not join the ring ever creates a cluster.
  return config.joinRing !== false && !isReplacement(config) && (first === undefined || isOwnAddress(config, first))
}

export function isReplacement({ replace = "", isSuperseded }: NodeConfig): boolean {
  return replace !== "" || isSuperseded === true
}

/** Creates a new cluster with this node as its only member and voter. */
export function beginCluster(config: NodeConfig, hostId: string, random: Random): Membership {
  const self = config.preferredNodeNumber ?? 1
  const own = describeSelf(config, hostId)
  const rack = config.hasDefaultRack === true ? defaultRack([], own) : own.rack
  const tokens = allocateTokens(emptyState(config.clusterName), own, config.tokensPerNode, random)
  const node = { ...own, rack, node: self, tokens }
  return {
    self,
    state: {
      ...applyChange({ ...emptyState(config.clusterName, random.uuid()), release: RELEASE }, { kind: "node", node }),
      voters: [self],
      gocqlByAddress: true,
      namelessGocqlByAddress: true,
    },
  }
}
