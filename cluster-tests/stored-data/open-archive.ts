// Puts the files of an archive on simulated or real disks.
import { mkdirSync, writeFileSync } from "node:fs"
import { dirname } from "node:path"
import { onTestFinished } from "vitest"
import { SIMULATION_START_MICROS } from "../../runtime/simulated/scheduler.ts"
import { type ClusterOptions, SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { temporaryDirectory } from "../processes/launcher.ts"
import { storedDataOf } from "./stored-data.ts"

/** Starts both nodes on the archive's files, `afterMs` after it was written. */
export async function open(commit: string, afterMs: number): Promise<SimulatedCluster> {
  const cluster = install(commit, afterMs)
  await startBoth(cluster)
  return cluster
}

export function install(
  commit: string,
  afterMs: number,
  config: object = {},
  warned: ClusterOptions["warned"] = () => undefined,
): SimulatedCluster {
  const { files, writtenAtMs } = storedDataOf(commit)
  const cluster = new SimulatedCluster({
    seed: 1,
    nodes: 2,
    warned,
    configure: (node) => ({
      clusterName: "Test Cluster",
      rack: "rack1",
      broadcastAddress: `127.0.0.${node}`,
      seeds: ["127.0.0.1:7000"],
      ...config,
    }),
    ports: (ports, { clock }) => {
      clock.skewMicros = (writtenAtMs + afterMs) * 1000 - SIMULATION_START_MICROS
      return ports
    },
  })
  for (const node of [1, 2]) {
    const { disk } = cluster.simulation.start(node)
    for (const [path, bytes] of files) {
      if (!path.startsWith(`node${node}/`)) continue
      disk.makeDirectory(dirname(path))
      const file = disk.appendFile(path)
      file.write(bytes)
      file.close()
    }
    cluster.simulation.kill(node)
  }
  return cluster
}

export async function startBoth(cluster: SimulatedCluster): Promise<void> {
  await cluster.wait(Promise.all([1, 2].map((node) => cluster.startNode(node))))
  await cluster.sleep(15_000)
}

export function unpack(archive: string): string {
  const { path: directory, remove } = temporaryDirectory()
  onTestFinished(remove)
  for (const [path, bytes] of storedDataOf(archive).files) {
    mkdirSync(dirname(`${directory}/${path}`), { recursive: true })
    writeFileSync(`${directory}/${path}`, bytes)
  }
  return directory
}
