// Helpers with which network.test.ts tests both the real and the simulated network: a node that records its events, and
// the interface of a test cluster.
import { LANE, type Lane, type NodeId, type NodeNetwork } from "./network.ts"

export const MAX_QUEUE_BYTES = 200_000
export const CLUSTER_ID = "cluster-one"
export const hostIdOf = (node: NodeId): string => `host-${node}`

export class Node {
  readonly network: NodeNetwork
  readonly port: number
  readonly address: string
  readonly received: string[] = []
  readonly links: string[] = []
  onMessage: ((from: NodeId, lane: Lane, bytes: Buffer) => void) | null = null

  constructor(network: NodeNetwork, address: string, port: number) {
    this.network = network
    this.address = address
    this.port = port
  }

  start(): void {
    this.network.start({
      message: (from, lane, bytes) => {
        this.received.push(`${from}/${lane}:${bytes.length > 50 ? bytes.length : bytes.toString()}`)
        this.onMessage?.(from, lane, bytes)
      },
      link: (peer, up) => this.links.push(`${peer} ${up ? "up" : "down"}`),
    })
  }
  send(to: NodeId, text: string, lane: Lane = LANE.data): boolean {
    return this.network.send(to, lane, Buffer.from(text))
  }
  isUp(peer: NodeId): boolean {
    return this.links.findLast((line) => line.startsWith(`${peer} `)) === `${peer} up`
  }
}

/** A test cluster whose nodes have the ids 1 to n, with ways to wait for a condition and to cut links. */
export interface Cluster {
  readonly nodes: readonly Node[]
  until(condition: () => boolean): Promise<void>
  /** Creates a node that has not joined (id 0). */
  outsider(): Promise<Node>
  cut(a: NodeId, b: NodeId): void
  heal(): void
  stop(): Promise<void>
}
