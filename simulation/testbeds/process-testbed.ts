// A testbed (the cluster that a scenario controls) made of local operating-system processes, in a temporary directory
// that is deleted at the end.
import { dialectNamed } from "../../data/schema/dialect.ts"
import { randomInt } from "node:crypto"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import type { ClusterFaults } from "../../node/faults/cluster-faults.ts"
import { LocalCluster, canBind } from "../../node/local/local-cluster.ts"
import { type Parameters, askNode } from "../../node/admin/admin-client.ts"
import { type SocketClient, connect } from "../client/socket-client.ts"
import { type Knobs, layoutOfKnobs } from "../cluster/environment.ts"
import { type NodeVerb, REAL_TIME, type Testbed, endFaults, leaveRing, named } from "./testbed.ts"

export class ProcessTestbed implements Testbed {
  readonly time = REAL_TIME
  readonly #local: LocalCluster
  readonly #directory: string | null

  /** `directory`, if given, is deleted by `end`. */
  constructor(local: LocalCluster, directory: string | null = null) {
    this.#local = local
    this.#directory = directory
  }

  /**
   * Creates the testbed without starting it. Addresses and ports are random, to avoid other clusters on the machine.
   */
  static async create(knobs: Knobs, logged: (name: string, line: string) => void): Promise<ProcessTestbed> {
    const { nodes, sync, dialect } = knobs
    const directory = mkdtempSync(join(tmpdir(), "belvedere-"))
    const randomAddress = `127.${randomInt(1, 255)}.${randomInt(256)}.1`
    const port = randomInt(10_000, 30_000)
    return new ProcessTestbed(
      await LocalCluster.create({
        nodes,
        layout: layoutOfKnobs(knobs),
        directory,
        firstAddress: (await canBind(randomAddress)) ? randomAddress : "127.0.0.1",
        nativePort: port,
        listenPort: port + 100,
        adminPort: port + 200,
        nodeArguments: ["--commitlog-sync", sync, "--dialect", dialectNamed(dialect).name],
        output: (node, line) => logged(`node${node}`, line),
      }),
      directory,
    )
  }

  get names(): readonly string[] {
    return this.#local.nodes.map(({ name }) => name)
  }
  get faults(): ClusterFaults {
    return this.#local.faults
  }

  begin(): Promise<void> {
    return this.#local.start()
  }
  isRunning(name: string): boolean {
    return named(this.#local.nodes, name).state === "running"
  }
  connect(name: string): Promise<SocketClient> {
    const { address, nativePort } = named(this.#local.nodes, name)
    return connect(`${address}:${nativePort}`)
  }

  async command(verb: NodeVerb, name: string): Promise<void> {
    const node = named(this.#local.nodes, name)
    switch (verb) {
      case "start":
        return node.state === "running" ? undefined : node.start()
      case "stop":
        return node.stop()
      case "kill":
      case "power-loss":
        return node.kill()
      case "pause":
        return node.state === "running" && !node.isPaused ? node.pause() : undefined
      case "resume":
        if (node.isPaused) node.resume()
        return this.faults.sendTo(node)
      case "replace":
        return this.#local.replace(node)
      case "remove":
        await leaveRing(this, name, `${node.address}:${node.listenPort}`)
        return this.#local.remove(node)
      case "disconnect":
      case "blackhole":
        await this.faults.add(["partition", name])
    }
  }

  add(): Promise<void> {
    return this.#local.add().start()
  }
  operate(name: string, verb: string, parameters: Parameters): Promise<Record<string, unknown>> {
    const { address, adminPort } = named(this.#local.nodes, name)
    return askNode({ host: address, port: String(adminPort) }, verb, parameters)
  }

  async heal(): Promise<void> {
    for (const name of this.names) await this.command("resume", name)
    await endFaults(this.faults)
  }

  async end(): Promise<void> {
    this.#local.retire()
    await Promise.all(this.#local.nodes.map((node) => node.kill()))
    if (this.#directory !== null) rmSync(this.#directory, { recursive: true, force: true })
  }
}
