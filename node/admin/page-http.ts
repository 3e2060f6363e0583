// Serves the console, the web page of a local cluster. A node that runs with --testing serves it on its admin port:
//
//   GET       /, /console.js, …   the page's files (page-files.ts)
//   GET, POST /cluster/…          forwarded to the process that runs the cluster (cli/local/local-control.ts), with
//                                 the token from the cluster's data directory
//
// On a node without an admin token, callers of these routes are not authenticated. Therefore only the requests in
// ALLOWED are forwarded. Faults are among them, and a clock fault can expire data. The routes under /cluster/console/
// check the user's login themselves.
//
// The page fails over to another node when its own node is killed, so nodes accept cross-origin requests from each
// other's pages. The cluster's process rejects every other origin.
import { randomUUID } from "node:crypto"
import type { IncomingMessage, ServerResponse } from "node:http"
import { dirname } from "node:path"
import { readControlEndpoint } from "../local/control-endpoint.ts"
import { loadPageBundle } from "./page-files.ts"

const ALLOWED = [
  /^GET \/cluster\/(watch|copies)(\?.*)?$/,
  /^POST \/cluster\/(heal|(v1\/)?(faults|nodes\/\w+\/(start|kill|pause|resume)))$/,
  /^(GET|POST) \/cluster\/console(\/[\w-]+)+(\?.*)?$/,
]
const FILES = new Map([
  ["/", { part: "html", type: "text/html" }],
  ["/console.js", { part: "script", type: "text/javascript" }],
  ["/console.css", { part: "styles", type: "text/css" }],
  ["/console-licenses.txt", { part: "licenses", type: "text/plain" }],
] as const)
const MAX_BODY_BYTES = 1024 * 1024
const COMMON_HEADERS = { "cache-control": "no-store", "x-content-type-options": "nosniff" }

type Mode = "local" | "deployment"
type FilePath = Parameters<typeof FILES.get>[0]

/** Serves one of the page's files or forwards one of its requests. Returns false if the request is for neither. */
export function servePage(
  request: IncomingMessage,
  response: ServerResponse,
  path: string,
  dataDirectory: string,
): boolean {
  if (servePageFile(request, response, path, "local")) return true
  if (!ALLOWED.some((pattern) => pattern.test(`${request.method} ${request.url}`))) return false
  forward(request, response, dataDirectory).catch((error: Error) => sendError(response, 502, error.message))
  return true
}

/** Returns false if the path is not that of a file. The page of a deployment has no faults, and talks to one node. */
export function servePageFile(request: IncomingMessage, response: ServerResponse, path: string, mode: Mode): boolean {
  const file = FILES.get(path as FilePath)
  if (file === undefined) return false
  const nonce = randomUUID()
  loadPageBundle().then(
    (bundle) => {
      response.writeHead(200, {
        ...COMMON_HEADERS,
        "content-type": `${file.type}; charset=utf-8`,
        "content-security-policy": securityPolicy(nonce, mode === "local" ? otherNodes(request) : ""),
        "cross-origin-resource-policy": "same-origin",
        "x-frame-options": "DENY",
      })
      response.end(file.part === "html" ? bundle.html.replace("NONCE", nonce).replace("MODE", mode) : bundle[file.part])
    },
    (error: Error) => sendError(response, 500, `the console could not be built: ${error.message}`),
  )
  return true
}

export function isPageFile(path: string): boolean {
  return FILES.has(path as FilePath)
}

/** The other nodes, including those that are added later, differ from this one either in address or in port. */
function otherNodes({ socket }: IncomingMessage): string {
  return ` http://*:${socket.localPort}${socket.localFamily === "IPv4" ? ` http://${socket.localAddress}:*` : ""}`
}

function securityPolicy(nonce: string, otherOrigins: string): string {
  return [
    "default-src 'none'",
    "script-src 'self'",
    `style-src 'self' 'nonce-${nonce}'`,
    "img-src data:",
    `connect-src 'self'${otherOrigins}`,
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join("; ")
}

async function forward(request: IncomingMessage, response: ServerResponse, dataDirectory: string): Promise<void> {
  const { headers } = request
  // A foreign page can send a GET without an Origin header, as the source of an image or a script.
  if (headers.origin === undefined && ["cross-site", "same-site"].includes(String(headers["sec-fetch-site"])))
    return sendError(response, 403, "requests from other web origins are not allowed")
  const sent = await readBody(request)
  if (sent === null) return sendError(response, 413, `the body is larger than ${MAX_BODY_BYTES} bytes`)
  const controlServer = readControlEndpoint(dirname(dataDirectory))
  if (controlServer === null) throw new Error("this node is not part of a local cluster that `belvedere start` runs")
  // The control server checks the origin, which it receives as x-page. Without an Origin header, send the Host header
  // instead: a host name that resolves here by accident or through DNS rebinding must be rejected like a foreign page.
  const origin = headers.origin ?? `http://${headers.host}`
  const method = request.method === "POST" ? "POST" : "GET"
  // The control server learns from its closed connection that the page has cancelled the request.
  const closed = new AbortController()
  response.once("close", () => closed.abort())
  const answer = await fetch(controlServer.url + (request.url as string).slice("/cluster".length), {
    method,
    signal: closed.signal,
    headers: { authorization: `Bearer ${controlServer.token}`, "x-page": origin },
    ...(method === "POST" ? { body: sent } : {}),
  })
  const body = await answer.text()
  response.writeHead(answer.status, {
    ...COMMON_HEADERS,
    "content-type": "application/json",
    ...(answer.status === 403 ? {} : { "access-control-allow-origin": origin }),
  })
  response.end(body)
}

/** Resolves with null if the body is too large. */
async function readBody(request: IncomingMessage): Promise<string | null> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length
    if (bytes <= MAX_BODY_BYTES) chunks.push(chunk)
  }
  return bytes > MAX_BODY_BYTES ? null : Buffer.concat(chunks).toString()
}

function sendError(response: ServerResponse, status: number, error: string): void {
  sendJson(response, status, { error })
}

export function sendJson(response: ServerResponse, status: number, body: object): void {
  const text = JSON.stringify(body)
  response.writeHead(status, { ...COMMON_HEADERS, "content-type": "application/json" }).end(text)
}
