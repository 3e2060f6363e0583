// Feature levels distinguish releases during a rolling upgrade. Nodes send theirs in every heartbeat. A metadata change
// that an older release would misread is proposed only when every member has reached the level that introduced it.
import type { NodeDescriptor } from "../../data/topology.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"

export const FEATURE_LEVEL = {
  /** Releases that send no level. */
  none: 0,
  /** Admission checks between nodes, aborted range movements and forced recovery. */
  operations: 1,
  /** Views that record which rules for IS NOT NULL and grouping they follow, and other metadata added with them. */
  viewRules: 2,
  /** The requests and responses that make reads of views and indexes cost no more than their results. */
  readShortcuts: 3,
  /** Views whose definitions use SQL beyond CQL (`ViewDescriptor.needsSqlViews`). */
  sqlViews: 4,
  /**
   * Tombstones are purged only after a repair that included every replica, and absence has no limit. Also the views
   * that `isMisreadAtLevel4` finds.
   */
  purgeProof: 5,
  /** The semantics 'sql', and all other views that use anything outside the lists in level-4-views.ts. */
  viewSemantics: 6,
  /** The messages and metadata that make streaming, repair and membership changes cost only what they change. */
  largeClusters: 7,
  /** Tables with `transactional_mode`, and synced writes. */
  transactions: 8,
  /** Reports of incomplete replicas, refills, and the checks that every change of owners passes. */
  damage: 9,
  /** Replicas cache the aggregates of one side of a join. */
  sideAggregates: 9,
  /** The sources of a stream report their repair baselines. */
  streamBaselines: 9,
} as const

/** The level of this release. */
export const OWN_FEATURE_LEVEL: number = FEATURE_LEVEL.damage

/** The error message for rejecting the operation `what` because the given member runs an older release. */
export function outdatedMessage({ listenAddress, listenPort }: NodeDescriptor, what: string): string {
  return `${what} requires every node to be upgraded: ${formatEndpoint(listenAddress, listenPort)} last ran an older release`
}
