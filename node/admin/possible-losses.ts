// Computes, for each keyspace, how much data may have been lost together with a set of nodes. Members that were
// declared permanently lost earlier count as lost too.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import { quorum } from "../../coordinator/cluster/consistency.ts"

const RING = 2 ** 64

/**
 * Disjoint fractions of the token ring, from 0 to 1, by severity of loss. Serialized as JSON; property names are part
 * of the format.
 */
export interface KeyspaceLoss {
  readonly keyspace: string
  /** The fraction with no surviving replica. */
  readonly allData: number
  /** The fraction where a replica survives but a quorum is lost, so writes acknowledged at QUORUM may be missing. */
  readonly quorumWrites: number
  /**
   * The fraction where some replicas are lost, but fewer than a quorum, so only writes acknowledged at a lower level,
   * such as LOCAL_QUORUM, may be missing.
   */
  readonly weakerWrites: number
}

export function possibleLosses(snapshot: Snapshot, lost: ReadonlySet<number>): KeyspaceLoss[] {
  const isGone = (node: number): boolean => lost.has(node) || snapshot.nodes.get(node)?.lost !== undefined
  return snapshot.schemaDescriptor.keyspaces
    .filter(({ tables }) => tables.length > 0)
    .map(({ name }) => {
      const loss = { keyspace: name, allData: 0, quorumWrites: 0, weakerWrites: 0 }
      for (const {
        startHigh,
        startLow,
        endHigh,
        endLow,
        placement: { read },
      } of snapshot.ranges(name)) {
        const size = (endHigh - startHigh) * 2 ** 32 + (endLow - startLow)
        const gone = read.filter(isGone).length
        if (gone === 0) continue
        const kind = gone === read.length ? "allData" : gone >= quorum(read.length) ? "quorumWrites" : "weakerWrites"
        loss[kind] += (size > 0 ? size : size + RING) / RING
      }
      return loss
    })
}
