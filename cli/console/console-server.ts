// Serves the console of `belvedere node --console`: the page's files, and console-routes.ts. It runs in the node's
// process, as a client of that node. Its own port has none of the admin port's routes.
import { once } from "node:events"
import { type IncomingMessage, type RequestListener, type ServerResponse, createServer } from "node:http"
import { createServer as createTlsServer } from "node:https"
import type { ConsoleHost, RunningConsole } from "../../node/admin/console-host.ts"
import { isPageFile, sendJson, servePageFile } from "../../node/admin/page-http.ts"
import { formatEndpoint, isWildcard } from "../../runtime/endpoint.ts"
import { TlsFiles } from "../../runtime/real/tls-files.ts"
import { ControlError } from "../local/control/route.ts"
import type { ConsolePlace, ConsolePort } from "../options/console-options.ts"
import { ConsoleApi } from "./console-api.ts"
import { isUnauthorized } from "./console-routes.ts"
import { rejectionOf } from "./request-guard.ts"

const PREFIX = "/console/"
const MAX_CONNECTIONS = 256
/** The limits on receiving a request. A response may take longer. */
const TIMEOUTS = { handshakeTimeout: 10_000, headersTimeout: 10_000, requestTimeout: 30_000 }

export async function startConsole(host: ConsoleHost, place: ConsolePlace): Promise<RunningConsole> {
  const { hostNames = [], adminAddress, adminPort } = host.config
  const publicOrigin = place === "admin port" ? undefined : place.publicOrigin
  const api = new ConsoleApi(host)

  async function respond(path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const rejection = rejectionOf(request, isPageFile(path), hostNames, publicOrigin)
    if (rejection !== null) throw new ControlError(403, rejection)
    if (servePageFile(request, response, path, "deployment")) return
    const closed = new AbortController()
    response.once("close", () => closed.abort())
    sendJson(response, 200, await api.handle(path.slice(PREFIX.length), request, closed.signal))
  }

  function serve(request: IncomingMessage, response: ServerResponse): boolean {
    const [path = ""] = (request.url ?? "").split("?")
    if (!isPageFile(path) && !path.startsWith(PREFIX)) return false
    respond(path, request, response).catch((error: Error) =>
      sendJson(response, statusOf(error), { error: error.message }),
    )
    return true
  }

  if (place === "admin port") {
    host.log.info(
      `Console: http://${formatEndpoint(isWildcard(adminAddress) ? "127.0.0.1" : adminAddress, adminPort)}/`,
    )
    return { serveOnAdminPort: serve, stop: () => api.stop() }
  }
  const close = await listen(host, place, (request, response) => {
    if (!serve(request, response)) sendJson(response, 404, { error: "this port serves only the console" })
  })
  return {
    stop() {
      api.stop()
      close()
    },
  }
}

/** Uses the certificates of the client port, if it has any. Resolves with the function that closes the server. */
async function listen(
  { config, log }: ConsoleHost,
  { address, port, publicOrigin }: ConsolePort,
  listener: RequestListener,
): Promise<() => void> {
  const settings = config.security?.clientEncryption ?? null
  const files = settings && new TlsFiles(settings.files, (line) => log.warn(`Console: ${line}`))
  const clients = { requestCert: settings?.clientCertificates === "required", rejectUnauthorized: true }
  const tlsServer = files && createTlsServer({ ...files.current, ...TIMEOUTS, ...clients }, listener)
  files?.onChange((options) => tlsServer?.setSecureContext(options))
  const server = tlsServer ?? createServer(TIMEOUTS, listener)
  server.maxConnections = MAX_CONNECTIONS
  await once(server.listen(port, address), "listening").catch((cause: Error) => {
    throw new Error(`${cause.message}. Check --console-address and --console-port`, { cause })
  })
  // A failed accept must not end the process.
  server.on("error", (error) => log.warn(`Console: ${error.message}`))
  const url = `${files ? "https" : "http"}://${formatEndpoint(isWildcard(address) ? config.broadcastAddress : address, port)}/`
  log.info(`Console: ${publicOrigin === undefined ? url : `${publicOrigin}/, through a proxy to ${url}`}`)
  return () => {
    files?.stop()
    server.close().closeAllConnections()
  }
}

function statusOf(error: Error): number {
  if (error instanceof ControlError) return error.status
  return isUnauthorized(error) ? 403 : 409
}
