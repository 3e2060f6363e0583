// Serves the web page that shows a local cluster. A node that runs with --testing serves it on its admin port:
//
//   GET       /            the page (page.html)
//   GET, POST /cluster/…   forwarded to the process that runs the cluster (cli/local/local-control.ts), with the token
//                          from the cluster's data directory
//
// On a node without an admin token, callers of these routes are not authenticated. Therefore only the requests in
// ALLOWED are forwarded, and none of them deletes files. Faults are among them, and a clock fault can expire data.
//
// The page fails over to another node when its own node is killed, so nodes accept cross-origin requests from each
// other's pages. The cluster's process rejects every other origin.
import { readFileSync } from "node:fs"
import type { IncomingMessage, ServerResponse } from "node:http"
import { dirname } from "node:path"
import { text } from "node:stream/consumers"
import { fileURLToPath } from "node:url"
import { readControlEndpoint } from "../local/control-endpoint.ts"

const ALLOWED =
  /^(GET \/cluster\/(watch|copies)(\?.*)?|POST \/cluster\/(faults|nodes\/\w+\/(start|kill|pause|resume)))$/

/** Serves the page or forwards one of its requests. Returns false if the request is for neither. */
export function servePage(
  request: IncomingMessage,
  response: ServerResponse,
  path: string,
  dataDirectory: string,
): boolean {
  if (path === "/") {
    response.writeHead(200, {
      "content-type": "text/html; charset=utf-8",
      "cache-control": "no-store",
      "x-frame-options": "DENY",
    })
    response.end(readFileSync(fileURLToPath(new URL("./page.html", import.meta.url))))
    return true
  }
  if (!path.startsWith("/cluster/") || !ALLOWED.test(`${request.method} ${request.url}`)) return false
  forward(request, response, dataDirectory).catch((error: unknown) => {
    response.writeHead(502, { "content-type": "application/json" })
    response.end(JSON.stringify({ error: (error as Error).message }))
  })
  return true
}

async function forward(request: IncomingMessage, response: ServerResponse, dataDirectory: string): Promise<void> {
  const controlServer = readControlEndpoint(dirname(dataDirectory))
  if (controlServer === null) throw new Error("this node is not part of a local cluster that `belvedere start` runs")
  // The control server checks the origin, which it receives as x-page. Without an Origin header, send the Host header
  // instead: a host name that resolves here by accident or through DNS rebinding must be rejected like a foreign page.
  const origin = request.headers.origin ?? `http://${request.headers.host}`
  const method = request.method === "POST" ? "POST" : "GET"
  const answer = await fetch(controlServer.url + (request.url as string).slice("/cluster".length), {
    method,
    headers: { authorization: `Bearer ${controlServer.token}`, "x-page": origin },
    ...(method === "POST" ? { body: await text(request) } : {}),
  })
  response.writeHead(answer.status, {
    "content-type": "application/json",
    "cache-control": "no-store",
    ...(answer.status === 403 ? {} : { "access-control-allow-origin": origin }),
  })
  response.end(await answer.text())
}
