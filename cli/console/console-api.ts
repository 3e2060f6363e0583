// Finds the CQL connection for each request of the page, and calls its route.
import type { IncomingMessage } from "node:http"
import { TLSSocket } from "node:tls"
import type { ClientLink, ConsoleHost } from "../../node/admin/console-host.ts"
import { canonicalAddress, formatEndpoint } from "../../runtime/endpoint.ts"
import { Connection, type ConnectionOptions } from "../client/connection.ts"
import { TIMEOUTS, connectFailure, credentialsOf } from "../local/console/user-connection.ts"
import { readJson } from "../local/control/dispatch.ts"
import { ControlError } from "../local/control/route.ts"
import { ROUTES, type User } from "./console-routes.ts"
import { SESSION_HEADER } from "./health-types.ts"
import { Sessions } from "./sessions.ts"

const EXPIRY_INTERVAL_MS = 60_000

export class ConsoleApi {
  readonly #host: ConsoleHost
  readonly #sessions = new Sessions<User>(() => performance.now())
  readonly #timer = setInterval(() => this.#sessions.expire(), EXPIRY_INTERVAL_MS).unref()

  constructor(host: ConsoleHost) {
    this.#host = host
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#sessions.expire(Infinity)
  }

  /** `name` is the path after /console/. */
  async handle(name: string, request: IncomingMessage, signal: AbortSignal): Promise<object> {
    const host = this.#host
    const hasLogins = host.config.security?.hasLogins === true
    if (name === "login" && request.method === "GET") return { isRequired: hasLogins }
    if (request.method !== "POST") throw new ControlError(405, "POST")
    if (name === "login" && hasLogins)
      return { session: this.#sessions.add(await this.#connect(request, credentialsOf(await readJson(request)))) }
    const route = ROUTES.get(name)
    if (route === undefined) throw new ControlError(404, "the console has no such route")
    const user = hasLogins
      ? this.#sessions.use(String(request.headers[SESSION_HEADER] ?? ""), addressOf(request))
      : await this.#connect(request, undefined)
    try {
      return await route({ ...user, host, signal, body: await readJson(request) })
    } finally {
      if (!hasLogins) user.connection.close()
    }
  }

  async #connect(request: IncomingMessage, credentials: ConnectionOptions["credentials"]): Promise<User> {
    const { socket } = request
    const address = addressOf(request)
    const remote = formatEndpoint(address, socket.remotePort ?? 0)
    const encryption =
      socket instanceof TLSSocket
        ? { protocol: socket.getProtocol() ?? "", cipherSuite: socket.getCipher().standardName }
        : null
    // NUL separates the fields of a login, so the node could take another name for the role than this file does.
    if (`${credentials?.username}${credentials?.password}`.includes("\0"))
      throw new ControlError(400, "credentials: NUL is not allowed")
    let link: ClientLink | null = null
    const dial = (): ClientLink["stream"] => {
      link = this.#host.connect({ remote, encryption })
      if (link === null) throw new Error("it is not serving clients")
      return link.stream
    }
    const options = { host: "", port: 0, dial, credentials, ...TIMEOUTS }
    const connection = await Connection.open(options).catch((error: unknown) => {
      throw connectFailure(error, "this node")
    })
    // The connection keeps its options, and must not keep the password.
    options.credentials = undefined
    return {
      role: credentials?.username ?? "anonymous",
      address,
      connection,
      forgetKeyspace: () => link?.forgetKeyspace(),
    }
  }
}

function addressOf({ socket }: IncomingMessage): string {
  if (socket.remoteAddress === undefined) throw new ControlError(400, "the connection is closed")
  return canonicalAddress(socket.remoteAddress)
}
