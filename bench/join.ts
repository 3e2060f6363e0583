// Measures bootstrap: a fourth node joins three that hold data at replication factor 3. Reports the streaming rate and
// the effect on client latency.
//
//   npm run bench -- join [--megabytes 500] [--row 500] [--view] [--rate 2000] [--address A]
//
//   --megabytes  total size of the values in the table; the new node receives about three quarters
//   --row        bytes per value
//   --view       gives the table a materialized view
//   --rate       QUORUM reads plus writes per second, measured before the join and during its first twenty seconds
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { allCpuUs } from "./cluster.ts"
import { connectTo } from "./cql-connection.ts"
import { type LoadResult, runLoad } from "./load.ts"
import { type ServerProcess, startNode } from "./server-process.ts"

const NODES = 3
const QUORUM = 4
const ADMIN_PORT = 7199
const KEYS = 100_000
const LOAD_SECONDS = 20
const QUIET_US_PER_SECOND = 200_000
const MAX_SETTLING_SECONDS = 600

interface Member {
  readonly state: string
  readonly owns: number | null
}

export async function benchJoin(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      megabytes: { type: "string", default: "500" },
      row: { type: "string", default: "500" },
      view: { type: "boolean", default: false },
      rate: { type: "string", default: "0" },
      profile: { type: "string" },
      address: { type: "string", default: "127.0.85.1" },
    },
  })
  const nodes: ServerProcess[] = []
  const start = async (): Promise<void> => {
    const last = values.address.split(".").slice(0, 3)
    const address = [...last, Number(values.address.split(".")[3]) + nodes.length].join(".")
    nodes.push(
      await startNode(address, values.profile ?? null, [
        ...(nodes.length === 0 ? ["--begin"] : []),
        "--seeds",
        `${values.address}:7000`,
      ]),
    )
  }
  try {
    while (nodes.length < NODES) await start()
    const [first] = nodes as [ServerProcess]
    const bytes = Number(values.row)
    const count = Math.ceil((Number(values.megabytes) * 1e6) / bytes)
    await createSchema(first, values.view)
    const target = {
      address: first.address,
      port: first.port,
      connections: NODES,
      consistency: QUORUM,
      others: nodes.slice(1).map(({ address, pid }) => ({ address, pid })),
    }
    await runLoad({
      ...target,
      query: "INSERT INTO bench.rows (pk, k, c) VALUES (?, ?, ?)",
      values: `s${count},k${KEYS},b${bytes}`,
      count,
      outstanding: 64,
      seconds: 0,
      warmSeconds: 0,
    })
    await untilQuiet(nodes)
    const rate = Number(values.rate)
    const load = (seconds: number): Promise<LoadResult[]> =>
      Promise.all([
        runLoad({
          ...target,
          query: "SELECT * FROM bench.rows WHERE pk = ?",
          values: `k${count}`,
          outstanding: 64,
          rate: rate / 2,
          seconds,
          warmSeconds: 1,
        }),
        runLoad({
          ...target,
          query: "INSERT INTO bench.others (pk, c) VALUES (?, ?)",
          values: `k${KEYS},b${bytes}`,
          outstanding: 64,
          rate: rate / 2,
          seconds,
          warmSeconds: 1,
        }),
      ])
    // The first run only warms up the JIT compiler.
    const before = rate === 0 ? [] : await load(LOAD_SECONDS).then(() => load(LOAD_SECONDS))
    const cpuBefore = allCpuUs(nodes)
    let during: Promise<LoadResult[]> = Promise.resolve([])
    const seconds = await timeJoin(start, first, () => {
      if (rate > 0) during = load(LOAD_SECONDS)
    })
    const [source, receiver] = [allCpuUs(nodes.slice(0, NODES)) - cpuBefore, allCpuUs(nodes.slice(NODES))]
    const ownedFraction = (await membersOf(first)).at(-1)?.owns ?? Number.NaN
    const megabytes = (ownedFraction * count * bytes) / 1e6
    console.log(
      `${count} rows of ${bytes} bytes${values.view ? " with a view" : ""}: ${megabytes.toFixed(0)} MB streamed to the new node in ${seconds.toFixed(1)} s, ${(megabytes / seconds).toFixed(1)} MB/s`,
    )
    console.log(
      `CPU time: ${(source / 1e6).toFixed(1)} s on the existing nodes, ${(receiver / 1e6).toFixed(1)} s on the new node, including its startup`,
    )
    const after = await during
    before.forEach((quiet, index) =>
      console.log(
        `${index === 0 ? "reads" : "writes"}: p99 ${quiet.p99Ms.toFixed(1)} ms before, ${after[index]?.p99Ms.toFixed(1)} ms during the join`,
      ),
    )
  } finally {
    await Promise.all(nodes.map((node) => node.stop()))
  }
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

/**
 * Waits until the nodes are nearly idle, so that flushes and compactions left from loading are not charged to the join.
 */
async function untilQuiet(nodes: readonly ServerProcess[]): Promise<void> {
  for (
    let left = MAX_SETTLING_SECONDS, before = -Infinity;
    left > 0 && allCpuUs(nodes) - before > QUIET_US_PER_SECOND;
    left--
  ) {
    before = allCpuUs(nodes)
    await sleep(1000)
  }
}

async function membersOf({ address }: ServerProcess): Promise<readonly Member[]> {
  const answer = await fetch(`http://${address}:${ADMIN_PORT}/operations/status`, { method: "POST" })
  return ((await answer.json()) as { members: readonly Member[] }).members
}

/**
 * Starts the new node and returns the seconds from its appearance in the member list until its state is "normal". Calls
 * `begun` when it appears.
 */
async function timeJoin(start: () => Promise<void>, first: ServerProcess, begun: () => void): Promise<number> {
  let beganMs = 0
  const starting = start()
  for (;;) {
    const newest = (await membersOf(first))[NODES]
    if (newest !== undefined && beganMs === 0) {
      beganMs = performance.now()
      begun()
    }
    if (newest?.state === "normal") break
    await sleep(200)
  }
  const seconds = (performance.now() - beganMs) / 1000
  await starting
  return seconds
}
