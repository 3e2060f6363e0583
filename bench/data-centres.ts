// Runs two data centres of three nodes in two network namespaces, with a round trip of 80 ms between them. It counts the
// bytes that cross the link for a write at LOCAL_QUORUM. It then cuts Belvedere's link under a client on each side, and
// fails if a client sees an error or the centres do not converge.
//
//   npm run bench -- data-centres [--only Belvedere,Cassandra,cut] [--cut-seconds 30]
//
// Needs Linux, root, and Debian's iproute2, vde-switch and vde-wirefilter. cluster-tests/oracle/cassandra.ts says what
// Cassandra needs.
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { findJars } from "../cluster-tests/oracle/cassandra.ts"
import { type Database, KINDS, NODES, type Timeouts, schemaOf, until } from "./data-centres/layout.ts"
import { Link, type Traffic } from "./data-centres/link.ts"
import { RemoteSide } from "./data-centres/remote-side.ts"
import { type Row, printTable } from "./report.ts"

interface Cluster {
  readonly database: Database
  readonly sides: readonly [RemoteSide, RemoteSide]
  readonly link: Link
}

const PARTS = ["Belvedere", "Cassandra", "cut"]
const LOADS = [
  { inFlight: 1, rows: 500 },
  { inFlight: 32, rows: 3200 },
]
const IDLE_MS = 10_000
/** How long the clients run before the cut, and again after it. */
const CONNECTED_SECONDS = 10

export async function benchDataCentres(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: "string", default: PARTS.join() },
      "cut-seconds": { type: "string", default: "30" },
    },
  })
  const parts = values.only.split(",")
  if (parts.some((part) => !PARTS.includes(part))) throw new Error(`--only takes some of ${PARTS.join()}`)
  // Maven cannot download anything inside the namespaces.
  if (parts.includes("Cassandra")) findJars()
  const rows: Row[] = []
  for (const database of ["Belvedere", "Cassandra"] as const)
    if (parts.includes(database)) rows.push(...(await withCluster(database, "long", measureBytes)))
  if (rows.length > 0) printTable(rows)
  if (parts.includes("cut"))
    await withCluster("Belvedere", "default", (cluster) => serveThroughCut(cluster, Number(values["cut-seconds"])))
}

async function withCluster<T>(
  database: Database,
  timeouts: Timeouts,
  work: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const sides = [new RemoteSide(database, 1), new RemoteSide(database, 2)] as const
  const link = new Link({ 1: sides[0].pid, 2: sides[1].pid })
  try {
    await Promise.all(sides.map((side) => side.ready))
    await link.start()
    await sides[0].call("start", NODES.slice(0, 1), timeouts)
    await Promise.all([sides[0].call("start", NODES.slice(1), timeouts), sides[1].call("start", NODES, timeouts)])
    return await work({ database, sides, link })
  } finally {
    await Promise.all(sides.map((side) => side.stop()))
    await link.stop()
  }
}

async function createKeyspace({ database, sides }: Cluster, keyspace: string): Promise<void> {
  const wait = database === "Belvedere" ? [`WAIT FOR ALL VIEWS IN KEYSPACE ${keyspace} USING TIMEOUT 100s`] : []
  await sides[0].call("execute", [...schemaOf(keyspace, KINDS[database]), ...wait])
}

/** Centre 1 writes. A measurement lasts until the views of both centres have every row. */
async function measureBytes(cluster: Cluster): Promise<Row[]> {
  const { database, sides, link } = cluster
  await createKeyspace(cluster, "bytes")
  const results: Row[] = []
  for (const kind of KINDS[database]) {
    let total = 0
    const write = async (count: number, inFlight: number): Promise<void> => {
      await sides[0].call("write", `bytes.${kind}`, count, inFlight)
      total += count
      for (const side of sides)
        await until(`${kind} has every row`, async () => (await side.call("count", "bytes", kind, null)) === total)
      // The last acknowledgements are still on their way.
      await sleep(1000)
    }
    // Opens the connections and prepares the statements.
    await write(100, 1)
    const idle = await trafficDuring(link, () => sleep(IDLE_MS))
    for (const { inFlight, rows } of LOADS) {
      const busy = await trafficDuring(link, () => write(rows, inFlight))
      const perWrite = (way: keyof Traffic): number => Math.round((busy[way] - (idle[way] * busy.ms) / idle.ms) / rows)
      const result = {
        database,
        view: kind,
        "in flight": inFlight,
        "bytes out": perWrite("sent"),
        "bytes back": perWrite("received"),
        "bytes out without headers": perWrite("sentData"),
      }
      console.log(JSON.stringify({ ...result, idle, busy }))
      results.push(result)
    }
  }
  return results
}

async function trafficDuring(link: Link, work: () => Promise<void>): Promise<Traffic & { readonly ms: number }> {
  const [before, startMs] = [link.traffic(), performance.now()]
  await work()
  const { sent, sentData, received } = link.traffic()
  return {
    sent: sent - before.sent,
    sentData: sentData - before.sentData,
    received: received - before.received,
    ms: performance.now() - startMs,
  }
}

async function serveThroughCut(cluster: Cluster, cutSeconds: number): Promise<void> {
  const { database, sides, link } = cluster
  await createKeyspace(cluster, "cut")
  const serve = (seconds: number): Promise<number[]> =>
    Promise.all(sides.map((side) => side.call("serve", "cut", seconds)))
  const before = await serve(CONNECTED_SECONDS)
  link.setCut(true)
  const during = await serve(cutSeconds)
  if ((await sides[1].call("count", "cut", "none", 1)) > before[0]!) throw new Error("Writes crossed the cut link")
  link.setCut(false)
  const after = await serve(CONNECTED_SECONDS)
  const total = [...before, ...during, ...after].reduce((sum, rounds) => sum + rounds)
  for (const side of sides)
    for (const kind of KINDS[database])
      await until(`${kind} has converged`, async () => (await side.call("count", "cut", kind, null)) === total)
  console.log(`No errors, and the centres converged. Rounds on each side: ${JSON.stringify({ before, during, after })}`)
}
