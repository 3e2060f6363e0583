// What an operator does with the cluster's members, through any node's admin port: see operations.ts. What follows from it is coordinator/moves/.
import type { Change, ClusterMetadata, Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import { StaleSchemaError } from "../../coordinator/cluster/cluster-metadata.ts"
import type { MoveKind } from "../../coordinator/cluster/move.ts"
import { factorOf } from "../../coordinator/cluster/replication.ts"
import type { Mover } from "../../coordinator/moves/mover.ts"
import { ownedRanges } from "../../coordinator/moves/move-ranges.ts"
import { MIN_TOKEN, equalTokens, formatToken, parseToken } from "../../data/token.ts"
import type { NodeDescriptor, TokenRange } from "../../data/topology.ts"
import type { Clock } from "../../runtime/clock.ts"

/** A request that makes no sense here; its text is for the user. */
export class OperationError extends Error {
  override readonly name: string = "OperationError"
}
/** The question is wrong, whatever the cluster is like: nodetool ends with 1 for it instead of 2. */
export class UsageError extends OperationError {
  override readonly name = "UsageError"
}

export interface MemberParts {
  readonly self: number
  /** Of this node. */
  readonly hostId: string
  readonly metadata: ClusterMetadata
  readonly mover: Pick<Mover, "copies" | "rebuild" | "blockers" | "handOver">
  /** Tokens for this node, which has none. */
  newTokens(): readonly string[]
  readonly clock: Clock
  isAlive(node: number): boolean
  /** The nodes that order schema and topology changes. */
  voters(): readonly number[]
  /** Bytes of its tables' files, as far as is known. */
  loadOf(node: number): number | null
  /** Clients are served no more, and everything is in SSTables. False: that was done before. */
  drain(): Promise<boolean>
  /** What the node is doing, in nodetool's word. */
  mode(): string
}

export interface MemberStatus {
  readonly hostId: string
  readonly address: string
  /** For other nodes. */
  readonly port: number
  readonly dataCenter: string
  readonly rack: string
  readonly tokens: number
  readonly isUp: boolean
  readonly state: ReturnType<typeof stateOf>
  readonly loadBytes: number | null
  /** Part of the ring that it is a replica of, from 0 to 1; null: keyspaces differ. */
  readonly owns: number | null
}

const RING = 2 ** 64
const CLEAN_MS = 60_000

/** `keyspace` null: of the user's, if all are alike. */
export function membersOf({ metadata, isAlive, loadOf }: MemberParts, keyspace: string | null): readonly MemberStatus[] {
  const snapshot = metadata.current()
  if (keyspace !== null && !snapshot.schema.keyspaces.has(keyspace)) throw new UsageError(`The keyspace ${keyspace}, does not exist`)
  const users = [...snapshot.schema.keyspaces.values()].filter(({ name }) => name !== "system" && !name.startsWith("system_"))
  const isAlike = new Set(users.map(({ replication }) => JSON.stringify(replication))).size === 1
  const shown = keyspace ?? (isAlike ? (users[0]?.name ?? null) : null)
  return [...snapshot.nodes.values()].map((node) => ({
    hostId: node.hostId, address: node.listenAddress, port: node.listenPort, dataCenter: node.dataCenter, rack: node.rack, tokens: node.tokens.length, isUp: isAlive(node.node), state: stateOf(node),
    loadBytes: loadOf(node.node),
    owns: shown === null ? null : shareOf(snapshot, shown, node.node),
  }))
}

export function stateOf({ state, tokens, nextTokens }: NodeDescriptor): NodeDescriptor["state"] | "moving" {
  if (nextTokens === undefined) return state
  return tokens.length === 0 ? "joining" : "moving"
}

/** Addresses of the nodes that are down while a move waits for them. */
export function blockersOf({ metadata, mover }: MemberParts): string[] {
  return mover.blockers.map((node) => metadata.current().nodes.get(node)?.listenAddress ?? "")
}

/** As address:port; null for one that is a member no more. */
export function votersOf({ metadata, voters }: MemberParts): (string | null)[] {
  return voters().map((voter) => metadata.current().nodes.get(voter)).map((node) => (node === undefined ? null : `${node.listenAddress}:${node.listenPort}`))
}

function shareOf(snapshot: Snapshot, keyspace: string, node: number): number {
  const ranges = snapshot.ranges(keyspace)
  const place = (high: number, low: number): number => high * 2 ** 32 + low
  let owned = 0
  for (const { startHigh, startLow, endHigh, endLow, placement } of ranges) {
    const size = place(endHigh, endLow) - place(startHigh, startLow)
    if (placement.read.includes(node)) owned += size > 0 ? size : size + RING
  }
  return owned / RING
}

/** This node hands over what it has and leaves. Resolves when that has begun. */
export async function decommission(parts: MemberParts, isForced: boolean): Promise<void> {
  const { self, metadata } = parts
  const { nodes } = metadata.current()
  const own = nodes.get(self)
  if (own === undefined || own.state === "leaving") return
  if (own.tokens.length === 0 && own.nextTokens === undefined) {
    await parts.mover.handOver()
    return propose(metadata, { kind: "remove", node: self })
  }
  const others = [...nodes.values()].filter(({ node, state, tokens }) => node !== self && state === "normal" && tokens.length > 0)
  if (others.length === 0) throw new OperationError("no other normal nodes in the ring; decommission would be pointless")
  if (!isForced) checkFactors(metadata.current(), own, others)
  await begin(parts, "leave", null)
}

/** Of a dead node: others copy what it owned from those that have it, too. Resolves when that has begun. */
export async function removeNode(parts: MemberParts, id: string): Promise<void> {
  const { self, metadata, isAlive } = parts
  const { nodes, move } = metadata.current()
  const found = [...nodes.values()].find(({ hostId, listenAddress, listenPort }) => hostId === id || listenAddress === id || `${listenAddress}:${listenPort}` === id)
  if (found === undefined) throw new OperationError("Host ID not found.")
  if (found.node === self) throw new OperationError("Cannot remove self")
  if (isAlive(found.node)) throw new OperationError(`Node /${found.listenAddress} is alive and owns this ID. Use decommission command to remove it from the ring`)
  if (found.tokens.length === 0 && move?.node !== found.node) await propose(metadata, { kind: "remove", node: found.node })
  // The leader begins the move, as soon as no other one goes on.
  else if (found.lost !== "remove") await propose(metadata, { kind: "giveUp", node: found.node, fate: "remove" })
}

/**
 * The last resort, for a node that is dead and cannot be removed as it should be, because others that had its data are gone as well: it is a member no
 * more, and nobody copies anything. What stood in the way of other moves is given up with it.
 */
export async function assassinate({ self, metadata, isAlive }: MemberParts, address: string): Promise<void> {
  const { nodes, move } = metadata.current()
  const found = [...nodes.values()].find(({ listenAddress, listenPort }) => listenAddress === address || `${listenAddress}:${listenPort}` === address)
  // Done already, perhaps.
  if (found === undefined) return
  if (found.node === self || isAlive(found.node)) throw new OperationError(`Endpoint still alive: /${found.listenAddress}:${found.listenPort} heartbeat changed while trying to assassinate it`)
  if (move?.step === "copy" && move.node === found.node) await propose(metadata, { kind: "abandonMove", move: move.epoch })
  if (metadata.current().nodes.has(found.node)) await propose(metadata, { kind: "remove", node: found.node })
}

async function propose(metadata: ClusterMetadata, change: Change): Promise<void> {
  try {
    await metadata.propose(change)
  } catch (error) {
    if (error instanceof StaleSchemaError) throw new OperationError(`Ownership cannot change now: ${error.message}`)
    throw error
  }
}

/** Copies anew what this node owns. Resolves when that is done. */
export async function rebuild({ metadata, mover }: MemberParts, dataCenter: string | null, keyspace: string | null): Promise<void> {
  const { nodes, schema } = metadata.current()
  const known = [...new Set([...nodes.values()].map((node) => node.dataCenter))].sort()
  if (dataCenter !== null && !known.includes(dataCenter)) throw new OperationError(`Provided datacenter '${dataCenter}' is not a valid datacenter, available datacenters are: ${known.join(",")}`)
  if (keyspace !== null && !schema.keyspaces.has(keyspace)) throw new OperationError(`Keyspace [${keyspace}] does not exist.`)
  const outcome = await mover.rebuild(keyspace, dataCenter)
  if (outcome === "busy") throw new OperationError("Node is still rebuilding. Check nodetool netstats.")
  if (outcome === "interrupted") throw new OperationError("Ownership has changed meanwhile: try again")
}

/** A node with one token gets another. Resolves with that token when the move has begun, or is over already. */
export async function moveToken(parts: MemberParts, text: string): Promise<string> {
  const parsed = parseToken(text)
  if (parsed === null || equalTokens(parsed, MIN_TOKEN)) throw new UsageError(`For input string: "${text}"`)
  const token = formatToken(parsed)
  const { nodes } = parts.metadata.current()
  const own = nodes.get(parts.self)
  if (own === undefined || own.tokens.length === 0) throw new OperationError("This node has not joined the ring.")
  if (own.tokens.length > 1) throw new OperationError("This node has more than one token and cannot be moved thusly.")
  if ((own.nextTokens ?? own.tokens).includes(token)) return token
  if ([...nodes.values()].some((node) => node !== own && node.tokens.includes(token))) {
    throw new OperationError(`target token ${token} is already owned by another node.`)
  }
  await begin(parts, "tokens", { ...own, tokens: [token] })
  return token
}

/** A node that only coordinates takes its part of the ring. Resolves when that has begun. */
export async function joinRing(parts: MemberParts): Promise<void> {
  const own = parts.metadata.current().nodes.get(parts.self)
  if (own?.tokens.length !== 0) throw new UsageError("This node has already joined the ring.")
  if (own.nextTokens === undefined) await begin(parts, "tokens", { ...own, tokens: parts.newTokens() })
}

/** What this node owns of a keyspace, for cleanup. Nothing may be removed while old owners take writes. */
export function rangesToKeep({ self, metadata }: MemberParts, keyspace: string): readonly TokenRange[] {
  const snapshot = metadata.current()
  if (snapshot.move !== null && snapshot.move.step !== "clean") throw new OperationError("Node is involved in cluster membership changes. Not safe to run cleanup.")
  return ownedRanges(snapshot, keyspace, self)
}

function checkFactors(snapshot: Snapshot, { dataCenter }: NodeDescriptor, others: readonly NodeDescriptor[]): void {
  for (const { name } of snapshot.schema.keyspaces.values()) {
    const replication = snapshot.replication(name)
    const factor = factorOf(replication, dataCenter)
    const { length } = others.filter((other) => replication.kind === "simple" || other.dataCenter === dataCenter)
    const isOfUser = name !== "system" && !name.startsWith("system_")
    if (!isOfUser || replication.kind === "local" || factor <= length) continue
    throw new OperationError(`Not enough live nodes to maintain replication factor in keyspace ${name} (RF = ${factor}, N = ${length + 1}). Perform a forceful decommission to ignore.`)
  }
}

async function begin({ self, metadata, clock }: MemberParts, kind: MoveKind, descriptor: NodeDescriptor | null): Promise<void> {
  // The last move may be over but for what nodes still remove.
  const deadlineMs = clock.monotonicMs() + CLEAN_MS
  while (metadata.current().move?.step === "clean" && clock.monotonicMs() < deadlineMs) await clock.sleep(50)
  if (metadata.current().move !== null) {
    throw new OperationError("Ownership is moving already: one node joins or leaves at a time. Try again when nodetool status shows all nodes as normal")
  }
  await propose(metadata, { kind: "beginMove", move: { kind, node: self, replaced: 0 }, descriptor })
}
