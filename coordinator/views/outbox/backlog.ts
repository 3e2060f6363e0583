// Statistics on the obligations that one node has not delivered yet, for status reports and WAIT FOR VIEW. The node's
// outbox (outbox.ts) holds them, and numbers them with increasing versions.
import type { TableId } from "../../../data/schema/schema.ts"
import type { ClaimCounts } from "./dirty-ranges.ts"
import { viewOf } from "../entries/obligation.ts"
import type { Obligation } from "./outbox-obligation.ts"

export interface InMemoryBacklog {
  /** The number of obligations in memory. `bytes` is the total size of their records. */
  rows: number
  bytes: number
  /** The outbox version of the oldest write that some view replica has not acknowledged, or null if there is none. */
  oldestVersion: number | null
}

/**
 * One node's backlog for one view. The claim counts track the repairs of dirty ranges (dirty-ranges.ts). Serialized as
 * JSON; property names are part of the format.
 */
export interface ViewBacklog extends Readonly<InMemoryBacklog>, ClaimCounts {
  readonly oldestAgeMs: number
  /**
   * False if some obligations were read back from the commit log or are still only there. They may be older than
   * `oldestAgeMs`.
   */
  readonly isAgeKnown: boolean
  /**
   * The number of obligations that exist only in the commit log. It covers all views, because their view is not known
   * until they are read back.
   */
  readonly inLog: number
  /**
   * How many of the 4,096 token buckets are dirty (the view may be wrong there although no obligation records that),
   * including those that scrub/known-gaps.ts reports.
   */
  readonly dirtyBuckets: number
}

export const NO_BACKLOG: Readonly<InMemoryBacklog> = { rows: 0, bytes: 0, oldestVersion: null }

export function backlogByView(obligations: Iterable<Obligation>): Map<TableId, InMemoryBacklog> {
  const byView = new Map<TableId, InMemoryBacklog>()
  for (const { bytes, oldestUnacknowledged } of obligations) {
    let backlog = byView.get(viewOf(bytes))
    if (backlog === undefined) byView.set(viewOf(bytes), (backlog = { ...NO_BACKLOG }))
    backlog.rows++
    backlog.bytes += bytes.length
    backlog.oldestVersion = Math.min(backlog.oldestVersion ?? Infinity, oldestUnacknowledged)
  }
  return byView
}

/** The part of a node's backlog that one view replica lacks. Serialized as JSON. */
export type ReplicaBacklog = Pick<ViewBacklog, "rows" | "oldestAgeMs" | "isAgeKnown">

/** By view, and then by the replica that lacks them. The key null stands for obligations without replicas yet. */
export function backlogByReplica(
  obligations: Iterable<Obligation>,
): Map<TableId, Map<number | null, { rows: number; oldestVersion: number }>> {
  const byView: ReturnType<typeof backlogByReplica> = new Map()
  for (const obligation of obligations) {
    const { bytes, isUnresolved, missing, oldestUnacknowledged } = obligation
    let byNode = byView.get(viewOf(bytes))
    if (byNode === undefined) byView.set(viewOf(bytes), (byNode = new Map()))
    for (const node of isUnresolved ? [null] : missing) {
      let backlog = byNode.get(node)
      if (backlog === undefined) byNode.set(node, (backlog = { rows: 0, oldestVersion: Infinity }))
      const version = Math.max(oldestUnacknowledged, node === null ? 0 : obligation.versionAt(node) + 1)
      backlog.rows++
      backlog.oldestVersion = Math.min(backlog.oldestVersion, version)
    }
  }
  return byView
}
