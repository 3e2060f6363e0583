// The native protocol's server side: all client connections of one cluster node.
import { addressOf } from "../../data/cidr.ts"
import type { ReportBug } from "../../runtime/bugs.ts"
import type { ByteConnection, ByteHandlers } from "../../runtime/byte-listener.ts"
import type { ErrorCode } from "../errors.ts"
import type { RequestHandler } from "../request.ts"
import type { Authenticator } from "./authenticator.ts"
import { ClientSession } from "./client-session.ts"
import type { ServerEvent } from "./event.ts"
import { DEFAULT_MAX_FRAME_SIZE } from "./frame.ts"
import { RequestDecoder } from "./request-decoder.ts"
import { ColumnsCache } from "./result-rows.ts"
import { type ConnectionContext, ServerConnection } from "./server-connection.ts"

export interface ProtocolServerOptions {
  readonly handler: RequestHandler
  /** Calls `fn` once at the end of this turn of the event loop (Clock.atTurnEnd). */
  readonly atTurnEnd: (fn: () => void) => void
  /**
   * Called before every write to a socket: what was acknowledged must be with the operating system first. When it
   * throws, other than for a bug, the answers are not sent and the connection ends.
   */
  readonly beforeWrite: () => void
  /**
   * Whether `beforeWrite` has something to do; then answers wait for the end of the turn and share it. Default: never.
   */
  readonly hasUnwritten?: () => boolean
  readonly reportBug: ReportBug
  /** Default: nobody logs in. */
  readonly authenticator?: Authenticator | null
  /** More connections, of all clients or of one address, are closed at once. Default: no limit. */
  readonly maxConnections?: number
  readonly maxConnectionsPerAddress?: number
  /** Told once when they begin to be closed. */
  readonly overLimit?: (line: string) => void
  /** Told in SUPPORTED; default "3.4.7". */
  readonly cqlVersion?: string
  /** Header included; default 16 MiB. */
  readonly maxFrameSize?: number
  /** Of one connection, above which it is not read; default 8192. */
  readonly maxInFlightRequests?: number
  /** Bytes of the requests in flight of one connection, above which it is not read; default 16 MiB. */
  readonly maxInFlightBytes?: number
  /** Of the requests in flight of all connections, with 1 KiB for each; more are refused. Default 128 MiB. */
  readonly maxTotalBytes?: number
  /** Answers are written before the end of the event when so much has gathered; default 64 KiB. */
  readonly earlyFlushBytes?: number
  /**
   * Of requests that have not come whole, on all connections; whoever sends more of one is disconnected. Default 512
   * MiB.
   */
  readonly maxGatheredBytes?: number
  /**
   * What may wait for one client that does not read; large answers beyond are refused. Default 64 MiB; all clients
   * together: eight times that.
   */
  readonly maxUnsentBytes?: number
}

export interface ProtocolServer {
  /** For ByteListener.listen. */
  readonly accept: (connection: ByteConnection) => ByteHandlers
  /** The clients that have said STARTUP. */
  clients(): ClientSession[]
  /** Connections, also those that have not said STARTUP. */
  readonly connectionCount: number
  /** Errors that clients were answered, by their code, since the start. */
  readonly errors: ReadonlyMap<ErrorCode, number>
  /** Tells the clients that registered for such events. */
  broadcast(event: ServerEvent): void
  /**
   * Called at a steady rate. Closes connections that have not logged in after some calls, and those that were idle for
   * `idleCalls`.
   */
  endSilent(idleCalls?: number): void
  /** While clients are held no request is read, also not of new connections; those in flight are answered. */
  hold(isHeld: boolean): void
  /** Some request is in flight. */
  readonly hasRequests: boolean
  /** Refuses new connections. */
  stopAccepting(): void
  /**
   * Refuses new connections, takes no more requests, answers those in flight, ends the connections; resolves when all
   * answers are on their way.
   */
  drain(): Promise<void>
  /** Closes everything at once. */
  destroy(): void
}

const DEFAULT_CQL_VERSION = "3.4.7"
const DEFAULT_MAX_IN_FLIGHT_REQUESTS = 8192
const DEFAULT_MAX_TOTAL_BYTES = 128 * 1024 * 1024
const DEFAULT_EARLY_FLUSH_BYTES = 64 * 1024
const DEFAULT_MAX_GATHERED_BYTES = 512 * 1024 * 1024
const DEFAULT_MAX_UNSENT_BYTES = 64 * 1024 * 1024

const MAX_SILENT_CALLS = 6

export function createProtocolServer(options: ProtocolServerOptions): ProtocolServer {
  return new Server(options)
}

class Server implements ProtocolServer {
  readonly #connections = new Set<ServerConnection>()
  readonly #context: ConnectionContext
  readonly #atTurnEnd: (fn: () => void) => void
  readonly #limits: Pick<ProtocolServerOptions, "maxConnections" | "maxConnectionsPerAddress" | "overLimit">
  readonly #perAddress = new Map<string, number>()
  #isOverLimit = false
  #waiting: ServerConnection[] = []
  #spare: ServerConnection[] = []
  #isAccepting = true
  #isHeld = false
  #onDrained: () => void = () => {}
  #drained: Promise<void> | null = null

  constructor(options: ProtocolServerOptions) {
    const maxFrameSize = options.maxFrameSize ?? DEFAULT_MAX_FRAME_SIZE
    this.#atTurnEnd = options.atTurnEnd
    this.#limits = options
    this.#context = {
      handler: options.handler,
      decoder: new RequestDecoder(),
      columns: new ColumnsCache(),
      cqlVersion: options.cqlVersion ?? DEFAULT_CQL_VERSION,
      authenticator: options.authenticator ?? null,
      maxFrameSize,
      maxInFlightRequests: options.maxInFlightRequests ?? DEFAULT_MAX_IN_FLIGHT_REQUESTS,
      maxInFlightBytes: options.maxInFlightBytes ?? DEFAULT_MAX_FRAME_SIZE,
      maxTotalBytes: options.maxTotalBytes ?? DEFAULT_MAX_TOTAL_BYTES,
      totalBytes: 0,
      errors: new Map(),
      earlyFlushBytes: options.earlyFlushBytes ?? DEFAULT_EARLY_FLUSH_BYTES,
      maxGatheredBytes: options.maxGatheredBytes ?? DEFAULT_MAX_GATHERED_BYTES,
      gatheredBytes: 0,
      maxUnsentBytes: options.maxUnsentBytes ?? DEFAULT_MAX_UNSENT_BYTES,
      unsentBytes: 0,
      reportBug: options.reportBug,
      beforeWrite: options.beforeWrite,
      hasUnwritten: options.hasUnwritten ?? (() => false),
      atTurnEnd: (connection) => this.#waitForTurnEnd(connection),
      closed: (connection) => this.#forget(connection),
      drained: (connection) => this.#forget(connection),
    }
  }

  readonly accept = (connection: ByteConnection): ByteHandlers => {
    const accepted = new ServerConnection(
      connection,
      new ClientSession(connection.remote, connection.encryption ?? null),
      this.#context,
    )
    this.#connections.add(accepted)
    if (!this.#isAccepting || !this.#hasRoom(addressOf(connection.remote))) connection.destroy()
    else if (this.#isHeld) accepted.hold(true)
    return accepted
  }

  /** Counts the connection in any case: it is forgotten when it has closed. */
  #hasRoom(address: string): boolean {
    const { maxConnections = Infinity, maxConnectionsPerAddress = Infinity, overLimit } = this.#limits
    const count = (this.#perAddress.get(address) ?? 0) + 1
    this.#perAddress.set(address, count)
    const isOver = this.#connections.size > maxConnections || count > maxConnectionsPerAddress
    if (isOver && !this.#isOverLimit) {
      overLimit?.(
        count > maxConnectionsPerAddress
          ? `Exceeded maximum native connection limit per ip of ${maxConnectionsPerAddress} by ${address}`
          : `Exceeded maximum native connection limit of ${maxConnections}`,
      )
    }
    this.#isOverLimit = isOver
    return !isOver
  }

  endSilent(idleCalls = Infinity): void {
    for (const connection of this.#connections) {
      const requests = connection.session.ready ? connection.session.requestCount : -1
      if (requests !== connection.requestsSeen || connection.inFlight > 0) connection.silentCalls = 0
      connection.requestsSeen = requests
      if (++connection.silentCalls > (connection.isStranger ? MAX_SILENT_CALLS : idleCalls)) connection.destroy()
    }
  }

  get errors(): ReadonlyMap<ErrorCode, number> {
    return this.#context.errors
  }
  get connectionCount(): number {
    return this.#connections.size
  }
  clients(): ClientSession[] {
    return [...this.#connections].map((connection) => connection.session).filter((session) => session.ready)
  }
  broadcast(event: ServerEvent): void {
    for (const connection of this.#connections) connection.send(event)
  }
  hold(isHeld: boolean): void {
    this.#isHeld = isHeld
    for (const connection of this.#connections) connection.hold(isHeld)
  }
  get hasRequests(): boolean {
    return this.#context.totalBytes > 0
  }
  stopAccepting(): void {
    this.#isAccepting = false
  }
  drain(): Promise<void> {
    this.stopAccepting()
    this.#drained ??= new Promise((resolve) => {
      this.#onDrained = resolve
      for (const connection of this.#connections) connection.startDrain()
      this.#resolveWhenDrained()
    })
    return this.#drained
  }
  destroy(): void {
    this.stopAccepting()
    for (const connection of this.#connections) connection.destroy()
  }

  #waitForTurnEnd(connection: ServerConnection): void {
    this.#waiting.push(connection)
    if (this.#waiting.length === 1) this.#atTurnEnd(this.#turnEnded)
  }
  readonly #turnEnded = (): void => {
    const connections = this.#waiting
    this.#waiting = this.#spare
    for (const connection of connections) connection.turnEnded()
    connections.length = 0
    this.#spare = connections
  }
  #forget(connection: ServerConnection): void {
    if (this.#connections.delete(connection)) {
      const address = addressOf(connection.session.remote)
      const left = (this.#perAddress.get(address) ?? 1) - 1
      if (left > 0) this.#perAddress.set(address, left)
      else this.#perAddress.delete(address)
    }
    this.#resolveWhenDrained()
  }
  #resolveWhenDrained(): void {
    if (this.#connections.size === 0) this.#onDrained()
  }
}
