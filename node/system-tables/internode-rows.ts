// Rows of system_views.internode_inbound, internode_outbound and dropped_messages, which count the messages between
// this node and each peer.
//
// A received message is immediately either processed or put in the queue of waiting requests, so the `scheduled`
// columns are zero and the `processed` columns equal the `received` columns. Byte counts exclude framing. The time for
// which a connection was throttled is not measured, so `throttled_nanos` is null.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import { REQUEST_NAMES } from "../../coordinator/requests/messages.ts"
import type { LinkStats } from "../../runtime/link-stats.ts"
import type { NodeActivity } from "./system-source.ts"
import type { SystemRow } from "./virtual-rows.ts"

/** Returns a row for each type of request that can be queued. */
export function droppedMessagesRows({ waiting }: NodeActivity): SystemRow[] {
  const dropped = waiting.droppedByVerb()
  return Object.entries(REQUEST_NAMES).map(([verb, name]) => {
    const { expired = 0, refused = 0 } = dropped.get(Number(verb)) ?? {}
    return { message_type: name, expired: BigInt(expired), refused: BigInt(refused) }
  })
}

export function outboundRows({ network }: NodeActivity, snapshot: Snapshot): SystemRow[] {
  return network.linkStats().flatMap((link) => {
    const { outgoing } = link
    return peerRows(link, snapshot, {
      active_connections: outgoing.isUp ? 1 : 0,
      connection_attempts: outgoing.attempts,
      successful_connection_attempts: outgoing.successes,
      sent_count: outgoing.sentCount,
      sent_bytes: outgoing.sentBytes,
      pending_count: outgoing.pendingCount,
      pending_bytes: outgoing.pendingBytes,
      using_bytes: outgoing.pendingBytes,
      using_reserve_bytes: 0,
      overload_count: outgoing.overloadCount,
      overload_bytes: outgoing.overloadBytes,
      error_count: outgoing.errorCount,
      error_bytes: outgoing.errorBytes,
      expired_count: outgoing.expiredCount,
      expired_bytes: outgoing.expiredBytes,
    })
  })
}

export function inboundRows({ network, waiting }: NodeActivity, snapshot: Snapshot): SystemRow[] {
  return network.linkStats().flatMap((link) => {
    const { receivedCount, receivedBytes, damagedFrames, throttledCount } = link.incoming
    const { expired, expiredBytes } = waiting.droppedOf(link.node)
    return peerRows(link, snapshot, {
      received_count: receivedCount,
      received_bytes: receivedBytes,
      processed_count: receivedCount,
      processed_bytes: receivedBytes,
      scheduled_count: 0,
      scheduled_bytes: 0,
      using_bytes: 0,
      using_reserve_bytes: 0,
      expired_count: expired,
      expired_bytes: expiredBytes,
      error_count: 0,
      error_bytes: 0,
      corrupt_frames_recovered: 0,
      corrupt_frames_unrecovered: damagedFrames,
      throttled_count: throttledCount,
    })
  })
}

/** Returns the row for one peer, or no row if the peer is no longer a member. */
function peerRows({ node }: LinkStats, { nodes }: Snapshot, counts: Readonly<Record<string, number>>): SystemRow[] {
  const peer = nodes.get(node)
  if (peer === undefined) return []
  const columns = Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, BigInt(count)]))
  return [{ address: peer.listenAddress, port: peer.listenPort, dc: peer.dataCenter, rack: peer.rack, ...columns }]
}
