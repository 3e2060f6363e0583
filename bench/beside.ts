// Measures one node whose data is far larger than its caches, and above all the latency of reads by key while it does
// long work. The files stay in the page cache. `--cassandra` then repeats on Cassandra the work that it can do.
//
//   npm run bench -- beside [--rows 5000000] [--seconds 20] [--only "a scan,a sort"] [--cassandra] [--profile DIRECTORY]
import { setTimeout } from "node:timers/promises"
import { parseArgs } from "node:util"
import { Cassandra } from "../cluster-tests/oracle/cassandra.ts"
import { connectTo } from "./cql-connection.ts"
import { type Load, type LoadResult, runLoad } from "./load.ts"
import { cpuTime, proportionalKiB } from "./process-cpu.ts"
import { printTable } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, runningServer, startNode } from "./server-process.ts"
import { untilIdle } from "./sustained.ts"
import { warmUp } from "./warm-up.ts"

const OPTIONS = {
  rows: { type: "string", default: "5000000" },
  seconds: { type: "string", default: "20" },
  only: { type: "string" },
  cassandra: { type: "boolean" },
  profile: { type: "string" },
} as const
const READS_PER_SECOND = 3000
const SORTED_ROWS = 100_000
const MAX_WARM_UPS = 30
const INSERT = "(pk, a, c, d) VALUES (?, ?, ?, ?)"
const BY_A = "WHERE a IS NOT NULL AND pk IS NOT NULL PRIMARY KEY (a, pk)"
const SCHEMA = [
  "CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  ...["large", "small"].map((name) => `CREATE TABLE bench.${name} (pk text PRIMARY KEY, a int, c text, d text)`),
  `CREATE MATERIALIZED VIEW bench.sorted AS SELECT a, pk FROM bench.small ${BY_A}`,
]

type Requests = Pick<Load, "query" | "values"> & Partial<Load>

/** Work that runs beside the reads: a client's requests, or the build of the view with this definition. */
interface Work {
  readonly name: string
  readonly requests?: Requests
  readonly view?: string
  readonly isExtension?: boolean
}

function works(rows: number): Work[] {
  const write = { query: `INSERT INTO bench.large ${INSERT}`, values: `k${rows},i1000000,b200,b200` }
  const sort = { query: "SELECT * FROM bench.sorted ORDER BY a + ? LIMIT 5000", values: "i10" }
  const view = "SELECT a % 10 AS digit, count(*) FROM (SELECT a FROM bench.small GROUP BY a) x GROUP BY 1"
  return [
    { name: "nothing" },
    { name: "8,000 writes a second", requests: { ...write, connections: 8, outstanding: 128, rate: 8000 } },
    { name: "a scan", requests: scan(rows) },
    { name: "a sort", requests: sort, isExtension: true },
    { name: "a build in stages", view, isExtension: true },
    { name: "a view build", view: `SELECT a, pk FROM bench.large ${BY_A}` },
  ]
}

function scan(rows: number): Requests {
  return { query: "SELECT * FROM bench.large WHERE token(pk) > token(?) LIMIT 5000", values: `k${rows}` }
}

export async function benchBeside(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const [rows, seconds] = [Number(values.rows), Number(values.seconds)]
  const chosen = works(rows).filter(({ name }) => values.only?.split(",").includes(name) ?? true)
  const node = await startNode("127.64.3.1", values.profile ?? null)
  const ours = await measure(node, rows, seconds, chosen).finally(() => node.stop())
  let theirs = new Map<string, number>()
  if (values.cassandra === true) {
    const cassandra = await Cassandra.startForSpeed("127.64.3.2", "4G")
    const peer = runningServer(`${cassandra.address}:9042:${cassandra.pid}`)
    const common = chosen.filter(({ isExtension }) => isExtension !== true)
    theirs = await measure(peer, rows, seconds, common).finally(() => cassandra.stop())
  }
  printTable(
    [...ours].map(([name, value]) => ({ measurement: name, Belvedere: value, Cassandra: theirs.get(name) ?? null })),
  )
}

async function measure(
  server: ServerProcess,
  rows: number,
  seconds: number,
  chosen: readonly Work[],
): Promise<Map<string, number>> {
  const results = new Map<string, number>()
  const record = (name: string, value: number | null): void => {
    results.set(name, value ?? Number.NaN)
    console.log(JSON.stringify({ [name]: value }))
  }
  let errors = 0
  const run = async (requests: Requests): Promise<LoadResult> => {
    const result = await runLoad({
      ...server.target,
      connections: 1,
      outstanding: 1,
      seconds,
      warmSeconds: 1,
      ...requests,
    })
    errors += result.errors
    return result
  }
  const fill = async (table: string, count: number): Promise<void> => {
    const values = `s${count},i1000000,b200,b200`
    await run({ query: `INSERT INTO bench.${table} ${INSERT}`, values, count, connections: 8, outstanding: 32 })
    await untilIdle(server.pid, 5000 * seconds)
  }
  await createBenchKeyspace(server, SCHEMA)
  await fill("small", SORTED_ROWS)
  const beforeUs = cpuTime(server.pid).allUs
  await fill("large", rows)
  record("Loading with compaction, CPU µs per row", (cpuTime(server.pid).allUs - beforeUs) / rows)

  const read = { query: "SELECT * FROM bench.large WHERE pk = ?", values: `k${rows}`, connections: 8, outstanding: 16 }
  for (const [name, requests, rowsEach] of [
    ["Reading by key", read, 1],
    ["Scanning", scan(rows), 5000],
  ] as const) {
    const { last, isSteady } = await warmUp(
      [server.pid],
      (changes) => run({ ...requests, ...changes, seconds: seconds / 4, warmSeconds: 0 }),
      MAX_WARM_UPS,
    )
    if (!isSteady) console.error(`${name}: the server at ${server.address} did not become steady`)
    record(`${name}, CPU µs per row`, (last.serverAllUs as number) / rowsEach)
  }
  for (const work of chosen) {
    await untilIdle(server.pid, 1000 * seconds)
    const reads = { ...read, outstanding: 128, rate: READS_PER_SECOND }
    const [{ p50Ms, p99Ms }] = await Promise.all([
      work.view === undefined ? run(reads) : whileBuilding(server, work.view, () => run(reads)),
      work.requests === undefined ? null : run(work.requests),
    ])
    record(`Reads beside ${work.name}, median ms`, p50Ms)
    record(`Reads beside ${work.name}, p99 ms`, p99Ms)
  }
  record("Memory at the end, MiB", proportionalKiB(server.pid) / 1024)
  record("Failed requests", errors)
  return results
}

/** Builds the view again and again until `work` has ended. */
async function whileBuilding<T>(server: ServerProcess, definition: string, work: () => Promise<T>): Promise<T> {
  const connection = await connectTo(server.address, server.port)
  const result = work()
  const hasEnded = (): Promise<boolean> => Promise.race([result.then(() => true), setTimeout(100, false)])
  const isBuilt = async (): Promise<boolean> => {
    const built = await connection.query(
      "SELECT * FROM system.built_views WHERE keyspace_name = 'bench' AND view_name = 'built'",
    )
    return built.kind === "rows" && built.rows.length > 0
  }
  try {
    do {
      await connection.query(`CREATE MATERIALIZED VIEW bench.built AS ${definition}`)
      while (!(await hasEnded()) && !(await isBuilt()));
      await connection.query("DROP MATERIALIZED VIEW bench.built")
    } while (!(await hasEnded()))
  } finally {
    connection.close()
  }
  return result
}
