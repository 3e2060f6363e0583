// Measures a transfer between two partitions beside a conditional update, on three nodes at replication factor 3. The
// result is the CPU time of all nodes for each request that succeeds.
//
//   npm run bench -- transactions [--only NAMES] [--seconds 10] [--warm 10] [--profile DIRECTORY] [--address A]
//   CASSANDRA_VERSION=6.0-alpha2 npm run bench -- transactions --cassandra
//
// 48 requests are in flight on each node, on different keys. Under contention, 4 on each node use the same 4 partitions.
import { parseArgs } from "node:util"
import { ACCORD, CASSANDRA_MAJOR } from "../cluster-tests/oracle/cassandra.ts"
import { CONSISTENCY } from "../cql/errors.ts"
import { addressAfter } from "../node/local/local-cluster.ts"
import { CassandraCluster } from "./cassandra-cluster.ts"
import { allCpuUs, target } from "./cluster.ts"
import { runLoad } from "./load.ts"
import { printTable } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, startNode } from "./server-process.ts"

const NODES = 3
/** The accounts on each side of a transfer. */
const KEYS = 5000
const OPTIONS = {
  only: { type: "string" },
  seconds: { type: "string", default: "10" },
  warm: { type: "string", default: "10" },
  cassandra: { type: "boolean", default: false },
  profile: { type: "string" },
  address: { type: "string", default: "127.0.87.1" },
} as const

const COLUMNS = "(side int, id text, branch int, balance int, PRIMARY KEY ((side, id)))"
const KEYSPACE = "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
const TABLES = {
  plain: [`CREATE TABLE bench.plain ${COLUMNS}`],
  accounts: [`CREATE TABLE bench.accounts ${COLUMNS} WITH transactional_mode = 'full'`],
  viewed: [
    `CREATE TABLE bench.viewed ${COLUMNS} WITH transactional_mode = 'full'`,
    "CREATE MATERIALIZED VIEW bench.totals REFRESH ON COMMIT AS SELECT branch, sum(balance) AS total FROM bench.viewed WHERE branch IS NOT NULL GROUP BY branch",
    "WAIT FOR VIEW bench.totals",
  ],
} as const

interface Workload {
  readonly name: string
  readonly table: keyof typeof TABLES
  readonly isContended?: boolean
}

const WORKLOADS: readonly Workload[] = [
  { name: "conditional", table: "plain" },
  { name: "transfer", table: "accounts" },
  { name: "contended", table: "accounts", isContended: true },
  { name: "view", table: "viewed" },
  { name: "view-contended", table: "viewed", isContended: true },
]

interface Durations {
  readonly seconds: number
  readonly warmSeconds: number
}
type Measurement = Readonly<Record<string, string | number>>

export async function benchTransactions(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  if (values.cassandra && CASSANDRA_MAJOR < 6) throw new Error("--cassandra needs CASSANDRA_VERSION=6.0-alpha2")
  const chosen = WORKLOADS.filter(({ name }) => values.only?.split(",").includes(name) ?? true)
  if (chosen.length === 0) throw new Error(`--only takes some of ${WORKLOADS.map(({ name }) => name).join()}`)
  const durations = { seconds: Number(values.seconds), warmSeconds: Number(values.warm) }
  const ours = await measureAll("Belvedere", chosen, durations, (index) =>
    startNode(addressAfter(values.address, index), values.profile ?? null, [
      ...(index === 0 ? ["--begin"] : []),
      "--seeds",
      `${values.address}:7000`,
    ]),
  )
  const cassandra = new CassandraCluster(values.address, "2G")
  // Accord does not update views.
  const comparable = chosen.filter(({ table }) => table === "accounts")
  const theirs = values.cassandra
    ? await measureAll("Cassandra", comparable, durations, () => cassandra.add([ACCORD]))
    : []
  printTable([...ours, ...theirs])
}

async function measureAll(
  server: string,
  workloads: readonly Workload[],
  durations: Durations,
  start: (index: number) => Promise<ServerProcess>,
): Promise<Measurement[]> {
  const nodes: ServerProcess[] = []
  const measurements: Measurement[] = []
  try {
    for (let index = 0; index < NODES; index++) nodes.push(await start(index))
    await createBenchKeyspace(nodes[0]!, [KEYSPACE])
    for (const [table, ofTable] of Map.groupBy(workloads, (workload) => workload.table)) {
      await fill(nodes, table)
      for (const workload of ofTable) {
        measurements.push({ server, ...(await measure(nodes, workload, durations)) })
        console.log(JSON.stringify(measurements.at(-1)))
      }
    }
    return measurements
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
  }
}

async function fill(nodes: readonly ServerProcess[], table: Workload["table"]): Promise<void> {
  await createBenchKeyspace(nodes[0]!, TABLES[table])
  for (const side of [0, 1]) {
    const query = `INSERT INTO bench.${table} (side, id, branch, balance) VALUES (${side}, ?, ?, 1000000)`
    const shape = { connections: NODES, outstanding: 16, seconds: 0, warmSeconds: 0, consistency: CONSISTENCY.quorum }
    const { errors } = await runLoad({ ...target(nodes), ...shape, query, values: `s${KEYS},i100`, count: KEYS })
    if (errors > 0) throw new Error(`${errors} accounts were not created`)
  }
}

async function measure(
  nodes: readonly ServerProcess[],
  { name, table, isContended = false }: Workload,
  { seconds, warmSeconds }: Durations,
): Promise<Measurement> {
  const key = isContended ? "k2" : `s${KEYS}`
  const book = (side: number, change: string): string =>
    `UPDATE bench.${table} SET balance ${change} WHERE side = ${side} AND id = ?`
  const statement =
    table === "plain"
      ? { query: `${book(0, "= 1")} IF balance > 0`, values: key }
      : {
          query: `BEGIN TRANSACTION ${book(0, "-= 1")}; ${book(1, "+= 1")}; COMMIT TRANSACTION`,
          values: `${key},${key}`,
        }
  const shape = {
    connections: NODES,
    outstanding: isContended ? 4 : 48,
    consistency: CONSISTENCY.quorum,
    warmSeconds: 0,
  }
  const load = { ...target(nodes), ...statement, ...shape }
  await runLoad({ ...load, seconds: warmSeconds })
  const beforeUs = allCpuUs(nodes)
  const { requests, errors } = await runLoad({ ...load, seconds })
  const succeeded = requests - errors
  return {
    workload: name,
    "CPU us": (allCpuUs(nodes) - beforeUs) / succeeded,
    "per second": succeeded / seconds,
    errors,
  }
}
