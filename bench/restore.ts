// Measures a backup of three nodes at replication factor 3, and its restore into three new nodes.
//
//   npm run bench -- restore [--rows 400000] [--profile DIRECTORY]
//
// Rows have about 200 bytes. The commands run in this process. The nodes' CPU time includes flushing what they received.
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { restoreBackup } from "../cli/backup/restore-backup.ts"
import { takeBackup } from "../cli/backup/take-backup.ts"
import { CONSISTENCY } from "../cql/errors.ts"
import { type Target, askNode } from "../node/admin/admin-client.ts"
import { allCpuUs } from "./cluster.ts"
import { runLoad } from "./load.ts"
import { rowsInOrder } from "./node-workloads.ts"
import { printTable } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, startNode } from "./server-process.ts"

const OPTIONS = { rows: { type: "string", default: "400000" }, profile: { type: "string" } } as const
const TARGETS = [1, 2, 3].map((node): Target => ({ host: `127.0.92.${node}`, port: "7199" }))
const FIRST = TARGETS[0] as Target
const SCHEMA = [
  "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  "CREATE TABLE bench.rows (pk text, ck int, c0 text, c1 text, c2 text, c3 text, c4 text, PRIMARY KEY (pk, ck))",
]

export async function benchRestore(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const directory = mkdtempSync(join(tmpdir(), "belvedere-backup-"))
  try {
    const backup = await withCluster(null, async (nodes) => {
      const first = nodes[0] as ServerProcess
      await createBenchKeyspace(first, SCHEMA)
      const shape = { connections: 4, outstanding: 64, seconds: 0, warmSeconds: 0, consistency: CONSISTENCY.all }
      await runLoad({ ...first.target, ...rowsInOrder(Number(values.rows)), ...shape })
      await flush()
      return measure("backup", nodes, () => takeBackup(TARGETS, directory))
    })
    const restore = await withCluster(values.profile ?? null, (nodes) =>
      measure("restore", nodes, () => restoreBackup(FIRST, directory, null).then(flush)),
    )
    printTable([backup, restore])
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

async function withCluster<T>(profile: string | null, run: (nodes: ServerProcess[]) => Promise<T>): Promise<T> {
  const nodes: ServerProcess[] = []
  try {
    for (const { host } of TARGETS)
      nodes.push(await startNode(host, profile, host === FIRST.host ? ["--begin"] : ["--seeds", `${FIRST.host}:7000`]))
    return await run(nodes)
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
  }
}

function flush(): Promise<unknown> {
  return Promise.all(TARGETS.map((target) => askNode(target, "flush", [])))
}

async function measure(
  operation: string,
  nodes: readonly ServerProcess[],
  work: () => Promise<unknown>,
): Promise<Record<string, string | number>> {
  const before = { ms: performance.now(), own: process.cpuUsage(), nodesUs: allCpuUs(nodes) }
  await work()
  const { user, system } = process.cpuUsage(before.own)
  return {
    operation,
    seconds: (performance.now() - before.ms) / 1000,
    "command CPU s": (user + system) / 1e6,
    "nodes CPU s": (allCpuUs(nodes) - before.nodesUs) / 1e6,
    "command peak MiB": process.resourceUsage().maxRSS / 1024,
  }
}
