// Helpers for tests of restored disks and stale nodes: copies of simulated disks, and a cluster whose nodes can be
// restarted with options.
import { SupersededError } from "../../node/members/self-replacement.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import { type ClusterOptions, SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { run } from "./members.ts"

/** A list of paths with their contents. The content of a directory is null. */
export type DiskCopy = readonly (readonly [string, Buffer | null])[]

export function copyDisk(cluster: SimulatedCluster, node: number, path = `node${node}`): DiskCopy {
  const disk = cluster.simulation.disk(node)
  try {
    return [[path, Buffer.from(disk.contents(path))]]
  } catch {
    return [[path, null], ...disk.list(path).flatMap((name) => copyDisk(cluster, node, `${path}/${name}`))]
  }
}

/** Replaces the node's data with `copy`. Kills the node first if it is running. */
export function restoreDisk(cluster: SimulatedCluster, node: number, copy: DiskCopy): void {
  cluster.kill(node)
  const disk = cluster.simulation.disk(node)
  disk.removeTree(`node${node}`)
  for (const [path, bytes] of copy) {
    if (bytes === null) disk.makeDirectory(path)
    else disk.appendFile(path).write(bytes)
  }
}

export interface OperatedCluster {
  readonly cluster: SimulatedCluster
  /** The warnings and errors that nodes have logged, as "node: line". */
  readonly log: string[]
  /** Starts a node. If it finds that it has been superseded and must replace itself, starts it a second time. */
  start(node: number, config?: Partial<NodeConfig>): Promise<void>
  /** Advances the clock one day at a time, and lets background work run after each step. */
  passDays(days: number): Promise<void>
}

/** Starts a cluster with the table ks.t (k, v, pad) at replication factor 3. */
export async function startOperated(options: Partial<ClusterOptions> = {}): Promise<OperatedCluster> {
  const log: string[] = []
  const configs = new Map<number, Partial<NodeConfig>>()
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 3,
    ...options,
    warned: (node, line) => void log.push(`${node}: ${line}`),
    configure: (node) => ({ tokensPerNode: 2, ...options.configure?.(node), ...configs.get(node) }),
  })
  await run(cluster, 1, "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await run(cluster, 1, "CREATE TABLE ks.t (k int PRIMARY KEY, v int, pad text)")
  await cluster.sleep(1000)
  const start = async (node: number, config: Partial<NodeConfig> = {}): Promise<void> => {
    configs.set(node, config)
    cluster.kill(node)
    await cluster.startNode(node).catch((error: unknown) => {
      // Kill the node, as a real process would exit after a failed start. The short sleep avoids killing it from within
      // one of its own events.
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
  return { cluster, log, start, passDays }
}

export async function fillDisk(cluster: SimulatedCluster, node: number): Promise<void> {
  await run(cluster, 1, "CREATE TABLE ks.filler (k int PRIMARY KEY, pad text)")
  cluster.simulation.disk(node).capacityBytes = 0
  // Use up the space that the commit log has already allocated.
  for (const size of [60_000, 1000, 10]) {
    for (let k = 0; k < 100; k++)
      await run(cluster, 1, `INSERT INTO ks.filler (k, pad) VALUES (${k}, '${"x".repeat(size)}')`)
  }
}
