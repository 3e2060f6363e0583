// The implementation of `startCluster`: a simulated cluster that follows the real clock and serves clients over real
// sockets.
//
// Killing a node inside a process requires timers, links and a disk that die with it, which only the simulator
// provides. A process per node would add startup time, and a real sync for every schema change. Drawback: a reset
// cannot turn time back, because a node's timestamps and ballots only grow.
import { randomInt } from "node:crypto"
import { MAX_ACTIVITY } from "../../coordinator/statements/activity-log.ts"
import { DEFAULT_SCRIPT_LIMITS } from "../../cql/scripts/script-host.ts"
import { userTables } from "../../data/schema/logical-schema.ts"
import { type DialectName, dialectNamed } from "../../data/schema/dialect.ts"
import { minOf } from "../../data/support/arrays.ts"
import { fillDepthOf, fillingViews } from "../../data/views/fills.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import { parseDuration, splitArgs } from "../../node/faults/fault-parser.ts"
import { canBind } from "../../node/local/local-cluster.ts"
import { type Layout, placementOf } from "../../node/members/local-layout.ts"
import { run as password } from "../../node/security/password-job.ts"
import { OPEN, SUPERUSER } from "../../node/settings/security-settings.ts"
import { splitStatements } from "../../cql/language/split-statements.ts"
import { systemKeyspaces } from "../../node/system-tables/system-keyspaces.ts"
import { SIMULATION_START_MICROS } from "../../runtime/simulated/scheduler.ts"
import type { Activity } from "../public-types.ts"
import { SimulatedClient } from "../cluster/simulated-client.ts"
import { SimulatedTestbed } from "../testbeds/simulated-testbed.ts"
import { type NodeVerb, eventually, named } from "../testbeds/testbed.ts"
import { BridgedListener } from "./bridged-listener.ts"
import { RealTimeRunner } from "./real-time-runner.ts"
import { writtenTables } from "./written-tables.ts"

export interface Endpoint {
  readonly address: string
  readonly port: number
}

/** The validated options of `startCluster`. */
export interface EmbeddedOptions {
  readonly nodes: number
  readonly layout: Layout
  /** Null if the cluster has no logins. */
  readonly superuserPassword: string | null
  readonly hasActivity: boolean
  readonly dialect: DialectName
}

/** The simulated latency of links and disks. */
const LATENCY_MS = 0.01
const PORT_ATTEMPTS = 50
const FILL_TIMEOUT_MS = 10_000
const MIN_STEP_MS = 1000
/** The lowest cost of bcrypt, because a hash holds up the thread that all nodes share. */
const HASH_ROUNDS = 4

/**
 * Finds a free endpoint for each node. Nodes get separate loopback addresses and one common port, because some drivers
 * support only one port per cluster. If only 127.0.0.1 exists, they get separate ports.
 */
export async function findFreeEndpoints(nodes: number): Promise<Endpoint[]> {
  const hasOwnAddresses = await canBind(`127.0.0.${nodes}`)
  for (let left = PORT_ATTEMPTS; left > 0; left--) {
    // Stay below the ephemeral port range, where an outgoing connection could take the port of a node that is down.
    const port = randomInt(10_000, 32_000)
    const endpoints = Array.from({ length: nodes }, (_, index) =>
      hasOwnAddresses ? { address: `127.0.0.${index + 1}`, port } : { address: "127.0.0.1", port: port + index },
    )
    if ((await Promise.all(endpoints.map((place) => canBind(place.address, place.port)))).every(Boolean))
      return endpoints
  }
  throw new Error("no free port was found")
}

/**
 * Implements the operations of EmbeddedCluster. cluster-thread.ts calls these methods by name.
 * REQUIRES: each is called inside an event injected through `runner`, and one at a time.
 */
export class EmbeddedNodes {
  readonly runner: RealTimeRunner
  readonly #dialect: DialectName
  /** The role that executes scripts, or null if the cluster has no logins. */
  readonly #role: string | null
  readonly #bed: SimulatedTestbed
  readonly #endpoints: readonly Endpoint[]
  readonly #skewMicros = Date.now() * 1000 - SIMULATION_START_MICROS
  /** After a fault, a write may be waiting in a hint, the batch log or a Paxos round, while its table is still empty. */
  #hadFault = false

  constructor(endpoints: readonly Endpoint[], { layout, superuserPassword, hasActivity, dialect }: EmbeddedOptions) {
    this.#endpoints = endpoints
    this.#dialect = dialect
    this.#role = superuserPassword === null ? null : SUPERUSER
    const security = { ...OPEN, hasLogins: true, hasPermissions: true, superuserPassword, hashRounds: HASH_ROUNDS }
    this.#bed = new SimulatedTestbed({
      seed: randomInt(2 ** 47),
      nodes: endpoints.length,
      metadataLagMs: 0,
      warned: () => undefined,
      onError: (line) => process.stderr.write(`belvedere: ${line}\n`),
      simulation: {
        bodies: { password },
        conditions: { delayMinMs: LATENCY_MS, delayMaxMs: LATENCY_MS, dropRate: 0, duplicateRate: 0 },
      },
      configure: (node) => {
        const { address, port } = endpoints[node - 1] as Endpoint
        return {
          clusterName: "Test Cluster",
          dialect,
          ...placementOf(layout, node - 1),
          ...(superuserPassword !== null && { security }),
          address,
          broadcastAddress: address,
          nativePort: port,
          listenPort: port + 100,
          userDefinedFunctions: DEFAULT_SCRIPT_LIMITS,
          activityLogSize: hasActivity ? MAX_ACTIVITY : 0,
        }
      },
      ports: (ports, { clock, disk }) => {
        clock.skewMicros = this.#skewMicros
        disk.readLatencyMs = disk.syncLatencyMs = [LATENCY_MS, LATENCY_MS]
        const listener = new BridgedListener((fn) => this.runner.inject(fn, clock))
        clock.onKill = () => void listener.stop()
        return { ...ports, listener }
      },
    })
    const { scheduler } = this.#bed.cluster.simulation
    scheduler.afterEvent = null
    this.runner = new RealTimeRunner(scheduler, () => this.#bed.advancedMs)
  }

  async begin(): Promise<readonly Endpoint[]> {
    await this.#bed.begin()
    return this.#endpoints
  }

  async execute(script: string): Promise<void> {
    const { statements, rest } = splitStatements(script)
    const awake = this.#bed.machines.find(({ name, isPaused }) => !isPaused && this.#bed.isRunning(name))
    if (awake === undefined) throw new Error("no node is running")
    const client = new SimulatedClient(this.#bed.partsOf(awake.name).handler)
    Object.assign(client.state, { role: this.#role })
    for (const text of rest === "" ? statements : [...statements, rest]) await client.query(text)
  }

  async fault(args: string): Promise<void> {
    this.#hadFault = true
    await this.#bed.faults.add(splitArgs(args))
  }

  /** A jump past the closing of a bucket would lose its rows, so the clocks stop wherever one with rows opens. */
  async advance(time: string): Promise<void> {
    for (let leftMs = parseDuration(time); ;) {
      const untilOpeningMs = await this.#fillTables()
      if (leftMs === 0) return
      const stepMs = Math.min(leftMs, Math.max(Math.ceil(untilOpeningMs), MIN_STEP_MS))
      await this.#bed.faults.add(["clock", "advance", `${stepMs}ms`])
      leftMs -= stepMs
    }
  }

  async nowMs(): Promise<number> {
    return Math.floor((this.#bed.cluster.simulation.clock.nowMicros() + this.#skewMicros) / 1000)
  }

  async command(verb: NodeVerb, name: string): Promise<void> {
    this.#hadFault = true
    const names = this.#bed.faults.namesOf(name)
    await Promise.all(names.map((each) => this.#bed.command(verb, each)))
    if (verb === "start" || verb === "resume") await this.#untilStableIfFaultFree()
    if (verb !== "kill") return
    const killed = names.map((each) => named(this.#bed.machines, each).node)
    await eventually(this.#bed.time, async () => {
      const isMissed = this.#bed.cluster.running.every(
        (other) => other.process.clock.isPaused || !killed.some((node) => other.liveness.isAlive(node)),
      )
      if (!isMissed) throw new Error(`${name} is still marked as up`)
    })
  }

  async heal(): Promise<void> {
    await this.#bed.heal()
    await this.#bed.untilStable()
  }

  async reset(dropsSchema: boolean): Promise<void> {
    const bed = this.#bed
    await bed.heal()
    await bed.begin()
    const system = new Set(systemKeyspaces(dialectNamed(this.#dialect)).map(({ name }) => name))
    const { schema, roles } = bed.partsOf("node1").metadata.current()
    const stores = bed.cluster.running.map(({ store }) => store)
    for (const keyspace of schema.keyspaces.values()) {
      const { name } = keyspace
      if (system.has(name)) continue
      const written = this.#hadFault ? userTables(keyspace) : writtenTables(schema, keyspace, stores)
      // A view would fill its table again from a source that still has rows.
      const tables = written.toSorted((a, b) => fillDepthOf(schema, a) - fillDepthOf(schema, b))
      const truncations = tables.map((table) => `TRUNCATE "${name}"."${table.name}"`)
      await this.execute(dropsSchema ? `DROP KEYSPACE "${name}"` : truncations.join(";"))
    }
    for (const { name } of dropsSchema ? roles.roles : [])
      if (name !== SUPERUSER) await this.execute(`DROP ROLE '${name.replaceAll("'", "''")}'`)
    this.#hadFault = false
    for (const {
      executor: { activity },
    } of bed.cluster.running) {
      const { capacity } = activity
      activity.resize(0)
      activity.resize(capacity)
    }
  }

  async activity(): Promise<Activity[]> {
    const { machines, cluster } = this.#bed
    const nameAt = (address: string): string => {
      const [only, other] = machines.filter((machine) => machine.address === address)
      return only === undefined || other !== undefined ? address : only.name
    }
    return cluster.running
      .flatMap(({ executor }) => executor.activity.entries((node) => `node${node}`))
      .map((entry) => ({ ...entry, hinted: entry.hinted.map(nameAt) }))
      .toSorted((a, b) => a.startedAtMicros - b.startedAtMicros)
  }

  /** Waits for the filling views as far as faults allow. Resolves with the time until the next bucket with rows opens. */
  async #fillTables(): Promise<number> {
    const nodes = this.#bed.cluster.running.filter(({ process }) => !process.clock.isPaused).map(({ parts }) => parts)
    for (const { metadata, bucketCloser, ports } of nodes.slice(0, 1))
      for (const view of fillingViews(metadata.current().schema))
        await bucketCloser.waitFor(view, ports.clock.monotonicMs() + FILL_TIMEOUT_MS, true).catch((error: unknown) => {
          if (kindOfError(error) !== "expected") throw error
        })
    return minOf(nodes.map(({ stages }) => stages.untilOpeningMs()))
  }

  async #untilStableIfFaultFree(): Promise<void> {
    const { faults, machines } = this.#bed
    const isBroken =
      faults.list.some(({ fault }) => fault.kind !== "advance" && fault.kind !== "view-lag") ||
      machines.some(({ isPaused }) => isPaused)
    if (!isBroken) await this.#bed.untilStable()
  }
}
