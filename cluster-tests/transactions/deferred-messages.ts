// Keeps back the internode messages of chosen kinds, and delivers them much later.
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { Lane } from "../../runtime/network.ts"

export class DeferredMessages {
  readonly #cluster: SimulatedCluster
  readonly #messages: { readonly from: number; readonly to: number; readonly lane: Lane; readonly bytes: Buffer }[] = []

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
  }

  /** Defers what the node's current process sends with these verbs, for a while. */
  defer(from: number, verbs: readonly number[], forMs: number): void {
    const { clock } = this.#cluster.simulation
    const { network } = this.#cluster.node(from).parts
    const [send, untilMs] = [network.send.bind(network), clock.monotonicMs() + forMs]
    network.send = (to, lane, bytes, ...rest) => {
      if (!verbs.includes(bytes[0]!) || clock.monotonicMs() >= untilMs) return send(to, lane, bytes, ...rest)
      this.#messages.push({ from, to, lane, bytes: Buffer.from(bytes) })
      return true
    }
  }

  deliver(): void {
    for (const { from, to, lane, bytes } of this.#messages.splice(0))
      if (this.#cluster.isRunning(from)) this.#cluster.node(from).parts.network.send(to, lane, bytes)
  }
}
