// The admin routes by which any node stands for its whole machine:
//
//   /machine            this node's MachineReport; with ?watch, also its statistics
//   /machine/metrics    the metrics of all nodes of the machine
//   /nodes/N/PATH       relays /machine or /operations/VERB to the machine's Nth node, counting from 1
//
// A client therefore needs one endpoint for a machine, even through a tunnel or a mapped port, and sends its token to
// no other. The relay connects only to the ports that `--nodes` assigns, with the token that the caller has proved to have.
import type { IncomingMessage, ServerResponse } from "node:http"
import { buffer } from "node:stream/consumers"
import { pipeline } from "node:stream/promises"
import { isWildcard } from "../../runtime/endpoint.ts"
import { request as httpRequest } from "../../runtime/real/http.ts"
import { machineMetrics } from "../metrics/machine-metrics.ts"
import { isSigned } from "./admin-credentials.ts"
import type { MachineReport } from "./machine-report.ts"

const RELAYED = /^\/nodes\/([1-9]\d*)(\/machine|\/operations\/\w+)$/
/** Below Prometheus's default of 10 s, so that a frozen node does not fail the scrape of the others. */
const SCRAPE_TIMEOUT_MS = 8000

export interface MachineState {
  /** The admin address, which the nodes of a machine share. */
  readonly address: string
  report(isWatched?: boolean): MachineReport
}

export interface RelayState {
  readonly machine: MachineState
  readonly token: string | null
  /** Whether the token is derived. Commands send such a token without being told to. */
  readonly isDerived: boolean
}

/** Resolves with the pieces of /machine/metrics. */
export async function scrapeMachine(
  { machine: { address, report }, token }: RelayState,
  request: IncomingMessage,
): Promise<Iterable<Buffer | string>> {
  const { adminPorts, left } = report()
  const ports = adminPorts.filter((_, index) => !left.includes(index))
  return machineMetrics(ports, await Promise.all(ports.map((port) => scrape(address, port, token, request))))
}

/** Returns null if the path is not relayed. Rejects if the other node cannot be reached, or either side disconnects. */
export function relay(
  { machine: { address, report }, token, isDerived }: RelayState,
  url: URL,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> | null {
  const [, number, path] = RELAYED.exec(url.pathname) ?? []
  const { adminPorts, left } = report()
  const index = Number(number) - 1
  const port = adminPorts[index]
  if (port === undefined) return null
  // Any process may hold that port now, and only a caller that has set the token has agreed to send it to this machine.
  if (left.includes(index) && (isDerived || isSigned(request)))
    return Promise.reject(new Error(`node${number} has left the cluster`))
  const closed = new AbortController()
  response.once("close", () => closed.abort())
  const options = { host: address, port, path: path + url.search, signal: closed.signal }
  return forward(request, token, options, true).then((answer) =>
    pipeline(answer, response.writeHead(answer.statusCode ?? 502, { "content-type": "application/json" })),
  )
}

/** Resolves with null if the node does not respond in time. */
async function scrape(
  host: string,
  port: number,
  token: string | null,
  request: IncomingMessage,
): Promise<Buffer | null> {
  try {
    const answer = await forward(request, token, {
      host,
      port,
      path: "/metrics",
      signal: AbortSignal.timeout(SCRAPE_TIMEOUT_MS),
    })
    const text = await buffer(answer)
    return answer.statusCode === 200 ? text : null
  } catch {
    return null
  }
}

function forward(
  request: IncomingMessage,
  token: string | null,
  options: { readonly host: string; readonly port: number; readonly path: string; readonly signal: AbortSignal },
  hasBody = false,
): Promise<IncomingMessage> {
  const names = hasBody ? ["content-length", "transfer-encoding"] : []
  const headers = Object.fromEntries(Object.entries(request.headers).filter(([name]) => names.includes(name)))
  if (token !== null) headers["authorization"] = `Bearer ${token}`
  const host = isWildcard(options.host) ? "127.0.0.1" : options.host
  return new Promise((resolve, reject) => {
    // A pooled connection may be closed just as it is used, and an operation must not be sent twice.
    const sent = httpRequest({ ...options, host, method: request.method, headers, agent: false }, resolve).on(
      "error",
      reject,
    )
    if (hasBody) request.pipe(sent)
    else sent.end()
  })
}
