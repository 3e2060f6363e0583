// A testbed (the cluster that a scenario controls) made of containers. It creates a dedicated network, and gives each
// node a fixed address and a volume.
//
// `disconnect` takes a container off the network, and `blackhole` drops its packets with routing rules. Both act
// outside the nodes, which are not notified. A restarted node is a new container on the old volume. Nodes are reached
// at their container addresses, which requires an engine whose networks are visible from the host, as on Linux.
import { execFile } from "node:child_process"
import { randomInt, randomUUID } from "node:crypto"
import { promisify } from "node:util"
import { DEFAULTS } from "../../node/settings/config.ts"
import { ClusterFaults, type FaultyNode } from "../../node/faults/cluster-faults.ts"
import { type Parameters, askNode } from "../../node/admin/admin-client.ts"
import { type SocketClient, connect } from "../client/socket-client.ts"
import type { Knobs } from "../cluster/environment.ts"
import { type NodeVerb, REAL_TIME, type Testbed, endFaults, eventually, leaveRing, named } from "./testbed.ts"

class Container implements FaultyNode {
  readonly name: string
  readonly dataCenter = "dc1"
  /** The name of both the container and its volume. */
  readonly id: string
  readonly address: string
  readonly listenPort = DEFAULTS.listenPort
  readonly adminPort = DEFAULTS.adminPort
  isRunning = false
  isPaused = false
  isDisconnected = false
  /** Addresses to which its packets are dropped. */
  readonly dropped = new Set<string>()
  readonly clients = new Set<SocketClient>()

  constructor(number: number, network: string, subnet: string) {
    this.name = `node${number}`
    this.id = `${network}-${this.name}`
    this.address = `${subnet}.${10 + number}`
  }

  get takesFaults(): boolean {
    return this.isRunning && !this.isDisconnected
  }
  async resume(): Promise<void> {
    if (this.isPaused) await engine("unpause", this.id)
    this.isPaused = false
  }
  /** Closes the client connections, because a client would not notice that the network has gone. */
  dropClients(): void {
    for (const client of this.clients) client.end()
    this.clients.clear()
  }
}

export class ContainerTestbed implements Testbed {
  readonly time = REAL_TIME
  readonly #nodes: Container[] = []
  readonly faults = new ClusterFaults(this.#nodes)
  readonly #network = `belvedere-${randomUUID().slice(0, 8)}`
  readonly #subnet = `10.${randomInt(200, 250)}.${randomInt(256)}`
  readonly #knobs: Knobs
  readonly #image: string
  readonly #logged: (name: string, line: string) => void
  #lastNode = 0

  /** `logged` receives a container's log lines when the container is removed. */
  constructor(knobs: Knobs, image: string, logged: (name: string, line: string) => void) {
    this.#knobs = knobs
    this.#image = image
    this.#logged = logged
    for (let left = knobs.nodes; left > 0; left--) this.#allocateNode()
  }

  get names(): readonly string[] {
    return this.#nodes.map(({ name }) => name)
  }

  async begin(): Promise<void> {
    await engine("image", "inspect", this.#image)
    await engine("network", "create", "--subnet", `${this.#subnet}.0/24`, this.#network)
    await Promise.all(this.#nodes.map((node, index) => this.#start(node, index === 0 ? ["--begin"] : [])))
  }

  isRunning(name: string): boolean {
    return named(this.#nodes, name).isRunning
  }
  async connect(name: string): Promise<SocketClient> {
    const node = named(this.#nodes, name)
    if (!node.takesFaults) throw new Error(`${name} is not on the network`)
    const client = await connect(node.address)
    node.clients.add(client)
    return client
  }

  async command(verb: NodeVerb, name: string): Promise<void> {
    const node = named(this.#nodes, name)
    if (!node.isRunning && !["start", "replace", "remove"].includes(verb)) return
    switch (verb) {
      case "start":
        return node.isRunning ? undefined : this.#start(node, [])
      case "stop":
        await node.resume()
        await engine("stop", node.id)
        return this.#kill(node)
      case "kill":
      case "power-loss":
        return this.#kill(node)
      case "pause":
        if (!node.isPaused) await engine("pause", node.id)
        node.isPaused = true
        return
      case "resume":
        await node.resume()
        return this.faults.sendTo(node)
      case "replace":
        await this.#erase(node)
        return this.#start(node, ["--replace", node.address, "--accept-loss"])
      case "remove":
        await leaveRing(this, name, `${node.address}:${node.listenPort}`)
        this.#nodes.splice(this.#nodes.indexOf(node), 1)
        return this.#erase(node)
      case "disconnect":
        if (node.isDisconnected) return
        node.isDisconnected = true
        await engine("network", "disconnect", this.#network, node.id)
        return node.dropClients()
      case "blackhole":
        await Promise.all(
          this.#nodes.filter((peer) => peer !== node).flatMap((peer) => [drop(node, peer), drop(peer, node)]),
        )
    }
  }

  add(): Promise<void> {
    return this.#start(this.#allocateNode(), [])
  }
  operate(name: string, verb: string, parameters: Parameters): Promise<Record<string, unknown>> {
    return askNode({ host: named(this.#nodes, name).address, port: String(DEFAULTS.adminPort) }, verb, parameters)
  }

  async heal(): Promise<void> {
    await Promise.all(
      this.#nodes.map(async (node) => {
        await node.resume()
        if (node.isDisconnected) await engine("network", "connect", "--ip", node.address, this.#network, node.id)
        node.isDisconnected = false
        for (const address of node.dropped) await route(node, "del", address)
        node.dropped.clear()
      }),
    )
    await endFaults(this.faults)
  }

  /** Removes the containers, the volumes and the network, even after a start that failed halfway. */
  async end(): Promise<void> {
    await Promise.allSettled(this.#nodes.map((node) => this.#erase(node)))
    await engine("network", "rm", this.#network).catch(() => undefined)
  }

  #allocateNode(): Container {
    const node = new Container(++this.#lastNode, this.#network, this.#subnet)
    this.#nodes.push(node)
    return node
  }

  async #start(node: Container, args: readonly string[]): Promise<void> {
    const faults = this.faults.of(node)
    const environment = [
      "BELVEDERE_TESTING=1",
      `CASSANDRA_DC=${node.dataCenter}`,
      `CASSANDRA_LISTEN_ADDRESS=${node.address}`,
      `CASSANDRA_SEEDS=${this.#nodes.map(({ address }) => address).join(",")}`,
    ]
    await engineWith([
      "run",
      "--detach",
      "--name",
      node.id,
      "--network",
      this.#network,
      "--ip",
      node.address,
      "--cap-add",
      "NET_ADMIN",
      "--no-healthcheck",
      "--volume",
      `${node.id}:/var/lib/cassandra`,
      ...environment.flatMap((variable) => ["--env", variable]),
      this.#image,
      "--commitlog-sync",
      this.#knobs.sync,
      ...(this.#knobs.dialect === undefined ? [] : ["--dialect", this.#knobs.dialect]),
      ...args,
      ...(faults === null ? [] : ["--faults", JSON.stringify(faults)]),
    ])
    await eventually(this.time, async () => {
      const asked = fetch(`http://${node.address}:${node.adminPort}/ready`, { signal: AbortSignal.timeout(1000) })
      if (
        !(await asked.then(
          ({ ok }) => ok,
          () => false,
        ))
      )
        throw new Error(`${node.name} did not become ready`)
    })
    node.isRunning = true
  }

  async #kill(node: Container): Promise<void> {
    await node.resume()
    node.isRunning = false
    node.isDisconnected = false
    node.dropped.clear()
    // The container may have exited already, or may never have been created.
    await engine("kill", node.id).catch(() => undefined)
    node.dropClients()
    for (const line of (await engine("logs", node.id).catch(() => "")).split("\n")) this.#logged(node.name, line)
    await engine("rm", "--force", node.id)
  }

  async #erase(node: Container): Promise<void> {
    await this.#kill(node)
    await engine("volume", "rm", "--force", node.id)
  }
}

async function drop(node: Container, { address }: Container): Promise<void> {
  if (!node.isRunning || node.isPaused || node.dropped.has(address)) return
  node.dropped.add(address)
  await route(node, "add", address)
}

function route(node: Container, verb: "add" | "del", address: string): Promise<string> {
  return engine("exec", "--user", "root", node.id, "ip", "route", verb, "blackhole", address)
}

function engine(...args: readonly string[]): Promise<string> {
  return engineWith(args)
}

async function engineWith(args: readonly string[]): Promise<string> {
  const options = { timeout: 60_000, maxBuffer: 64 << 20 }
  return (await promisify(execFile)(process.env["CONTAINER_CLI"] ?? "docker", args, options)).stdout
}
