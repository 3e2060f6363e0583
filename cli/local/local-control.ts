// The control server of a local cluster, through which other terminals control it. The process that runs the nodes
// (`npm start`) serves HTTP on a free loopback port and writes the URL into the data directory. The client is
// `belvedere cluster` (cluster-command.ts).
//
//   DATA/cluster.lock   held by that process, so that only one cluster uses a data directory
//   DATA/cluster.json   {"url": "http://127.0.0.1:PORT", "token": "…", "pid": N}
//
// control/routes.ts lists the routes. control/openapi.ts describes the public ones, and the statuses of errors.
//
// Every request must carry the token, so that only a user who can read the data directory can control the cluster;
// other users and arbitrary web pages cannot. Requests from the console carry the token too, and an x-page
// header that names the page's node (admin/page-http.ts).
//
// The server uses a port because the path of a Unix socket is limited to about a hundred characters.
import { randomUUID, timingSafeEqual } from "node:crypto"
import { rmSync, writeFileSync } from "node:fs"
import type { IncomingMessage, ServerResponse } from "node:http"
import { createServer } from "../../runtime/real/http.ts"
import { retryWhileBusy } from "../../runtime/real/windows-files.ts"
import type { AddressInfo } from "node:net"
import { FaultWordsError } from "../../node/faults/fault-parser.ts"
import { CONTROL_FILE, type ControlEndpoint } from "../../node/local/control-endpoint.ts"
import { dispatch } from "./control/dispatch.ts"
import { ControlError, type ControlParts } from "./control/route.ts"
import { ROUTES } from "./control/routes.ts"

/** Starts the control server, which runs until `close` is called. REQUIRES: this process holds cluster.lock. */
export async function serveControl(parts: ControlParts): Promise<{ close(): void }> {
  const { directory } = parts
  const token = randomUUID()
  const server = createServer((request, response) => {
    if (!hasToken(request, token))
      return send(response, 403, { error: `the token in ${CONTROL_FILE} is missing or wrong` })
    const page = request.headers["x-page"]
    if (
      page !== undefined &&
      !parts.cluster.nodes.some(({ address, adminPort }) => page === `http://${address}:${adminPort}`)
    ) {
      return send(response, 403, { error: "only pages served by this cluster's nodes may control it" })
    }
    const closed = new AbortController()
    response.once("close", () => closed.abort())
    dispatch(ROUTES, parts, request, closed.signal)
      .then((body) => send(response, 200, body))
      .catch((error: unknown) => send(response, statusOf(error), { error: (error as Error).message }))
  })
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject)
    server.listen(0, "127.0.0.1", resolve)
  })
  const endpoint: ControlEndpoint = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    token,
    pid: process.pid,
  }
  const path = `${directory}/${CONTROL_FILE}`
  // Delete a file left by a killed cluster: it may have other permissions, which overwriting would keep.
  retryWhileBusy(() => rmSync(path, { force: true }))
  writeFileSync(path, JSON.stringify(endpoint) + "\n", { mode: 0o600 })
  return {
    close() {
      retryWhileBusy(() => rmSync(path, { force: true }))
      server.close()
      server.closeAllConnections()
    },
  }
}

function statusOf(error: unknown): number {
  if (error instanceof ControlError) return error.status
  return error instanceof FaultWordsError ? 400 : 409
}

function hasToken(request: IncomingMessage, token: string): boolean {
  const given = Buffer.from(request.headers.authorization ?? "")
  const expected = Buffer.from(`Bearer ${token}`)
  return given.length === expected.length && timingSafeEqual(given, expected)
}

function send(response: ServerResponse, status: number, body: object): void {
  const text = JSON.stringify(body) + "\n"
  response.writeHead(status, { "content-type": "application/json" })
  response.end(text)
}
