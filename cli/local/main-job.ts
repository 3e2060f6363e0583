// The "main job" is the demo that `npm start` runs on its cluster: it loads a data set of cities, creates views and
// shows sample queries.
import { Client, type ClientOptions, types } from "cassandra-driver"
import { KEYSPACE, createAtlas, createViews, isLoaded, readCities } from "./atlas.ts"
import { Connection } from "../client/connection.ts"
import type { LocalCluster } from "../../node/local/local-cluster.ts"
import type { LocalNode } from "../../node/local/local-node.ts"
import { commandText } from "./command-text.ts"
import { connectionOptions, detectTls, superuserCredentials } from "./local-connection.ts"
import { loadCities } from "./load-cities.ts"
import { Progress } from "./progress.ts"
import { builtFraction, runningBuilds } from "./view-builds.ts"

/** Creates a cassandra-driver client for a local cluster. */
export function connect(cluster: LocalCluster, options: ClientOptions = {}): Client {
  const { port, tls } = connectionOptions(cluster)
  return new Client({
    credentials: superuserCredentials(),
    contactPoints: cluster.nodes.map((node) => `${node.address}:${node.nativePort}`),
    // The driver learns only the addresses of peers, and would otherwise contact them on port 9042.
    protocolOptions: { port },
    ...(tls === undefined ? {} : { sslOptions: tls }),
    localDataCenter: "datacenter1",
    pooling: { maxRequestsPerConnection: 2048 },
    socketOptions: { readTimeout: 30_000 },
    ...options,
  })
}

export async function runMainJob(cluster: LocalCluster, print: (line: string) => void, hasBar = false): Promise<void> {
  await detectTls(cluster)
  // The driver would otherwise read the schema again after each of its changes.
  const client = connect(cluster, { isMetadataSyncEnabled: false })
  try {
    await client.connect()
    if (await isLoaded(client)) print(`The data set is already loaded: keyspace ${KEYSPACE}.`)
    else await load(client, cluster, print, hasBar)
    if (await createViewsWithTiming(client, cluster, print, hasBar)) await showQueries(client, print)
    else print("The views are incomplete. Their build continues when every node is running.")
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

async function load(
  client: Client,
  cluster: LocalCluster,
  print: (line: string) => void,
  hasBar: boolean,
): Promise<void> {
  await createAtlas(client, Math.min(3, cluster.nodes.length))
  const cities = readCities()
  const startedMs = performance.now()
  const progress = new Progress(`Loading ${cities.length} cities`, print, hasBar)
  try {
    await loadCities(
      () => connectionOptions(cluster),
      cities,
      (done) => progress.update(done / cities.length),
    )
  } finally {
    progress.stop()
  }
  const rate = Math.round((1000 * cities.length) / (performance.now() - startedMs))
  print(`Loaded ${cities.length} cities at QUORUM in ${progress.elapsed}: ${rate} rows/s`)
}

function isRunning({ state }: LocalNode): boolean {
  return state === "running"
}

/** Resolves with false if a stopped node holds up the build, which needs every replica of the views. */
async function createViewsWithTiming(
  client: Client,
  cluster: LocalCluster,
  print: (line: string) => void,
  hasBar: boolean,
): Promise<boolean> {
  const running = (): number => cluster.nodes.filter(isRunning).length
  const startedMs = performance.now()
  const connection = await Connection.open(connectionOptions(cluster))
  let build: { readonly names: readonly string[]; readonly progress: Progress } | undefined
  try {
    const isBuilt = await createViews(client, running, async (building) => {
      if (running() < cluster.nodes.length) return false
      build ??= {
        names: building.map((name) => `${KEYSPACE}.${name}`),
        progress: new Progress(`Building ${building.length} view${building.length === 1 ? "" : "s"}`, print, hasBar),
      }
      // Progress is only for display, so the build continues if the node that reports it has stopped.
      const builds = await runningBuilds(connection).catch(() => null)
      if (builds !== null) build.progress.update(builtFraction(build.names, builds))
      return true
    })
    if (!isBuilt) return false
  } finally {
    build?.progress.stop()
    connection.close()
  }
  if (build === undefined) return true
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1)
  print(`Views built on ${running()} node${running() === 1 ? "" : "s"} in ${seconds} s: ${build.names.join(", ")}`)
  return true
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
