// Offers three nodes ten times the requests that they can complete, at replication factor 3 and QUORUM.
//
//   npm run bench -- overload [--only NAMES] [--seconds 15] [--factor 10] [--profile DIRECTORY] [--address A]
//
// Each workload gets a new cluster. Its peak is the best of several closed loops. The overload is an open loop, which
// falls behind its rate once all of its 98,304 stream ids are in use or the nodes stop reading their sockets. The best
// closed loop is repeated afterwards, which shows whether the nodes recover, and what the grown tables cost.
import { parseArgs } from "node:util"
import { CONSISTENCY } from "../cql/errors.ts"
import { addressAfter } from "../node/local/local-cluster.ts"
import { target } from "./cluster.ts"
import { type LoadResult, type Statement, runLoad } from "./load.ts"
import { residentMiB } from "./process-cpu.ts"
import { printTable } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, startNode } from "./server-process.ts"

const NODES = 3
const KEYS = 100_000
const OPTIONS = {
  only: { type: "string" },
  seconds: { type: "string", default: "15" },
  factor: { type: "string", default: "10" },
  profile: { type: "string" },
  address: { type: "string", default: "127.0.88.1" },
} as const

const KEYSPACE = "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
const TABLE = "CREATE TABLE bench.t (id text PRIMARY KEY, v int)"
const VIEW =
  "CREATE MATERIALIZED VIEW bench.by_v AS SELECT * FROM bench.t WHERE v IS NOT NULL AND id IS NOT NULL PRIMARY KEY (v, id)"
const WRITE: Statement = { query: "UPDATE bench.t SET v = ? WHERE id = ?", values: `i${KEYS},s${KEYS}` }
/** So many keys that requests rarely conflict. */
const SCATTERED = `i${KEYS},k100000000`

interface Workload extends Statement {
  readonly name: string
  readonly schema: readonly string[]
  readonly needsRows?: true
}

const WORKLOADS: readonly Workload[] = [
  { name: "reads", schema: [TABLE], needsRows: true, query: "SELECT v FROM bench.t WHERE id = ?", values: `k${KEYS}` },
  { name: "writes", schema: [TABLE], ...WRITE },
  { name: "views", schema: [TABLE, VIEW], needsRows: true, ...WRITE },
  { name: "conditional", schema: [TABLE], query: `${WRITE.query} IF v = null`, values: SCATTERED },
  {
    name: "transactions",
    schema: [`${TABLE} WITH transactional_mode = 'full'`],
    query: `BEGIN TRANSACTION ${WRITE.query}; ${WRITE.query}; COMMIT TRANSACTION`,
    values: `${SCATTERED},${SCATTERED}`,
  },
]

type Measurement = Readonly<Record<string, string | number>>

export async function benchOverload(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const chosen = WORKLOADS.filter(({ name }) => values.only?.split(",").includes(name) ?? true)
  if (chosen.length === 0) throw new Error(`--only takes some of ${WORKLOADS.map(({ name }) => name).join()}`)
  const measurements: Measurement[] = []
  for (const workload of chosen) {
    const nodes: ServerProcess[] = []
    try {
      for (let index = 0; index < NODES; index++) {
        const flags = [...(index === 0 ? ["--begin"] : []), "--seeds", `${values.address}:7000`]
        nodes.push(await startNode(addressAfter(values.address, index), values.profile ?? null, flags))
      }
      measurements.push(await measure(nodes, workload, Number(values.seconds), Number(values.factor)))
      console.log(JSON.stringify(measurements.at(-1)))
    } finally {
      await Promise.all(nodes.map((node) => node.stop()))
    }
  }
  printTable(measurements)
}

async function measure(
  nodes: readonly ServerProcess[],
  { name, schema, needsRows, query, values }: Workload,
  seconds: number,
  factor: number,
): Promise<Measurement> {
  await createBenchKeyspace(nodes[0]!, [KEYSPACE, ...schema])
  const load = {
    ...target(nodes),
    query,
    values,
    connections: NODES,
    consistency: CONSISTENCY.quorum,
    seconds: seconds / 3,
    warmSeconds: 2,
  }
  if (needsRows) await runLoad({ ...load, ...WRITE, outstanding: 128, count: KEYS })
  const loops: { readonly outstanding: number; readonly result: LoadResult }[] = []
  for (const outstanding of [64, 256, 1024])
    loops.push({ outstanding, result: await runLoad({ ...load, outstanding }) })
  const { outstanding, result: peak } = loops.toSorted(
    (a, b) => completedPerSecond(b.result) - completedPerSecond(a.result),
  )[0]!
  let maxMiB = 0
  const sampling = setInterval(() => {
    for (const { pid } of nodes) maxMiB = Math.max(maxMiB, residentMiB(pid))
  }, 200)
  const rate = factor * completedPerSecond(peak)
  const overload = await runLoad({
    ...load,
    connections: 4 * NODES,
    outstanding: 8192,
    rate,
    seconds,
    warmSeconds: 0,
  }).finally(() => clearInterval(sampling))
  const after = await runLoad({ ...load, outstanding, warmSeconds: 4 })
  const { requests, errors, refused } = overload
  return {
    workload: name,
    "peak per second": completedPerSecond(peak),
    "responses, times the peak": overload.requestsPerSecond / completedPerSecond(peak),
    "completed, % of the peak": (100 * completedPerSecond(overload)) / completedPerSecond(peak),
    "the same per CPU second": (100 * completedPerCpuUs(overload)) / completedPerCpuUs(peak),
    "afterwards, % of the peak": (100 * completedPerSecond(after)) / completedPerSecond(peak),
    "failed, % of admitted": (100 * (errors - refused)) / (requests - refused),
    "largest node, MiB": maxMiB,
  }
}

function completedPerSecond({ requestsPerSecond, errors, requests }: LoadResult): number {
  return requestsPerSecond * (1 - errors / requests)
}

function completedPerCpuUs({ serverAllUs, errors, requests }: LoadResult): number {
  return (1 - errors / requests) / serverAllUs!
}
