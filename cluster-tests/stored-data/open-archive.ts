// Puts the files of an archive on simulated or real disks.
import { mkdirSync, writeFileSync } from "node:fs"
import { dirname } from "node:path"
import { onTestFinished } from "vitest"
import { run as password } from "../../node/security/password-job.ts"
import { SIMULATION_START_MICROS } from "../../runtime/simulated/scheduler.ts"
import { type ClusterOptions, SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { SimulatedClient } from "../../simulation/cluster/simulated-client.ts"
import { temporaryDirectory } from "../processes/launcher.ts"
import { nodesOf, storedDataOf } from "./stored-data.ts"

/** A cluster keeps its logins, even if its nodes start without the option. The clients then act as the superuser. */
class ArchivedCluster extends SimulatedCluster {
  override client(node: number): SimulatedClient {
    const client = super.client(node)
    if (this.node(node).parts.logins !== null) Object.assign(client.state, { role: "cassandra" })
    return client
  }
}

/** Starts both nodes on the archive's files, `afterMs` after it was written. */
export async function open(commit: string, afterMs: number): Promise<SimulatedCluster> {
  const cluster = install(commit, afterMs)
  await startBoth(cluster)
  return cluster
}

/** Puts the archive's files on simulated disks, and starts no node. `config` may differ by node and by start. */
export function install(
  commit: string,
  afterMs: number,
  config: object | ((node: number) => object) = {},
  warned: ClusterOptions["warned"] = () => undefined,
): SimulatedCluster {
  const { files, writtenAtMs } = storedDataOf(commit)
  const nodes = nodesOf(files)
  const cluster = new ArchivedCluster({
    seed: 1,
    nodes: nodes.length,
    simulation: { bodies: { password } },
    warned,
    configure: (node) => ({
      clusterName: "Test Cluster",
      rack: "rack1",
      broadcastAddress: `127.0.0.${node}`,
      seeds: ["127.0.0.1:7000"],
      ...(typeof config === "function" ? config(node) : config),
    }),
    ports: (ports, { clock }) => {
      clock.skewMicros = (writtenAtMs + afterMs) * 1000 - SIMULATION_START_MICROS
      return ports
    },
  })
  for (const node of nodes) {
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

export function startBoth(cluster: SimulatedCluster): Promise<void> {
  return startTogether(cluster, [1, 2])
}

export async function startTogether(cluster: SimulatedCluster, nodes: readonly number[]): Promise<void> {
  await cluster.wait(Promise.all(nodes.map((node) => cluster.startNode(node))))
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
