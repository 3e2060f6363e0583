// A local cluster of two nodes, with the ways in which the crossed test reaches it.
import { spawn } from "node:child_process"
import { once } from "node:events"
import { join } from "node:path"
import { Client, types } from "cassandra-driver"
import { expect } from "vitest"
import { FEW_TOKENS, FIRST_ADDRESS, LONG_TIMEOUTS } from "../processes/cluster.ts"
import { LAUNCHER, type Launched, belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"
import { KEYSPACE, type Kind, ofEach } from "./kinds.ts"

export const START_OPTIONS = ["--nodes", "2"]
export const NODE_OPTIONS = ["--dynamic-data-masking", ...LONG_TIMEOUTS, ...FEW_TOKENS]

export class CrossedCluster implements AsyncDisposable {
  readonly address: string
  readonly client: Client
  readonly #directory = temporaryDirectory()
  #launched: Pick<Launched, "process" | "exit"> | undefined

  private constructor(address: string) {
    this.address = address
    const socketOptions = { readTimeout: 90_000 }
    this.client = new Client({ contactPoints: [address], localDataCenter: "datacenter1", socketOptions })
  }

  /** Starts an empty cluster. One of each role can run at a time. */
  static async start(role: "source" | "target"): Promise<CrossedCluster> {
    const cluster = new CrossedCluster(role === "source" ? FIRST_ADDRESS : `${FIRST_ADDRESS}1`)
    const options = ["--empty", ...START_OPTIONS]
    cluster.#launched = await launch("belvedere start", cluster.path("data"), cluster.address, options, NODE_OPTIONS)
    return cluster
  }

  /** Starts an empty target whose two nodes share an address, as in a deployment. */
  static async startMachine(): Promise<CrossedCluster> {
    const cluster = new CrossedCluster(`${FIRST_ADDRESS}1`)
    const place = ["--data", cluster.path("data"), "--address", cluster.address, "--admin-address", cluster.address]
    const args = [LAUNCHER, "node", ...place, ...START_OPTIONS, ...NODE_OPTIONS]
    const child = spawn(process.execPath, args, { stdio: ["ignore", "ignore", "inherit", "ipc"] })
    const exit = new Promise<number | null>((resolve) => child.once("exit", resolve))
    cluster.#launched = { process: child, exit }
    expect(await Promise.race([once(child, "message"), exit])).toContainEqual({ ready: true })
    return cluster
  }

  path(name: string): string {
    return join(this.#directory.path, name)
  }

  shell(script: string): Promise<string> {
    return succeed("shell", "--request-timeout=90", "-e", `CONSISTENCY ALL; ${script}`, this.address)
  }

  nodetool(...args: readonly string[]): Promise<string> {
    return succeed("nodetool", "-h", this.address, ...args)
  }

  /** Sends a request to the first node's admin port, as nodetool and the console do. */
  async post<Response>(path: string, body: object = {}): Promise<Response> {
    const origin = `http://${this.address}:7199`
    const headers = path.startsWith("/cluster") ? { origin } : {}
    const response = await fetch(origin + path, { method: "POST", headers, body: JSON.stringify(body) })
    const text = await response.text()
    expect(response.status, text).toBe(200)
    return JSON.parse(text) as Response
  }

  async definition({ type, name }: Kind): Promise<string> {
    const { rows } = await this.client.execute(`DESCRIBE ${type} ${KEYSPACE}.${name}`)
    const own = rows.filter(
      (row) =>
        row["name"] === name ||
        (row["type"] === "index" && row["create_statement"].includes(` ON ${KEYSPACE}.${name} (`)),
    )
    return own.map((row) => row["create_statement"]).join("\n")
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.shutdown()
    this.#launched?.process.kill("SIGTERM")
    await this.#launched?.exit
    this.#directory.remove()
  }
}

/** Runs `belvedere`, and resolves with its output. */
export async function succeed(...args: readonly string[]): Promise<string> {
  const { code, out, error } = await belvedere(...args)
  expect(code, out + error).toBe(0)
  return out
}

/** Reads every kind in the form of `Kind.csv`. */
export function readAll(client: Client, kinds?: readonly Kind[]): Promise<Record<string, string[]>> {
  const text = (value: unknown): string =>
    Array.isArray(value) ? `{${value.join()}}` : value instanceof Date ? value.toISOString() : String(value ?? "")
  return ofEach(async ({ name }) => {
    const options = { consistency: types.consistencies.quorum }
    const { columns, rows } = await client.execute(`SELECT * FROM ${KEYSPACE}.${name}`, [], options)
    return [columns.map((column) => column.name).join(), ...rows.map((row) => row.values().map(text).join())]
  }, kinds)
}
