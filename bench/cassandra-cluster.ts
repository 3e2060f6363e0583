// A cluster of real Apache Cassandra on consecutive loopback addresses, for measuring operations beside Belvedere's.
// cluster-tests/oracle/cassandra.ts says where the jars come from.
import { addressAfter } from "../node/local/local-cluster.ts"
import { Cassandra } from "../cluster-tests/oracle/cassandra.ts"
import { type ServerProcess, runningServer } from "./server-process.ts"

const FIRST_JMX_PORT = 17199
const TOKENS = 16
/** How long a new node waits for gossip. Less is not enough to learn the ring on a busy machine. */
const RING_DELAY_MS = 5000
const SETTINGS = [
  "stream_throughput_outbound: 0MiB/s",
  "entire_sstable_stream_throughput_outbound: 0MiB/s",
  "compaction_throughput: 0MiB/s",
  ...["read", "range", "write"].map((kind) => `${kind}_request_timeout: 60s`),
]

export class CassandraCluster {
  /** The nodes in the order in which they were added. */
  readonly nodes: ServerProcess[] = []
  readonly #members: Cassandra[] = []
  readonly #firstAddress: string
  readonly #heap: string
  readonly #firstJmxPort: number

  /** Starts no node yet. `heap` is each node's value for -Xmx. `otherNodes` counts those of the other running clusters. */
  constructor(firstAddress: string, heap = "1G", otherNodes = 0) {
    this.#firstJmxPort = FIRST_JMX_PORT + otherNodes
    this.#firstAddress = firstAddress
    this.#heap = heap
  }

  /**
   * Starts one more node, and resolves when it has streamed its data and accepts clients. `settings` are additional lines
   * of cassandra.yaml. REQUIRES: the previous call has finished.
   */
  async add(settings: readonly string[] = []): Promise<ServerProcess> {
    const index = this.nodes.length
    const address = addressAfter(this.#firstAddress, index)
    const member = await Cassandra.startForSpeed(address, this.#heap, {
      seed: this.#firstAddress,
      settings: [...SETTINGS, `initial_token: ${tokensOf(index).join()}`, ...settings],
      java: [`-Dcassandra.jmx.local.port=${this.#firstJmxPort + index}`, `-Dcassandra.ring_delay_ms=${RING_DELAY_MS}`],
    })
    const node = { ...runningServer(`${address}:9042:${member.pid}`), stop: () => member.stop() }
    this.#members.push(member)
    this.nodes.push(node)
    return node
  }

  /** Runs nodetool against `nodes[index]` and returns its output. */
  nodetool(index: number, ...args: string[]): Promise<string> {
    const member = this.#members[index]
    if (member === undefined) throw new RangeError(`the cluster has no node ${index}`)
    return member.nodetool(this.#firstJmxPort + index, args)
  }

  /** Stops all nodes and removes their data. */
  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()))
  }
}

/**
 * Tokens that halve the widest ranges of the earlier nodes, so that 2, 4 or 8 nodes own equal shares. Cassandra's own
 * allocation can collide when the waits for gossip are shortened.
 */
export function tokensOf(index: number): bigint[] {
  const step = 2n ** 64n / BigInt(TOKENS)
  let offset = 1n - 2n ** 63n
  for (let bits = index, half = step / 2n; bits > 0; bits >>= 1, half /= 2n) if (bits % 2 === 1) offset += half
  return Array.from({ length: TOKENS }, (_, token) => offset + BigInt(token) * step)
}
