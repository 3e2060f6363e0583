// A simulated cluster of machines that run several nodes each, configured as `belvedere node --nodes` does it.
import type { Move } from "../../coordinator/cluster/move.ts"
import { subjectsOf } from "../../coordinator/cluster/moves.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import { type ClusterOptions, SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { downgradeAll, withoutAnyUpgrade } from "./previous-release.ts"

export class Machines {
  readonly cluster: SimulatedCluster
  /** The settings of each node for its next start. */
  readonly configs = new Map<number, Partial<NodeConfig>>()
  readonly #moves = new Map<number, Move>()
  #count = 0

  constructor(options: Omit<ClusterOptions, "nodes">) {
    const configure = (node: number): Partial<NodeConfig> => this.configs.get(node)!
    this.cluster = new SimulatedCluster({ nodes: 0, warned: () => undefined, configure, ...options })
  }

  /** The range movements so far, each as its kind and its number of nodes. */
  get moves(): string[] {
    return [...this.#moves.values()].map((move) => `${move.kind} ${subjectsOf(move).length}`)
  }

  /** Configures a machine with empty disks, and returns its nodes. The nth machine has the address 10.0.0.n. */
  add(nodes: number, config: Partial<NodeConfig> = {}): number[] {
    const { address = `10.0.0.${++this.#count}` } = config
    const id = this.cluster.simulation.random.uuid()
    return Array.from({ length: nodes }, (_, index) => {
      const endpoints = { address, broadcastAddress: address, listenPort: 7000 + index, nativePort: 9042 + index }
      const placement = { rack: "rack1", hasDefaultRack: config.rack === undefined, machine: { id, index, nodes } }
      return this.configs.set(this.configs.size + 1, { ...endpoints, ...placement, ...config }).size
    })
  }

  /** Starts the nodes at the same moment, without advancing simulated time. */
  async launch(nodes: readonly number[]): Promise<void> {
    await Promise.all(
      nodes.map(async (node) => {
        await this.cluster.startNode(node)
        this.cluster.node(node).metadata.subscribe(({ move }) => void (move && this.#moves.set(move.epoch, move)))
      }),
    )
  }

  async start(...machines: (readonly number[])[]): Promise<void> {
    let isOver = false
    const launching = this.launch(machines.flat()).finally(() => (isOver = true))
    launching.catch(() => undefined)
    await this.until(() => isOver)
    await launching
    await this.until(() => this.cluster.state.move === null && this.cluster.isStable)
  }

  /** Runs `work` as if on a release before 0.9.0, whose keyspaces ignore machines, and then upgrades the cluster. */
  async beforeUpgrade<T>(work: () => Promise<T>): Promise<T> {
    const releases = await downgradeAll(this.cluster, withoutAnyUpgrade)
    const result = await work()
    const nodes = this.cluster.running.map(({ node }) => node)
    this.kill(nodes)
    releases.clear()
    await this.start(nodes)
    await this.until(() => this.cluster.running.every(({ metadata }) => metadata.current().isUpgraded))
    return result
  }

  kill(nodes: readonly number[]): void {
    for (const node of nodes) this.cluster.kill(node)
  }

  /** Tests the condition now and then, because testing it after every event is too slow for hundreds of nodes. */
  async until(isDone: () => boolean): Promise<void> {
    for (let left = 1200; !isDone(); left--) {
      if (left === 0) throw new Error(`timed out during ${JSON.stringify(this.cluster.state.move)}`)
      await this.cluster.sleep(100)
    }
  }
}
