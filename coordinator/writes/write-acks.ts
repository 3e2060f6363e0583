// The payload of VERB.writeAck, which acknowledges several writes, because sending a message costs as much as all the
// other work of acknowledging. Big-endian. For each write:
//
//   u32  request id   omitted for the first, whose id is in the envelope
//   u64  digest       only if the envelope's flags are 1: the digest of its rows (row-settlement.ts), or 0 for none
import { readUint32 } from "../../data/support/bytes.ts"
import type { NodeId } from "../../runtime/network.ts"
import { type Message, type MessageRouter, VERB } from "../requests/messages.ts"

const HAS_DIGESTS = 1

export interface WriteAck {
  /** The coordinator. */
  readonly from: NodeId
  readonly requestId: number
  readonly timeoutMs: number
  digest: number
}

/** Sends one message to each coordinator. */
export function sendAcks(router: MessageRouter, acks: readonly WriteAck[]): void {
  const flags = acks.some(({ digest }) => digest !== 0) ? HAS_DIGESTS : 0
  for (let first = 0; first < acks.length; first++) {
    const { from, requestId, timeoutMs } = acks[first] as WriteAck
    if (isAmong(from, acks, first)) continue
    const out = router.begin(VERB.writeAck, flags, requestId, timeoutMs)
    for (let index = first; index < acks.length; index++) {
      const ack = acks[index] as WriteAck
      if (ack.from !== from) continue
      if (index > first) out.uint32(ack.requestId)
      if (flags === HAS_DIGESTS) out.timestamp(Math.floor(ack.digest / 2 ** 32), ack.digest >>> 0)
    }
    router.send(from)
  }
}

export function readAcks(
  { requestId, from, flags, bytes, at }: Message,
  visit: (requestId: number, replica: NodeId, digest: number) => void,
): void {
  const digestBytes = flags === HAS_DIGESTS ? 8 : 0
  for (let next = at; next + digestBytes <= bytes.length; next += digestBytes + 4) {
    const digest = digestBytes === 0 ? 0 : readUint32(bytes, next) * 2 ** 32 + readUint32(bytes, next + 4)
    visit(next === at ? requestId : readUint32(bytes, next - 4), from, digest)
  }
}

/** Whether one of the first `count` is for this node. There are few nodes, so the search ends quickly. */
function isAmong(node: NodeId, acks: readonly WriteAck[], count: number): boolean {
  for (let index = 0; index < count; index++) if ((acks[index] as WriteAck).from === node) return true
  return false
}
