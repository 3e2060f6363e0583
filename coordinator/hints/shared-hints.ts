// Sends a hint once to a remote data centre in which several replicas have missed the write. Each of them has its own copy of
// the hint. The first copy to be delivered goes to all of them, through one forwarder (writes/write-forwarding.ts), and the
// other copies then need not be sent.
//
// INVARIANT: a hint counts as delivered only if its own replica has acknowledged the same mutation.
import type { Epoch } from "../../data/schema/schema.ts"
import type { NodeId } from "../../runtime/network.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { Completion } from "../requests/coordinator.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { isUpgradedTo } from "../cluster/release.ts"
import type { HintSink } from "../requests/coordinator-deps.ts"

/** How far the deliveries to two replicas may drift apart before a hint is sent again. */
const MAX_BYTES = 8 << 20
const ENTRY_BYTES = 200

/** Sends the hint to the nodes, and completes without an error once all have acknowledged it. */
type Send = (mutation: Buffer, nodes: readonly NodeId[], completion: Completion) => void

interface Delivery {
  /** The replicas whose own copies have yet to come. */
  readonly others: Set<NodeId>
  readonly isAcknowledged: Promise<boolean>
}

interface Hint {
  readonly mutation: Buffer
  readonly createdEpoch: Epoch
  readonly to: NodeId
}

export class SharedHints {
  readonly #cluster: ClusterView
  readonly #hints: HintSink
  /** Oldest first. */
  readonly #deliveries = new Map<string, Delivery>()
  #bytes = 0

  constructor(cluster: ClusterView, hints: HintSink) {
    this.#cluster = cluster
    this.#hints = hints
  }

  /** `owners` are the replicas that keep the hint's range. */
  deliver({ mutation, createdEpoch, to }: Hint, owners: readonly NodeId[], completion: Completion, send: Send): void {
    const cluster = this.#cluster
    if (cluster.isInOwnDataCenter(to) || !isUpgradedTo("0.10.0", cluster.snapshot()))
      return send(mutation, [to], completion)
    const centre = cluster.dataCenterOf(to)
    const isWell = (node: NodeId): boolean => cluster.isAlive(node) && !cluster.isAiling(node) && cluster.canStore(node)
    const others = owners.filter(
      (node) =>
        node !== to &&
        cluster.dataCenterOf(node) === centre &&
        isWell(node) &&
        (this.#hints.pendingBytes?.(node) ?? 0) > 0,
    )
    const key = `${centre} ${createdEpoch} ${mutation.toString("latin1")}`
    let delivery = this.#deliveries.get(key)
    if (delivery?.others.delete(to) === true) {
      if (delivery.others.size === 0) this.#forget(key)
    } else if (others.length === 0 || !isWell(to)) return send(mutation, [to], completion)
    else {
      const { promise, resolve } = Promise.withResolvers<boolean>()
      this.#remember(key, (delivery = { others: new Set(others), isAcknowledged: promise }))
      send(mutation, [to, ...others], { ...completion, done: (error) => resolve(error === null) })
    }
    const copy = Buffer.from(mutation)
    // After a failure, only a delivery of its own tells whether this replica was the cause.
    void delivery.isAcknowledged.then((isDone) => (isDone ? completion.done(null) : send(copy, [to], completion)))
  }

  #remember(key: string, delivery: Delivery): void {
    this.#forget(key)
    this.#deliveries.set(key, delivery)
    this.#bytes += key.length + ENTRY_BYTES
    for (const oldest of this.#deliveries.keys()) {
      if (this.#bytes <= MAX_BYTES) return
      this.#forget(oldest)
    }
  }

  #forget(key: string): void {
    if (this.#deliveries.delete(key)) this.#bytes -= key.length + ENTRY_BYTES
  }
}
