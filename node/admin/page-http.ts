// The page that shows a local cluster, on the admin port of each of its nodes:
//
//   GET  /            the page (page.html)
//   any  /cluster/…   what the process that runs the cluster answers (local-control.ts), asked with the token from its data directory
//
// Who reaches the admin port needs no token for that, as for everything else there. So only ALLOWED goes through: nothing that throws data away.
// The page goes on with another node when its own is killed, so that nodes answer each other's pages. That process refuses pages from anywhere else.
import { readFileSync } from "node:fs"
import type { IncomingMessage, ServerResponse } from "node:http"
import { dirname } from "node:path"
import { text } from "node:stream/consumers"
import { fileURLToPath } from "node:url"
import { readControlPlace } from "../local/control-place.ts"

const ALLOWED =
  /^(GET \/cluster\/(watch|copies)(\?.*)?|POST \/cluster\/(faults|nodes\/\w+\/(start|kill|pause|resume)))$/

/** True when the request was for the page. */
export function answerPage(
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
  const place = readControlPlace(dirname(dataDirectory))
  if (place === null) throw new Error("this node is not part of a local cluster that `belvedere start` runs")
  // A name that leads here by chance or by trick is as foreign as another page.
  const origin = request.headers.origin ?? `http://${request.headers.host}`
  const method = request.method === "POST" ? "POST" : "GET"
  const answer = await fetch(place.url + (request.url as string).slice("/cluster".length), {
    method,
    headers: { authorization: `Bearer ${place.token}`, "x-page": origin },
    ...(method === "POST" ? { body: await text(request) } : {}),
  })
  response.writeHead(answer.status, {
    "content-type": "application/json",
    "cache-control": "no-store",
    ...(answer.status === 403 ? {} : { "access-control-allow-origin": origin }),
  })
  response.end(await answer.text())
}
