// A back end that runs golden files on a server that is already running: real Cassandra, or a Belvedere node.
import { setTimeout as sleep } from "node:timers/promises"
import type { ResponseFrame } from "../../cql/protocol/client-side.ts"
import { type ResponseText, responseText } from "../../simulation/client/response-text.ts"
import type { CqlClient, Login } from "../../simulation/client/cql-client.ts"
import type { BackEnd } from "../cql/golden-run.ts"
import { type SocketClient, connect } from "../../simulation/client/socket-client.ts"

const SYSTEM = new Set([
  "system",
  "system_auth",
  "system_distributed",
  "system_schema",
  "system_traces",
  "system_views",
  "system_virtual_schema",
  "system_metrics",
])
const POLL_MS = 10
const MAX_POLLS = 600
/** Longer than any of the server's own timeouts. */
const RESPONSE_TIMEOUT_MS = 45_000

export class NoAnswerError extends Error {
  override readonly name = "NoAnswerError"
}

export class NotBuiltError extends Error {
  override readonly name = "NotBuiltError"
}

export class ServerBackEnd implements BackEnd {
  readonly nodes = 1
  readonly replicationFactor = 1
  readonly faults = null
  readonly #address: string
  readonly #connection: SocketClient
  readonly #sessions: SocketClient[] = []

  private constructor(address: string, connection: SocketClient) {
    this.#address = address
    this.#connection = connection
  }

  /** Connects and resets the server, by dropping all non-system keyspaces and all roles except the superuser. */
  static async start(address: string): Promise<ServerBackEnd> {
    const backEnd = new ServerBackEnd(address, await connect(address))
    for (const keyspace of await backEnd.#texts("SELECT keyspace_name FROM system_schema.keyspaces")) {
      const name = keyspace.slice(1, -1)
      if (!SYSTEM.has(name)) await backEnd.#ask((client) => client.query(`DROP KEYSPACE "${name}"`, {}))
    }
    // Without authentication the server rejects LIST ROLES, which yields no rows here.
    for (const role of await backEnd.#texts("LIST ROLES")) {
      const [name] = role.split(" | ")
      if (name !== "'cassandra'") await backEnd.#ask((client) => client.query(`DROP ROLE ${name}`, {}))
    }
    return backEnd
  }

  client(): Promise<CqlClient> {
    return Promise.resolve(this.#connection.client)
  }
  async login(login: Login): Promise<CqlClient> {
    const session = await connect(this.#address, login)
    this.#sessions.push(session)
    return session.client
  }
  wait<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => reject(new NoAnswerError(`${this.#address} did not respond within ${RESPONSE_TIMEOUT_MS} ms`)),
        RESPONSE_TIMEOUT_MS,
      )
      work.finally(() => clearTimeout(timer)).then(resolve, reject)
    })
  }
  sleep(ms: number): Promise<void> {
    return sleep(ms)
  }

  /** After a schema change, waits for the background builds of views and indexes. */
  async settle({ kind, lines }: ResponseText): Promise<void> {
    if (kind !== "schema") return
    if (lines.some((line) => line.startsWith("created table"))) {
      await this.#built(
        "SELECT keyspace_name, view_name FROM system_schema.views",
        "SELECT keyspace_name, view_name FROM system.built_views",
      )
    }
    if (lines.some((line) => /^(created|updated) table/.test(line))) {
      await this.#built(
        "SELECT keyspace_name, index_name FROM system_schema.indexes",
        'SELECT table_name, index_name FROM system."IndexInfo"',
      )
    }
  }

  async #built(all: string, done: string): Promise<void> {
    for (let poll = 0; poll < MAX_POLLS; poll++) {
      const wanted = await this.#texts(all)
      const built = new Set(await this.#texts(done))
      // Ignore indexes on system tables.
      if (wanted.every((name) => built.has(name) || name.startsWith("'system'"))) return
      await sleep(POLL_MS)
    }
    throw new NotBuiltError("timed out waiting for a view or index build")
  }

  end(): void {
    this.#connection.end()
    for (const session of this.#sessions) session.end()
  }

  async #texts(query: string): Promise<readonly string[]> {
    return responseText(await this.#ask((client) => client.query(query, {}))).lines.slice(1)
  }
  #ask(ask: (client: CqlClient) => Promise<ResponseFrame>): Promise<ResponseFrame> {
    return ask(this.#connection.client)
  }
}
