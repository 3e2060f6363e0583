// Who holds which token range, as a node tells it to a backup that cannot reach all nodes.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import { int64Text } from "../../data/timestamp.ts"

/** Tokens in (start, end], as decimal text. `start >= end` wraps around. */
export interface BackupRange {
  readonly start: string
  readonly end: string
}

export interface RingMember {
  readonly node: number
  readonly hostId: string
  readonly address: string
  readonly dataCenter: string
}

export interface RingRange extends BackupRange {
  /** The replicas that answer reads. */
  readonly read: readonly number[]
  /** The replicas that receive writes, which are more while the range moves. */
  readonly write: readonly number[]
}

export interface RingKeyspace {
  readonly name: string
  /** Replicas are counted by data centre, as LOCAL_QUORUM does. */
  readonly isPerDataCenter: boolean
  /** In token order. */
  readonly ranges: readonly RingRange[]
}

export interface BackupRing {
  readonly members: readonly RingMember[]
  readonly isMoving: boolean
  /** Those that have tables. */
  readonly keyspaces: readonly RingKeyspace[]
}

export function backupRing(snapshot: Snapshot): BackupRing {
  const members = [...snapshot.nodes.values()].map(({ node, hostId, listenAddress, listenPort, dataCenter }) => ({
    node,
    hostId,
    address: `${listenAddress}:${listenPort}`,
    dataCenter,
  }))
  const keyspaces = snapshot.schemaDescriptor.keyspaces
    .filter(({ tables }) => tables.length > 0)
    .map(({ name }) => ({
      name,
      isPerDataCenter: snapshot.replication(name).kind !== "simple",
      ranges: snapshot.ranges(name).map(({ startHigh, startLow, endHigh, endLow, placement: { read, write } }) => ({
        start: int64Text(startHigh, startLow),
        end: int64Text(endHigh, endLow),
        read,
        write,
      })),
    }))
  return { members, isMoving: snapshot.move !== null, keyspaces }
}
