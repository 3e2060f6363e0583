// What the cluster under a workload is like: how many nodes, how many copies, where they stand, what their disks, links and
// clocks do. All of it is drawn from the seed, here and nowhere else; every randomised test takes an Environment.
//
//   const environment = new Environment(seed)
//   const cluster = await environment.start({ schema })
//   environment.begin(cluster)                          // from now on disks and links are as the knobs say
//   ... clients, kills, cuts ...
//   await environment.settle(cluster)                   // everybody up, nothing lost or late any more
//
// Each knob is drawn from a generator of its own name: one that is changed changes no other.
//
//   SIMULATION_SEED=42 SIMULATION_KNOBS="nodes=3 diskStallMs=0" npx vitest run cluster-tests/simulated/counters.test.ts
//
// A failure names the knobs, so that one can be turned at a time until it is clear which matters.
import type { CommitLogSync } from "../../storage/log/commit-log.ts"
import type { StoreOptions } from "../../storage/tables/store-options.ts"
import type { Random } from "../../runtime/random.ts"
import type { LinkConditions } from "../../runtime/simulated/simulated-network.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { Stalls } from "../../runtime/simulated/stalls.ts"
import { type ClusterOptions, SimulatedCluster } from "./cluster.ts"
import { type SizesMode, drawSizes } from "./shrunken-sizes.ts"

export interface Knobs {
  readonly nodes: number
  /** Nodes with odd numbers stand in dc1, the others in dc2 when there are two. */
  readonly dataCenters: number
  /** In each data centre. */
  readonly racks: number
  /** Copies in each data centre; no more than it has nodes. */
  readonly copies: number
  readonly sync: CommitLogSync
  /** Of a log segment. */
  readonly segmentBytes: number
  /** Each node's clock is off by up to so much. */
  readonly skewMs: number
  /** How long a message takes at most when nothing is wrong. */
  readonly linkDelayMs: number
  /** Messages in a thousand that are lost, and that come twice, when nothing is wrong. */
  readonly lostPerMille: number
  readonly twicePerMille: number
  /** The longest stall of a disk and of one direction of a link; 0: none. */
  readonly diskStallMs: number
  readonly linkStallMs: number
  /** From one stall to the next, on average. */
  readonly stallEveryMs: number
  /** Of writes that one replica may leave unanswered: a write takes a thousand and its own. One batch must fit. */
  readonly unansweredBytes: number
  /** Replicas are repaired by themselves so often; 0: as usual, which no run is long enough for. */
  readonly repairEverySeconds: number
  /** Of internal pages, chunks and batches: see shrunken-sizes.ts. */
  readonly sizes: SizesMode
  /** `slow`: the store waits for each block that is not in its small cache, so requests outlive their buffers. */
  readonly diskReads: "fast" | "slow"
}

/** For tests that ask for answers, not for what faults do: every request is answered in time. */
export const PATIENT: Partial<Knobs> = {
  lostPerMille: 0,
  linkDelayMs: 0.5,
  diskStallMs: 50,
  linkStallMs: 50,
  unansweredBytes: 32 << 20,
}

/** Three nodes to which nothing happens by itself. */
export const CALM_KNOBS: Knobs = {
  nodes: 3,
  dataCenters: 1,
  racks: 1,
  copies: 3,
  sync: "periodic",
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

/** Store options that send reads of SSTables down the path for a slow disk. */
export const SLOW_DISK: Partial<StoreOptions> = { alwaysWaitForDisk: true, blockCacheBytes: 1 }

/** Knobs that are whole numbers: the least and the greatest. */
const WHOLE_RANGES: { readonly [Name in keyof Knobs]?: readonly [number, number] } = {
  nodes: [1, 50],
  dataCenters: [1, 2],
  racks: [1, 50],
  copies: [1, 50],
  segmentBytes: [4096, 1 << 30],
  stallEveryMs: [1, 1 << 30],
}

/** Repeated: that much likelier. */
const CHOICES: { readonly [Name in keyof Knobs]: readonly Knobs[Name][] } = {
  nodes: [1, 2, 3, 3, 3, 4, 4, 5, 5, 6, 7],
  dataCenters: [1, 1, 1, 2],
  racks: [1, 2, 3, 7],
  // With one copy nothing hides a mistake: with three, what one replica forgets the others tell.
  copies: [1, 1, 2, 3, 3, 3, 4, 5],
  sync: ["periodic", "periodic", "batch", "group"],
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
  /** Numbers of the nodes. */
  readonly nodes: readonly number[]

  /** `fixed`: what the workload cannot do without. */
  constructor(seed: number, fixed: Partial<Knobs> = {}) {
    this.seed = seed
    const drawn = draw(new SimulatedRandom(`environment ${seed}`))
    const knobs: Knobs = { ...drawn, ...fixed, ...knobsOf(process.env["SIMULATION_KNOBS"] ?? "") }
    const dataCenters = Math.min(knobs.dataCenters, knobs.nodes)
    this.knobs = { ...knobs, dataCenters, copies: Math.min(knobs.copies, Math.floor(knobs.nodes / dataCenters)) }
    this.nodes = Array.from({ length: knobs.nodes }, (_, index) => index + 1)
  }

  /** Of a keyspace: as in a schema. */
  get replication(): Readonly<Record<string, string>> {
    const { dataCenters, copies } = this.knobs
    if (dataCenters === 1)
      return { class: "org.apache.cassandra.locator.SimpleStrategy", replication_factor: String(copies) }
    return { class: "org.apache.cassandra.locator.NetworkTopologyStrategy", dc1: String(copies), dc2: String(copies) }
  }
  /** Of a keyspace: as in CREATE KEYSPACE. */
  get replicationText(): string {
    return `{${Object.entries(this.replication)
      .map(([name, value]) => `'${name}': '${value}'`)
      .join(", ")}}`
  }

  /** Messages when nothing is wrong. */
  get usual(): LinkConditions {
    const { linkDelayMs, lostPerMille, twicePerMille } = this.knobs
    return {
      delayMinMs: 0.1,
      delayMaxMs: linkDelayMs,
      dropRate: lostPerMille / 1000,
      duplicateRate: twicePerMille / 1000,
    }
  }

  /** In calm, so that a schema can be made. */
  start(options: Omit<ClusterOptions, "seed" | "nodes">): Promise<SimulatedCluster> {
    return SimulatedCluster.start(this.clusterOptions(options))
  }

  /** The options with what the knobs say added. */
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
        const place = Math.floor((node - 1) / knobs.dataCenters)
        return {
          ...options.configure?.(node),
          ...(knobs.repairEverySeconds === 0 ? {} : { repairEverySeconds: knobs.repairEverySeconds }),
          maxUnansweredBytes: knobs.unansweredBytes,
          dataCenter: `dc${((node - 1) % knobs.dataCenters) + 1}`,
          rack: `rack${(place % knobs.racks) + 1}`,
        }
      },
    }
  }

  begin({ simulation }: SimulatedCluster): void {
    const { diskStallMs, linkStallMs, stallEveryMs } = this.knobs
    const { hub, clock } = simulation
    hub.conditions = this.usual
    hub.setStalls(linkStallMs === 0 ? null : { everyMs: stallEveryMs, longestMs: linkStallMs })
    for (const node of this.nodes) {
      const options = { everyMs: stallEveryMs, longestMs: diskStallMs }
      simulation.disk(node).stalls =
        diskStallMs === 0
          ? null
          : new Stalls(new SimulatedRandom(`stalls ${this.seed} ${node}`), options, clock.monotonicMs())
    }
  }

  /** Mends links and disks, starts who is down; then so much time passes. */
  async settle(cluster: SimulatedCluster, ms: number): Promise<void> {
    this.calm(cluster)
    for (const node of this.nodes) if (!cluster.isRunning(node)) await cluster.restart(node)
    await cluster.sleep(ms)
  }

  /** Mends links and disks. */
  calm(cluster: SimulatedCluster): void {
    const { hub } = cluster.simulation
    cluster.heal()
    hub.conditions = { delayMinMs: 0.1, delayMaxMs: 0.5, dropRate: 0, duplicateRate: 0 }
    hub.setStalls(null)
    for (const node of this.nodes) cluster.simulation.disk(node).stalls = null
  }

  /** In the form that SIMULATION_KNOBS takes. */
  toString(): string {
    return Object.entries(this.knobs)
      .map(([name, value]) => `${name}=${value}`)
      .join(" ")
  }
}

function draw(random: Random): Knobs {
  const choices = Object.entries(CHOICES) as [keyof Knobs, readonly unknown[]][]
  return Object.fromEntries(
    choices.map(([name, values]) => [name, values[random.child(name).below(values.length)]]),
  ) as unknown as Knobs
}

/** "nodes=3 sync=batch". Throws on a name or a value that is none. */
export function knobsOf(text: string): Partial<Knobs> {
  const words = text.split(" ").filter((word) => word !== "")
  return Object.fromEntries(
    words.map((word) => {
      const [name = "", value = ""] = word.split("=")
      const choices = CHOICES[name as keyof Knobs] as readonly unknown[]
      if (!Object.hasOwn(CHOICES, name))
        throw new Error(`no knob is called ${name}; there are ${Object.keys(CHOICES).join(", ")}`)
      const [least, most] = WHOLE_RANGES[name as keyof Knobs] ?? [0, 2 ** 31]
      const isNumber =
        (name in WHOLE_RANGES ? /^\d+$/ : /^\d+(\.\d+)?$/).test(value) &&
        Number(value) >= least &&
        Number(value) <= most
      if (typeof choices[0] !== "string" && !isNumber)
        throw new Error(`${word}: expected a number from ${least} to ${most}`)
      if (typeof choices[0] === "string" && !choices.includes(value))
        throw new Error(`${word}: expected ${[...new Set(choices)].join(", ")}`)
      return [name, typeof choices[0] === "string" ? value : Number(value)]
    }),
  )
}
