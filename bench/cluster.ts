// Measures what a request costs across a cluster: three nodes at replication factor 3, with QUORUM reads and writes
// that use every node as coordinator. The main result is the combined CPU time of the three processes per request,
// because they share the machine with the load generator.
//
//   npm run bench -- cluster [--only write,view1] [--shapes 3x32] [--seconds 5] [--rounds 1] [--keys 200000]
//     [--profile DIRECTORY] [--address A] [--nodes 3] [--copies 3]
//
// The shape 3x32 means 3 connections to each node, with 32 requests in flight on each. `--copies` is the replication
// factor.
//
// Views are updated asynchronously, so the benchmark waits for pending view updates after the load ends and includes
// their CPU time in "settled us". Otherwise deferring work would look like saving it.
import { parseArgs } from "node:util"
import type { JobStatus } from "../coordinator/views/jobs/job-status.ts"
import { addressAfter } from "../node/local/local-cluster.ts"
import { type LoadResult, runLoad } from "./load.ts"
import { type Workload, choose } from "./node-workloads.ts"
import { cpuTime, residentMiB } from "./process-cpu.ts"
import { median, printTable } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, startNode } from "./server-process.ts"

const QUORUM = 4
const TEXTS = Array.from({ length: 5 }, () => "b34").join(",")
const INSERT = "(pk, ck, c0, c1, c2, c3, c4) VALUES (?, ?, ?, ?, ?, ?, ?)"
const SHAPES = ["3x128", "3x32"]
const ADMIN_PORT = 7199

function workloads(keys: number): Workload[] {
  const moving = `k${keys}`
  return [
    { name: "write", query: `INSERT INTO bench.rows ${INSERT}`, values: `k${keys},i1,${TEXTS}`, shapes: SHAPES },
    {
      name: "read",
      query: "SELECT * FROM bench.rows WHERE pk = ? AND ck = ?",
      values: `k${keys},i1`,
      shapes: SHAPES,
      fill: { query: `INSERT INTO bench.rows ${INSERT}`, values: `s${keys},i1,${TEXTS}`, count: keys },
    },
    {
      name: "conditional",
      query: "UPDATE bench.rows SET c0 = ? WHERE pk = ? AND ck = ? IF EXISTS",
      values: `b34,k${keys},i1`,
      shapes: ["3x16"],
      fill: { query: `INSERT INTO bench.rows ${INSERT}`, values: `s${keys},i1,${TEXTS}`, count: keys },
    },
    {
      name: "view1",
      query: "INSERT INTO bench.one (pk, k1, c0, c1, c2) VALUES (?, ?, ?, ?, ?)",
      values: `${moving},${moving},b34,b34,b34`,
      shapes: SHAPES,
    },
    {
      name: "view3",
      query: "INSERT INTO bench.three (pk, k1, k2, k3, c0, c1) VALUES (?, ?, ?, ?, ?, ?)",
      values: `${moving},${moving},${moving},${moving},b34,b34`,
      shapes: ["3x32"],
    },
    {
      name: "synchronous",
      query: "INSERT INTO bench.settled (pk, k1, k2, c0) VALUES (?, ?, ?, ?)",
      values: `${moving},${moving},${moving},b34`,
      shapes: ["3x32"],
    },
  ]
}

const SCHEMA = [
  "CREATE TABLE bench.rows (pk text, ck int, c0 text, c1 text, c2 text, c3 text, c4 text, PRIMARY KEY (pk, ck))",
  ...["one", "three"].map(
    (name) => `CREATE TABLE bench.${name} (pk text PRIMARY KEY, k1 text, k2 text, k3 text, c0 text, c1 text, c2 text)`,
  ),
  ...["one k1", "three k1", "three k2", "three k3"].map((view) => {
    const [table, key] = view.split(" ")
    return `CREATE MATERIALIZED VIEW bench.${table}_by_${key} AS SELECT * FROM bench.${table} WHERE ${key} IS NOT NULL AND pk IS NOT NULL PRIMARY KEY (${key}, pk)`
  }),
  // Two cells decide this view's key, so the replicas compare their rows (coordinator/writes/row-settlement.ts).
  "CREATE TABLE bench.settled (pk text PRIMARY KEY, k1 text, k2 text, c0 text)",
  "CREATE MATERIALIZED VIEW bench.pairs AS SELECT * FROM bench.settled WHERE k1 IS NOT NULL AND k2 IS NOT NULL PRIMARY KEY (k1, k2, pk) WITH synchronous_updates = true",
]

/** The result of one run. Printed as JSON; property names are part of the output format. */
export interface ClusterMeasurement extends LoadResult {
  readonly workload: string
  readonly shape: string
  /** CPU time per request, summed over all threads of all nodes, until no view update is pending. */
  readonly settledUs: number
}

export async function benchCluster(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: "string" },
      shapes: { type: "string" },
      seconds: { type: "string", default: "5" },
      rounds: { type: "string", default: "1" },
      keys: { type: "string", default: "200000" },
      profile: { type: "string" },
      address: { type: "string", default: "127.0.84.1" },
      nodes: { type: "string", default: "3" },
      copies: { type: "string", default: "3" },
    },
  })
  const nodes: ServerProcess[] = []
  const measurements: ClusterMeasurement[] = []
  try {
    for (let index = 0; index < Number(values.nodes); index++)
      nodes.push(
        await startNode(addressAfter(values.address, index), values.profile ?? null, [
          ...(index === 0 ? ["--begin"] : []),
          "--seeds",
          `${values.address}:7000`,
          "--rack",
          `r${index + 1}`,
        ]),
      )
    await createBenchKeyspace(nodes[0]!, [
      `CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${Number(values.copies)}}`,
      ...SCHEMA,
    ])
    const chosen = choose(workloads(Number(values.keys)), values.only?.split(","))
    for (let round = 0; round < Number(values.rounds); round++) {
      for (const workload of chosen) {
        if (round === 0 && workload.fill !== undefined)
          await runLoad({
            ...target(nodes),
            ...workload.fill,
            connections: nodes.length,
            outstanding: 64,
            seconds: 0,
            warmSeconds: 0,
            consistency: QUORUM,
          })
        for (const shape of values.shapes?.split(",") ?? workload.shapes) {
          measurements.push(await measure(nodes, workload, shape, Number(values.seconds)))
        }
      }
    }
    printTable(summary(measurements))
    console.log(`resident after all: ${nodes.map(({ pid }) => residentMiB(pid).toFixed(0)).join(", ")} MiB`)
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
  }
}

async function measure(
  nodes: readonly ServerProcess[],
  workload: Workload,
  shape: string,
  seconds: number,
): Promise<ClusterMeasurement> {
  const [perNode, outstanding] = shape.split("x").map(Number) as [number, number]
  const load = {
    ...target(nodes),
    query: workload.query,
    values: workload.values,
    connections: perNode * nodes.length,
    outstanding,
    consistency: QUORUM,
  }
  // Warm up in a separate run and drain its view updates, so that they are not charged to the measured run.
  await runLoad({ ...load, seconds: Math.min(2, seconds), warmSeconds: 0 })
  await untilViewUpdatesDelivered(nodes)
  const before = allCpuUs(nodes)
  const result = await runLoad({ ...load, seconds, warmSeconds: 0 })
  await untilViewUpdatesDelivered(nodes)
  // Conditional updates that contend for a key may fail with an unknown outcome, so a few errors are allowed.
  if (result.errors > (workload.name === "conditional" ? result.requests / 500 : 0))
    throw new Error(`${workload.name} ${shape}: ${result.errors} errors`)
  const measurement = {
    workload: workload.name,
    shape,
    ...result,
    settledUs: (allCpuUs(nodes) - before) / result.requests,
  }
  console.log(JSON.stringify(measurement))
  return measurement
}

/** Polls `/health` until no node has undelivered view updates. */
export async function untilViewUpdatesDelivered(nodes: readonly ServerProcess[]): Promise<void> {
  for (;;) {
    const pending = await Promise.all(
      nodes.map(async ({ address }) => {
        const health = (await (await fetch(`http://${address}:${ADMIN_PORT}/health`)).json()) as {
          readonly pendingViewUpdates: number
        }
        return health.pendingViewUpdates
      }),
    )
    if (pending.every((count) => count === 0)) return
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
}

/** Pauses the background scrubs of the existing views, which would otherwise check new rows during a measurement. */
export async function pauseScrubs(address: string): Promise<void> {
  const operate = async (path: string): Promise<unknown> => {
    const response = await fetch(`http://${address}:${ADMIN_PORT}/operations/${path}`, { method: "POST" })
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
    return response.json()
  }
  const { rows } = (await operate("viewjobs")) as { rows: JobStatus[] }
  for (const job of rows)
    if (job.kind === "scrub" && job.state !== "paused") await operate(`viewpause?job=${job.job_id}`)
}

export function allCpuUs(nodes: readonly ServerProcess[]): number {
  return nodes.reduce((sum, { pid }) => sum + cpuTime(pid).allUs, 0)
}

/** The fields of a `Load` that spread its connections over all of `nodes`. */
export function target(nodes: readonly ServerProcess[]): {
  address: string
  port: number
  pid: number
  others: { address: string; pid: number }[]
} {
  const [first, ...others] = nodes as [ServerProcess, ...ServerProcess[]]
  return {
    address: first.address,
    port: first.port,
    pid: first.pid,
    others: others.map(({ address, pid }) => ({ address, pid })),
  }
}

function summary(measurements: readonly ClusterMeasurement[]): Record<string, string | number | null>[] {
  const names = [...new Set(measurements.map(({ workload, shape }) => `${workload} ${shape}`))]
  return names.map((name) => {
    const rounds = measurements.filter(({ workload, shape }) => `${workload} ${shape}` === name)
    const of = (pick: (measurement: ClusterMeasurement) => number): number => median(rounds.map(pick))
    return {
      workload: name,
      "requests/s": of((measurement) => measurement.requestsPerSecond),
      "main us": of((measurement) => measurement.serverMainUs ?? Number.NaN),
      "all us": of((measurement) => measurement.serverAllUs ?? Number.NaN),
      "settled us": of((measurement) => measurement.settledUs),
      "p50 ms": of((measurement) => measurement.p50Ms),
      "p99 ms": of((measurement) => measurement.p99Ms),
      "client us": of((measurement) => measurement.clientUs),
    }
  })
}
