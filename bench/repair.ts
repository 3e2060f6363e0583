// Measures the CPU time of repairs, summed over three nodes that hold one table at replication factor 3.
//
//   npm run bench -- repair [--rows 500000] [--partitions N] [--cassandra] [--address A]
//
//   --rows        rows of about 200 bytes
//   --partitions  the default is one for each row
//   --cassandra   also measures real Cassandra (cassandra-cluster.ts), except after a restart
//
// Earlier writes are flushed and compacted first. A figure includes the flushes and compactions that the repair causes.
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { addressAfter } from "../node/local/local-cluster.ts"
import { CassandraCluster } from "./cassandra-cluster.ts"
import { untilIdle } from "./idle-nodes.ts"
import { runLoad } from "./load.ts"
import { type ServerProcess, createBenchKeyspace, nodetool, startNode, whilePaused } from "./server-process.ts"
import { printTable, type Row } from "./report.ts"

const NODES = [0, 1, 2]
const [QUORUM, ALL] = [4, 5]
const MAX_WAITS = 300
const SCHEMA = [
  "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  "CREATE TABLE bench.rows (pk text, ck int, c text, PRIMARY KEY (pk, ck))",
]

interface Cluster {
  readonly nodes: readonly ServerProcess[]
  nodetool(index: number, ...args: string[]): Promise<string>
  restart?(): Promise<void>
}

interface Shape {
  readonly rows: number
  readonly partitions: number
}

export async function benchRepair(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rows: { type: "string", default: "500000" },
      partitions: { type: "string" },
      cassandra: { type: "boolean", default: false },
      address: { type: "string", default: "127.0.86.1" },
    },
  })
  const shape = { rows: Number(values.rows), partitions: Number(values.partitions ?? values.rows) }
  if (!Object.values(shape).every((count) => Number.isInteger(count) && count > 0))
    throw new Error("--rows and --partitions must be positive integers")
  await measureBelvedere(values.address, shape)
  if (!values.cassandra) return
  const cassandra = new CassandraCluster(values.address)
  try {
    while (cassandra.nodes.length < NODES.length) await cassandra.add(["hinted_handoff_enabled: false"])
    await measure("Cassandra", cassandra, shape)
  } finally {
    await cassandra.stop()
  }
}

async function measureBelvedere(first: string, shape: Shape): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
  const nodes: ServerProcess[] = []
  const start = async (index: number): Promise<void> => {
    const address = addressAfter(first, index)
    const flags = ["--no-hinted-handoff", "--seeds", `${first}:7000`, ...(nodes.length === 0 ? ["--begin"] : [])]
    nodes[index] = await startNode(address, null, flags, join(directory, String(index)))
  }
  const cluster: Cluster = {
    nodes,
    nodetool: (index, ...args) => nodetool(nodes[index]!.address, ...args),
    async restart() {
      for (const index of NODES) await nodes[index]!.stop().then(() => start(index))
    },
  }
  try {
    for (const index of NODES) await start(index)
    await measure("Belvedere", cluster, shape)
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
    rmSync(directory, { recursive: true, force: true })
  }
}

async function measure(name: string, cluster: Cluster, shape: Shape): Promise<void> {
  const rows: Row[] = []
  const repair = async (what: string, ...flags: string[]): Promise<void> => {
    for (const index of NODES) await cluster.nodetool(index, "flush", "bench")
    const beforeUs = await untilIdle(cluster.nodes)
    await cluster.nodetool(0, "repair", ...flags, "bench")
    rows.push({ server: name, repair: what, "CPU s": ((await untilIdle(cluster.nodes)) - beforeUs) / 1e6 })
    console.log(JSON.stringify(rows.at(-1)))
  }
  const few = Math.ceil(shape.rows / 100)
  console.log(`${name}, ${shape.rows} rows in ${shape.partitions} partitions`)
  await createBenchKeyspace(cluster.nodes[0]!, SCHEMA)
  await untilIdle(cluster.nodes)
  await write(cluster, shape, shape.rows, ALL)
  await repair("first repair")
  await repair("incremental, no writes")
  await write(cluster, shape, few, ALL)
  await repair("incremental, 1 % written")
  await missWrites(cluster, shape, few)
  await repair("incremental, 1 % missed by a node")
  await repair("full, no difference", "--full")
  await missWrites(cluster, shape, few)
  await repair("full, 1 % missed by a node", "--full")
  await repair("full, no difference again", "--full")
  if (cluster.restart !== undefined) {
    await cluster.restart()
    await untilDown(cluster, 0)
    await repair("incremental, after a restart of all nodes")
  }
  printTable(rows)
}

async function write(
  { nodes }: Cluster,
  { rows, partitions }: Shape,
  count: number,
  consistency: number,
): Promise<void> {
  const { errors } = await runLoad({
    ...nodes[0]!.target,
    query: "INSERT INTO bench.rows (pk, ck, c) VALUES (?, ?, ?)",
    values: `s${partitions},i${partitions === rows ? 1 : 2e9},b180`,
    count,
    consistency,
    connections: 1,
    outstanding: 256,
    seconds: 0,
    warmSeconds: 0,
  })
  if (errors > 0) throw new Error(`${errors} writes failed`)
}

/** Writes while the last node is suspended, and checks that it received none of the writes. */
async function missWrites(cluster: Cluster, shape: Shape, count: number): Promise<void> {
  const received = async (): Promise<number> =>
    Number(/Local write count: (\d+)/.exec(await cluster.nodetool(2, "tablestats", "bench.rows"))?.[1])
  const before = await received()
  await whilePaused(cluster.nodes[2]!, async () => {
    await untilDown(cluster, 1)
    await write(cluster, shape, count, QUORUM)
  })
  await untilDown(cluster, 0)
  await untilIdle(cluster.nodes)
  const arrived = (await received()) - before
  if (arrived !== 0) throw new Error(`the suspended node received ${arrived} writes`)
}

/** Waits until the first node has marked exactly `count` nodes as down. */
async function untilDown(cluster: Cluster, count: number): Promise<void> {
  for (let left = MAX_WAITS; left > 0; left--) {
    await sleep(3000)
    if (((await cluster.nodetool(0, "status", "bench")).match(/^DN /gm)?.length ?? 0) === count) return
  }
  throw new Error(`the number of nodes that are down did not become ${count}`)
}
