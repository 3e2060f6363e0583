// The package's main entry point (`import { startCluster } from "belvedere"`): an in-memory cluster for an
// application's tests. It also exports `subscribe`, the client of live queries.
//
// The cluster runs in a worker thread (cluster-thread.ts), so it is not affected by the test's fake timers or by code
// that blocks the test's thread.
import { Worker } from "node:worker_threads"
import { type DialectName, dialectNamed } from "../../data/schema/dialect.ts"
import { checkNodeVersion } from "../../node/launcher/node-version.mjs"
import type { Activity, DataCenterName, NodeName } from "../public-types.ts"

export type {
  Activity,
  Client,
  ConsistencyName,
  DataCenterName,
  NodeName,
  ResultSet,
  StatementFailure,
  UserWorkload,
  WorkloadStep,
} from "../public-types.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"

export { type LiveChange, type LiveUpdate, type SubscribeOptions, subscribe } from "./subscribe.ts"

const MAX_NODES = 50
/** The limit of bcrypt. */
const MAX_PASSWORD_BYTES = 72

/** The options of `startCluster`. */
export interface ClusterOptions {
  /** The number of nodes, from 1 to 50. Defaults to 1. */
  readonly nodes?: number
  /** The number of data centres, from 1 to `nodes`. The nodes go to datacenter1, datacenter2 … in turn. Defaults to 1. */
  readonly dataCenters?: number
  /** The number of racks in each data centre, from 1 to 50. Its nodes go to rack1, rack2 … in turn. Defaults to 1. */
  readonly racks?: number
  /**
   * Turns on logins and permissions, and sets the password of the superuser `cassandra`, of 1 to 72 bytes. `schema`,
   * `execute` and `clientOptions` use that role. By default there are no logins.
   */
  readonly superuserPassword?: string
  /** The CQL dialect: "cassandra-5" (the default), "cassandra-6" or "scylla". */
  readonly dialect?: DialectName
  /** CQL statements, separated by semicolons, to execute once the nodes are up. */
  readonly schema?: string
  /** Enables the log that `activity()` returns. This traces every statement. Defaults to false. */
  readonly activity?: boolean
}

/**
 * A running in-memory cluster, as returned by `startCluster`. Calls take effect in the order in which they are made. A
 * call that fails rejects with an Error that explains why.
 */
export interface EmbeddedCluster extends AsyncDisposable {
  /** The "address:port" of each node, starting with node1. */
  readonly contactPoints: string[]
  /**
   * Options for cassandra-driver's `new Client(...)`. They turn off client-side timestamps, so that write timestamps
   * come from the nodes and follow `advance`. The local data centre is datacenter1.
   */
  readonly clientOptions: {
    contactPoints: string[]
    localDataCenter: string
    protocolOptions: { port: number }
    policies: object
    /** Present if the cluster has logins. */
    credentials?: { username: string; password: string }
  }
  /** Executes CQL statements, separated by semicolons, at QUORUM. Stops and rejects at the first error. */
  execute(script: string): Promise<void>
  /**
   * Cuts the network links between the groups of nodes or data centres. A single group is cut off from all other
   * nodes. Clients can still reach every node.
   */
  partition(...groups: readonly (NodeName | DataCenterName | readonly (NodeName | DataCenterName)[])[]): Promise<void>
  /**
   * Injects a fault, written like the arguments of `belvedere fault`. For example:
   * - "delay 50ms"
   * - "bandwidth 2Mbit"
   * - "reply --table ks.t --error WriteTimeout --once"
   * - "reply --applied --rate 5% --seed 7"
   */
  fault(words: string): Promise<void>
  /** Clears all faults and resumes paused nodes. Resolves when all running nodes see each other as up. */
  heal(): Promise<void>
  /** Kills a node or a data centre, like `kill -9`. Resolves when the other nodes have marked it as down. */
  kill(node: NodeName | DataCenterName): Promise<void>
  /** Restarts a killed node, with its data and on the same port. */
  start(node: NodeName | DataCenterName): Promise<void>
  /** Suspends a node, like a long garbage collection pause. Its connections stay open, but it does not respond. */
  pause(node: NodeName | DataCenterName): Promise<void>
  /** Resumes a paused node. */
  resume(node: NodeName | DataCenterName): Promise<void>
  /**
   * Moves the clocks of all nodes forward instantly, by a number of milliseconds or by a duration such as "90s", "1h"
   * or "2d". Time never moves back, not even on `reset`. Views that fill tables write the buckets that open on the way.
   */
  advance(time: number | string): Promise<void>
  /** Returns the time of the nodes, which is ahead of the caller's after `advance`. */
  now(): Promise<Date>
  /**
   * Clears all faults, restarts killed nodes, truncates all user tables and clears the activity log. With `dropSchema`,
   * it drops the user keyspaces instead of truncating their tables, and drops all roles but the superuser `cassandra`.
   */
  reset(options?: { readonly dropSchema?: boolean }): Promise<void>
  /**
   * Returns the statements that the running nodes have coordinated, ordered by start time. Rejects unless the cluster
   * was started with `activity: true`.
   */
  activity(): Promise<Activity[]>
  /** Stops the cluster, discards its data and frees its ports. It is safe to call this more than once. */
  stop(): Promise<void>
}

/**
 * Starts an in-memory cluster on free loopback ports. Resolves when all nodes accept clients and `schema` has been
 * executed. If it rejects, nothing is left running.
 */
export async function startCluster({
  nodes = 1,
  dataCenters = 1,
  racks = 1,
  superuserPassword,
  schema = "",
  activity = false,
  dialect,
  ...others
}: ClusterOptions = {}): Promise<EmbeddedCluster> {
  checkNodeVersion()
  if (Object.keys(others).length > 0) throw new TypeError(`unknown option: ${Object.keys(others).join(", ")}`)
  checkCount("nodes", nodes, MAX_NODES)
  checkCount("dataCenters", dataCenters, nodes)
  checkCount("racks", racks, MAX_NODES)
  if (superuserPassword !== undefined) checkPassword(superuserPassword)
  const { call, stop } = startThread({
    nodes,
    layout: { dataCenters, racks },
    superuserPassword: superuserPassword ?? null,
    hasActivity: activity,
    dialect: dialectNamed(dialect).name,
  })
  try {
    const places = await call<[{ address: string; port: number }]>("begin")
    await call("execute", schema)
    const contactPoints = places.map(({ address, port }) => formatEndpoint(address, port))
    const command = (verb: string) => (node: string) => call("command", verb, node)
    return {
      contactPoints,
      clientOptions: {
        contactPoints,
        localDataCenter: "datacenter1",
        protocolOptions: { port: places[0].port },
        policies: { timestampGeneration: null },
        ...(superuserPassword !== undefined && { credentials: { username: "cassandra", password: superuserPassword } }),
      },
      execute: (script) => call("execute", script),
      partition: (...groups) => call("fault", `partition ${groups.map((group) => [group].flat().join(",")).join(" ")}`),
      fault: (args) => call("fault", args),
      heal: () => call("heal"),
      kill: command("kill"),
      start: command("start"),
      pause: command("pause"),
      resume: command("resume"),
      advance: (time) => call("advance", typeof time === "number" ? `${time}ms` : time),
      now: async () => new Date(await call<number>("nowMs")),
      reset: (options) => call("reset", options?.dropSchema === true),
      activity: () =>
        activity
          ? call<Activity[]>("activity")
          : Promise.reject(new Error("start the cluster with { activity: true }")),
      stop,
      [Symbol.asyncDispose]: stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}

function checkCount(option: string, count: number, max: number): void {
  if (!Number.isInteger(count) || count < 1 || count > max)
    throw new RangeError(`${option}: expected a whole number from 1 to ${max}`)
}

function checkPassword(password: unknown): void {
  if (typeof password !== "string" || password === "" || Buffer.byteLength(password) > MAX_PASSWORD_BYTES)
    throw new RangeError(`superuserPassword: expected a string of 1 to ${MAX_PASSWORD_BYTES} bytes`)
}

/**
 * Starts the cluster's thread. `call` invokes a method of EmbeddedNodes there; calls are queued and sent one at a time.
 */
function startThread(workerData: object): { call<T = void>(...message: unknown[]): Promise<T>; stop(): Promise<void> } {
  const file = new URL(`./cluster-thread${import.meta.url.endsWith(".ts") ? ".ts" : ".js"}`, import.meta.url)
  // Do not inherit the test process's Node.js options, such as its loaders.
  const worker = new Worker(file, { workerData, execArgv: [] })
  let waiting: { resolve(value: unknown): void; reject(error: Error): void } | null = null
  let last: Promise<unknown> = Promise.resolve()
  let ended: Error | null = null
  const end = (error: Error): void => {
    ended ??= error
    waiting?.reject(ended)
  }
  worker.on("error", end).on("exit", () => end(new Error("the cluster is stopped")))
  worker.on("message", ({ value, error }: { value?: unknown; error?: string }) =>
    error === undefined ? waiting?.resolve(value) : waiting?.reject(new Error(error)),
  )
  return {
    call<T>(...message: unknown[]) {
      const answer = last.then(() => {
        if (ended !== null) throw ended
        worker.postMessage(message)
        return new Promise<T>((resolve, reject) => (waiting = { resolve, reject }))
      })
      last = answer.catch(() => undefined)
      return answer
    },
    stop: async () => void (await worker.terminate()),
  }
}
