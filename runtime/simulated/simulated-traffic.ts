// Counts the messages between a simulated process and one peer. A message counts as sent once the link accepts it, so a
// message that is lost or expires on the way appears only as a difference to the peer's received count.
import type { LinkStats } from "../link-stats.ts"
import type { NodeId } from "../network.ts"

export class SimulatedTraffic {
  /** How often the link has come up. */
  linkCount = 0
  readonly sent = new MessageCounter()
  /** The messages that found the link's queue full. */
  readonly overloaded = new MessageCounter()
  readonly received = new MessageCounter()

  stats(node: NodeId, isUp: boolean): LinkStats {
    const { linkCount, sent, overloaded, received } = this
    return {
      node,
      outgoing: {
        isUp,
        attempts: linkCount,
        successes: linkCount,
        sentCount: sent.count,
        sentBytes: sent.bytes,
        pendingCount: 0,
        pendingBytes: 0,
        overloadCount: overloaded.count,
        overloadBytes: overloaded.bytes,
        errorCount: 0,
        errorBytes: 0,
        expiredCount: 0,
        expiredBytes: 0,
      },
      incoming: { receivedCount: received.count, receivedBytes: received.bytes, damagedFrames: 0, throttledCount: 0 },
    }
  }
}

class MessageCounter {
  count = 0
  bytes = 0

  add(message: Uint8Array): void {
    this.count++
    this.bytes += message.length
  }
}
