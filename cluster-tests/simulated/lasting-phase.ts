// Ends a random test of a simulated cluster with a fault that lasts (simulation/lasting/). The fault has its own random
// stream, so it does not change the earlier part of a seed.
import { parseFault } from "../../node/faults/fault-parser.ts"
import type { Random } from "../../runtime/random.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { gaugesOf } from "../../simulation/cluster/gauges.ts"
import { type LastingFault, drawLastingFault } from "../../simulation/lasting/draw-fault.ts"
import { type LastingPhase, checkBesideFault, repeatPauses } from "../../simulation/lasting/lasting-phase.ts"
import type { Time } from "../../simulation/testbeds/testbed.ts"
import { FaultyNodeClients, type Sides } from "./faulty-node-clients.ts"
import { setLinks } from "./lasting-faults.ts"

export interface Work extends Pick<LastingPhase, "clients" | "converge"> {
  /** Replaces `cluster.kill`, for a cluster that a fleet runs. */
  kill?(node: number): void
}

const HUNG_MS = 60_000
const ROUNDS_THROUGH_FAULTY = 3

const nameOf = (node: number): string => `node${node}`
const numberOf = (name: string): number => Number(name.slice("node".length))

/** A fault that has been injected. */
export interface InjectedFault extends Sides {
  readonly fault: LastingFault
  /** Runs the work, adds the fault to its error, and then ends the pauses. */
  during(work: () => Promise<void>): Promise<void>
  /** Ends the fault, and returns the nodes that must be started again. */
  end(kill: (node: number) => void): number[]
}

/**
 * Draws and injects the fault, and checks the work that `workOf` returns for the healthy nodes. It then checks requests
 * through the faulty nodes. Does nothing unless a quorum of the keyspace can spare a node. The caller advances simulated
 * time. Resolves with a function that ends the fault, and returns the nodes that must be started again. REQUIRES: the
 * cluster is healthy.
 */
export async function besideLastingFault(
  cluster: SimulatedCluster,
  keyspace: string,
  workOf: (healthy: readonly number[], faulty: readonly number[], description: string) => Work,
  random: Random = new SimulatedRandom(`lasting fault ${cluster.simulation.seed}`),
): Promise<() => number[]> {
  const injected = injectLastingFault(cluster, keyspace, random)
  if (injected === null) return () => []
  const { fault, healthy, faulty } = injected
  const work = workOf(healthy, faulty, JSON.stringify(fault))
  const kill = (node: number): void => (work.kill === undefined ? cluster.kill(node) : work.kill(node))
  const { dataCenters } = cluster.node(healthy[0]!).metadata.current().replication(keyspace)
  await injected.during(async () => {
    await checkBesideFault({
      ...work,
      time: timeOf(cluster),
      random,
      isMild: fault.isMild,
      // A wait for a stage needs a quorum in each data centre.
      needsOnlyQuorum: [...dataCenters.values()].every((factor) => factor >= 3),
      gauges: () => healthy.flatMap((node) => gaugesOf(cluster.node(node))),
      kill: async () => faulty.forEach(kill),
    })
    if (!faulty.every((node) => cluster.isRunning(node))) return
    // These changes come last, because a node that misses one would take no further part in the work above.
    const clients = new FaultyNodeClients({ cluster, keyspace, random: random.child("faulty nodes' clients") })
    await clients.createTable(healthy[0]!)
    await clients.run(injected, ROUNDS_THROUGH_FAULTY)
  })
  return () => injected.end(kill)
}

/** Returns null unless a quorum of the keyspace can spare a node. */
export function injectLastingFault(cluster: SimulatedCluster, keyspace: string, random: Random): InjectedFault | null {
  const members = cluster.running.filter(({ parts }) => cluster.state.nodes.some(({ node }) => node === parts.self))
  const { metadata } = members[0]!
  const dataCenters = Map.groupBy(members, ({ parts }) => metadata.current().nodes.get(parts.self)?.dataCenter)
  const fault = drawLastingFault(random, {
    dataCenters: [...dataCenters.values()].map((nodes) => nodes.map(({ node }) => nameOf(node))),
    replicas: metadata.current().placement(keyspace, 0, 0).read.length,
    leader: nameOf((members.find(({ parts }) => parts.self === metadata.leader) ?? members[0]!).node),
  })
  if (fault === null) return null
  const [all, faulty] = [members.map(({ node }) => node), fault.nodes.map(numberOf)]
  const disks = faulty.map((node) => {
    const { capacityBytes, readLatencyMs, syncLatencyMs } = cluster.simulation.disk(node)
    return { capacityBytes, readLatencyMs, syncLatencyMs }
  })
  for (const command of fault.commands) inject(cluster, command, all)
  const clocks = faulty.map((node) => cluster.node(node).process.clock)
  const setPaused = (isPaused: boolean): void => clocks.forEach((each) => (each.isPaused = isPaused))
  const endPauses = repeatPauses(timeOf(cluster), fault.pauses, setPaused)
  return {
    fault,
    faulty,
    healthy: all.filter((node) => !faulty.includes(node)),
    mayIsolate: fault.mayIsolate,
    during: (work) =>
      work()
        .catch((error: Error) => {
          throw new Error(`${error.message}\nbeside ${JSON.stringify(fault)}`, { cause: error })
        })
        .finally(endPauses),
    end: (kill) => {
      cluster.heal()
      for (const from of all) for (const to of all) cluster.simulation.hub.setConditions(from, to, null)
      for (const [at, node] of faulty.entries()) {
        const disk = cluster.simulation.disk(node)
        // Only a restart ends an operation that hangs.
        if (disk.syncLatencyMs[0] > HUNG_MS) kill(node)
        Object.assign(disk, disks[at])
      }
      return faulty.filter((node) => !cluster.isRunning(node))
    },
  }
}

export function timeOf({ simulation: { clock } }: SimulatedCluster): Time {
  return {
    nowMs: () => clock.monotonicMs(),
    after: (delayMs, fn) => clock.cancel.bind(clock, clock.after(delayMs, fn)),
  }
}

function inject(cluster: SimulatedCluster, command: string, nodes: readonly number[]): void {
  const fault = parseFault(
    command.split(" "),
    nodes.map((node) => ({ name: nameOf(node), dataCenter: cluster.node(node).parts.config.dataCenter })),
  )
  const { hub } = cluster.simulation
  if (fault.kind === "partition") {
    const [senders = [], receivers = []] = fault.groups.map((group) => group.map(numberOf))
    for (const from of senders) for (const to of receivers) hub[fault.isOneWay ? "cutOneWay" : "cut"](from, to)
  } else if (fault.kind === "delay" || fault.kind === "drop") {
    const ends = fault.link?.map(numberOf) ?? nodes
    const conditions =
      fault.kind === "drop"
        ? { dropRate: fault.fraction }
        : { delayMinMs: fault.delayMs - fault.jitterMs, delayMaxMs: fault.delayMs + fault.jitterMs + 1 }
    setLinks(cluster, ends, ends, conditions)
  } else if (fault.kind === "disk") {
    const disk = cluster.simulation.disk(numberOf(fault.node))
    for (const { kind, delayMs } of fault.faults) {
      if (kind === "write") disk.capacityBytes = disk.usedBytes
      else disk[`${kind}LatencyMs`] = [delayMs, delayMs]
    }
  } else throw new Error(`not a lasting fault: ${command}`)
}
