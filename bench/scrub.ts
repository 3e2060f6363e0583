// Measures the view scrub on three nodes at replication factor 3, beside the build of the same view, and then the scrub
// that follows the join of a fourth node. CPU times are summed over all nodes.
//
//   npm run bench -- scrub [--rows 300000] [--row 100] [--rate 0] [--profile DIRECTORY] [--address A]
//
//   --row   bytes per value
//   --rate  also scrubs during this many updates per second, whose CPU time is included
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { addressAfter } from "../node/local/local-cluster.ts"
import { allCpuUs, pauseScrubs } from "./cluster.ts"
import { connectTo } from "./cql-connection.ts"
import { untilIdle } from "./idle-nodes.ts"
import { runLoad } from "./load.ts"
import { type ServerProcess, startNode } from "./server-process.ts"

const NODES = 3
const ALL = 5
const VIEW_KEYS = 100_000
const IDLE_SECONDS = 5
const LOAD_SECONDS = 20
const WAIT = "WAIT FOR VIEW bench.by_k USING TIMEOUT 1h"
const REPAIR = "REPAIR MATERIALIZED VIEW bench.by_k"

export async function benchScrub(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rows: { type: "string", default: "300000" },
      row: { type: "string", default: "100" },
      rate: { type: "string", default: "0" },
      profile: { type: "string" },
      address: { type: "string", default: "127.0.86.1" },
    },
  })
  const nodes: ServerProcess[] = []
  const start = async (): Promise<void> => {
    const address = addressAfter(values.address, nodes.length)
    const flags = [...(nodes.length === 0 ? ["--begin"] : []), "--seeds", `${values.address}:7000`]
    nodes.push(await startNode(address, values.profile ?? null, flags))
  }
  try {
    while (nodes.length < NODES) await start()
    await measureAll(nodes, start, { rows: Number(values.rows), bytes: Number(values.row), rate: Number(values.rate) })
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
  }
}

async function measureAll(
  nodes: readonly ServerProcess[],
  addNode: () => Promise<void>,
  { rows, bytes, rate }: Readonly<Record<"rows" | "bytes" | "rate", number>>,
): Promise<void> {
  const [first] = nodes as [ServerProcess]
  const { address, port } = first
  const connection = await connectTo(address, port)
  const run = async (...statements: string[]): Promise<void> => {
    for (const statement of statements) await connection.query(statement)
  }
  const measure = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    const [beforeUs, beforeMs] = [allCpuUs(nodes), performance.now()]
    await work()
    const [cpu, seconds] = [(allCpuUs(nodes) - beforeUs) / 1e6, (performance.now() - beforeMs) / 1000]
    console.log(`${name.padEnd(44)}${cpu.toFixed(1).padStart(8)} CPU s${seconds.toFixed(1).padStart(8)} s`)
  }
  const load = { address, port, connections: 1, consistency: ALL, outstanding: 64, seconds: 0, warmSeconds: 0 }
  const insert = async (count: number): Promise<void> => {
    const query = "INSERT INTO bench.rows (pk, k, c) VALUES (?, ?, ?)"
    await runLoad({ ...load, query, values: `s${count},k${VIEW_KEYS + count},b${bytes}`, count })
    await untilIdle(nodes, IDLE_SECONDS)
  }
  await run(
    "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    "CREATE TABLE bench.rows (pk text PRIMARY KEY, k text, c text)",
  )
  await insert(rows)
  console.log(`${rows} rows of ${bytes} bytes`)
  await measure("build", () =>
    run(
      "CREATE MATERIALIZED VIEW bench.by_k AS SELECT * FROM bench.rows WHERE k IS NOT NULL PRIMARY KEY (k, pk)",
      WAIT,
    ),
  )
  await pauseScrubs(address)
  await untilIdle(nodes, IDLE_SECONDS)
  await measure("scrub", () => run(REPAIR))
  await measure("join", addNode)
  // A job waits until the movement has ended, and this one has nothing else to do.
  await measure("cleanup after the join", () => run("PRUNE MATERIALIZED VIEW bench.by_k WHERE k = 'absent'"))
  await measure("WAIT FOR VIEW after the join", () => run(WAIT))
  await insert(Math.ceil(rows / 10))
  await measure("scrub after 10 % of the rows changed keys", () => run(REPAIR))
  if (rate > 0) {
    const query = "UPDATE bench.rows SET c = ? WHERE pk = ?"
    await Promise.all([
      runLoad({ ...load, query, values: `b${bytes},k${rows}`, rate, seconds: LOAD_SECONDS }),
      sleep(2000).then(() => measure(`scrub during ${rate} updates per second`, () => run(REPAIR))),
    ])
  }
  // A job with a WHERE clause compares no digests.
  await measure("scrub that reads every row at ALL", () => run(`${REPAIR} WHERE token(k) <= ${2n ** 63n - 1n}`))
  connection.close()
}
