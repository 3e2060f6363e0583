// A whole cluster under one seed.
//
//   const cluster = await SimulatedCluster.start({ seed: 42, nodes: 3, schema })
//   await cluster.write(1, mutation, CONSISTENCY.quorum)
//   cluster.partition([1], [2, 3]); cluster.heal(); cluster.kill(2); await cluster.restart(2)
//   await cluster.converged("ks", "t")
//
// Simulated time passes only while one of these promises is waited for. A failure names the seed and how to run it again.
import type { Consistency, RequestError } from "../../cql/errors.ts"
import type { InternalSizes } from "../../data/internal-sizes.ts"
import type { RowSink } from "../../data/local-store.ts"
import { NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import type { Deletion } from "../../data/row.ts"
import type { SchemaDescriptor, TableSchema } from "../../data/schema.ts"
import { FULL_RANGE } from "../../data/token.ts"
import type { Token } from "../../data/topology.ts"
import { type Change, MetadataUnavailableError, StaleSchemaError } from "../../coordinator/cluster/cluster-metadata.ts"
import type { MetadataState } from "../../coordinator/cluster/snapshot.ts"
import { ResponseWriter } from "../../coordinator/reads/read-response.ts"
import { Buffer } from "../../runtime/pure.ts"
import { type Simulation, type SimulationOptions, createSimulation } from "../../runtime/simulated/simulation.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import type { StoreOptions } from "../../storage/tables/store-options.ts"
import { MemoryStore } from "./memory-store.ts"
import { SimulatedClient } from "./simulated-client.ts"
import { SimulatedNode, type SimulatedNodeOptions } from "./simulated-node.ts"

/** Obligations that may be looked at after each event, on average. */
const OWED_PER_EVENT = 50

export interface ClusterOptions {
  readonly seed: number
  readonly nodes: number
  /** Made once all nodes have joined; left out or without keyspaces: none. */
  readonly schema?: SchemaDescriptor
  readonly simulation?: SimulationOptions
  /** Objects in memory instead of the engine on a simulated disk; they outlive a kill. */
  readonly inMemory?: boolean
  /** Small segments, say, so that something happens. */
  readonly storeOptions?: Partial<StoreOptions>
  /** Of every node, unless `configure` gives it others; unset: as in production. See shrunken-sizes.ts. */
  readonly sizes?: InternalSizes
  /** Gets what nodes log as errors; unset: that fails the run. */
  readonly onError?: (line: string) => void
  /** See SimulatedNodeOptions. */
  readonly metadataLagMs?: number
  /** Fewer make a run faster, and find a broken invariant of the outbox later. */
  readonly owedPerEvent?: number
  readonly ports?: SimulatedNodeOptions["ports"]
  /** What differs from a node of datacenter1 on a rack of its own; asked at each start. */
  readonly configure?: (node: number) => Partial<NodeConfig>
  /** Takes what nodes log as warnings or worse; unset: it fails the run. */
  readonly warned?: (node: number, line: string) => void
}

/** The node that begins the cluster. */
const LEADER = 1
const STEP_LIMITS = { maxMs: 600_000 }

export class SimulatedCluster {
  readonly simulation: Simulation
  readonly #options: ClusterOptions
  readonly #nodes = new Map<number, SimulatedNode>()
  readonly #memory = new Map<number, MemoryStore>()
  #newest: MetadataState | null = null

  constructor(options: ClusterOptions) {
    this.#options = options
    this.simulation = createSimulation(options.seed, options.simulation ?? {})
    // A check looks at all that is owed. Where that is much it waits for as many events, or a long backlog would take minutes.
    // An event of one node changes nothing in the others.
    const { scheduler } = this.simulation
    const eventsLeft: number[] = []
    const check = ({ node, views }: SimulatedNode): void => {
      const left = (eventsLeft[node] ?? 0) - 1
      eventsLeft[node] = left > 0 ? left : views.check() / (options.owedPerEvent ?? OWED_PER_EVENT)
    }
    scheduler.afterEvent = () => {
      for (const node of this.#nodes.values()) if (node.process.clock === scheduler.actor) return check(node)
      this.#nodes.forEach(check)
    }
  }

  static async start(options: ClusterOptions): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(options)
    const { schema } = options
    const nodes = Array.from({ length: options.nodes }, (_, index) => index + 1)
    await cluster.wait(Promise.all(nodes.map((node) => cluster.startNode(node))))
    if (schema !== undefined && schema.keyspaces.length > 0) await cluster.wait(cluster.startSchema(schema))
    await cluster.simulation.run(() => cluster.isWhole)
    return cluster
  }

  node(node: number): SimulatedNode {
    const found = this.#nodes.get(node)
    if (found === undefined) throw new Error(`node ${node} is not running`)
    return found
  }
  isRunning(node: number): boolean {
    return this.#nodes.has(node)
  }
  get running(): SimulatedNode[] {
    return [...this.#nodes.values()]
  }

  /** The newest metadata that any node has had. */
  get state(): MetadataState {
    this.#noteNewest()
    if (this.#newest === null) throw new Error("no node has run yet")
    return this.#newest
  }

  /** Changes the metadata through the node that orders changes. Others may not have followed when it resolves. */
  async change(change: Change): Promise<void> {
    await this.wait(this.node(LEADER).metadata.propose(change))
  }

  /** Makes this the schema, as soon as the node that orders changes is up, and without letting time pass. */
  async startSchema(schema: SchemaDescriptor): Promise<void> {
    const { clock } = this.simulation
    for (let isMade = false; !isMade;) {
      while (!this.isRunning(LEADER)) await clock.sleep(10)
      const { metadata } = this.node(LEADER)
      // It may die meanwhile, be slow, or hear of no majority. Made twice it changes nothing; the second time it may be refused until the first is known.
      const made = metadata.propose({ kind: "schema", expected: metadata.current().schemaEpoch, schema }).then(
        () => true,
        (error: unknown) => {
          if (error instanceof StaleSchemaError || error instanceof MetadataUnavailableError) return false
          throw error
        },
      )
      isMade = await Promise.race([made, clock.sleep(5000).then(() => false)])
    }
  }

  /** Everybody who runs is up for all others and knows the newest metadata. */
  get isWhole(): boolean {
    const { epoch } = this.state
    return this.running.every(
      (one) =>
        one.metadata.current().epoch === epoch &&
        this.running.every((other) => one === other || one.liveness.isAlive(other.parts.self)),
    )
  }

  table(keyspace: string, name: string): TableSchema {
    const table = this.running[0]?.metadata.current().schema.table(keyspace, name) ?? null
    if (table === null) throw new Error(`no table ${keyspace}.${name}`)
    return table
  }

  /** Runs simulated time until the promise settles. */
  async wait<T>(work: Promise<T>): Promise<T> {
    let isSettled = false
    const settled = work.then(
      () => {
        isSettled = true
      },
      () => {
        isSettled = true
      },
    )
    await this.simulation.run(() => isSettled, STEP_LIMITS)
    await settled
    return work
  }

  async sleep(ms: number): Promise<void> {
    await this.simulation.run(this.simulation.scheduler.nowMicros / 1000 + ms)
  }

  /** Rejects with the RequestError a client would get. */
  write(node: number, mutation: Buffer, consistency: Consistency): Promise<void> {
    return this.wait(this.startWrite(node, mutation, consistency))
  }

  /** As `write`, without letting time pass. */
  startWrite(node: number, mutation: Buffer, consistency: Consistency): Promise<void> {
    return new Promise((resolve, reject) => {
      const done = (error: RequestError | null): void => (error === null ? resolve() : reject(error))
      this.node(node).coordinator.write("ks", mutation, 1, consistency, "SIMPLE", { done })
    })
  }

  read(node: number, command: ReadCommand, consistency: Consistency, sink: RowSink): Promise<void> {
    return this.wait(this.startRead(node, command, consistency, sink))
  }

  startRead(node: number, command: ReadCommand, consistency: Consistency, sink: RowSink): Promise<void> {
    return new Promise((resolve, reject) => {
      const done = (error: RequestError | null): void => (error === null ? resolve() : reject(error))
      this.node(node).coordinator.read(command, consistency, sink, { done })
    })
  }

  /** A client of one node. */
  client(node: number): SimulatedClient {
    return new SimulatedClient(this.node(node).parts.handler)
  }

  partition(...groups: readonly (readonly number[])[]): void {
    this.simulation.hub.partition(...groups)
  }
  heal(): void {
    this.simulation.hub.heal()
  }
  kill(node: number): void {
    this.#forget(node)
    this.simulation.kill(node)
  }
  powerLoss(node: number): void {
    this.#forget(node)
    this.simulation.powerLoss(node)
  }
  restart(node: number): Promise<void> {
    return this.wait(this.startNode(node))
  }
  /** As `restart`, without letting time pass. */
  async startNode(node: number): Promise<void> {
    const { configure, storeOptions = {}, warned = null, onError, metadataLagMs, ports, sizes } = this.#options
    const config = { ...(sizes === undefined ? {} : { sizes }), ...configure?.(node) }
    this.#nodes.set(
      node,
      await SimulatedNode.start(this.simulation.start(node), {
        memory: this.#memoryOf(node),
        storeOptions,
        warned,
        config,
        ...(ports === undefined ? {} : { ports }),
        ...(onError === undefined ? {} : { onError }),
        ...(metadataLagMs === undefined ? {} : { metadataLagMs }),
      }),
    )
  }

  /** All there is of a table on one node, as bytes. */
  async contents(node: number, table: TableSchema): Promise<Buffer> {
    const writer = new ResponseWriter()
    const reading = this.node(node).store.read(wholeTable(table), writer)
    if (reading !== undefined) await this.wait(reading)
    return writer.out.take()
  }

  /** Lets time pass until all replicas of each partition hold the same of it, those that hold nothing included. */
  async converged(keyspace: string, name: string, maxMs = 120_000): Promise<void> {
    const table = this.table(keyspace, name)
    for (let passedMs = 0; ; passedMs += 500) {
      const differing = await this.#differing(table)
      if (differing === null) return
      if (passedMs >= maxMs)
        throw new Error(
          `replicas of ${keyspace}.${name} still differ after ${maxMs} ms: ${differing} (${this.simulation.replayHint})`,
        )
      await this.sleep(500)
    }
  }

  /** Says which replicas of some partition differ; null: none. */
  async #differing(table: TableSchema): Promise<string | null> {
    const contents = new Map<number, Partitions>()
    for (const { node, store } of this.running) {
      const partitions = new Partitions()
      const reading = store.read(wholeTable(table), partitions)
      if (reading !== undefined) await this.wait(reading)
      contents.set(node, partitions)
    }
    for (const partitions of contents.values()) {
      for (const [key, { token }] of partitions.found) {
        const replicas = this.running[0]?.metadata.current().placement(table.keyspace, token.high, token.low).read ?? []
        const held = replicas.map((node) => contents.get(node)?.found.get(key)?.bytes ?? "")
        if (new Set(held).size > 1) return `partition ${key} on nodes ${replicas.join(", ")}`
      }
    }
    return null
  }

  #memoryOf(node: number): MemoryStore | null {
    if (this.#options.inMemory !== true) return null
    let store = this.#memory.get(node)
    if (store === undefined) {
      store = new MemoryStore({ obligation: () => undefined }, [])
      this.#memory.set(node, store)
    }
    return store
  }

  #noteNewest(): void {
    for (const { metadata } of this.running)
      if (metadata.state().epoch > (this.#newest?.epoch ?? -1)) this.#newest = metadata.state()
  }

  #forget(node: number): void {
    this.#noteNewest()
    this.#nodes.delete(node)
  }
}

/** A whole table, partition by partition, as bytes. */
class Partitions extends ResponseWriter {
  readonly found = new Map<string, { readonly token: Token; readonly bytes: string }>()
  #key = ""
  #token: Token = { high: 0, low: 0 }

  override partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#key = Buffer.from(key).toString("latin1")
    this.#token = { high: token.high, low: token.low }
    super.partition(token, key, deletion)
  }
  override partitionEnd(): void {
    this.found.set(this.#key, { token: this.#token, bytes: this.out.take().toString("latin1") })
    this.reset()
  }
}

export function wholeTable(table: TableSchema, nowSeconds = 0): ReadCommand {
  return {
    table,
    nowSeconds,
    target: { kind: "range", range: FULL_RANGE },
    slices: null,
    reversed: false,
    limit: NO_LIMIT,
    perPartitionLimit: NO_LIMIT,
    after: null,
  }
}
