// The current snapshot with what every request asks of it.
import type { Consistency } from "../../cql/errors.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { ClusterMetadata, Liveness, Snapshot } from "./cluster-metadata.ts"
import { blockFor, isDataCenterLocal, quorum } from "./consistency.ts"
import type { Replication } from "./replication.ts"

export class ClusterView {
  readonly self: NodeId
  readonly #metadata: ClusterMetadata
  readonly #liveness: Liveness
  /** The snapshot that `#dataCenter` is of. */
  #seen: Snapshot | null = null
  #dataCenter = ""

  constructor(self: NodeId, metadata: ClusterMetadata, liveness: Liveness) {
    this.self = self
    this.#metadata = metadata
    this.#liveness = liveness
  }

  snapshot(): Snapshot {
    return this.#metadata.current()
  }

  isAlive(node: NodeId): boolean {
    return node === this.self || this.#liveness.isAlive(node)
  }
  isInOwnDataCenter(node: NodeId): boolean {
    return node === this.self || this.snapshot().nodes.get(node)?.dataCenter === this.#ownDataCenter()
  }
  dataCenterOf(node: NodeId): string {
    return this.snapshot().nodes.get(node)?.dataCenter ?? ""
  }
  /** "address" of a node, for failures and traces. */
  addressOf(node: NodeId): string {
    return this.snapshot().nodes.get(node)?.listenAddress ?? ""
  }
  /**
   * Null when of every range of the keyspace a quorum of the replicas is among `nodes`: then no quorum read misses what these know.
   * Else what is needed and what there is of the first range that falls short.
   */
  quorumMissing(
    keyspace: string,
    isAmong: (node: NodeId) => boolean,
  ): { readonly required: number; readonly found: number } | null {
    for (const { placement } of this.snapshot().ranges(keyspace)) {
      // Of those there are: a new cluster may have fewer nodes than replicas.
      const required = quorum(placement.read.length)
      const found = placement.read.filter(isAmong).length
      if (found < required) return { required, found }
    }
    return null
  }
  /** The node's answer counts at this level. */
  counts(node: NodeId, consistency: Consistency): boolean {
    return !isDataCenterLocal(consistency) || this.isInOwnDataCenter(node)
  }

  /** The options that reads go by. */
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
  /** Where nothing moves; else see writes/moving-ranges.ts. */
  requiredForWrite(keyspace: string, consistency: Consistency): number {
    return this.blockFor(consistency, this.snapshot().replication(keyspace))
  }

  #ownDataCenter(): string {
    const current = this.snapshot()
    if (current !== this.#seen) {
      this.#seen = current
      this.#dataCenter = this.dataCenterOf(this.self)
    }
    return this.#dataCenter
  }
}
