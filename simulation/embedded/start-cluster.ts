// What `import ... from "belvedere"` gives: a cluster in memory for an application's tests.
//
// It runs in a thread of its own, out of reach of the test's fake timers and of whatever blocks the test's thread.
import type { Activity, NodeName } from "../public-types.ts"
import { startHost } from "./cluster-host.ts"

export type {
  Activity,
  Client,
  ConsistencyName,
  NodeName,
  ResultSet,
  StatementFailure,
  UserWorkload,
  WorkloadStep,
} from "../public-types.ts"

export interface ClusterOptions {
  /** From 1 to 50; 1 unless told. */
  readonly nodes?: number
  /** Statements with semicolons between them, run once the nodes are up. */
  readonly schema?: string
  /** Keeps what `activity()` returns. Every statement is traced for it. */
  readonly activity?: boolean
}

/**
 * Calls take effect in the order in which they are made. Each rejects with an Error that says what is wrong with it.
 */
export interface EmbeddedCluster extends AsyncDisposable {
  /** "address:port" of each node, node1 first. */
  readonly contactPoints: string[]
  /** For `new Client(...)` of cassandra-driver. They leave timestamps to the nodes, so that these follow `advance`. */
  readonly clientOptions: {
    contactPoints: string[]
    localDataCenter: string
    protocolOptions: { port: number }
    policies: object
  }
  /** Statements with semicolons between them, at QUORUM. The first error ends them. */
  execute(script: string): Promise<void>
  /** Cuts the links between the groups; one group alone is cut off from all others. Clients reach every node still. */
  partition(...groups: readonly (NodeName | readonly NodeName[])[]): Promise<void>
  /** A fault in the words of `belvedere fault`: "delay 50ms", "reply --table ks.t --error WriteTimeout --once". */
  fault(words: string): Promise<void>
  /** Ends all faults and pauses. Resolves when the nodes that run take each other for up. */
  heal(): Promise<void>
  /** As kill -9. Resolves when the others have noticed. */
  kill(node: NodeName): Promise<void>
  /** Starts a node that was killed, with its data and at its port. */
  start(node: NodeName): Promise<void>
  pause(node: NodeName): Promise<void>
  resume(node: NodeName): Promise<void>
  /**
   * Time passes at once for all nodes: milliseconds, or "90s", "1h", "2d". It never goes back, not by `reset` either.
   */
  advance(time: number | string): Promise<void>
  /** Heals, starts who is down, and empties all tables and the activity log. `dropSchema`: keyspaces go as well. */
  reset(options?: { readonly dropSchema?: boolean }): Promise<void>
  /** What the running nodes have coordinated, in order. Rejects unless the cluster was started with `activity`. */
  activity(): Promise<Activity[]>
  /** All data is gone and the ports are free. Safe to call twice. */
  stop(): Promise<void>
}

/** Resolves when all nodes serve clients, on free ports of loopback. When it rejects, nothing is left running. */
export async function startCluster({
  nodes = 1,
  schema = "",
  activity = false,
  ...others
}: ClusterOptions = {}): Promise<EmbeddedCluster> {
  if (Object.keys(others).length > 0) throw new TypeError(`unknown option: ${Object.keys(others).join(", ")}`)
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > 50)
    throw new RangeError("nodes: expected a whole number from 1 to 50")
  const { call, stop } = startThread({ nodes, activity })
  try {
    const places = await call<[{ address: string; port: number }]>("begin")
    await call("execute", schema)
    const contactPoints = places.map(({ address, port }) => `${address}:${port}`)
    const command = (verb: string) => (node: NodeName) => call("command", verb, node)
    return {
      contactPoints,
      clientOptions: {
        contactPoints,
        localDataCenter: "datacenter1",
        protocolOptions: { port: places[0].port },
        policies: { timestampGeneration: null },
      },
      execute: (script) => call("execute", script),
      partition: (...groups) => call("fault", `partition ${groups.map((group) => [group].flat().join(",")).join(" ")}`),
      fault: (words) => call("fault", words),
      heal: () => call("heal"),
      kill: command("kill"),
      start: command("start"),
      pause: command("pause"),
      resume: command("resume"),
      advance: (time) => call("fault", `clock advance ${typeof time === "number" ? `${time}ms` : time}`),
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

function startThread(workerData: object): { call<T = void>(...message: unknown[]): Promise<T>; stop(): Promise<void> } {
  const host = startHost(workerData)
  let waiting: { resolve(value: unknown): void; reject(error: Error): void } | null = null
  let last: Promise<unknown> = Promise.resolve()
  let ended: Error | null = null
  const end = (error: Error): void => {
    ended ??= error
    waiting?.reject(ended)
  }
  host.events.on("error", end).on("exit", () => end(new Error("the cluster is stopped")))
  host.events.on("message", ({ value, error }: { value?: unknown; error?: string }) =>
    error === undefined ? waiting?.resolve(value) : waiting?.reject(new Error(error)),
  )
  return {
    call<T>(...message: unknown[]) {
      const answer = last.then(() => {
        if (ended !== null) throw ended
        host.send(message)
        return new Promise<T>((resolve, reject) => (waiting = { resolve, reject }))
      })
      last = answer.catch(() => undefined)
      return answer
    },
    stop: host.stop,
  }
}
