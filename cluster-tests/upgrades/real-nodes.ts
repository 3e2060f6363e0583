// Three real nodes whose release a test changes one at a time, with a driver and a load. Needs the git history.
import { type ChildProcess, execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import { existsSync, mkdirSync, readFileSync, symlinkSync } from "node:fs"
import { join, resolve } from "node:path"
import { Client, type Host, types } from "cassandra-driver"
import { expect, onTestFailed, onTestFinished } from "vitest"
import { addressAfter } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS, LONG_TIMEOUTS } from "../processes/cluster.ts"
import { belvedere, temporaryDirectory } from "../processes/launcher.ts"
import { throttle } from "../processes/throttle.ts"
import { sampled } from "../tiers/sample.ts"

export const POLL_OPTIONS = { timeout: 120_000, interval: 200 }

export class RealNodes {
  readonly client = new Client({
    contactPoints: [FIRST_ADDRESS],
    localDataCenter: "datacenter1",
    credentials: { username: "cassandra", password: "cassandra" },
    socketOptions: sampled({ readTimeout: 90_000 }, {}),
    queryOptions: { consistency: types.consistencies.quorum, isIdempotent: true, fetchSize: 1_000_000 },
  })
  /** What each node has logged since its last start. */
  readonly logs: string[] = []
  readonly #directory = temporaryDirectory()
  readonly #processes: ChildProcess[] = []
  readonly #steps: string[] = []
  readonly #begunMs = performance.now()
  readonly #options: readonly string[]
  #written = 0

  /** Every start of a node gets `options`. */
  constructor(...options: string[]) {
    this.#options = options
    // A timeout has no useful stack.
    onTestFailed(() => console.error([...this.#steps, ...this.logs].join("\n")))
    onTestFinished(async () => {
      await this.client.shutdown()
      await Promise.all(this.#processes.map((_, index) => this.stop(index)))
      await this.#directory.remove()
    })
  }

  /** Installs a release from the manual's table of releases, and returns the path of its launcher. */
  install(version: string): string {
    this.#step(`installing ${version}`)
    const page = readFileSync(new URL("../../docs/operations/older-releases.md", import.meta.url), "utf8")
    const [, , commit] = [...page.matchAll(/^\| ([\d.]+) \| (\w+) \|/gm)].find(([, name]) => name === version)!
    const path = join(this.#directory.path, version)
    mkdirSync(path)
    execFileSync("git", ["archive", "--prefix=earlier/", "--output", join(path, "earlier.tar"), commit])
    execFileSync("tar", ["xf", "earlier.tar"], { cwd: path })
    const earlier = join(path, "earlier")
    // The link is above the checkout, so that each release caches its own bundle.
    if (dependenciesOf(earlier) === dependenciesOf("."))
      symlinkSync(resolve("node_modules"), join(path, "node_modules"))
    else execFileSync("npm", ["ci", "--ignore-scripts", "--prefer-offline"], { cwd: earlier, stdio: "pipe" })
    return join(earlier, "node/launch.mjs")
  }

  /** Starts three nodes with the table ks.t and its view ks.by_v, which Cassandra would accept too. */
  async begin(launcher: string): Promise<void> {
    await this.start(0, launcher, "--begin")
    // A cluster with logins generates a secret, which the joining nodes need.
    const secretFile = join(this.directoryOf(0), "cluster-secret")
    const secret = existsSync(secretFile) ? ["--cluster-secret-file", secretFile] : []
    for (const index of [1, 2]) await this.start(index, launcher, ...secret)
    for (const statement of [
      "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
      "CREATE TABLE ks.t (k int PRIMARY KEY, v int)",
      "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)",
    ])
      await this.client.execute(statement)
  }

  addressOf(index: number): string {
    return addressAfter(FIRST_ADDRESS, index)
  }
  hostOf(index: number): Host {
    return this.client.hosts.get(`${this.addressOf(index)}:9042`)
  }
  directoryOf(index: number): string {
    return join(this.#directory.path, this.addressOf(index))
  }

  /** Resolves when the node serves clients. Rejects with its log if it exits instead. */
  async start(index: number, launcher: string, ...more: string[]): Promise<void> {
    this.#step(`starting node ${index} from ${launcher}`)
    const address = this.addressOf(index)
    const places = ["--data", this.directoryOf(index), "--address", address, "--admin-address", address]
    // The full run also fails if a request stalls, which needs an idle machine.
    const args = ["node", ...places, "--seeds", `${FIRST_ADDRESS}:7000`, ...sampled(LONG_TIMEOUTS, []), ...more]
    const node = spawn(process.execPath, [launcher, ...args, ...this.#options], {
      stdio: ["ignore", "pipe", "inherit", "ipc"],
    })
    this.#processes[index] = node
    this.logs[index] = ""
    node.stdout!.setEncoding("utf8").on("data", (text) => (this.logs[index] += text))
    await Promise.race([once(node, "message"), once(node, "close")])
    if (node.exitCode !== null) throw new Error(`Exit code ${node.exitCode}: ${this.logs[index]}`)
    this.#step(`started node ${index}`)
  }

  async stop(index: number): Promise<void> {
    const node = this.#processes[index]!
    if (node.kill("SIGTERM")) await once(node, "exit")
  }

  /** One step of a rolling upgrade, in either direction. */
  async roll(index: number, launcher: string): Promise<void> {
    await this.nodetool(index, "drain")
    await this.stop(index)
    await this.start(index, launcher)
    await this.untilAllUp()
  }

  async untilAllUp(): Promise<void> {
    const states = (): boolean[] => this.client.hosts.values().map((host) => host.isUp())
    await expect.poll(states, POLL_OPTIONS).toEqual([true, true, true])
  }

  async nodetool(index: number, ...args: string[]): Promise<void> {
    this.#step(`nodetool ${args.join(" ")} on node ${index}`)
    expect(await belvedere("nodetool", "-h", this.addressOf(index), ...args)).toMatchObject({ code: 0, error: "" })
  }

  /** Writes rows of ks.t and reads them back. The returned function ends the load, and expects that nothing has failed. */
  startLoad(): () => Promise<void> {
    const { client } = this
    const failures: string[] = []
    let isDone = false
    onTestFinished(() => void (isDone = true))
    const load = Array.from({ length: 2 }, async () => {
      while (!isDone && failures.length < 20) {
        await throttle(50)
        const k = this.#written++
        await client
          .execute("INSERT INTO ks.t (k, v) VALUES (?, ?)", [k, k], { prepare: true })
          .then(() => client.execute("SELECT v FROM ks.t WHERE k = ?", [k], { prepare: true }))
          .then((result) => expect(result.first()["v"]).toBe(k))
          .catch((error: unknown) => failures.push(String(error)))
      }
    })
    return async () => {
      isDone = true
      await Promise.all(load)
      console.log(
        `reported: ${2 * this.#written} requests while nodes changed their release, ${failures.length} failed`,
      )
      expect(failures).toEqual([])
    }
  }

  /** Expects that the table and its view have every row of the load. */
  async expectRows(): Promise<void> {
    for (const table of ["t", "by_v"]) {
      const count = async (): Promise<number> => (await this.client.execute(`SELECT k FROM ks.${table}`)).rowLength
      await expect.poll(count, POLL_OPTIONS).toBe(this.#written)
    }
  }

  #step(name: string): void {
    this.#steps.push(`${Math.round((performance.now() - this.#begunMs) / 1000)} s: ${name}`)
  }
}

function dependenciesOf(checkout: string): string {
  return JSON.stringify(JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")).dependencies)
}
