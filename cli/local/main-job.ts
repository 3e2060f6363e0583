// The "main job" is the demo that `npm start` runs on its cluster: it loads a data set of cities, creates views and
// shows sample queries.
import { Client, types } from "cassandra-driver"
import { Presets, SingleBar } from "cli-progress"
import { KEYSPACE, createAtlas, createViews, isLoaded, loadCities, readCities } from "./atlas.ts"
import { SUPERUSER } from "../../node/settings/security-settings.ts"
import type { LocalCluster } from "../../node/local/local-cluster.ts"
import type { LocalNode } from "../../node/local/local-node.ts"
import { commandText } from "./command-text.ts"

const CONCURRENCY = 256

/** Creates a cassandra-driver client for a local cluster. */
export function connect(cluster: LocalCluster): Client {
  // If the nodes require a password, they read it from the same environment variable.
  const password = process.env["CASSANDRA_SUPERUSER_PASSWORD"] ?? ""
  return new Client({
    ...(password === "" ? {} : { credentials: { username: SUPERUSER, password } }),
    contactPoints: cluster.nodes.map((node) => `${node.address}:${node.nativePort}`),
    localDataCenter: "datacenter1",
    pooling: { maxRequestsPerConnection: 2048 },
    socketOptions: { readTimeout: 30_000 },
  })
}

export async function runMainJob(cluster: LocalCluster, print: (line: string) => void): Promise<void> {
  const client = connect(cluster)
  try {
    await client.connect()
    if (await isLoaded(client)) print(`The data set is already loaded: keyspace ${KEYSPACE}.`)
    else await load(client, cluster.nodes.length, print)
    await createViewsWithTiming(client, cluster, print)
    await showQueries(client, print)
    const node = cluster.nodes.find(isRunning) ?? (cluster.nodes[0] as LocalNode)
    print(
      `Connect with cqlsh:   ${commandText("cqlsh")} ${node.address} ${node.nativePort}      (or -e "SELECT * FROM ${KEYSPACE}.cities_by_country WHERE country = 'IS' LIMIT 5")`,
    )
    print(
      `Connect with a driver: contact points ${cluster.nodes.map((each) => `${each.address}:${each.nativePort}`).join(", ")}, data centre datacenter1`,
    )
  } finally {
    await client.shutdown()
  }
}

async function load(client: Client, nodes: number, print: (line: string) => void): Promise<void> {
  await createAtlas(client, Math.min(3, nodes))
  const cities = readCities()
  const startedMs = performance.now()
  const bar = process.stdout.isTTY
    ? new SingleBar(
        { format: "Loading cities |{bar}| {value}/{total} {eta_formatted}", hideCursor: true },
        Presets.shades_classic,
      )
    : null
  if (bar === null) print(`Loading ${cities.length} cities`)
  bar?.start(cities.length, 0)
  await loadCities(client, cities, types.consistencies.quorum, CONCURRENCY, (done) => bar?.update(done))
  bar?.stop()
  const seconds = (performance.now() - startedMs) / 1000
  print(
    `Loaded ${cities.length} cities at QUORUM in ${seconds.toFixed(1)} s: ${Math.round(cities.length / seconds)} rows/s`,
  )
}

function isRunning({ state }: LocalNode): boolean {
  return state === "running"
}

async function createViewsWithTiming(
  client: Client,
  cluster: LocalCluster,
  print: (line: string) => void,
): Promise<void> {
  // Wait only for running nodes. A node that failed to start or has exited builds its ranges when it is back.
  const running = (): number => cluster.nodes.filter(isRunning).length
  const startedMs = performance.now()
  let waited = false
  await createViews(client, running, (building) => {
    if (!waited) print(`Building ${building.join(", ")}`)
    waited = true
  })
  const nodes = running()
  if (waited)
    print(
      `Views built on ${nodes} node${nodes === 1 ? "" : "s"} in ${((performance.now() - startedMs) / 1000).toFixed(1)} s`,
    )
}

async function showQueries(client: Client, print: (line: string) => void): Promise<void> {
  const queries = [
    `SELECT cities, people FROM ${KEYSPACE}.countries WHERE country = 'CH'`,
    `SELECT name, country FROM ${KEYSPACE}.cities_by_population WHERE population = 100000 LIMIT 3`,
  ]
  for (const query of queries) {
    const startedMs = performance.now()
    const result = await client.execute(query, [], { consistency: types.consistencies.quorum })
    const rows = result.rows.map((row) => Object.values(row).map(String).join(", ")).join(" | ")
    print(`${query}   at QUORUM\n    ${rows}   (${(performance.now() - startedMs).toFixed(1)} ms)`)
  }
}
