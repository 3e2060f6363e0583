// The admin HTTP server. Every node serves these routes:
//
//   GET  /ready             200 once the node serves clients, otherwise 503
//   GET  /health            a JSON summary of the node's state
//   GET  /metrics           metrics for Prometheus
//   GET  /activity          the most recent statements
//   POST /operations/VERB   nodetool's operations (operations.ts, controls.ts)
//   /machine, /nodes/N/…    the other nodes of the machine (machine-http.ts)
//
// Nodes started with --testing also serve:
//
//   PUT  /faults            fault injection (node/faults/node-faults.ts)
//   POST /fault             fault injection by query parameters (node/faults/query-faults.ts)
//   GET  /watch, /replicas  data for the cluster page (node-watch.ts)
//   GET  /view-plan         the operators of one view, for the cluster page (cql/explain/plan-tree.ts)
//   POST /stored-rows       this replica's rows, for the process that runs a local cluster (console-http.ts)
//   POST /schema-tree       the logical schema, for the same process
//   GET  /                  the cluster page (page-http.ts)
import { isIP } from "node:net"
import { hostname } from "node:os"
import { buffer, text } from "node:stream/consumers"
import { pipeline } from "node:stream/promises"
import { setImmediate } from "node:timers/promises"
import type { IncomingMessage, Server, ServerResponse } from "node:http"
import { CompactionOptionError } from "../../data/schema/compaction-values.ts"
import { isLoopbackAddress } from "../../runtime/endpoint.ts"
import { createServer } from "../../runtime/real/http.ts"
import type { Log } from "../support/log.ts"
import type { KeyPlace, NodeWatch } from "./node-watch.ts"
import { servePage } from "./page-http.ts"
import { loggedActivity } from "../system-tables/activity-rows.ts"
import { SnapshotError } from "../../storage/directory/snapshots.ts"
import { OperationError, UsageError } from "./member-operations.ts"
import { type OperationResponse, OPERATIONS, type OperationParts } from "./operations.ts"
import { FOREIGN_HOST } from "./admin-client.ts"
import { AdminCredentials } from "./admin-credentials.ts"
import { tokenHint } from "./local-token.ts"
import type { NodeSecret } from "../security/node-secret.ts"
import { type MachineState, type RelayState, relay, scrapeMachine } from "./machine-http.ts"

/** The limit on a request body. It has room for a mutation of the maximum size, or for a schema. */
const MAX_BODY_BYTES = 64 * 1024 * 1024
const MAX_FAULTS_BYTES = 1024 * 1024
/** Operations that are not logged, because clients call them many times a second. */
const UNLOGGED = new Set(["operations", "repairprogress", "viewprogress", "backupread", "restorerows"])
const KNOWN_PATHS =
  "/ready, /health, /metrics, /machine, /machine/metrics, /activity, /operations/VERB, /faults, /fault"
const MONITORING_PATHS = new Set(["/health", "/metrics", "/machine/metrics"])
const WRONG_TOKEN = "the token is missing or wrong"
const DERIVED_TOKEN_ADVICE =
  "The cluster has logins, so run the command on the node's machine as the node's user, or set BELVEDERE_ADMIN_TOKEN to " +
  "the content of the file admin-token in a data directory"
const METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8"
const NOT_TESTING = "this node was not started for testing (--testing): fault injection is disabled"

/** The parts of a node that the routes for --testing use. */
export interface TestingState {
  /** Sets the injected faults from the body of PUT /faults. Throws an Error that explains why the text is invalid. */
  setFaults(text: string): void
  /** Applies the fault described by the query of POST /fault. Throws an Error that names the invalid parameter. */
  applyFaultQuery(query: URLSearchParams): void
  watch(): NodeWatch
  /** Locates a partition on the ring. Throws an Error whose message is meant for the user. */
  findKey(table: string, key: readonly string[] | string): KeyPlace
  serveConsoleRead(request: IncomingMessage, response: ServerResponse): Promise<void>
  readonly dataDirectory: string
}

/** The parts of a node that the admin server uses. */
export interface AdminState {
  ready(): boolean
  readonly hostId: () => string
  /**
   * Every route except /ready requires `adminToken`, if there is one (admin-credentials.ts). A derived token has a
   * `tokenPath`, and leaves the routes for monitoring as they are without a token.
   */
  readonly secret: Pick<NodeSecret, "adminToken" | "tokenPath">
  /** Whether remote callers may use routes other than /ready and /health when no token is set. */
  readonly isOpen: boolean
  /** The host names in the node's address options, in lower case. */
  readonly hostNames?: readonly string[] | undefined
  /** With --console, serves the paths of the console, which checks its callers itself. Returns false for other paths. */
  readonly serveConsole?: ((request: IncomingMessage, response: ServerResponse) => boolean) | undefined
  health(): Record<string, unknown>
  /** Null unless the node was started with --testing. */
  readonly testing: TestingState | null
  readonly operations: OperationParts
  /** Runs one of the operations in controls.ts. Resolves with null if the verb is unknown. */
  control(verb: string, parameters: URLSearchParams, body: Buffer): Promise<OperationResponse | null>
  metrics(): Iterable<string>
  readonly machine: MachineState
}

/** Starts the admin HTTP server, and resolves with it once it is listening. */
export function startAdminHttp(address: string, port: number, state: AdminState, log: Log): Promise<Server> {
  const credentials = new AdminCredentials(
    () => state.secret.adminToken,
    state.hostId,
    () => performance.now(),
  )
  const server = createServer((request, response) => {
    try {
      if (state.serveConsole?.(request, response) !== true) handleRequest(request, response, state, credentials, log)
    } catch (error) {
      send(response, 400, { error: (error as Error).message })
    }
  })
  return new Promise((resolve, reject) => {
    server.once("error", reject)
    server.listen(port, address, () => {
      server.off("error", reject)
      resolve(server)
    })
  })
}

function handleRequest(
  request: IncomingMessage,
  response: ServerResponse,
  state: AdminState,
  credentials: AdminCredentials,
  log: Log,
): void {
  const url = new URL(request.url ?? "/", "http://localhost")
  const { adminToken, tokenPath } = state.secret
  // Requests under /cluster/ are forwarded to the process that runs the local cluster, which checks their origin itself
  // (local-control.ts).
  const isJudgedElsewhere = state.testing !== null && adminToken === null && url.pathname.startsWith("/cluster/")
  const hasToken = credentials.accepts(request)
  const refusal =
    url.pathname === "/ready" || isJudgedElsewhere ? null : rejectionOf(request, url.pathname, state, hasToken)
  if (refusal !== null) {
    const challenge = adminToken !== null && { challenge: credentials.challenge() }
    const hint = adminToken !== null && tokenPath !== null && tokenHint(request, adminToken, tokenPath)
    return send(response, 403, { error: refusal, ...challenge, ...hint })
  }
  // Only a caller that has the token can make this node send it to the machine's other ports.
  const relaying = { machine: state.machine, token: hasToken ? adminToken : null, isDerived: tokenPath !== null }
  switch (url.pathname) {
    case "/ready":
      // The image's health check has no token, and cannot know what `--nodes auto` chose.
      response.setHeader("belvedere-nodes", state.machine.report().adminPorts.length)
      response.setHeader("belvedere-left", state.machine.report().left.join())
      return send(response, state.ready() ? 200 : 503, { ready: state.ready() })
    case "/health":
      return send(response, 200, state.health())
    case "/metrics":
      return sendPieces(response, METRICS_TYPE, state.metrics(), log)
    case "/machine":
      return send(response, 200, state.machine.report(url.searchParams.has("watch")))
    case "/machine/metrics":
      return void scrapeMachine(relaying, request).then((pieces) => sendPieces(response, METRICS_TYPE, pieces, log))
    case "/activity": {
      const after = Number(url.searchParams.get("after") ?? 0)
      if (Number.isNaN(after)) throw new Error("after: expected the sequence number of an entry")
      return send(response, 200, {
        activity: loggedActivity(state.operations.system).filter(({ sequence }) => sequence > after),
      })
    }
    case "/faults":
      return handleFaults(request, response, state, log)
    case "/fault":
      return handleFaultQuery(url, request, response, state, log)
    default:
      if (url.pathname.startsWith("/nodes/")) return handleRelay(url, request, response, relaying)
      if (state.testing !== null && url.pathname === "/view-plan") return handleViewPlan(url, response, state)
      if (state.testing !== null && handleTestingRoute(url, request, response, state.testing)) return
      if (url.pathname.startsWith("/operations/")) return handleOperation(url, request, response, state, log)
      return send(response, 404, { error: `known paths: ${KNOWN_PATHS}` })
  }
}

/** Checks a request's origin, address and token. Returns the reason for rejecting it, or null if it is allowed. */
function rejectionOf(
  request: IncomingMessage,
  path: string,
  { isOpen, secret, hostNames = [] }: AdminState,
  hasToken: boolean,
): string | null {
  const { headers, socket } = request
  // Browsers send the origin of the calling page. Reject all but the node's own, or any web site could control the
  // node.
  if (headers.origin !== undefined && headers.origin !== `http://${headers.host}`)
    return "requests from other web origins are not allowed"
  if (hasToken) return null
  const isTrusted = isOpen || path === "/health" || isLoopbackAddress(socket.remoteAddress ?? "")
  if (secret.tokenPath !== null) {
    if (!isTrusted || !MONITORING_PATHS.has(path)) return `${WRONG_TOKEN}. ${DERIVED_TOKEN_ADVICE}`
  } else if (secret.adminToken !== null) return WRONG_TOKEN
  if (!isTrusted) return "remote operations require a token: start the node with --admin-token-file"
  return isOwnName(headers.host ?? "localhost", hostNames) ? null : FOREIGN_HOST
}

/**
 * Whether the Host header is an IP address, localhost, this machine's name or a name in the node's address options. An
 * attacker who owns any other name can point it at loopback, and the browser then treats this port as part of the
 * attacker's site (DNS rebinding).
 */
function isOwnName(host: string, hostNames: readonly string[]): boolean {
  const name = host
    .replace(/:\d+$/, "")
    .replace(/^\[(.*)\]$/, "$1")
    .toLowerCase()
  return isIP(name) !== 0 || name === "localhost" || name === hostname().toLowerCase() || hostNames.includes(name)
}

function handleRelay(url: URL, request: IncomingMessage, response: ServerResponse, state: RelayState): void {
  const relayed = relay(state, url, request, response)
  if (relayed === null)
    return send(response, 404, { error: "this machine has no such node, or the path is not relayed" })
  relayed.catch((error: Error) => {
    if (!response.headersSent)
      send(response, 502, { error: `Failed to reach a node of the machine - ${error.message}` })
  })
}

/** Responds with status 413, and returns false, unless the request announces a body within the limit. */
function isBounded({ headers }: IncomingMessage, response: ServerResponse, maxBytes: number): boolean {
  if (headers["transfer-encoding"] === undefined && Number(headers["content-length"] ?? 0) <= maxBytes) return true
  send(response, 413, { error: `a body needs a Content-Length of at most ${maxBytes}` })
  return false
}

function handleOperation(
  url: URL,
  request: IncomingMessage,
  response: ServerResponse,
  state: AdminState,
  log: Log,
): void {
  const verb = url.pathname.slice("/operations/".length)
  const operation = Object.hasOwn(OPERATIONS, verb) ? OPERATIONS[verb] : undefined
  if (request.method !== "POST") return send(response, 405, { error: "POST" })
  if (!isBounded(request, response, MAX_BODY_BYTES)) return
  if (!UNLOGGED.has(verb)) log.info(`Operation: ${verb} ${url.searchParams.toString()}`)
  const run = async (): Promise<void> => {
    const result = await (operation?.(state.operations, url.searchParams) ??
      state.control(verb, url.searchParams, await buffer(request)))
    send(
      response,
      result === null ? 404 : 200,
      result ?? { error: `there is no operation ${verb}: nodetool --help lists them` },
    )
  }
  run().catch((error: unknown) => {
    // Errors that the user cannot fix are also logged.
    const isExpected = [OperationError, SnapshotError, CompactionOptionError].some((type) => error instanceof type)
    if (!isExpected) log.error(`Operation ${verb} failed: ${String(error)}`)
    send(response, isExpected ? 400 : 500, {
      error: error instanceof Error ? error.message : String(error),
      ...(error instanceof UsageError ? { isUsage: true } : {}),
    })
  })
}

/** Serves the GET routes and the cluster page of a node started with --testing. Returns false if no route matches. */
function handleTestingRoute(
  url: URL,
  request: IncomingMessage,
  response: ServerResponse,
  testing: TestingState,
): boolean {
  if (url.pathname === "/watch") send(response, 200, testing.watch())
  else if (url.pathname === "/replicas")
    send(
      response,
      200,
      testing.findKey(
        url.searchParams.get("table") ?? "",
        url.searchParams.get("text") ?? url.searchParams.getAll("key"),
      ),
    )
  else if (url.pathname === "/stored-rows" || url.pathname === "/schema-tree")
    testing.serveConsoleRead(request, response).catch((error: Error) => send(response, 500, { error: error.message }))
  else return servePage(request, response, url.pathname, testing.dataDirectory)
  return true
}

function handleViewPlan({ searchParams }: URL, response: ServerResponse, { operations }: AdminState): void {
  const [keyspace, view] = [searchParams.get("keyspace") ?? "", searchParams.get("view") ?? ""]
  import("../../cql/explain/plan-tree.ts")
    .then(({ planTree }) => send(response, 200, planTree(operations.schema(), keyspace, view)))
    .catch((error: Error) => send(response, 400, { error: error.message }))
}

function handleFaults(request: IncomingMessage, response: ServerResponse, { testing }: AdminState, log: Log): void {
  if (testing === null) return send(response, 403, { error: NOT_TESTING })
  if (request.method !== "PUT") return send(response, 405, { error: "PUT" })
  if (!isBounded(request, response, MAX_FAULTS_BYTES)) return
  text(request)
    .then((body) => {
      testing.setFaults(body)
      log.info(`Faults: ${body}`)
      send(response, 200, { ok: true })
    })
    .catch((error: unknown) => send(response, 400, { error: (error as Error).message }))
}

function handleFaultQuery(
  url: URL,
  request: IncomingMessage,
  response: ServerResponse,
  state: AdminState,
  log: Log,
): void {
  if (state.testing === null) return send(response, 403, { error: NOT_TESTING })
  if (request.method !== "POST") return send(response, 405, { error: "POST" })
  state.testing.applyFaultQuery(url.searchParams)
  log.info(`Fault: ${url.searchParams.toString()}`)
  send(response, 200, { ok: true })
}

function send(response: ServerResponse, status: number, body: object): void {
  const bytes = Buffer.from(JSON.stringify(body) + "\n")
  response.writeHead(status, { "content-type": "application/json", "content-length": bytes.length })
  response.end(bytes)
}

/**
 * Streams a response without blocking the event loop. Each piece is generated in its own event loop iteration, once the
 * client has consumed the previous ones.
 */
function sendPieces(response: ServerResponse, type: string, pieces: Iterable<Buffer | string>, log: Log): void {
  response.writeHead(200, { "content-type": type })
  pipeline(async function* () {
    for (const piece of pieces) yield await setImmediate(piece)
  }, response).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ERR_STREAM_PREMATURE_CLOSE")
      log.warn(`An admin HTTP response was interrupted: ${String(error)}`)
  })
}
