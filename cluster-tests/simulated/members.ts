// Helpers for tests in which nodes join, leave or are down: a table with a view, and operator commands.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { operationParts } from "../../node/admin/operation-parts.ts"
import { type OperationResponse, OPERATIONS } from "../../node/admin/operations.ts"
import { type ClusterOptions, SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { CqlClient } from "../../simulation/client/cql-client.ts"

/** Runs a statement whose result columns are ints, and returns its rows as sorted lines. */
export async function run(
  cluster: SimulatedCluster,
  node: number,
  text: string,
  consistency: Consistency = CONSISTENCY.quorum,
): Promise<string[]> {
  const { rows } = await cluster.wait(cluster.client(node).query(text, { consistency }))
  return rows.map((row) => row.map((value) => value?.readIntBE(0, value.length)).join(" ")).sort()
}

/** Opens a connection to the node's protocol server. */
export async function connect(cluster: SimulatedCluster, node: number): Promise<CqlClient> {
  const client: CqlClient = new CqlClient((bytes) => void socket.write(bytes))
  const socket = cluster.simulation.clients.connect(`10.0.0.${node}`, 9042, {
    data: (bytes) => client.received(bytes),
    drain: () => undefined,
    close: () => client.closed(),
  })
  await client.start()
  return client
}

export function rowsOf(
  cluster: SimulatedCluster,
  node: number,
  table: string,
  consistency?: Consistency,
): Promise<string[]> {
  return run(cluster, node, `SELECT k, v FROM ks.${table}`, consistency)
}

/** Creates ks.t with the rows (k, k) for every k below `rows`, and its view ks.by_v. */
export async function createTables(cluster: SimulatedCluster, factor: number, rows = 0): Promise<void> {
  await run(
    cluster,
    1,
    `CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${factor}}`,
  )
  await run(cluster, 1, "CREATE TABLE ks.t (k int PRIMARY KEY, v int, pad text)")
  await run(
    cluster,
    1,
    "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)",
  )
  for (let k = 0; k < rows; k++) await run(cluster, 1, `INSERT INTO ks.t (k, v) VALUES (${k}, ${k})`)
  await cluster.sleep(2000)
}

export async function startMembers(
  options: ClusterOptions & { readonly factor: number; readonly rows?: number },
): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ warned: () => undefined, ...options })
  await createTables(cluster, options.factor, options.rows)
  return cluster
}

/** Returns the rows that `createTables` writes, in the format of `rowsOf`. */
export function firstRows(count: number): string[] {
  return Array.from({ length: count }, (_, k) => `${k} ${k}`).sort()
}

/** Runs the simulation until no range movement is in progress and the cluster has `count` members. */
export async function untilMembers(cluster: SimulatedCluster, count: number): Promise<void> {
  await cluster.simulation.run(() => cluster.state.move === null && cluster.state.nodes.length === count, {
    maxMs: 60_000,
  })
  // Give all nodes time to learn of the change.
  await cluster.sleep(500)
}

/** Starts an admin operation as nodetool would, without advancing simulated time. */
export async function startOperation(
  cluster: SimulatedCluster,
  node: number,
  verb: string,
  parameters: Record<string, string> = {},
): Promise<OperationResponse> {
  const operation = OPERATIONS[verb]
  if (operation === undefined) throw new Error(`no operation ${verb}`)
  return operation(operationParts(cluster.node(node).parts), new URLSearchParams(parameters))
}

/** Runs an admin operation, and advances the simulation until it completes. */
export function operate(...command: Parameters<typeof startOperation>): Promise<OperationResponse> {
  return command[0].wait(startOperation(...command))
}
