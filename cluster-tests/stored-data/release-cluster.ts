// Real nodes of another release, whose directories become an archive. Node N listens on 127.0.0.N with the default
// ports, which must be free.
import { type ChildProcess, execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { setTimeout } from "node:timers/promises"
import { Client, type ClientOptions, types } from "cassandra-driver"
import { packDirectory } from "./stored-data.ts"

export interface ReleaseOptions {
  /** The release's source, with its dependencies installed. */
  readonly checkout: string
  readonly nodeArguments: (node: number) => readonly string[]
  /** The URL of a module that runs in each node before the release's code. */
  readonly preload?: string | undefined
  readonly client?: ClientOptions
}

/** Long enough for failure detection, the periodic commit log sync and the flush of hints. */
export const SETTLE_MS = 12_000
const START_TIMEOUT_MS = 120_000

export class ReleaseCluster {
  /** The working directory of the nodes and commands. */
  readonly directory = mkdtempSync(join(tmpdir(), "belvedere-"))
  readonly launcher: string
  readonly client: Client
  readonly #options: ReleaseOptions
  readonly #nodes = new Map<number, ChildProcess>()

  constructor(options: ReleaseOptions) {
    this.#options = options
    this.launcher = resolve(options.checkout, "node/launch.mjs")
    this.client = new Client({ contactPoints: ["127.0.0.1"], localDataCenter: "datacenter1", ...options.client })
  }

  /** Starts a node, and does not wait for it. */
  spawn(node: number): ChildProcess {
    const { nodeArguments, preload } = this.#options
    const address = `127.0.0.${node}`
    const args = ["--address", address, "--admin-address", address, "--seeds", "127.0.0.1:7000", "--no-auto-snapshot"]
    const imports = preload === undefined ? [] : ["--import", preload]
    const child = spawn(process.execPath, [...imports, this.launcher, "node", ...args, ...nodeArguments(node)], {
      cwd: this.directory,
      // A preloaded module cannot reach into the bundle.
      env: { ...process.env, BELVEDERE_BUNDLE: "off" },
      stdio: ["ignore", "ignore", "inherit"],
    })
    this.#nodes.set(node, child)
    return child
  }

  /** Starts the nodes in turn, each when the previous one is ready. */
  async start(...nodes: readonly number[]): Promise<void> {
    for (const node of nodes) {
      const child = this.spawn(node)
      const deadlineMs = Date.now() + START_TIMEOUT_MS
      while ((await fetch(`http://127.0.0.${node}:7199/ready`).catch(() => null))?.ok !== true) {
        if (child.exitCode !== null) throw new Error(`node${node} exited with ${child.exitCode}`)
        if (Date.now() > deadlineMs) throw new Error(`node${node} is not ready after ${START_TIMEOUT_MS} ms`)
        await setTimeout(100)
      }
    }
  }

  async kill(node: number, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    const child = this.#nodes.get(node)!
    if (child.kill(signal)) await once(child, "exit")
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#nodes.keys()].map((node) => this.kill(node)))
  }

  /** Runs a command of the release. Throws if its exit code is not 0. */
  belvedere(...args: readonly string[]): void {
    execFileSync(process.execPath, [this.launcher, ...args], { cwd: this.directory })
  }

  nodetoolOnAll(...args: readonly string[]): void {
    for (const node of this.#nodes.keys()) this.belvedere("nodetool", "-h", `127.0.0.${node}`, ...args)
  }

  async run(level: "all" | "quorum" | "one", ...statements: readonly string[]): Promise<void> {
    for (const text of statements) await this.client.execute(text, [], { consistency: types.consistencies[level] })
  }

  /** REQUIRES: no node is running. */
  pack(archive: string): void {
    writeFileSync(archive, packDirectory(this.directory, Date.now()))
  }

  /** Kills the nodes and removes the directory. */
  async close(): Promise<void> {
    await this.client.shutdown()
    await this.killAll()
    rmSync(this.directory, { recursive: true })
  }
}
