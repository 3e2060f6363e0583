// The first WebSocket message of each internode connection, in both directions: who is there. A msgpack array:
//
//   [ "belvedere", transport version, cluster name, node number, host id, incarnation, cluster id, address, port, oldest version ]
//
// The transport version covers frames, envelopes and payloads of everything that nodes say to each other. Node number 0 is a node
// that has not joined, or a member that asks one question (requestByAddress). The incarnation grows with every start of a node.
// Clusters of one name are told apart by their id, which is empty for a node that has not joined. Address and port are where this
// node wants to be dialled.
// Two nodes talk when each one's version is at least the other's oldest: see "Releases side by side" in docs/internals/formats.md.
// A side that refuses closes the connection with code REFUSED and the reason as text.
import msgpack from "msgpack-lite"
import { utf8Prefix } from "../bounded-text.ts"
import { isEndpoint } from "../endpoint.ts"
import type { NodeId } from "../network.ts"

/**
 * 1: without cluster id, address and port, and mutations without the metadata epoch at which they were made. 2: one fixed node ordered the metadata,
 * and heartbeats were empty. 3: proposals without lineage, and no oldest version. 4: this one.
 */
export const TRANSPORT_VERSION = 4
/** The oldest that this release works with. */
const OLDEST_VERSION = 4
/** A handshake is short; anything longer comes from somebody else. */
export const MAX_HANDSHAKE_SIZE = 4096
/** WebSocket close code: the handshake was refused, the reason says why. */
export const REFUSED = 4001
/** RFC 6455 allows 125 bytes in a control frame, and the close code takes two. `ws` throws for a longer reason. */
const MAX_CLOSE_REASON_BYTES = 123
const MAGIC = "belvedere"

export interface Handshake {
  readonly clusterName: string
  readonly self: NodeId
  readonly hostId: string
  readonly incarnation: number
  readonly clusterId: string
  readonly address: string
  readonly port: number
}

export function encodeHandshake(
  { clusterName, self, hostId, incarnation, clusterId, address, port }: Handshake,
  version = TRANSPORT_VERSION,
  oldest = OLDEST_VERSION,
): Buffer {
  return msgpack.encode([MAGIC, version, clusterName, self, hostId, incarnation, clusterId, address, port, oldest])
}

/** The other side's handshake, or a sentence that says why it is refused. */
export function readHandshake(bytes: Buffer, own: Handshake): Handshake | string {
  if (bytes.length > MAX_HANDSHAKE_SIZE) return "this is no handshake"
  let fields: unknown
  try {
    fields = msgpack.decode(bytes)
  } catch {
    return "this is no handshake"
  }
  if (!Array.isArray(fields) || fields[0] !== MAGIC) return "this is no handshake"
  const [, version, clusterName, self, hostId, incarnation, clusterId, address, port, oldest = version] =
    fields as unknown[]
  if (!isCount(version) || !isCount(oldest)) return "a malformed handshake"
  const isCompatible = version >= OLDEST_VERSION && oldest <= TRANSPORT_VERSION
  if (!isCompatible) return `transport version ${version}, ours is ${TRANSPORT_VERSION}`
  if (typeof clusterName !== "string" || typeof hostId !== "string" || !isCount(self) || !isCount(incarnation))
    return "a malformed handshake"
  if (typeof clusterId !== "string" || typeof address !== "string" || !isCount(port)) return "a malformed handshake"
  if (clusterName !== own.clusterName)
    return `cluster name "${clusterName.slice(0, 40)}", ours is "${own.clusterName.slice(0, 40)}"`
  if (clusterId !== own.clusterId && clusterId !== "" && own.clusterId !== "")
    return `cluster id ${clusterId.slice(0, 36)}, ours is ${own.clusterId}`
  if (!isEndpoint(address, port)) return `invalid address ${JSON.stringify(`${address.slice(0, 60)}:${port}`)}`
  return { clusterName, self, hostId, incarnation, clusterId, address, port }
}

/** As much of a refusal as fits into a close frame. */
export function closeReason(refusal: string): string {
  return utf8Prefix(refusal, MAX_CLOSE_REASON_BYTES)
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0
}
