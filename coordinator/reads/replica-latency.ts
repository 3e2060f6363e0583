// Keeps a moving average of each replica's read latency, which determines the order in which replicas are contacted.
import type { Random } from "../../runtime/random.ts"
import type { NodeId } from "../../runtime/network.ts"

/** Weight of the newest measurement. */
const WEIGHT = 0.15
/**
 * One in this many reads prefers the second fastest replica, so that a replica that was once slow is measured again.
 */
const EXPLORE_ONE_IN = 64

export class ReplicaLatency {
  readonly #averageMs = new Map<NodeId, number>()
  readonly #random: Random

  constructor(random: Random) {
    this.#random = random
  }

  measured(node: NodeId, latencyMs: number): void {
    const old = this.#averageMs.get(node)
    this.#averageMs.set(node, old === undefined ? latencyMs : old + WEIGHT * (latencyMs - old))
  }

  /** A replica's average latency. It is 0 until the replica is measured, so that a new one is contacted soon. */
  averageMs(node: NodeId): number {
    return this.#averageMs.get(node) ?? 0
  }

  /** Sorts in place: the node `first` at the front, then the others from fastest to slowest. */
  sort(nodes: NodeId[], first: NodeId): void {
    nodes.sort((a, b) => (a === first ? -1 : b === first ? 1 : this.averageMs(a) - this.averageMs(b)))
    const own = nodes[0] === first ? 1 : 0
    if (nodes.length > own + 1 && this.#random.below(EXPLORE_ONE_IN) === 0) {
      const other = nodes[own] as NodeId
      nodes[own] = nodes[own + 1] as NodeId
      nodes[own + 1] = other
    }
  }
}
