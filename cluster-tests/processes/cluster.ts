// A cluster of real processes for tests. Create one with `startCluster`, then use `fault`, `heal`, `kill` and
// `restart`.
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Client, policies, types } from "cassandra-driver"
import { LocalCluster } from "../../node/local/local-cluster.ts"
import { sampled } from "../tiers/sample.ts"

/**
 * The first of a range of loopback addresses derived from the process id. Each test file runs in its own process, so
 * files and concurrent test runs on one machine do not collide.
 */
export const FIRST_ADDRESS = `127.${1 + ((process.pid >> 8) % 250)}.${process.pid % 256}.1`

/** On a busy machine, a replica may stall for longer than the default timeouts. */
export const LONG_TIMEOUTS = ["--write-timeout", "30000", "--read-timeout", "30000", "--range-timeout", "30000"]

/** For tests of many views, whose builds and scans cost CPU time for each token range, however few rows it has. */
export const FEW_TOKENS = sampled(["--tokens", "2"], [])

export interface TestClusterOptions {
  readonly nodes: number
  /** With fewer addresses than nodes, the later nodes share them, on higher ports. */
  readonly addresses?: number
  readonly nodeArguments?: readonly string[]
  /** Keeps the default request timeouts, for a test that waits for them to expire or prints them. */
  readonly hasDefaultTimeouts?: boolean
}

export class TestCluster {
  readonly local: LocalCluster
  readonly #directory: string
  readonly #clients: Client[] = []
  readonly #numbers = new Map<number, number>()

  constructor(local: LocalCluster, directory: string) {
    this.local = local
    this.#directory = directory
  }

  /** Starts the nodes and records the ids that the cluster assigned to them. */
  async start(): Promise<void> {
    await this.local.start()
    for (const { node } of this.local.nodes) this.#numbers.set(node, (await this.health(node))["node"] as number)
  }

  /**
   * Returns the node's id in the cluster. It can differ from `node`, because nodes start concurrently and get their ids
   * in the order in which they join.
   */
  number(node: number): number {
    const number = this.#numbers.get(node)
    if (number === undefined) throw new Error(`node ${node} has not started`)
    return number
  }

  /** Returns a session that connects only to this node, so that the test knows its coordinator. */
  async client(node: number): Promise<Client> {
    const { address, nativePort } = this.local.node(node)
    const client = new Client({
      contactPoints: [`${address}:${nativePort}`],
      localDataCenter: "datacenter1",
      policies: {
        loadBalancing: new policies.loadBalancing.AllowListPolicy(new policies.loadBalancing.RoundRobinPolicy(), [
          `${address}:${nativePort}`,
        ]),
        retry: new policies.retry.FallthroughRetryPolicy(),
      },
      socketOptions: { readTimeout: 90_000 },
      queryOptions: { consistency: types.consistencies.quorum },
    })
    await client.connect()
    this.#clients.push(client)
    return client
  }

  /**
   * Injects a fault in the syntax of `belvedere fault` (node/faults/fault-parser.ts), and resolves with its number. The
   * fault lasts until `heal`, even across restarts.
   */
  async fault(command: string): Promise<number> {
    return (await this.local.faults.add(command.split(" "))).number
  }
  /** Removes the faults with these numbers, or all faults if none is given. */
  async heal(...numbers: readonly number[]): Promise<void> {
    await this.local.faults.heal(numbers)
  }

  kill(node: number): Promise<void> {
    return this.local.killNode(node)
  }
  restart(node: number): Promise<void> {
    return this.local.startNode(node)
  }

  /** Returns the node's /health report. It identifies nodes by their cluster ids (see `number`). */
  async health(node: number): Promise<Record<string, unknown>> {
    const { address, adminPort } = this.local.node(node)
    const response = await fetch(`http://${address}:${adminPort}/health`)
    return (await response.json()) as Record<string, unknown>
  }

  /** Polls `ask` until its result passes `check`. After `timeoutMs`, throws an error that includes the last result. */
  async until<T>(what: string, ask: () => Promise<T>, check: (answer: T) => boolean, timeoutMs = 30_000): Promise<T> {
    const deadlineMs = performance.now() + timeoutMs
    for (;;) {
      const answer = await ask()
      if (check(answer)) return answer
      if (performance.now() > deadlineMs)
        throw new Error(`not ${what} after ${timeoutMs} ms; last: ${JSON.stringify(answer)}`)
      await new Promise((resolve) => setTimeout(resolve, 50))
    }
  }

  /** Resolves when `observer` has marked `node` as up, or as down if `up` is false. */
  async seen(observer: number, node: number, up: boolean): Promise<void> {
    await this.until(
      `seen ${up ? "up" : "down"}`,
      () => this.health(observer),
      (health) => (health["up"] as number[]).includes(this.number(node)) === up,
    )
  }

  async stop(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.shutdown()))
    await this.local.stop()
    rmSync(this.#directory, { recursive: true, force: true })
  }

  /** Kills the nodes but keeps their data, and returns the commands with which to inspect it. */
  async keep(): Promise<string> {
    await Promise.all(this.local.nodes.map((node) => node.kill()))
    const { address } = this.local.node(1)
    return `npm start -- --empty --nodes ${this.local.nodes.length} --first-address ${address} --data ${this.#directory}     and: npm run cqlsh -- ${address}`
  }
}

/** Starts a cluster, and resolves when all nodes serve clients and have marked each other as up. */
export async function startCluster(options: TestClusterOptions): Promise<TestCluster> {
  const directory = mkdtempSync(join(tmpdir(), "belvedere-"))
  const local = await LocalCluster.create({
    nodes: options.nodes,
    addresses: options.addresses,
    directory,
    firstAddress: FIRST_ADDRESS,
    nodeArguments: [...(options.hasDefaultTimeouts === true ? [] : LONG_TIMEOUTS), ...(options.nodeArguments ?? [])],
  })
  const cluster = new TestCluster(local, directory)
  try {
    await cluster.start()
  } catch (error) {
    await cluster.stop()
    throw error
  }
  return cluster
}
