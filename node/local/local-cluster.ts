// A cluster on this machine with one operating-system process per node, as used by `npm start` and the process tests.
// Each node gets its own loopback address (127.0.0.1, .2, .3 …). If only 127.0.0.1 exists, the nodes use different
// ports instead.
import type { ChildProcess } from "node:child_process"
import { existsSync, readdirSync, rmSync } from "node:fs"
import { createServer } from "node:net"
import { maxOf } from "../../data/support/arrays.ts"
import { retryWhileBusy } from "../../runtime/real/windows-files.ts"
import { DEFAULTS } from "../settings/config.ts"
import { ClusterFaults } from "../faults/cluster-faults.ts"
import { LocalNode, type NodeEnd } from "./local-node.ts"
import { type Layout, layoutOf, placementArgs, placementOf } from "../members/local-layout.ts"
import { isMemberDirectory } from "../support/member-directory.ts"

export interface LocalClusterOptions {
  /**
   * The number of nodes. Nodes that already have data in the directory come first; new ones get the lowest free
   * numbers.
   */
  readonly nodes: number
  /** The nodes store their data in the subdirectories `node1`, `node2` and so on. */
  readonly directory: string
  /** Whether the nodes accept injected faults. Defaults to true. */
  readonly testing?: boolean
  readonly nativePort?: number
  readonly listenPort?: number
  readonly adminPort?: number
  /** The IPv4 address of node1; the other nodes get the following addresses. Defaults to 127.0.0.1. */
  readonly firstAddress?: string
  /** The number of addresses, which the nodes take in turn. Defaults to one for each node. */
  readonly addresses?: number | undefined
  /** Default: one data centre with one rack. */
  readonly layout?: Layout
  readonly clusterName?: string
  /** Additional arguments for every node's command line. */
  readonly nodeArguments?: readonly string[]
  /** Receives the nodes' log lines. If null, they are discarded. */
  readonly output?: ((node: number, line: string) => void) | null
  /** Called with each process that is started for a node. */
  readonly onSpawn?: (child: ChildProcess) => void
  /** Called when a node exits unexpectedly. */
  readonly onEnd?: (node: LocalNode, end: NodeEnd) => void
}

/** Returns the IPv4 address `first` with `count` added to its last octet. */
export function addressAfter(first: string, count: number): string {
  const dot = first.lastIndexOf(".")
  return `${first.slice(0, dot)}.${Number(first.slice(dot + 1)) + count}`
}

/** True when a socket can be bound to the address, and to the port if one is named. */
export function canBind(address: string, port = 0): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once("error", () => resolve(false))
    server.listen(port, address, () => server.close(() => resolve(true)))
  })
}

export class LocalCluster {
  readonly #nodes: LocalNode[] = []
  readonly faults = new ClusterFaults(this.#nodes)
  readonly #options: LocalClusterOptions
  readonly #hasOwnAddresses: boolean
  /** Nodes whose next start replaces the former member at the same address (--replace). */
  readonly #replacing = new Set<LocalNode>()

  private constructor(options: LocalClusterOptions, hasOwnAddresses: boolean) {
    this.#options = options
    this.#hasOwnAddresses = hasOwnAddresses
    for (const number of membersIn(options.directory).slice(0, options.nodes)) this.#addAt(number - 1)
    while (this.#nodes.length < options.nodes) this.add()
  }

  get nodes(): readonly LocalNode[] {
    return this.#nodes
  }

  /** Assigns addresses and ports to the nodes without starting them. */
  static async create(options: LocalClusterOptions): Promise<LocalCluster> {
    const first = options.firstAddress ?? "127.0.0.1"
    const last = maxOf(membersIn(options.directory).slice(0, options.nodes), options.nodes)
    const ownAddresses = last === 1 || (await canBind(addressAfter(first, last - 1)))
    return new LocalCluster(options, ownAddresses)
  }

  /** Adds a node without starting it. */
  add(): LocalNode {
    const node = this.#addAt(this.#freeIndex())
    void this.faults.noteNewNode()
    return node
  }

  #addAt(index: number): LocalNode {
    const options = this.#options
    const { layout = layoutOf() } = options
    const addresses = this.#hasOwnAddresses ? (options.addresses ?? Infinity) : 1
    const portOffset = Math.floor(index / addresses)
    const location = {
      address: this.#hasOwnAddresses
        ? addressAfter(options.firstAddress ?? "127.0.0.1", index % addresses)
        : "127.0.0.1",
      nativePort: (options.nativePort ?? DEFAULTS.nativePort) + portOffset,
      listenPort: (options.listenPort ?? DEFAULTS.listenPort) + portOffset,
      adminPort: (options.adminPort ?? DEFAULTS.adminPort) + portOffset,
      dataDirectory: `${options.directory}/node${index + 1}`,
    }
    const node: LocalNode = new LocalNode({
      node: index + 1,
      ...location,
      dataCenter: placementOf(layout, index).dataCenter,
      args: () => [
        "--data",
        location.dataDirectory,
        "--siblings-directory",
        options.directory,
        "--address",
        location.address,
        "--native-port",
        String(location.nativePort),
        "--listen-port",
        String(location.listenPort),
        "--admin-address",
        location.address,
        "--admin-port",
        String(location.adminPort),
        "--seeds",
        this.#nodes.map(({ address, listenPort }) => `${address}:${listenPort}`).join(","),
        ...(node === this.#nodes[0] && isNew(this.#nodes) ? ["--begin"] : []),
        ...(this.#replacing.has(node)
          ? ["--replace", `${location.address}:${location.listenPort}`, "--accept-loss"]
          : []),
        ...(isNew(this.#nodes) ? ["--node-number", String(index + 1)] : []),
        ...placementArgs(layout, index),
        "--cluster-name",
        options.clusterName ?? DEFAULTS.clusterName,
        ...(options.testing === false ? [] : this.#testingArgs(node)),
        ...(options.nodeArguments ?? []),
      ],
      onLine: (line) => options.output?.(index + 1, line),
      onSpawn: (child) => options.onSpawn?.(child),
      onEnd: (end) => options.onEnd?.(node, end),
      // A fault may have been added since the node's command line was built.
      onReady: () => void this.faults.sendTo(node).catch(() => undefined),
      onClaim: (id) => this.faults.claim(id),
    })
    this.#nodes.push(node)
    this.#nodes.sort((a, b) => a.node - b.node)
    return node
  }

  #testingArgs(node: LocalNode): readonly string[] {
    const faults = this.faults.of(node)
    return faults === null ? ["--testing"] : ["--testing", "--faults", JSON.stringify(faults)]
  }

  /** Returns the lowest unused index, which may be that of a removed node. */
  #freeIndex(): number {
    let index = 0
    while (this.#nodes.some(({ node }) => node === index + 1)) index++
    return index
  }

  /** Stops a node that has left the cluster, and deletes its data and its faults. */
  async remove(node: LocalNode): Promise<void> {
    await node.stop()
    removeData(node)
    this.#nodes.splice(this.#nodes.indexOf(node), 1)
    await this.faults.forgetNode(node.name)
  }

  /**
   * Kills the node, deletes its data and starts a replacement with an empty disk. Resolves when the replacement has
   * streamed its ranges and serves clients. The caller has asked to delete the data, so it accepts the loss of a last replica.
   */
  async replace(node: LocalNode): Promise<void> {
    this.#replacing.add(node)
    try {
      await node.kill()
      removeData(node)
      await node.start()
    } finally {
      this.#replacing.delete(node)
    }
  }

  /** True if the node has data and is not being replaced. */
  isIntact(node: LocalNode): boolean {
    return !this.#replacing.has(node) && !isNew([node])
  }

  /**
   * Deletes all data and faults and starts a new cluster with the same number of nodes. Resolves when they serve
   * clients.
   */
  async reset(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()))
    for (const node of this.nodes) removeData(node)
    this.faults.forget()
    await this.start()
  }

  /** Starts every node and resolves when all serve clients. */
  async start(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.start()))
  }

  startNode(number: number): Promise<void> {
    return this.node(number).start()
  }
  stopNode(number: number): Promise<void> {
    return this.node(number).stop()
  }
  killNode(number: number): Promise<void> {
    return this.node(number).kill()
  }

  /** Marks the cluster as shutting down: no node can be started any more, and exits are not reported. */
  retire(): void {
    for (const node of this.nodes) node.retire()
  }

  /** Drains and stops every node permanently. */
  async stop(): Promise<void> {
    this.retire()
    await Promise.all(this.nodes.map((node) => node.stop()))
  }

  node(number: number): LocalNode {
    const node = this.nodes.find((each) => each.node === number)
    if (node === undefined) throw new Error(`there is no node${number}`)
    return node
  }
}

/**
 * Returns the numbers of the nodes that have a data directory in `directory`, in ascending order. Removed nodes leave
 * gaps.
 */
export function nodesIn(directory: string): number[] {
  const names = existsSync(directory) ? readdirSync(directory) : []
  return names
    .filter((name) => /^node[1-9]\d*$/.test(name))
    .map((name) => Number(name.slice("node".length)))
    .toSorted((a, b) => a - b)
}

/** Like `nodesIn`, but returns only the nodes that have joined a cluster. */
export function membersIn(directory: string): number[] {
  return nodesIn(directory).filter((number) => !isNew([{ dataDirectory: `${directory}/node${number}` }]))
}

function removeData({ dataDirectory }: LocalNode): void {
  retryWhileBusy(() => rmSync(dataDirectory, { recursive: true, force: true }))
}

/** True if none of the nodes has joined a cluster yet. */
export function isNew(nodes: readonly Pick<LocalNode, "dataDirectory">[]): boolean {
  return !nodes.some(({ dataDirectory }) => isMemberDirectory(dataDirectory))
}
