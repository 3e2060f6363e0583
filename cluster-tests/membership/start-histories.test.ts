// Randomized test of forming and restarting a cluster. Nodes start in any order. While they start they are slow,
// partitioned, killed or lose power, and some have a new address or have lost their disk. Three laws hold throughout:
//
// 1. There is one cluster with one id. No node founds a second one, and no node serves clients outside of it.
// 2. Once the network is healed and all machines run, every node becomes ready and agrees with the others.
// 3. A node that has lost its disk is rejected, with a reason, as soon as it reaches a member.
import { expect } from "vitest"
import { testSchema } from "../../coordinator/testing.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import type { Random } from "../../runtime/random.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { forSeeds } from "../simulated/seeds.ts"

const TIMEOUT = { maxMs: 180_000 }

/**
 * How the seed lists are configured:
 *
 * - launcher: all nodes are seeds, and node 1 founds the cluster if no node has data, as with `npm start`.
 * - listed: all nodes are seeds.
 * - single: node 1 is the only seed.
 * - selfish: all nodes are seeds, and each lists itself first.
 */
type Way = "launcher" | "listed" | "single" | "selfish"

function oneOf<T>(random: Random, choices: readonly T[]): T {
  return choices[random.below(choices.length)] as T
}

class History {
  readonly cluster: SimulatedCluster
  readonly random: Random
  readonly nodes: readonly number[]
  readonly way: Way
  /** The last part of each node's address. */
  readonly #places = new Map<number, number>()
  readonly #refused = new Map<number, string>()

  constructor(seed: number) {
    this.cluster = new SimulatedCluster({
      seed,
      nodes: 0,
      metadataLagMs: seed % 3 === 0 ? 3000 : 50,
      configure: (node) => this.#configure(node),
    })
    this.random = this.cluster.simulation.random.child("history")
    this.nodes = Array.from({ length: 1 + this.random.below(7) }, (_, index) => index + 1)
    this.way = oneOf(this.random, ["launcher", "listed", "single", "selfish"] as const)
    for (const node of this.nodes) this.#places.set(node, node)
  }

  #configure(node: number): Partial<NodeConfig> {
    const address = this.#addressOf(node)
    const known =
      this.way === "single"
        ? [1]
        : this.way === "selfish"
          ? [node, ...this.nodes.filter((other) => other !== node)]
          : this.nodes
    const seeds = known.map((other) => this.#addressOf(other))
    return {
      address,
      broadcastAddress: address,
      seeds,
      begin: this.way === "launcher" && node === 1 && !this.nodes.some((other) => this.hasData(other)),
    }
  }
  #addressOf(node: number): string {
    return `10.0.0.${this.#places.get(node)}`
  }

  hasData(node: number): boolean {
    return this.cluster.simulation.disk(node).exists(`node${node}/metadata`)
  }
  isRefused(node: number): boolean {
    return this.#refused.has(node)
  }

  /** Starts the process, without waiting. */
  start(node: number): void {
    if (this.cluster.simulation.isRunning(node) || this.isRefused(node)) return
    this.cluster.startNode(node).catch((error: Error) => {
      if (error.name !== "JoinRefusedError") throw error
      this.#refused.set(node, error.message)
      this.cluster.kill(node)
    })
  }

  async startAll(withinMs: number): Promise<void> {
    for (const node of this.nodes)
      this.cluster.simulation.clock.after(this.random.float() * withinMs, () => this.start(node))
    await this.cluster.sleep(withinMs + 1)
  }

  /** Injects random partitions, kills and power losses while the nodes start, and then heals the network. */
  async trouble(rounds: number): Promise<void> {
    const { simulation } = this.cluster
    for (let round = 0; round < rounds; round++) {
      await this.cluster.sleep(this.random.float() * 2000)
      const node = oneOf(this.random, this.nodes)
      const kind = this.random.below(5)
      if (kind === 0) this.cluster.kill(node)
      else if (kind === 1) this.cluster.powerLoss(node)
      else if (kind === 2)
        simulation.hub.partition(
          [node],
          this.nodes.filter((other) => other !== node),
        )
      else if (kind === 3) simulation.hub.heal()
      else this.start(node)
      this.checkOne()
    }
    simulation.hub.heal()
  }

  /** Checks law 1: all running nodes have the same cluster id. */
  checkOne(): void {
    const ids = new Set(this.cluster.running.map(({ metadata }) => metadata.state().clusterId))
    expect(ids.size).toBeLessThanOrEqual(1)
  }

  /** Checks law 2: starts `nodes`, and waits until they are ready, know each other and agree. */
  async settled(nodes: readonly number[]): Promise<void> {
    for (const node of nodes) this.start(node)
    const isFound = (node: number): boolean =>
      this.cluster.running.length > 0 &&
      this.cluster.state.nodes.some((one) => one.node === node && one.listenAddress === this.#addressOf(node))
    const isSettled = (): boolean =>
      nodes.every((node) => this.cluster.isRunning(node)) && this.cluster.isStable && nodes.every(isFound)
    await this.until(isSettled)
    this.checkOne()
    expect(this.cluster.state.nodes.map(({ node }) => node)).toEqual(this.nodes)
  }

  async until(condition: () => boolean): Promise<void> {
    try {
      await this.cluster.simulation.run(condition, TIMEOUT)
    } catch (error) {
      throw new Error(`${this.way}, not settled: ${this.nodes.map((node) => this.#stateOf(node)).join("; ")}`, {
        cause: error,
      })
    }
  }

  #stateOf(node: number): string {
    const place = `${node} at ${this.#addressOf(node)}`
    if (!this.cluster.isRunning(node))
      return `${place}: ${this.#refused.get(node) ?? (this.cluster.simulation.isRunning(node) ? "starting" : "down")}`
    const { metadata, liveness } = this.cluster.node(node)
    const peers = [...metadata.current().nodes.values()].map(
      (peer) => `${peer.node} ${peer.listenAddress}${liveness.isAlive(peer.node) ? "" : " down"}`,
    )
    return `${place}: ready at epoch ${metadata.current().epoch}, knows ${peers.join(", ")}`
  }

  stopAll(): void {
    for (const node of this.nodes) {
      if (this.random.below(2) === 0) this.cluster.kill(node)
      else this.cluster.powerLoss(node)
    }
  }

  /** One node, not the first, gets a new address. */
  moveOne(): void {
    if (this.nodes.length > 1) this.#places.set(2 + this.random.below(this.nodes.length - 1), 11)
  }

  /** All nodes get new addresses, some of them those that others had. */
  moveAll(): void {
    const places = [...this.nodes, 11, 12, 13]
    for (const node of this.nodes)
      this.#places.set(node, places.splice(this.random.below(places.length), 1)[0] as number)
  }

  /** Kills the node and erases its disk. */
  wipe(node: number): void {
    this.cluster.kill(node)
    this.cluster.simulation.disk(node).removeTree(`node${node}`)
  }

  async refused(node: number): Promise<void> {
    await this.until(() => this.isRefused(node) || this.cluster.isRunning(node))
    expect(this.#refused.get(node)).toMatch(/^A node with address .* already exists, with host id /)
  }
}

forSeeds("nodes that start for the first time form one cluster", { all: 8, sample: [1, 6] }, async (seed) => {
  const history = new History(seed)
  await history.startAll(oneOf(history.random, [1, 500, 20_000]))
  await history.trouble(history.random.below(13))
  await history.settled(history.nodes)
})

forSeeds("a restarted cluster keeps its identity at any addresses", { all: 8, sample: [1, 6] }, async (seed) => {
  const history = new History(seed)
  await history.settled(history.nodes)
  const id = history.cluster.state.clusterId
  await history.cluster.wait(history.cluster.startSchema(testSchema(1)))
  // Wait until every node has the schema, so that it does not depend on the first node's disk.
  await history.settled(history.nodes)
  history.stopAll()
  if (seed % 2 === 0) history.moveAll()
  await history.startAll(oneOf(history.random, [1, 500, 20_000]))
  await history.trouble(history.random.below(13))
  await history.settled(history.nodes)
  expect(history.cluster.state.clusterId).toBe(id)
})

forSeeds(
  "a member serves clients without the first node, also at a new address",
  { all: 4, sample: [1, 2] },
  async (seed) => {
    const history = new History(seed)
    await history.settled(history.nodes)
    history.stopAll()
    // If no seed is up, members with new addresses find each other through one that kept its address.
    if (history.way === "single") history.moveOne()
    else if (seed % 2 === 0) history.moveAll()
    const others = history.nodes.slice(1)
    for (const node of others) history.start(node)
    await history.until(() => others.every((node) => history.cluster.isRunning(node)))
    const sees = (node: number): boolean => others.every((other) => history.cluster.node(node).liveness.isAlive(other))
    await history.until(() => others.every(sees))
    await history.settled(history.nodes)
  },
)

forSeeds("a node that lost its disk is rejected, and the others continue", { all: 8, sample: [1, 6] }, async (seed) => {
  const history = new History(seed)
  await history.settled(history.nodes)
  if (history.nodes.length === 1) return
  await history.cluster.wait(history.cluster.startSchema(testSchema(1)))
  // Wait until every node has the schema. Anything that only the first node knows would be lost with its disk.
  await history.settled(history.nodes)
  // On every other seed, lose the first node, without which no node admits new members.
  const lost = seed % 2 === 0 ? 1 : oneOf(history.random, history.nodes)
  const others = history.nodes.filter((node) => node !== lost)
  // If the first node is the only seed, only the other members can stop it from founding a new cluster, so they must
  // stay up.
  if (history.way !== "single" && history.random.below(2) === 0) history.stopAll()
  history.wipe(lost)
  history.start(lost)
  await history.trouble(history.way === "single" ? 0 : history.random.below(9))
  for (const node of history.nodes) history.start(node)
  await history.refused(lost)
  await history.until(() => others.every((node) => history.cluster.isRunning(node)) && history.cluster.isStable)
  history.checkOne()
})
