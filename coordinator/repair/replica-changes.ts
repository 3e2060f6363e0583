// Notices the events after which a range needs a repair before it is due: a member has left, or a replica is back
// from an absence that hints may not cover. Times are monotonic, so that a wrong clock cannot hide or repeat them.
import type { Clock } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { ClusterMetadata, Liveness } from "../cluster/cluster-metadata.ts"

/**
 * The shortest absence that triggers a repair. Hints cover shorter ones, such as restarts, and a repair after each of
 * those would read all data.
 */
const LONG_ABSENCE_MS = 3_600_000

export interface ReplicaChangesOptions {
  readonly self: NodeId
  readonly metadata: ClusterMetadata
  readonly liveness: Liveness
  readonly clock: Clock
}

export class ReplicaChanges {
  /** When this node last noticed that a member had left the cluster. */
  lossAtMs = -Infinity
  readonly #options: ReplicaChangesOptions
  #members: readonly NodeId[]
  readonly #downSinceMs = new Map<NodeId, number>()
  readonly #returnedAtMs = new Map<NodeId, number>()

  constructor(options: ReplicaChangesOptions) {
    this.#options = options
    this.#members = [...options.metadata.current().nodes.keys()]
  }

  isUp(node: NodeId): boolean {
    return node === this.#options.self || this.#options.liveness.isAlive(node)
  }

  /** When the node last came back from a long absence. */
  returnedAtMs(node: NodeId): number {
    return this.#returnedAtMs.get(node) ?? -Infinity
  }

  /** Compares membership and liveness with the previous call. Must be called periodically. */
  update(): void {
    const { nodes } = this.#options.metadata.current()
    const nowMs = this.#options.clock.monotonicMs()
    for (const node of this.#members.filter((member) => !nodes.has(member))) {
      this.lossAtMs = nowMs
      this.#downSinceMs.delete(node)
      this.#returnedAtMs.delete(node)
    }
    this.#members = [...nodes.keys()]
    for (const node of this.#members) {
      const downSinceMs = this.#downSinceMs.get(node) ?? nowMs
      if (!this.isUp(node)) {
        this.#downSinceMs.set(node, downSinceMs)
        continue
      }
      this.#downSinceMs.delete(node)
      if (nowMs - downSinceMs >= LONG_ABSENCE_MS) this.#returnedAtMs.set(node, nowMs)
    }
  }
}
