// The cluster of one run: new nodes that record requests, on free ports and in a temporary directory.
import { mkdtempSync, rmSync, statSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { type ControlEndpoint, readControlEndpoint } from "../../../node/local/control-endpoint.ts"
import { LocalCluster } from "../../../node/local/local-cluster.ts"
import { type LocalNode, endText } from "../../../node/local/local-node.ts"
import { layoutOf } from "../../../node/members/local-layout.ts"
import { REQUEST_FILE } from "../../../node/recording/request-record.ts"
import { Connection } from "../../client/connection.ts"
import { findFreePorts } from "../../local/free-addresses.ts"
import { InitScripts } from "../../local/init-scripts.ts"
import { Journal } from "../../local/journal.ts"
import { connectionOptions, detectTls } from "../../local/local-connection.ts"
import { serveControl } from "../../local/local-control.ts"
import { waitForViewBuilds } from "../../local/view-builds.ts"
import type { ClusterShape } from "../schedule/schedule.ts"
import { waitUntilConnected } from "./recovery.ts"
import { Watchdog } from "./watchdog.ts"

const LOG_LINES = 2000
const EVENTS = 500
/** The convergence check repairs each token range of each table separately. */
const TOKENS_PER_NODE = 2
/** If the --init scripts have used more of the space for records, it is worth a restart to get it back. */
const MAX_INIT_RECORD_BYTES = 4 * 1024 * 1024

export interface ClusterOptions {
  readonly init?: string
  readonly nativePort?: number
  readonly nodeArguments: readonly string[]
  readonly interrupt: AbortSignal
}

export interface TemporaryCluster {
  readonly cluster: LocalCluster
  readonly watchdog: Watchdog
  readonly logs: Journal
  /** What was done through the control API. */
  readonly events: Journal
  /** Describes each node that exited unexpectedly. */
  readonly crashes: readonly string[]
  /** The environment variables that tell a command where the cluster is. */
  readonly variables: Readonly<Record<string, string>>
}

/** Calls `use` once the cluster is ready, and then kills the nodes and deletes their data. */
export async function withTemporaryCluster<T>(
  { nodes, ...layout }: ClusterShape,
  options: ClusterOptions,
  use: (cluster: TemporaryCluster) => Promise<T>,
): Promise<T> {
  const ports = await findFreePorts(nodes, options.nativePort)
  const directory = mkdtempSync(join(tmpdir(), "belvedere-chaos-"))
  const watchdog = new Watchdog(directory)
  const [logs, events] = [new Journal(LOG_LINES), new Journal(EVENTS)]
  const crashes: string[] = []
  const cluster = await LocalCluster.create({
    ...ports,
    nodes,
    layout: layoutOf(layout),
    directory,
    nodeArguments: ["--record-requests", "--disposable", `--tokens=${TOKENS_PER_NODE}`, ...options.nodeArguments],
    output: (node, line) => logs.add(`node${node}`, line),
    onSpawn: (child) => void (child.pid !== undefined && child.once("exit", watchdog.watch(child.pid))),
    onEnd: ({ name }, end) => crashes.push(`${name} exited unexpectedly${endText(end)}`),
  })
  // This also ends everything that waits for a node.
  const killNodes = (): Promise<unknown> => {
    cluster.retire()
    return Promise.all(cluster.nodes.map((node) => node.kill()))
  }
  options.interrupt.addEventListener("abort", killNodes)
  let control: { close(): void } | undefined
  try {
    options.interrupt.throwIfAborted()
    control = await serveControl({ cluster, directory, logs, events, print: () => undefined })
    await bringUp(cluster, directory, options)
    return await use({ cluster, watchdog, logs, events, crashes, variables: await variablesOf(cluster, directory) })
  } finally {
    options.interrupt.removeEventListener("abort", killNodes)
    control?.close()
    await killNodes()
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
    watchdog.stop()
  }
}

export function recordedBytes({ nodes }: LocalCluster): number {
  return nodes.reduce((sum, node) => sum + (statSync(recordsOf(node), { throwIfNoEntry: false })?.size ?? 0), 0)
}

function recordsOf({ dataDirectory }: LocalNode): string {
  return join(dataDirectory, REQUEST_FILE)
}

async function bringUp(cluster: LocalCluster, directory: string, { init, interrupt }: ClusterOptions): Promise<void> {
  const scripts = init === undefined ? null : new InitScripts(init, directory, { isResumable: false })
  await cluster.start()
  await waitUntilConnected(cluster, interrupt)
  if (scripts === null) return
  const errors: string[] = []
  if (!(await scripts.run(cluster, { print: () => undefined, printError: (line) => errors.push(line) })))
    throw new Error(errors.join("\n"))
  await waitForViewBuilds(cluster, () => undefined, false)
  if (recordedBytes(cluster) <= MAX_INIT_RECORD_BYTES) return
  await Promise.all(cluster.nodes.map((node) => node.stop()))
  for (const node of cluster.nodes) rmSync(recordsOf(node), { force: true })
  await cluster.start()
  await waitUntilConnected(cluster, interrupt)
}

async function variablesOf(cluster: LocalCluster, directory: string): Promise<Record<string, string>> {
  const { url, token } = readControlEndpoint(directory) as ControlEndpoint
  await detectTls(cluster)
  const options = connectionOptions(cluster)
  const connection = await Connection.open(options)
  const { rows } = await connection.query("SELECT data_center FROM system.local").finally(() => connection.close())
  const dataCenter = String(rows[0]?.[0])
  const contactPoints = cluster.nodes.map(({ address, nativePort }) => `${address}:${nativePort}`).join(",")
  return {
    BELVEDERE_CONTACT_POINTS: contactPoints,
    BELVEDERE_HOST: options.host,
    BELVEDERE_PORT: String(options.port),
    BELVEDERE_DATA_CENTER: dataCenter,
    BELVEDERE_CONTROL_URL: url,
    BELVEDERE_CONTROL_TOKEN: token,
    CQLSH_HOST: options.host,
    CQLSH_PORT: String(options.port),
    SPRING_CASSANDRA_CONTACTPOINTS: contactPoints,
    SPRING_CASSANDRA_PORT: String(options.port),
    SPRING_CASSANDRA_LOCALDATACENTER: dataCenter,
  }
}
