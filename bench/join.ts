// Measures bootstrap: a fourth node joins three that hold data at replication factor 3. Reports the CPU time of all nodes,
// less that of adding the third node while the cluster was empty.
//
//   npm run bench -- join [--megabytes 500] [--row 500] [--repaired 90,0] [--view] [--rate 2000] [--cassandra]
//                         [--address A]
//
//   --megabytes  total size of the random values in the table; the new node receives about three quarters
//   --row        bytes per value
//   --repaired   the percentage of the rows that is written before the last repair; each value gets its own cluster.
//                With scheduled repair, 90 is the low point of a table that has grown steadily for 25 days.
//   --view       gives the table a materialized view of all columns, whose bytes are not counted
//   --rate       QUORUM reads plus writes per second, measured before the join and during its first twenty seconds
//   --cassandra  then measures Apache Cassandra in the same way
import { parseArgs } from "node:util"
import { addressAfter } from "../node/local/local-cluster.ts"
import { CassandraCluster } from "./cassandra-cluster.ts"
import { allCpuUs, target } from "./cluster.ts"
import { connectTo } from "./cql-connection.ts"
import { untilIdle } from "./idle-nodes.ts"
import { type LoadResult, runLoad } from "./load.ts"
import { type ServerProcess, nodetool, startNode } from "./server-process.ts"
import { printTable } from "./report.ts"

const NODES = 3
const QUORUM = 4
const ALL = 5
const ADMIN_PORT = 7199
const KEYS = 100_000
/** So many that randomly drawn keys are practically all new. */
const NEW_KEYS = 1e9
const LOAD_SECONDS = 20
const IDLE_SECONDS = 5

interface Workload {
  readonly count: number
  readonly bytes: number
  readonly repairedPercent: number
  readonly hasView: boolean
  readonly rate: number
}

type JoinResult = Record<string, string | number | boolean>

interface Subject {
  readonly name: string
  readonly nodes: readonly ServerProcess[]
  /** Resolves when the new node serves clients. */
  add(): Promise<unknown>
  nodetool(index: number, ...args: string[]): Promise<unknown>
  /** Resolves when the old nodes have deleted what they no longer own, or are doing so by themselves. */
  cleanUp(): Promise<void>
  fractionOfNewest(): Promise<number>
}

export async function benchJoin(args: readonly string[]): Promise<JoinResult[]> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      megabytes: { type: "string", default: "500" },
      row: { type: "string", default: "500" },
      repaired: { type: "string", default: "90,0" },
      view: { type: "boolean", default: false },
      rate: { type: "string", default: "0" },
      cassandra: { type: "boolean", default: false },
      profile: { type: "string" },
      address: { type: "string", default: "127.0.85.1" },
    },
  })
  const bytes = Number(values.row)
  const count = Math.ceil((Number(values.megabytes) * 1e6) / bytes)
  const results: JoinResult[] = []
  for (const repairedPercent of values.repaired.split(",").map(Number)) {
    const workload = { count, bytes, repairedPercent, hasView: values.view, rate: Number(values.rate) }
    const others = values.cassandra ? [cassandra(values.address)] : []
    for (const subject of [belvedere(values.address, values.profile ?? null), ...others]) {
      try {
        results.push(await measure(subject, workload))
      } finally {
        await Promise.all(subject.nodes.map((node) => node.stop()))
      }
    }
  }
  printTable(results)
  return results
}

function belvedere(address: string, profile: string | null): Subject {
  const nodes: ServerProcess[] = []
  return {
    name: "Belvedere",
    nodes,
    add: async () => {
      const flags = [...(nodes.length === 0 ? ["--begin"] : []), "--seeds", `${address}:7000`]
      nodes.push(await startNode(addressAfter(address, nodes.length), profile, flags))
    },
    nodetool: (index, ...args) => nodetool(addressAfter(address, index), ...args),
    cleanUp: () => Promise.resolve(),
    fractionOfNewest: async () => {
      const response = await fetch(`http://${address}:${ADMIN_PORT}/operations/status`, { method: "POST" })
      const { members } = (await response.json()) as { members: readonly { owns: number | null }[] }
      return members.at(-1)?.owns ?? Number.NaN
    },
  }
}

function cassandra(address: string): Subject {
  const cluster = new CassandraCluster(address)
  return {
    name: "Cassandra",
    nodes: cluster.nodes,
    add: () => cluster.add(),
    nodetool: (index, ...args) => cluster.nodetool(index, ...args),
    cleanUp: async () => {
      for (let index = 0; index < NODES; index++) await cluster.nodetool(index, "cleanup", "bench")
    },
    fractionOfNewest: () => Promise.resolve(NODES / (NODES + 1)),
  }
}

async function measure(subject: Subject, workload: Workload): Promise<JoinResult> {
  const { name, nodes } = subject
  const { count, bytes, repairedPercent, hasView, rate } = workload
  while (nodes.length < NODES - 1) await subject.add()
  await untilIdle(nodes, IDLE_SECONDS)
  const empty = await timed(nodes, () => subject.add())
  await createSchema(nodes[0] as ServerProcess, hasView)
  const sequential = { ...workload, count: await fill(subject, workload) }
  // The first run only warms up the JIT compiler.
  const before = await foregroundLoad(nodes, sequential).then(() => foregroundLoad(nodes, sequential))
  const during = foregroundLoad(nodes, sequential)
  const join = await timed(nodes, () => subject.add())
  const receiver = allCpuUs(nodes.slice(NODES)) / 1e6
  const rest = await timed(nodes, () => subject.cleanUp().then(() => untilIdle(nodes, IDLE_SECONDS)))
  const megabytes = ((await subject.fractionOfNewest()) * count * bytes) / 1e6
  const cost = (cpu: number): string => `${cpu.toFixed(1)} CPU s, ${(megabytes / cpu).toFixed(0)} MB per CPU second`
  console.log(
    `${name}, ${count} rows of ${bytes} bytes${hasView ? " with a view" : ""}, ${repairedPercent}% repaired: ${megabytes.toFixed(0)} MB streamed to the new node in ${join.seconds.toFixed(1)} s, ${(megabytes / join.seconds).toFixed(1)} MB/s`,
  )
  console.log(
    `CPU time: ${(join.cpu - receiver).toFixed(1)} s on the existing nodes, ${receiver.toFixed(1)} s on the new node, including its startup`,
  )
  console.log(`an empty node joins in ${empty.seconds.toFixed(1)} s and ${empty.cpu.toFixed(1)} CPU s`)
  const result: JoinResult = { name, ...workload, megabytes, seconds: join.seconds }
  if (rate === 0) {
    result["megabytesPerCpuSecond"] = megabytes / (join.cpu - empty.cpu)
    result["withCleanupMegabytesPerCpuSecond"] = megabytes / (join.cpu + rest.cpu - empty.cpu)
    console.log(`until the new node serves: ${cost(join.cpu - empty.cpu)}`)
    console.log(`with cleanup and compaction: ${cost(join.cpu + rest.cpu - empty.cpu)}`)
  }
  for (const [index, { p99Ms }] of (await during).entries()) {
    const [kind, beforeMs] = [index === 0 ? "reads" : "writes", before[index]?.p99Ms ?? Number.NaN]
    console.log(`${kind}: p99 ${beforeMs.toFixed(1)} ms before, ${p99Ms.toFixed(1)} ms during the join`)
    result[`${kind}BeforeP99Ms`] = beforeMs
    result[`${kind}DuringP99Ms`] = p99Ms
  }
  return result
}

/** Resolves with the number of rows whose keys are sequential, so that reads can find them. */
async function fill(subject: Subject, { count, bytes, repairedPercent }: Workload): Promise<number> {
  const repaired = Math.round((count * repairedPercent) / 100)
  const sequential = repaired === 0 ? count : repaired
  await insert(subject, `s${sequential}`, sequential, bytes)
  if (repaired > 0) await subject.nodetool(0, "repair", "bench")
  if (sequential < count) await insert(subject, `k${NEW_KEYS}`, count - sequential, bytes)
  await untilIdle(subject.nodes, IDLE_SECONDS)
  return sequential
}

async function insert(subject: Subject, keys: string, count: number, bytes: number): Promise<void> {
  const { errors } = await runLoad({
    ...target(subject.nodes),
    connections: NODES,
    consistency: ALL,
    query: "INSERT INTO bench.rows (pk, k, c) VALUES (?, ?, ?)",
    values: `${keys},k${KEYS},r${bytes}`,
    count,
    outstanding: 64,
    seconds: 0,
    warmSeconds: 0,
  })
  if (errors > count / 100) throw new Error(`${errors} of ${count} writes failed`)
  for (let index = 0; index < NODES; index++) await subject.nodetool(index, "flush")
}

function foregroundLoad(nodes: readonly ServerProcess[], { count, bytes, rate }: Workload): Promise<LoadResult[]> {
  if (rate === 0) return Promise.resolve([])
  const shape = { connections: NODES, consistency: QUORUM, outstanding: 64, rate: rate / 2 }
  const load = { ...target(nodes), ...shape, seconds: LOAD_SECONDS, warmSeconds: 1 }
  return Promise.all([
    runLoad({ ...load, query: "SELECT * FROM bench.rows WHERE pk = ?", values: `k${count}` }),
    runLoad({ ...load, query: "INSERT INTO bench.others (pk, c) VALUES (?, ?)", values: `k${KEYS},b${bytes}` }),
  ])
}

/** Returns the elapsed and the CPU seconds. A node that `work` adds counts from its start. */
async function timed(
  nodes: readonly ServerProcess[],
  work: () => Promise<unknown>,
): Promise<{ seconds: number; cpu: number }> {
  const [beganMs, beganUs] = [performance.now(), allCpuUs(nodes)]
  await work()
  return { seconds: (performance.now() - beganMs) / 1000, cpu: (allCpuUs(nodes) - beganUs) / 1e6 }
}

async function createSchema({ address, port }: ServerProcess, hasView: boolean): Promise<void> {
  const connection = await connectTo(address, port)
  await connection.query(
    "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  )
  await connection.query("CREATE TABLE bench.rows (pk text PRIMARY KEY, k text, c text)")
  await connection.query("CREATE TABLE bench.others (pk text PRIMARY KEY, c text)")
  if (hasView)
    await connection.query(
      "CREATE MATERIALIZED VIEW bench.by_k AS SELECT * FROM bench.rows WHERE k IS NOT NULL AND pk IS NOT NULL PRIMARY KEY (k, pk)",
    )
  connection.close()
}
