// The counters of the traffic between this node and one peer, for monitoring.

export interface LinkStats {
  /** The peer's node id. */
  readonly node: number
  readonly outgoing: OutgoingStats
  readonly incoming: Readonly<IncomingStats>
}

/**
 * Counters of messages and bytes since the link was created, across reconnections. `sentCount` and `sentBytes` count
 * what was written to the socket. All sizes of messages are those before compression.
 */
export interface OutgoingStats {
  readonly isUp: boolean
  readonly attempts: number
  readonly successes: number
  readonly sentCount: number
  readonly sentBytes: number
  /** The bytes queued in the link and buffered in its socket. */
  readonly pendingBytes: number
  readonly pendingCount: number
  /** Messages that were rejected because the queue was full or the message was too large. */
  readonly overloadCount: number
  readonly overloadBytes: number
  /** Messages that were still queued when the connection closed. */
  readonly errorCount: number
  readonly errorBytes: number
  /** Messages that were dropped because their timeout passed in the queue. */
  readonly expiredCount: number
  readonly expiredBytes: number
}

/** Counters for the traffic from one node, over all its connections since this process started. */
export interface IncomingStats {
  receivedCount: number
  receivedBytes: number
  /** The number of corrupt frames. Each one closed its connection. */
  damagedFrames: number
  /** How often the socket was paused because it exceeded the limits of one iteration. */
  throttledCount: number
}
