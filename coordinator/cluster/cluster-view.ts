// The cluster as seen from this node: the current metadata snapshot, liveness, and the data centre and consistency
// level lookups that requests need. It is unrelated to materialized views.
import type { Consistency } from "../../cql/errors.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "./cluster-metadata.ts"
import { blockFor, isDataCenterLocal, quorum } from "./consistency.ts"
import type { Replication } from "./replication.ts"
import { nodeName } from "./node-names.ts"

export class ClusterView {
  readonly self: NodeId
  readonly #metadata: Pick<ClusterMetadata, "current">
  readonly #liveness: Liveness
  /** The snapshot from which `#dataCenter` was cached. */
  #dataCenterSnapshot: Snapshot | null = null
  #dataCenter = ""

  constructor(self: NodeId, metadata: Pick<ClusterMetadata, "current">, liveness: Liveness) {
    this.self = self
    this.#metadata = metadata
    this.#liveness = liveness
  }

  snapshot(): Snapshot {
    return this.#metadata.current()
  }

  /** Returns the view of a part of the cluster, which `part` picks from each snapshot. */
  within(part: (whole: Snapshot) => Snapshot): ClusterView {
    return new ClusterView(this.self, { current: () => part(this.snapshot()) }, this.#liveness)
  }

  isAlive(node: NodeId): boolean {
    return node === this.self || this.#liveness.isAlive(node)
  }
  isAiling(node: NodeId): boolean {
    return this.#liveness.isAiling(node)
  }
  canStore(node: NodeId): boolean {
    return this.#liveness.canStore(node)
  }
  /**
   * Moves the ailing nodes to the end of `nodes`, and otherwise keeps their order. Returns the number of well nodes.
   * Requests prefer well nodes in this way, but never fail for the lack of them (docs/internals/ailing-nodes.md).
   */
  orderByHealth(nodes: NodeId[]): number {
    // This runs for every read, so it works in place.
    let well = 0
    for (let at = 0; at < nodes.length; at++) {
      const node = nodes[at] as NodeId
      if (this.isAiling(node)) continue
      if (at > well) nodes.copyWithin(well + 1, well, at)
      nodes[well++] = node
    }
    return well
  }
  isInOwnDataCenter(node: NodeId): boolean {
    return node === this.self || this.snapshot().nodes.get(node)?.dataCenter === this.#ownDataCenter()
  }
  dataCenterOf(node: NodeId): string {
    return this.snapshot().nodes.get(node)?.dataCenter ?? ""
  }
  /** Names the node in a message. */
  nameOf(node: NodeId): string {
    return nodeName(this.snapshot().nodes, node)
  }
  /** The node's listen address, for error responses and traces. Empty if the node is unknown. */
  addressOf(node: NodeId): string {
    return this.snapshot().nodes.get(node)?.listenAddress ?? ""
  }
  /**
   * Checks that, for every range of the keyspace, a quorum of the read replicas satisfies `isAmong`. Returns null if
   * so; every quorum read then includes at least one such node. Otherwise returns the counts of the first range that
   * falls short.
   */
  quorumMissing(
    keyspace: string,
    isAmong: (node: NodeId) => boolean,
  ): { readonly required: number; readonly found: number } | null {
    for (const { placement } of this.snapshot().ranges(keyspace)) {
      // The quorum is of the actual replicas, since a new cluster may have fewer nodes than the replication factor.
      const required = quorum(placement.read.length)
      const found = placement.read.filter(isAmong).length
      if (found < required) return { required, found }
    }
    return null
  }
  /** Whether the replicas that satisfy `isAmong` fall short of QUORUM, or of LOCAL_QUORUM beside the node, in any range. */
  needsForQuorum(keyspace: string, node: NodeId, isAmong: (node: NodeId) => boolean): boolean {
    const fallsShort = (nodes: readonly NodeId[]): boolean => nodes.filter(isAmong).length < quorum(nodes.length)
    const isBeside = (other: NodeId): boolean => this.dataCenterOf(other) === this.dataCenterOf(node)
    return this.snapshot()
      .ranges(keyspace)
      .some(
        ({ placement: { read } }) =>
          read.includes(node) &&
          (fallsShort(read) ||
            (this.readReplication(keyspace).kind === "networkTopology" && fallsShort(read.filter(isBeside)))),
      )
  }
  /** Whether the node's response counts towards the consistency level. */
  counts(node: NodeId, consistency: Consistency): boolean {
    return !isDataCenterLocal(consistency) || this.isInOwnDataCenter(node)
  }

  /**
   * The replication that applies to reads. After ALTER KEYSPACE, that is the previous one until the data has been
   * streamed.
   */
  readReplication(keyspace: string): Replication {
    const replication = this.snapshot().replication(keyspace)
    return replication.readers ?? replication
  }
  /** Acknowledgements that a request at this level needs. */
  blockFor(consistency: Consistency, replication: Replication): number {
    return blockFor(consistency, replication, this.#ownDataCenter())
  }
  requiredForRead(keyspace: string, consistency: Consistency): number {
    return this.blockFor(consistency, this.readReplication(keyspace))
  }
  /**
   * The acknowledgements that a write needs when no range is moving. For moving ranges, see writes/moving-ranges.ts.
   */
  requiredForWrite(keyspace: string, consistency: Consistency): number {
    return this.blockFor(consistency, this.snapshot().replication(keyspace))
  }

  #ownDataCenter(): string {
    const current = this.snapshot()
    if (current !== this.#dataCenterSnapshot) {
      this.#dataCenterSnapshot = current
      this.#dataCenter = this.dataCenterOf(this.self)
    }
    return this.#dataCenter
  }
}
