// The environment of a randomized test: the number of nodes, the replication factor, the topology, and how disks, links
// and clocks misbehave. Each of these settings is called a knob. The knobs are drawn from the seed in this file,
// so that the tests that take an Environment all cover the same variety of conditions.
//
//   const environment = new Environment(seed)
//   const cluster = await environment.start({ schema })
//   environment.startBackgroundFaults(cluster)          // from here on, disks and links misbehave as the knobs say
//   ... clients, kills, partitions ...
//   await environment.settle(cluster, ms)               // all nodes are up, and nothing is lost or delayed
//
// Each knob has its own random generator, named after it, so that changing one knob does not change the others.
//
//   SIMULATION_SEED=42 SIMULATION_KNOBS="nodes=3 diskStallMs=0" npx vitest run cluster-tests/replication/counters.test.ts
//
// A failure message lists the knobs, so that you can change them one at a time to find the one that matters.
import { type DialectName, dialectNamed } from "../../data/schema/dialect.ts"
import type { CommitLogSync } from "../../storage/log/commit-log.ts"
import { DEFAULT_STORE_OPTIONS, type StoreOptions } from "../../storage/tables/store-options.ts"
import { dataCentersOf } from "../../node/faults/node-names.ts"
import { type Layout, namedNodes, placementOf } from "../../node/members/local-layout.ts"
import type { Random } from "../../runtime/random.ts"
import type { LinkConditions } from "../../runtime/simulated/simulated-pair.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { Stalls } from "../../runtime/simulated/stalls.ts"
import { type ClusterOptions, SimulatedCluster } from "./cluster.ts"
import { type SizesMode, drawSizes } from "./shrunken-sizes.ts"

/** The property names are public: users write them in --knobs, in SIMULATION_KNOBS and in scenario files. */
export interface Knobs {
  readonly nodes: number
  /** The nodes go to dc1, dc2 … in turn. */
  readonly dataCenters: number
  /** The number of racks per data centre. */
  readonly racks: number
  /** The replication factor per data centre, capped at the number of nodes in the smallest one. */
  readonly copies: number
  readonly sync: CommitLogSync
  /** The size of a commit log segment. */
  readonly segmentBytes: number
  /** The maximum error of each node's clock. */
  readonly skewMs: number
  /** The maximum message delay when no fault is injected. */
  readonly linkDelayMs: number
  /** Messages lost, and messages duplicated, per thousand when no fault is injected. */
  readonly lostPerMille: number
  readonly twicePerMille: number
  /** The maximum duration of a stall of a disk, and of one direction of a link. Zero disables those stalls. */
  readonly diskStallMs: number
  readonly linkStallMs: number
  /** The mean interval between stalls. */
  readonly stallEveryMs: number
  /**
   * The limit on unacknowledged write bytes per replica. Each write counts as its size plus about 1,000 bytes. The
   * limit must be large enough for one batch.
   */
  readonly unansweredBytes: number
  /** The interval of automatic repair. Zero keeps the default interval, which a run reaches only by skipping time. */
  readonly repairEverySeconds: number
  /** The sizes of internal pages, chunks and batches. See shrunken-sizes.ts. */
  readonly sizes: SizesMode
  /**
   * With `slow`, the store waits for each block that is not in its tiny cache. Reads then continue after the call that
   * began them has returned, which exposes code that keeps a borrowed buffer.
   */
  readonly diskReads: "fast" | "slow"
  /** The CQL dialect. It is never drawn from the seed. */
  readonly dialect?: DialectName
}

/** Knobs under which every request completes in time, for tests that check results and not fault handling. */
export const NO_TIMEOUT_KNOBS: Partial<Knobs> = {
  lostPerMille: 0,
  linkDelayMs: 0.5,
  diskStallMs: 50,
  linkStallMs: 50,
  unansweredBytes: 32 << 20,
}

/** Three nodes without any background faults. */
export const FAULT_FREE_KNOBS: Knobs = {
  nodes: 3,
  dataCenters: 1,
  racks: 1,
  copies: 3,
  sync: DEFAULT_STORE_OPTIONS.commitlogSync,
  segmentBytes: 256 << 10,
  skewMs: 0,
  linkDelayMs: 0.5,
  lostPerMille: 0,
  twicePerMille: 0,
  diskStallMs: 0,
  linkStallMs: 0,
  stallEveryMs: 10_000,
  unansweredBytes: 32 << 20,
  repairEverySeconds: 0,
  sizes: "production",
  diskReads: "fast",
}

/** Store options that make SSTable reads take the code path for a slow disk. */
export const SLOW_DISK: Partial<StoreOptions> = { alwaysWaitForDisk: true, blockCacheBytes: 1 }

/** The minimum and maximum of the knobs that must be integers. */
const INTEGER_RANGES: { readonly [Name in keyof Knobs]?: readonly [number, number] } = {
  nodes: [1, 50],
  dataCenters: [1, 50],
  racks: [1, 50],
  copies: [1, 50],
  segmentBytes: [4096, 1 << 30],
  stallEveryMs: [1, 1 << 30],
}

/** The values from which each knob is drawn. A repeated value is proportionally more likely. */
const CHOICES: { readonly [Name in Exclude<keyof Knobs, "dialect">]: readonly Knobs[Name][] } = {
  nodes: [1, 2, 3, 3, 3, 4, 4, 5, 5, 6, 7],
  dataCenters: [1, 1, 1, 2],
  racks: [1, 2, 3, 7],
  // A single replica exposes bugs that three would hide, because the other replicas supply what one of them loses.
  copies: [1, 1, 2, 3, 3, 3, 4, 5],
  sync: ["periodic", "batch", "batch", "group"],
  segmentBytes: [16 << 10, 256 << 10, 32 << 20],
  skewMs: [0, 0, 5, 50, 500],
  linkDelayMs: [0.5, 0.5, 5, 50, 200],
  lostPerMille: [0, 0, 0, 1, 20],
  twicePerMille: [0, 0, 0, 1, 50],
  diskStallMs: [0, 50, 500, 2500, 8000],
  linkStallMs: [0, 50, 500, 2500, 8000],
  stallEveryMs: [2000, 10_000, 30_000],
  unansweredBytes: [32 << 20, 32 << 20, 32 << 20, 12_000],
  repairEverySeconds: [0, 0, 0, 1, 10],
  sizes: ["production", "mixed", "mixed", "small"],
  diskReads: ["fast", "slow"],
}

export class Environment {
  readonly seed: number
  readonly knobs: Knobs
  /** The node numbers, starting at 1. */
  readonly nodes: readonly number[]

  /** `fixed` sets the knobs that the test requires. SIMULATION_KNOBS overrides even those. */
  constructor(seed: number, fixed: Partial<Knobs> = {}) {
    this.seed = seed
    const drawn = draw(new SimulatedRandom(`environment ${seed}`))
    const knobs: Knobs = { ...drawn, ...fixed, ...knobsOf(process.env["SIMULATION_KNOBS"] ?? "") }
    const { dataCenters } = layoutOfKnobs(knobs)
    this.knobs = { ...knobs, dataCenters, copies: Math.min(knobs.copies, Math.floor(knobs.nodes / dataCenters)) }
    this.nodes = Array.from({ length: knobs.nodes }, (_, index) => index + 1)
  }

  /** The replication options of a keyspace, in the form that a schema descriptor uses. */
  get replication(): Readonly<Record<string, string>> {
    const { dataCenters, copies } = this.knobs
    if (dataCenters === 1)
      return { class: "org.apache.cassandra.locator.SimpleStrategy", replication_factor: String(copies) }
    const names = dataCentersOf(namedNodes(layoutOfKnobs(this.knobs), dataCenters))
    const factors = Object.fromEntries(names.map((name) => [name, String(copies)]))
    return { class: "org.apache.cassandra.locator.NetworkTopologyStrategy", ...factors }
  }
  /** The replication options as a CQL map literal, for CREATE KEYSPACE. */
  get replicationText(): string {
    return `{${Object.entries(this.replication)
      .map(([name, value]) => `'${name}': '${value}'`)
      .join(", ")}}`
  }

  /** The link conditions that the knobs specify, before any injected fault. */
  get linkConditions(): LinkConditions {
    const { linkDelayMs, lostPerMille, twicePerMille } = this.knobs
    return {
      delayMinMs: 0.1,
      delayMaxMs: linkDelayMs,
      dropRate: lostPerMille / 1000,
      duplicateRate: twicePerMille / 1000,
    }
  }

  /** Starts a cluster with the background faults still off, so that the schema can be created. */
  start(options: Omit<ClusterOptions, "seed" | "nodes">): Promise<SimulatedCluster> {
    return SimulatedCluster.start(this.clusterOptions(options))
  }

  /** Returns `options` combined with the settings that the knobs imply. */
  clusterOptions(options: Omit<ClusterOptions, "seed" | "nodes">): ClusterOptions {
    const { knobs } = this
    return {
      sizes: drawSizes(this.seed, knobs.sizes),
      ...options,
      seed: this.seed,
      nodes: knobs.nodes,
      simulation: { maxSkewMs: knobs.skewMs, ...options.simulation },
      storeOptions: {
        commitlogSync: knobs.sync,
        commitlogSegmentBytes: knobs.segmentBytes,
        ...(knobs.diskReads === "slow" ? SLOW_DISK : {}),
        ...options.storeOptions,
      },
      configure: (node) => {
        const config = options.configure?.(node)
        return {
          ...config,
          ...(knobs.dialect === undefined ? {} : { dialect: knobs.dialect }),
          tuning: {
            ...config?.tuning,
            ...(knobs.repairEverySeconds === 0 ? {} : { repairEverySeconds: knobs.repairEverySeconds }),
            maxUnansweredBytes: knobs.unansweredBytes,
          },
          ...placementOf(layoutOfKnobs(knobs), node - 1),
        }
      },
    }
  }

  /** Turns on the message loss, delays and stalls that the knobs specify. */
  startBackgroundFaults({ simulation }: SimulatedCluster): void {
    const { diskStallMs, linkStallMs, stallEveryMs } = this.knobs
    const { hub, clock } = simulation
    hub.conditions = this.linkConditions
    hub.setStalls(linkStallMs === 0 ? null : { everyMs: stallEveryMs, maxMs: linkStallMs })
    for (const node of this.nodes) {
      const options = { everyMs: stallEveryMs, maxMs: diskStallMs }
      simulation.disk(node).stalls =
        diskStallMs === 0
          ? null
          : new Stalls(new SimulatedRandom(`stalls ${this.seed} ${node}`), options, clock.monotonicMs())
    }
  }

  /** Heals links and disks, restarts the nodes that are down, and then advances time by `ms`. */
  async settle(cluster: SimulatedCluster, ms: number): Promise<void> {
    this.stopBackgroundFaults(cluster)
    for (const node of this.nodes) if (!cluster.isRunning(node)) await cluster.restart(node)
    await cluster.sleep(ms)
  }

  /** Heals partitions, and ends all message loss, long delays and stalls. */
  stopBackgroundFaults(cluster: SimulatedCluster): void {
    const { hub } = cluster.simulation
    cluster.heal()
    hub.conditions = { delayMinMs: 0.1, delayMaxMs: 0.5, dropRate: 0, duplicateRate: 0 }
    hub.setStalls(null)
    for (const node of this.nodes) cluster.simulation.disk(node).stalls = null
  }

  /** Formats the knobs in the syntax of SIMULATION_KNOBS. */
  toString(): string {
    return Object.entries(this.knobs)
      .map(([name, value]) => `${name}=${value}`)
      .join(" ")
  }
}

/** Every data centre has a node from the start. */
export function layoutOfKnobs({ nodes, dataCenters, racks }: Knobs): Layout {
  return { dataCenters: Math.min(dataCenters, nodes), racks, prefix: "dc" }
}

function draw(random: Random): Knobs {
  const choices = Object.entries(CHOICES) as [keyof Knobs, readonly unknown[]][]
  return Object.fromEntries(
    choices.map(([name, values]) => [name, values[random.child(name).below(values.length)]]),
  ) as unknown as Knobs
}

/** Parses knobs such as "nodes=3 sync=batch". Throws on an unknown name or an invalid value. */
export function knobsOf(text: string): Partial<Knobs> {
  const settings = text.split(" ").filter((setting) => setting !== "")
  return Object.fromEntries(
    settings.map((setting) => {
      const [name = "", value = ""] = setting.split("=")
      if (name.toLowerCase() === "dialect") return ["dialect", dialectNamed(value.toLowerCase()).name]
      const choices = CHOICES[name as keyof typeof CHOICES] as readonly unknown[]
      if (!Object.hasOwn(CHOICES, name))
        throw new Error(`unknown knob ${name}; the knobs are ${Object.keys(CHOICES).join(", ")}, dialect`)
      const [min, max] = INTEGER_RANGES[name as keyof Knobs] ?? [0, 2 ** 31]
      const isNumber =
        (name in INTEGER_RANGES ? /^\d+$/ : /^\d+(\.\d+)?$/).test(value) && Number(value) >= min && Number(value) <= max
      if (typeof choices[0] !== "string" && !isNumber)
        throw new Error(`${setting}: expected a number from ${min} to ${max}`)
      if (typeof choices[0] === "string" && !choices.includes(value))
        throw new Error(`${setting}: expected ${[...new Set(choices)].join(", ")}`)
      return [name, typeof choices[0] === "string" ? value : Number(value)]
    }),
  )
}
