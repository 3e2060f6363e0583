// Measures operations on one large table. Run it at two sizes: the CPU time per row and the peak memory should not grow.
//
//   npm run bench -- large [--rows 1000000] [--nodes 1] [--only NAMES] [--profile DIRECTORY] [--address A]
//
//   keyed, filter, aggregate, join, unnest, top-n, window, staged
//             builds a view of this kind, and drops it
//   index     builds a secondary index
//   scrub     compares a view with its table, and finds nothing
//   refresh   builds an on-demand view, and refreshes it after no change, after 1 % of the rows moved, and completely
//   repair    repairs the table twice, and finds nothing; needs several nodes
//   backup    backs up the cluster
//   restore   restores a backup into a new cluster, on which the remaining operations run
//   truncate  truncates the table
//   drop      drops the table, which is first loaded again if it was truncated
//
// The replication factor is the number of nodes, up to 3. CPU time is that of all nodes, without the client's, and
// "each" divides it by the table's rows. Memory is the resident size of the largest node.
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { LargeCluster } from "./large-cluster.ts"
import { connectTo } from "./cql-connection.ts"
import { OperationMeter } from "./operation-meter.ts"
import { belvedere, nodetool } from "./server-process.ts"
import { inDirectory } from "./storage-measure.ts"

const ORDERS = "orders WHERE customer IS NOT NULL"
const VIEWS = {
  keyed: `SELECT * FROM ${ORDERS} AND id IS NOT NULL PRIMARY KEY (customer, id)`,
  filter: "SELECT id, amount FROM orders WHERE amount > 500000",
  aggregate: `SELECT customer, count(*) AS n, max(amount) AS largest FROM ${ORDERS} GROUP BY customer`,
  join: "SELECT o.customer, o.id, o.amount, c.name FROM orders o JOIN customers c ON c.id = o.customer",
  unnest: "SELECT tag, id, amount FROM orders, UNNEST(tags) AS tag",
  "top-n": `SELECT customer, id, amount FROM ${ORDERS} AND amount IS NOT NULL
    QUALIFY row_number() OVER (PARTITION BY customer ORDER BY amount DESC) <= 10`,
  window: `SELECT customer, id, sum(amount) OVER (PARTITION BY customer ORDER BY id) AS total FROM ${ORDERS}`,
  staged: `SELECT customer, sum(amount) AS total, rank() OVER (ORDER BY sum(amount) DESC) AS place
    FROM ${ORDERS} GROUP BY customer`,
} as const
const NAMES = [...Object.keys(VIEWS), "index", "scrub", "refresh", "repair", "backup", "restore", "truncate", "drop"]
const OPTIONS = {
  rows: { type: "string", default: "1000000" },
  nodes: { type: "string", default: "1" },
  only: { type: "string", default: NAMES.join(",") },
  profile: { type: "string" },
  address: { type: "string", default: "127.0.86.1" },
} as const
const DROP_VIEW = "DROP MATERIALIZED VIEW bench.v"
const POLL_MS = 250

interface Run {
  readonly cluster: LargeCluster
  readonly rows: number
  readonly only: ReadonlySet<string>
  readonly measure: (operation: string, work: () => Promise<unknown>) => Promise<void>
}

export async function benchLarge(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const [rows, nodes] = [Number(values.rows), Number(values.nodes)]
  if (![rows, nodes].every((count) => Number.isInteger(count) && count > 0))
    throw new Error("--rows and --nodes take positive integers")
  const only = new Set(values.only.split(","))
  if ([...only].some((name) => !NAMES.includes(name))) throw new Error(`--only takes some of ${NAMES.join(",")}`)
  const cluster = new LargeCluster({ rows, nodes, address: values.address, profile: values.profile ?? null })
  const meter = new OperationMeter()
  const run: Run = { cluster, rows, only, measure: (name, work) => meter.measure(name, cluster.nodes, rows, work) }
  try {
    await cluster.start()
    await cluster.createTables()
    await run.measure("load", () => load(run))
    await builds(run)
    if (only.has("index")) await index(run)
    if (only.has("refresh")) await refreshes(run)
    if (only.has("repair")) await repairs(run)
    if (only.has("backup") || only.has("restore")) await backupAndRestore(run)
    await removals(run)
  } finally {
    await cluster.stop()
    meter.print()
  }
}

async function load({ cluster, rows }: Run): Promise<void> {
  await cluster.writeOrders(rows)
  await cluster.flush()
}

async function builds({ cluster, only, measure }: Run): Promise<void> {
  for (const [kind, definition] of Object.entries(VIEWS)) {
    const isScrubbed = kind === "keyed" && only.has("scrub")
    if (!only.has(kind) && !isScrubbed) continue
    await measure(`build: ${kind}`, () => cluster.buildView(definition))
    if (isScrubbed) await measure("scrub", () => cluster.runJob("REPAIR"))
    await cluster.query(DROP_VIEW)
  }
}

async function index({ cluster, measure }: Run): Promise<void> {
  await measure("build: index", async () => {
    await cluster.query("CREATE INDEX by_customer ON bench.orders (customer)")
    for (const { address, port } of cluster.nodes) {
      const connection = await connectTo(address, port)
      while ((await connection.query('SELECT * FROM system."IndexInfo"')).rows.length === 0) await sleep(POLL_MS)
      connection.close()
    }
  })
  await cluster.query("DROP INDEX bench.by_customer")
}

async function refreshes({ cluster, rows, measure }: Run): Promise<void> {
  await measure("build: on demand", () => cluster.buildView(`${VIEWS.keyed} WITH refresh = 'on_demand'`))
  await measure("first refresh, no change", () => cluster.runJob("REFRESH"))
  await cluster.writeOrders(Math.ceil(rows / 100))
  await measure("refresh, 1 % changed", () => cluster.runJob("REFRESH"))
  await measure("complete refresh", () => cluster.runJob("REFRESH", "COMPLETE"))
  await cluster.query(DROP_VIEW)
}

async function repairs({ cluster, measure }: Run): Promise<void> {
  if (cluster.nodes.length === 1) return console.error("repair is skipped, because it needs --nodes 2 or more")
  for (const name of ["repair", "second repair"])
    await measure(name, async () => {
      for (const { address } of cluster.nodes) await nodetool(address, "repair", "-pr", "bench", "orders")
    })
}

async function backupAndRestore({ cluster, only, measure }: Run): Promise<void> {
  await inDirectory(async (directory) => {
    const args = [`${directory}/backup`, "-h", cluster.nodes[0]!.address]
    await measure("backup", () => belvedere("backup", ...args))
    if (!only.has("restore")) return
    await cluster.stop()
    await cluster.start()
    await measure("restore", () => belvedere("restore", ...args))
  })
}

async function removals(run: Run): Promise<void> {
  const { cluster, only, measure } = run
  if (only.has("truncate")) await measure("truncate", () => cluster.query("TRUNCATE bench.orders"))
  if (!only.has("drop")) return
  if (only.has("truncate")) await load(run)
  await measure("drop", () => cluster.query("DROP TABLE bench.orders"))
}
