// A test cluster of WebSocket networks on loopback ports, for network.test.ts.
import type { Clock } from "../clock.ts"
import type { NodeId } from "../network.ts"
import { CLUSTER_ID, type Cluster, MAX_QUEUE_BYTES, Node, hostIdOf } from "../testing-network.ts"
import { NO_LINK_FAULT } from "./link-faults.ts"
import { RealClock } from "./real-clock.ts"
import { WsNetwork } from "./ws-network.ts"

export interface RealCluster extends Cluster {
  readonly networks: readonly WsNetwork[]
  readonly log: readonly string[]
  create(
    self: NodeId,
    overrides?: {
      clusterName?: string
      clusterId?: string
      hostId?: string
      incarnation?: number
      listenPort?: number
      clock?: Clock
      maxQueueBytes?: number
    },
  ): WsNetwork
}

export async function realCluster(count: number): Promise<RealCluster> {
  const log: string[] = []
  const all: WsNetwork[] = []
  const create: RealCluster["create"] = (self, overrides = {}) => {
    const network = new WsNetwork({
      self,
      hostId: hostIdOf(self),
      clusterName: "test",
      clusterId: self === 0 ? "" : CLUSTER_ID,
      incarnation: 1,
      listenAddress: "127.0.0.1",
      broadcastAddress: "127.0.0.1",
      listenPort: 0,
      maxQueueBytes: MAX_QUEUE_BYTES,
      clock: new RealClock(),
      log: (line) => log.push(line),
      isTesting: true,
      ...overrides,
    })
    all.push(network)
    return network
  }
  const networks = Array.from({ length: count }, (_, i) => create(i + 1))
  const ports = await Promise.all(networks.map((network) => network.listen()))
  const nodes = networks.map((network, i) => new Node(network, "127.0.0.1", (ports[i] as { port: number }).port))
  const peers = nodes.map((node, i) => ({
    node: i + 1,
    hostId: hostIdOf(i + 1),
    address: node.address,
    port: node.port,
  }))
  for (const network of networks) network.setPeers(peers)
  for (const node of nodes) node.start()
  return {
    nodes,
    networks,
    log,
    create,
    async until(condition) {
      while (!condition()) await new Promise((resolve) => setTimeout(resolve, 1))
    },
    async outsider() {
      const network = create(0)
      return new Node(network, "127.0.0.1", (await network.listen()).port)
    },
    cut: (a, b) =>
      (networks[a - 1] as WsNetwork).setFaults(
        new Map([
          [`127.0.0.1:${(nodes[b - 1] as Node).port}`, { ...NO_LINK_FAULT, losesSent: true, losesReceived: true }],
        ]),
      ),
    heal() {
      for (const network of networks) network.setFaults(new Map())
    },
    async stop() {
      await Promise.all(all.map((network) => network.stop()))
    },
  }
}
