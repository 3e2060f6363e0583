// One data centre: its three nodes and its client. This file is the main module of a process in the centre's network
// namespace, which serves the calls of remote-side.ts.
import { randomBytes } from "node:crypto"
import { setTimeout as sleep } from "node:timers/promises"
import { Client, types } from "cassandra-driver"
import { Cassandra } from "../../cluster-tests/oracle/cassandra.ts"
import { LONG_TIMEOUTS } from "../../cluster-tests/processes/cluster.ts"
import { tokensOf } from "../cassandra-cluster.ts"
import { startNode } from "../server-process.ts"
import {
  type Centre,
  type Database,
  GROUPS,
  KINDS,
  type Kind,
  PAYLOAD_BYTES,
  type Timeouts,
  addressOf,
} from "./layout.ts"

const SEED = addressOf(1, 1)
const CASSANDRA_SETTINGS = [
  "auto_bootstrap: false",
  "write_request_timeout: 30s",
  "range_request_timeout: 30s",
  // These two are the values in the cassandra.yaml that Cassandra ships.
  "internode_compression: dc",
  "inter_dc_tcp_nodelay: false",
]

export class Side {
  readonly #database: Database
  readonly #centre: Centre
  readonly #client: Client
  readonly #nodes: Promise<{ stop(): Promise<void> }>[] = []
  #written = 0

  constructor(database: Database, centre: Centre) {
    this.#database = database
    this.#centre = centre
    this.#client = new Client({
      contactPoints: [addressOf(centre, 1)],
      localDataCenter: String(centre),
      queryOptions: { consistency: types.consistencies.localQuorum },
    })
  }

  async start(nodes: readonly number[], timeouts: Timeouts): Promise<void> {
    this.#nodes.push(...nodes.map((node) => this.#startNode(node, timeouts)))
    await Promise.all(this.#nodes)
  }

  async execute(statements: readonly string[]): Promise<void> {
    for (const statement of statements) await this.#client.execute(statement, [], { readTimeout: 120_000 })
  }

  /** Inserts new rows, with `inFlight` requests at a time. */
  async write(table: string, rows: number, inFlight: number): Promise<void> {
    let left = rows
    const writer = async (): Promise<void> => {
      while (left-- > 0) await this.#insert(table, this.#written % GROUPS)
    }
    await Promise.all(Array.from({ length: inFlight }, writer))
  }

  /** Returns how many rows the kind's view stands for, in all or in one group. Without a view, it reads the table. */
  async count(keyspace: string, kind: Kind, group: number | null): Promise<number> {
    const query = `SELECT * FROM ${keyspace}.${kind}${kind === "none" ? "" : "_view"}`
    let count = 0
    for await (const row of await this.#client.execute(query, [], { prepare: true }))
      if (group === null || row["g"] === group) count += Number(row["n"] ?? 1)
    return count
  }

  /**
   * Writes a row to each table and reads it back from the view, in rounds, and returns their number. The centre is the
   * rows' group. Rejects at the first error or wrong result.
   */
  async serve(keyspace: string, seconds: number): Promise<number> {
    const before = await this.count(keyspace, "none", this.#centre)
    let rounds = 0
    for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; await sleep(100)) {
      rounds++
      for (const kind of KINDS[this.#database]) {
        await this.#insert(`${keyspace}.${kind}`, this.#centre)
        if (kind !== "none")
          await this.#client.execute(`WAIT FOR VIEW ${keyspace}.${kind}_view USING CONSISTENCY LOCAL_QUORUM`)
        const count = await this.count(keyspace, kind, this.#centre)
        if (count !== before + rounds) throw new Error(`${kind} has ${count} rows instead of ${before + rounds}`)
      }
    }
    return rounds
  }

  async stop(): Promise<void> {
    await this.#client.shutdown()
    await Promise.allSettled(this.#nodes.map(async (node) => (await node).stop()))
  }

  async #insert(table: string, group: number): Promise<void> {
    const values = [2 * this.#written++ + this.#centre, group, randomBytes(PAYLOAD_BYTES)]
    await this.#client.execute(`INSERT INTO ${table} (id, g, payload) VALUES (?, ?, ?)`, values, { prepare: true })
  }

  #startNode(node: number, timeouts: Timeouts): Promise<{ stop(): Promise<void> }> {
    const address = addressOf(this.#centre, node)
    if (this.#database === "Cassandra")
      return Cassandra.startWith(address, {
        seed: SEED,
        snitch: "RackInferringSnitch",
        settings: [...CASSANDRA_SETTINGS, `initial_token: ${tokensOf(3 * (this.#centre - 1) + node - 1).join()}`],
        java: ["-Xms512M", "-Xmx512M", "-Dcassandra.ring_delay_ms=30000"],
      })
    // A scheduled repair would add to the link's bytes.
    const options = ["--seeds", `${SEED}:7000`, "--data-center", String(this.#centre), "--no-auto-repair"]
    options.push("--authenticator", "AllowAllAuthenticator", ...(timeouts === "long" ? LONG_TIMEOUTS : []))
    return startNode(address, null, address === SEED ? [...options, "--begin"] : options)
  }
}

if (import.meta.main) {
  const side = new Side(process.argv[2] as Database, Number(process.argv[3]) as Centre)
  process.on("message", ({ method, args }: { method: keyof Side; args: unknown[] }) => {
    ;(Reflect.apply(side[method], side, args) as Promise<unknown>).then(
      (result) => process.connected && process.send!({ result }),
      (error: unknown) => process.connected && process.send!({ error: String(error) }),
    )
  })
  // Ctrl-C also ends the benchmark's main process, which disconnects.
  process.on("SIGINT", () => undefined)
  process.once("disconnect", () => void side.stop().finally(() => process.exit()))
  process.send!({})
}
