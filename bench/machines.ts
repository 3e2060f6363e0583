// Measures how long a machine of many nodes takes to create a cluster, and a second one to join it once it has an empty
// table. CPU time is summed over all nodes, and includes starting their processes. Linux only.
//
//   npm run bench -- machines [--nodes 12] [--add 10] [--address A]
import { readFileSync } from "node:fs"
import { parseArgs } from "node:util"
import { addressAfter } from "../node/local/local-cluster.ts"
import { cpuTime } from "./process-cpu.ts"
import { type ServerProcess, createBenchKeyspace, startNode } from "./server-process.ts"

const ADMIN_PORT = 7199
const SCHEMA = [
  "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  "CREATE TABLE bench.rows (pk text PRIMARY KEY, c text)",
]

export async function benchMachines(args: readonly string[]): Promise<void> {
  const {
    values: { nodes, add, address },
  } = parseArgs({
    args: [...args],
    options: {
      nodes: { type: "string", default: "12" },
      add: { type: "string", default: "10" },
      address: { type: "string", default: "127.0.93.1" },
    },
  })
  const machines: ServerProcess[] = []
  const measure = async (title: string, options: readonly string[]): Promise<void> => {
    const epoch = machines.length === 0 ? 0 : await epochAt(address)
    const [startedMs, usedSeconds] = [performance.now(), cpuSeconds(machines)]
    machines.push(await startNode(addressAfter(address, machines.length), null, options))
    const [seconds, cpu] = [(performance.now() - startedMs) / 1000, cpuSeconds(machines) - usedSeconds]
    const entries = (await epochAt(address)) - epoch
    console.log(`${title}: ${seconds.toFixed(1)} s, ${cpu.toFixed(1)} CPU s, ${entries} metadata log entries`)
  }
  try {
    await measure(`${nodes} nodes start`, ["--nodes", nodes])
    if (add === "0") return
    await createBenchKeyspace(machines[0]!, SCHEMA)
    await measure(`${add} nodes join`, ["--nodes", add, "--seeds", address])
  } finally {
    await Promise.all(machines.map((machine) => machine.stop()))
  }
}

function cpuSeconds(machines: readonly ServerProcess[]): number {
  const childrenOf = (pid: number): string[] =>
    readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? []
  const pids = machines.flatMap(({ pid }) => [pid, ...childrenOf(pid).map(Number)])
  return pids.reduce((sum, pid) => sum + cpuTime(pid).allUs / 1e6, 0)
}

async function epochAt(address: string): Promise<number> {
  const response = await fetch(`http://${address}:${ADMIN_PORT}/operations/describecluster`, { method: "POST" })
  return ((await response.json()) as { epoch: number }).epoch
}
