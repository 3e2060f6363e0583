// The cluster and the measuring tools that each workload of reads.ts gets.
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Client, types } from "cassandra-driver"
import { Cassandra } from "../cluster-tests/oracle/cassandra.ts"
import { addressAfter } from "../node/local/local-cluster.ts"
import { allCpuUs, pauseScrubs, target, untilViewUpdatesDelivered } from "./cluster.ts"
import { type Load, type Statement, runLoad } from "./load.ts"
import { type ServerProcess, nodetool, runningServer, startNode } from "./server-process.ts"
import { untilIdle } from "./sustained.ts"

export interface ReadsWorkload {
  /** The number of nodes, which is also the replication factor of the keyspace `bench`. Cassandra always has one. */
  readonly nodes: number
  readonly nodeArguments?: readonly string[]
  readonly runsOnCassandra: boolean
  run(bench: ReadsBench): Promise<void>
}

/** The cost of one operation. CPU time is the sum over all nodes. */
export interface Measurement {
  readonly what: string
  readonly ms: number | null
  readonly "CPU us": number | null
  /** A result that is not a time, such as a size. `what` names its unit. */
  readonly value: number | null
}

interface Options {
  readonly address: string
  readonly profile: string | null
  readonly seconds: number
  readonly scale: number
  readonly isCassandra: boolean
  report(measurement: Measurement): void
}

const { quorum } = types.consistencies
const MAX_SETTLING_MS = 20_000

export class ReadsBench {
  readonly nodes: ServerProcess[] = []
  readonly isCassandra: boolean
  readonly #workload: ReadsWorkload
  readonly #options: Options
  readonly #directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
  #client: Client | null = null

  private constructor(workload: ReadsWorkload, options: Options) {
    this.#workload = workload
    this.#options = options
    this.isCassandra = options.isCassandra
  }

  /** Starts a cluster with the keyspace `bench`, runs the workload, and removes the cluster. */
  static async run(workload: ReadsWorkload, options: Options): Promise<void> {
    const bench = new ReadsBench(workload, options)
    try {
      await bench.#start()
      await workload.run(bench)
    } finally {
      await bench.#client?.shutdown()
      await Promise.all(bench.nodes.map((node) => node.stop()))
      rmSync(bench.#directory, { recursive: true, force: true })
    }
  }

  get client(): Client {
    return (this.#client ??= new Client({
      contactPoints: [this.#options.address],
      localDataCenter: "datacenter1",
      socketOptions: { readTimeout: 600_000 },
    }))
  }

  /** Returns `size` multiplied by the scale of this run. */
  scaled(size: number): number {
    return Math.max(1, Math.round(size * this.#options.scale))
  }

  /** Runs a statement, and returns the rows of all its pages. */
  async execute(query: string, consistency: number = quorum): Promise<types.Row[]> {
    const result = await this.client.execute(query, [], { consistency })
    const rows: types.Row[] = []
    // oxlint-disable-next-line typescript/no-unnecessary-condition -- The driver's types omit undefined.
    if (result.rows !== undefined) for await (const row of result) rows.push(row)
    return rows
  }

  /** Executes a statement `count` times, and waits until the views have the writes. */
  async fill(statement: Statement, count: number): Promise<void> {
    await this.#load({ ...statement, count, connections: 6, outstanding: 32, seconds: 0 })
    if (!this.isCassandra) await untilViewUpdatesDelivered(this.nodes)
  }

  /** Runs a nodetool command on every Belvedere node. */
  async nodetool(...args: string[]): Promise<void> {
    for (const { address } of this.nodes) await nodetool(address, ...args)
  }

  /** Restarts a Belvedere node. `whileStopped` may change its data directory. */
  async restart(index: number, whileStopped?: (directory: string) => void): Promise<void> {
    await this.#client?.shutdown()
    this.#client = null
    await this.nodes[index]!.stop()
    whileStopped?.(this.nodes[index]!.directory!)
    this.nodes[index] = await this.#startNode(index)
    await this.client.connect()
  }

  /** Waits until flushes and compactions have ended, so that their CPU time is not measured. */
  async settle(): Promise<void> {
    await Promise.all(this.nodes.map(({ pid }) => untilIdle(pid, MAX_SETTLING_MS)))
  }

  pauseScrubs(): Promise<void> {
    return pauseScrubs(this.#options.address)
  }

  /** Measures one call. CPU time has a resolution of 10 ms per node. */
  async once<Result>(what: string, work: () => Promise<Result>): Promise<Result> {
    let result: Result | undefined
    await this.#measure(what, async () => {
      result = await work()
      return 1
    })
    return result as Result
  }

  /** Measures the mean of `count` sequential calls. */
  async times(what: string, count: number, work: () => Promise<unknown>): Promise<void> {
    await this.#measure(what, async () => {
      for (let left = count; left > 0; left--) await work()
      return count
    })
  }

  /** Measures the mean of sequential calls, after a warm-up. */
  async repeated(what: string, work: () => Promise<unknown>, warmSeconds: number = this.#warmSeconds()): Promise<void> {
    const repeatFor = async (seconds: number): Promise<number> => {
      let count = 0
      for (const endMs = performance.now() + seconds * 1000; count === 0 || performance.now() < endMs; count++)
        await work()
      return count
    }
    await repeatFor(warmSeconds)
    await this.#measure(what, () => repeatFor(this.#options.seconds))
  }

  /** Measures a prepared statement on 8 connections with 16 requests in flight each, after a warm-up. */
  async concurrent(what: string, statement: Statement, consistency: number = quorum): Promise<void> {
    const load = { ...statement, consistency, connections: 8, outstanding: 16 }
    await this.#load({ ...load, seconds: this.#warmSeconds() })
    await this.#measure(what, () => this.#load({ ...load, seconds: this.#options.seconds }))
  }

  /** Reports a result that is not a time. */
  note(what: string, value: number): void {
    this.#options.report({ what, ms: null, "CPU us": null, value })
  }

  /** Cassandra's JIT compiler needs much longer to settle. */
  #warmSeconds(): number {
    return this.#options.seconds * (this.isCassandra ? 15 : 1)
  }

  /** `work` resolves with the number of operations that it performed. */
  async #measure(what: string, work: () => Promise<number>): Promise<void> {
    const [startMs, beforeUs] = [performance.now(), allCpuUs(this.nodes)]
    const count = await work()
    const [ms, cpuUs] = [performance.now() - startMs, allCpuUs(this.nodes) - beforeUs]
    this.#options.report({ what, ms: ms / count, "CPU us": cpuUs / count, value: null })
  }

  async #load(load: Omit<Load, "address" | "port" | "warmSeconds">): Promise<number> {
    const { errors, requests } = await runLoad({ ...target(this.nodes), consistency: quorum, warmSeconds: 0, ...load })
    if (errors > 0) throw new Error(`${load.query}: ${errors} errors`)
    return requests
  }

  async #start(): Promise<void> {
    if (this.isCassandra) {
      const cassandra = await Cassandra.startForSpeed(this.#options.address, "4G")
      this.nodes.push({ ...runningServer(`${cassandra.address}:9042:${cassandra.pid}`), stop: () => cassandra.stop() })
    } else {
      for (let index = 0; index < this.#workload.nodes; index++) this.nodes.push(await this.#startNode(index))
    }
    const replication = `{'class': 'SimpleStrategy', 'replication_factor': ${this.nodes.length}}`
    await this.execute(`CREATE KEYSPACE bench WITH replication = ${replication}`)
  }

  #startNode(index: number): Promise<ServerProcess> {
    const { address, profile } = this.#options
    const args = ["--seeds", `${address}:7000`, "--write-timeout", "60000", ...(this.#workload.nodeArguments ?? [])]
    if (this.nodes.length === 0) args.push("--begin")
    return startNode(addressAfter(address, index), profile, args, join(this.#directory, `node${index + 1}`))
  }
}
