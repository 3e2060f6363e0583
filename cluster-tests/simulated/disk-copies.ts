// For tests of restored disks and stale nodes: copies of simulated disks, and a cluster whose nodes may replace themselves.
import { SupersededError } from "../../node/members/self-replacement.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import { type ClusterOptions, SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { JOBS, run } from "./members.ts"

/** Paths with their contents; null for a directory. */
export type DiskCopy = readonly (readonly [string, Buffer | null])[]

export function copyDisk(cluster: SimulatedCluster, node: number, path = `node${node}`): DiskCopy {
  const disk = cluster.simulation.disk(node)
  try {
    return [[path, Buffer.from(disk.contents(path))]]
  } catch {
    return [[path, null], ...disk.list(path).flatMap((name) => copyDisk(cluster, node, `${path}/${name}`))]
  }
}

/** Kills the node if it runs. */
export function restoreDisk(cluster: SimulatedCluster, node: number, copy: DiskCopy): void {
  cluster.kill(node)
  const disk = cluster.simulation.disk(node)
  disk.removeTree(`node${node}`)
  for (const [path, bytes] of copy) {
    if (bytes === null) disk.makeDirectory(path)
    else disk.appendFile(path).write(bytes)
  }
}

export interface Operated {
  readonly cluster: SimulatedCluster
  /** Warnings and errors, as "node: line". */
  readonly log: string[]
  /** Nodes that asked to be restarted while they served. */
  readonly restarts: number[]
  /** Starts a node, and once more if it replaces itself. */
  start(node: number, config?: Partial<NodeConfig>): Promise<void>
  /** Lets days pass, in steps that give background work its turn. */
  passDays(days: number): Promise<void>
}

/** A cluster with the table ks.t (k, v, pad) at replication factor 3. */
export async function startOperated(options: Partial<ClusterOptions> = {}): Promise<Operated> {
  const log: string[] = []
  const restarts: number[] = []
  const configs = new Map<number, Partial<NodeConfig>>()
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 3,
    simulation: JOBS,
    ...options,
    warned: (node, line) => void log.push(`${node}: ${line}`),
    configure: (node) => ({ tokensPerNode: 2, ...options.configure?.(node), ...configs.get(node) }),
    ports: (ports, { node }) => ({ ...ports, restart: () => void restarts.push(node) }),
  })
  await run(cluster, 1, "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await run(cluster, 1, "CREATE TABLE ks.t (k int PRIMARY KEY, v int, pad text)")
  await cluster.sleep(1000)
  const start = async (node: number, config: Partial<NodeConfig> = {}): Promise<void> => {
    configs.set(node, config)
    cluster.kill(node)
    await cluster.startNode(node).catch((error: unknown) => {
      // As the process would end, but not from within its own event.
      return cluster.simulation.clock.sleep(1).then(() => {
        cluster.kill(node)
        if (!(error instanceof SupersededError)) throw error
        return cluster.startNode(node)
      })
    })
  }
  const passDays = async (days: number): Promise<void> => {
    for (let left = days; left > 0; left--) {
      cluster.simulation.scheduler.jump(Math.min(left, 1) * 86_400e6)
      await cluster.sleep(10_000)
    }
  }
  return { cluster, log, restarts, start, passDays }
}
