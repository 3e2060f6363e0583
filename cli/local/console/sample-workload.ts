// The console's sample workload: about 200 requests a second, sent to the running nodes in turn and never retried, so
// that the charts show every error. It stops after MAX_MINUTES, with the cluster, or when every node rejects its
// requests for a reason that will not pass, such as a dropped table or a revoked permission.
import type { LocalCluster } from "../../../node/local/local-cluster.ts"
import type { LocalNode } from "../../../node/local/local-node.ts"
import { ERROR_CODE } from "../../../cql/errors.ts"
import { Connection, type ConnectionOptions } from "../../client/connection.ts"
import { ServerError } from "../../client/response.ts"
import type { NextRequest } from "./sample-schema.ts"

export interface WorkloadOptions {
  readonly cluster: LocalCluster
  /** The user's options for any one node. */
  readonly connectionOptions: ConnectionOptions
  readonly consistency: number
  readonly nextRequest: NextRequest
  /** Called when the workload stops by itself. */
  onEnd(reason: string): void
}

interface Coordinator {
  connection: Connection | null
  /** The earliest time for the next attempt to connect. Infinity during an attempt. */
  connectAtMs: number
  inFlight: number
  /** The error of the latest request, if it is permanent. */
  rejection: string | null
}

const TICK_MS = 20
const REQUEST_INTERVAL_MS = 5
/** Timers are late on a busy machine. A tick makes up for this much of the delay. */
const MAX_CATCH_UP_MS = 200
const MAX_IN_FLIGHT_PER_NODE = 256
const RECONNECT_MS = 1000
const MAX_MINUTES = 30
const PERMANENT_CODES = new Set<number>([ERROR_CODE.invalid, ERROR_CODE.unauthorized, ERROR_CODE.badCredentials])

export class SampleWorkload {
  readonly #options: WorkloadOptions
  readonly #coordinators = new Map<LocalNode, Coordinator>()
  readonly #endMs = performance.now() + MAX_MINUTES * 60_000
  readonly #timer = setInterval(() => this.#tick(), TICK_MS).unref()
  #turn = 0
  #dueMs = performance.now()
  #isStopped = false

  constructor(options: WorkloadOptions) {
    this.#options = options
  }

  get hasLogin(): boolean {
    return this.#options.connectionOptions.credentials !== undefined
  }

  stop(): void {
    this.#isStopped = true
    clearInterval(this.#timer)
    for (const { connection } of this.#coordinators.values()) connection?.close()
  }

  #tick(): void {
    const running = this.#options.cluster.nodes.filter(({ state }) => state === "running")
    if (running.length === 0) return this.#end("no node is running")
    if (performance.now() > this.#endMs) return this.#end(`it has run for ${MAX_MINUTES} minutes`)
    const coordinators = running.filter(({ isPaused }) => !isPaused).map((node) => this.#coordinatorFor(node))
    const reason = coordinators[0]?.rejection ?? null
    if (reason !== null && coordinators.every(({ rejection }) => rejection !== null)) return this.#end(reason)
    const connected = coordinators.filter(({ connection }) => connection?.isClosed === false)
    const nowMs = performance.now()
    this.#dueMs = Math.max(this.#dueMs, nowMs - MAX_CATCH_UP_MS)
    for (; this.#dueMs < nowMs && connected.length > 0; this.#dueMs += REQUEST_INTERVAL_MS)
      void this.#send(connected[this.#turn++ % connected.length] as Coordinator)
  }

  #end(reason: string): void {
    this.stop()
    this.#options.onEnd(reason)
  }

  #coordinatorFor(node: LocalNode): Coordinator {
    const coordinator = this.#coordinators.get(node) ?? {
      connection: null,
      connectAtMs: 0,
      inFlight: 0,
      rejection: null,
    }
    this.#coordinators.set(node, coordinator)
    if (coordinator.connection?.isClosed !== false && performance.now() >= coordinator.connectAtMs)
      void this.#connect(coordinator, node)
    return coordinator
  }

  async #connect(coordinator: Coordinator, { address: host, nativePort: port }: LocalNode): Promise<void> {
    coordinator.connectAtMs = Infinity
    try {
      coordinator.connection = await Connection.open({ ...this.#options.connectionOptions, host, port })
      if (this.#isStopped) coordinator.connection.close()
    } catch (error) {
      coordinator.rejection = rejectionOf(error)
    }
    coordinator.connectAtMs = performance.now() + RECONNECT_MS
  }

  async #send(coordinator: Coordinator): Promise<void> {
    if (coordinator.connection === null || coordinator.inFlight >= MAX_IN_FLIGHT_PER_NODE) return
    const { consistency, nextRequest } = this.#options
    const { prepared, values } = nextRequest()
    coordinator.inFlight++
    coordinator.rejection = await coordinator.connection
      .execute(prepared, { values, consistency })
      .then(() => null, rejectionOf)
    coordinator.inFlight--
  }
}

function rejectionOf(error: unknown): string | null {
  return error instanceof ServerError && PERMANENT_CODES.has(error.code) ? error.message : null
}
