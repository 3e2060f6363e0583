// The internode handshake: the first WebSocket message in each direction (after the proof of the cluster secret, if
// there is one), which identifies the sender. It is a msgpack array:
//
//   [ "belvedere", transport version, cluster name, node id, host id, incarnation, cluster id, address, port,
//     oldest version, dialect ]
//
// - The transport version covers the frames, envelopes and payloads of all internode messages.
// - Node id 0 is a node that has not joined, or a member that sends a single request (`requestByAddress`).
// - The incarnation increases with every start of a node.
// - The cluster id distinguishes clusters with the same name. It is empty for a node that has not joined.
// - The address and port are where other nodes should connect to the sender.
// - The CQL dialect is absent if it is the default. Otherwise the cluster name has the prefix "[--dialect NAME] ".
//
// Two nodes are compatible if each one's version is at least the other's oldest version: see "Releases side by side" in
// docs/internals/formats.md. A side that rejects the handshake closes the connection with code REFUSED and a reason
// text.
import { type DialectClaim, IMPLIED_CLAIM, dialectRefusal } from "../dialect-claim.ts"
import msgpack from "msgpack-lite"
import { utf8Prefix } from "../bounded-text.ts"
import { isEndpoint } from "../endpoint.ts"
import type { NodeId } from "../network.ts"

/** The version of the internode protocol. Every release raises it, so that a later one can refuse this one by its handshake. */
export const TRANSPORT_VERSION = 6
/** The version of the previous release. */
const OLDEST_VERSION = TRANSPORT_VERSION - 1
/** The first version that reads compressed frames. */
const COMPRESSING_SINCE = 6
/** A real handshake is short, so a longer message cannot come from a Belvedere node. */
export const MAX_HANDSHAKE_SIZE = 4096
/** The WebSocket close code for a rejected handshake. The close reason explains why. */
export const REFUSED = 4001
/** RFC 6455 allows 125 bytes in a control frame, and the close code takes two. `ws` throws for a longer reason. */
const MAX_CLOSE_REASON_BYTES = 123
const MAGIC = "belvedere"
const DIALECT_FIELD = 10

export interface Handshake {
  readonly clusterName: string
  /** The sender's node id. */
  readonly self: NodeId
  readonly hostId: string
  readonly incarnation: number
  readonly clusterId: string
  readonly address: string
  readonly port: number
  /** Set only in this node's own handshake. */
  readonly dialect?: DialectClaim
}

export interface PeerHandshake extends Handshake {
  readonly version: number
}

export function encodeHandshake(
  { clusterName, self, hostId, incarnation, clusterId, address, port, dialect = IMPLIED_CLAIM }: Handshake,
  version = TRANSPORT_VERSION,
  oldest = OLDEST_VERSION,
): Buffer {
  const prefix = namePrefix(dialect.name)
  const fields = [MAGIC, version, prefix + clusterName, self, hostId, incarnation, clusterId, address, port, oldest]
  return msgpack.encode(prefix === "" ? fields : [...fields, dialect.name])
}

/** Decodes and validates the other side's handshake. Returns it, or a string with the reason for rejecting it. */
export function readHandshake(bytes: Buffer, own: Handshake, isIncoming = true): PeerHandshake | string {
  if (bytes.length > MAX_HANDSHAKE_SIZE) return "not a handshake"
  let fields: unknown
  try {
    fields = msgpack.decode(bytes)
  } catch {
    return "not a handshake"
  }
  if (!Array.isArray(fields) || fields[0] !== MAGIC) return "not a handshake"
  const [, version, sentName, self, hostId, incarnation, clusterId, address, port, oldest = version] =
    fields as unknown[]
  if (!isCount(version) || !isCount(oldest)) return "a malformed handshake"
  if (version < OLDEST_VERSION) return `a release too old for a rolling upgrade, with transport version ${version}`
  if (oldest > TRANSPORT_VERSION) return `transport version ${version}, ours is ${TRANSPORT_VERSION}`
  if (typeof sentName !== "string" || typeof hostId !== "string" || !isCount(self) || !isCount(incarnation))
    return "a malformed handshake"
  if (typeof clusterId !== "string" || typeof address !== "string" || !isCount(port)) return "a malformed handshake"
  const dialect: unknown = fields[DIALECT_FIELD] ?? IMPLIED_CLAIM.name
  if (typeof dialect !== "string" || !sentName.startsWith(namePrefix(dialect))) return "a malformed handshake"
  const clusterName = sentName.slice(namePrefix(dialect).length)
  if (clusterName !== own.clusterName)
    return `cluster name "${clusterName.slice(0, 40)}", ours is "${own.clusterName.slice(0, 40)}"`
  if (clusterId !== own.clusterId && clusterId !== "" && own.clusterId !== "")
    return `cluster id ${clusterId.slice(0, 36)}, ours is ${own.clusterId}`
  const claim = own.dialect ?? IMPLIED_CLAIM
  // A node that has not joined refuses every member anyway, but needs its address, or it might start a second cluster.
  const isDialledByMember = isIncoming && own.self === 0 && self !== 0
  if (dialect !== claim.name && !isDialledByMember) return dialectRefusal(dialect, claim)
  if (!isEndpoint(address, port)) return `invalid address ${JSON.stringify(`${address.slice(0, 60)}:${port}`)}`
  return { clusterName, self, hostId, incarnation, clusterId, address, port, version }
}

export function readsCompressedFrames({ version }: PeerHandshake): boolean {
  return version >= COMPRESSING_SINCE
}

/** Truncates the reason for a rejection so that it fits into a close frame. */
export function closeReason(refusal: string): string {
  return utf8Prefix(refusal, MAX_CLOSE_REASON_BYTES)
}

/** Whether a connection failed because the other side is too old to talk to this release. */
export function isRefusedAsNewer(failure: string): boolean {
  return Number(/transport version \d+, ours is (\d+)$/.exec(failure)?.[1]) < OLDEST_VERSION
}

function namePrefix(dialect: string): string {
  return dialect === IMPLIED_CLAIM.name ? "" : `[--dialect ${dialect}] `
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0
}
