// Fault injection for a local cluster: keeps the list of active faults and derives each node's part of them.
//
// This list is the source of truth. After each change, every node is sent its complete set of faults (node-faults.ts).
// A starting node gets them on its command line, and a paused node gets them when it resumes. A network partition
// therefore survives restarts of the nodes on both sides.
//
// Unlike individual commands, complete sets need no ordering, replay or undo. Each node applies the faults to its own
// links, clock, disk and requests, because packet filters and proxies need privileges or extra ports. A link fault
// applies at only one end, or delays would count twice. One-time faults are granted here, so that a driver that retries
// on another node does not meet them twice.
//
// Drawbacks: nodes learn of a fault a few milliseconds apart, and disk faults do not reach the worker threads that
// flush and compact.
import { type LinkFault, NO_LINK_FAULT } from "../../runtime/real/link-faults.ts"
import { type Fault, FaultWordsError, type FileFault, parseFault } from "./fault-parser.ts"
import { NO_FAULTS, type NodeFaults } from "./node-faults.ts"
import { type NamedNode, isNamed, nodesNamed } from "./node-names.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"

/** A node that faults can be injected into. */
export interface FaultyNode extends NamedNode {
  readonly address: string
  readonly listenPort: number
  readonly adminPort: number
  /** True if the node's admin port is listening or soon will be. */
  readonly takesFaults: boolean
  readonly isPaused: boolean
  resume(): void
  /**
   * Defined for a node that runs in this process. Faults are then passed by this call instead of through the admin
   * port.
   */
  applyFaults?(faults: NodeFaults): void
  /** Defined for a node that this process runs or has spawned. Resolves with the path of the damaged file. */
  damageFile?(fault: FileFault): Promise<string>
}

export interface ListedFault {
  readonly number: number
  /** The fault command as the user typed it. The name is part of the response of the control route GET /faults. */
  readonly words: string
  readonly fault: Fault
  /** The paths that a file fault has damaged, separated by commas. Such a fault does not enter the list. */
  readonly file?: string
}

const TIMEOUT_MS = 5000

export class ClusterFaults {
  readonly #nodes: readonly FaultyNode[]
  #list: readonly ListedFault[] = []
  #lastNumber = 0
  /**
   * The total time by which the nodes' clocks were ever advanced. It includes healed advances, because healing resets
   * only the wall clock; the monotonic clock cannot go back.
   */
  #advancedMs = 0
  /** Serializes updates, so that an older set of faults cannot overtake a newer one. */
  #sendQueue: Promise<unknown> = Promise.resolve()

  /** The caller may add nodes to `nodes` later. */
  constructor(nodes: readonly FaultyNode[]) {
    this.#nodes = nodes
  }

  get list(): readonly ListedFault[] {
    return this.#list
  }

  /** Returns the names of the nodes that a node's or a data centre's name stands for. Throws if there are none. */
  namesOf(name: string): string[] {
    return nodesNamed(this.#nodes, name).map((node) => node.name)
  }

  /**
   * Parses a fault command and resolves when the fault is in effect. Throws FaultWordsError for an invalid command. If
   * any node rejects the fault, it is rolled back on all nodes.
   */
  async add(args: readonly string[]): Promise<ListedFault> {
    const fault = parseFault(args, this.#nodes)
    const listed: ListedFault = { number: ++this.#lastNumber, words: args.map(quoted).join(" "), fault }
    if (fault.kind === "file") return { ...listed, file: await this.#enqueue(() => this.#damageFiles(fault)) }
    if (fault.kind === "advance") this.#advancedMs += fault.ms
    this.#list = [...this.#list, listed]
    try {
      await this.sendToAll()
    } catch (error) {
      this.#list = this.#list.filter((each) => each !== listed)
      await this.sendToAll().catch(() => undefined)
      throw error
    }
    return listed
  }

  /**
   * Ends the faults with the given numbers. Without numbers, it ends all faults and also resumes paused nodes. Resolves
   * with the number of faults ended plus nodes resumed.
   */
  async heal(numbers: readonly number[] = []): Promise<number> {
    const ending = this.#list.filter(({ number }) => numbers.length === 0 || numbers.includes(number))
    this.#list = this.#list.filter((each) => !ending.includes(each))
    const paused = numbers.length === 0 ? this.#nodes.filter(({ isPaused }) => isPaused) : []
    for (const node of paused) node.resume()
    await this.sendToAll()
    return ending.length + paused.length
  }

  /** Tells all nodes about their links to a node that was just added, which the active faults may cover. */
  async noteNewNode(): Promise<void> {
    // A node that does not respond gets its complete set with the next change.
    if (this.#list.length > 0) await this.sendToAll().catch(() => undefined)
  }

  /** Ends the faults of a node that has left the cluster, because the next new node gets its name. */
  async forgetNode(name: string): Promise<void> {
    if (this.#list.length === 0) return
    this.#list = this.#list.flatMap((listed) => withoutNode(listed, name) ?? [])
    // A node that does not respond gets its complete set with the next change.
    await this.sendToAll().catch(() => undefined)
  }

  /** Clears all faults and clock advances without notifying the nodes. Call it only while no node is running. */
  forget(): void {
    this.#list = []
    this.#advancedMs = 0
  }

  /**
   * Claims a one-time reply rule (`reply --once`, see reply-faults.ts) for a node that is about to apply it. Returns
   * true for the first caller only.
   */
  claim(number: number): boolean {
    const isThere = this.#list.some((each) => each.number === number)
    this.#list = this.#list.filter((each) => each.number !== number)
    if (isThere) void this.sendToAll().catch(() => undefined)
    return isThere
  }

  sendToAll(): Promise<void> {
    return this.#enqueue(async () => void (await Promise.all(this.#nodes.map((node) => this.#sendTo(node)))))
  }
  /**
   * Sends the current faults to a node that has started or resumed. Does nothing if no fault was ever added, because
   * loading `fetch` would delay startup.
   */
  sendTo(node: FaultyNode): Promise<void> {
    if (this.#lastNumber === 0) return Promise.resolve()
    return this.#enqueue(() => this.#sendTo(node))
  }

  /**
   * Returns the faults that apply to the node, or null if the cluster has no faults and its time was never advanced.
   */
  of(node: FaultyNode): NodeFaults | null {
    if (this.#list.length === 0 && this.#advancedMs === 0) return null
    const faults = this.#list.map(({ fault }) => fault)
    const peers = this.#nodes.filter((peer) => peer !== node)
    const links = peers
      .map((peer) => [formatEndpoint(peer.address, peer.listenPort), linkFault(faults, node, peer)] as const)
      .filter(([, fault]) => fault !== null)
    let wallMs = 0 - this.#advancedMs
    for (const fault of faults) {
      if (fault.kind === "advance") wallMs += fault.ms
      if (fault.kind === "clock" && isNamed(node, fault.node)) wallMs += fault.offsetMs
    }
    const laggingViews = faults.flatMap((fault) => (fault.kind === "view-lag" ? fault.view : []))
    return {
      ...NO_FAULTS,
      links: Object.fromEntries(links) as Record<string, LinkFault>,
      clock: { wallMs, advancedMs: this.#advancedMs },
      disk: faults.flatMap((fault) => (fault.kind === "disk" && isNamed(node, fault.node) ? fault.faults : [])),
      ...(laggingViews.length === 0 ? {} : { laggingViews }),
      replies: this.#list.flatMap(({ number, fault }) =>
        fault.kind === "reply" && isNamed(node, fault.node ?? node.name)
          ? [{ ...fault.rule, id: number, salt: node.name }]
          : [],
      ),
    }
  }

  /** Damage cannot be rolled back, so an error names the files of the nodes before the one that failed. */
  async #damageFiles(fault: FileFault): Promise<string> {
    const paths: string[] = []
    try {
      for (const node of nodesNamed(this.#nodes, fault.node)) {
        if (node.damageFile === undefined) throw new Error("files can be damaged only in a local or simulated cluster")
        if (node.isPaused) throw new Error(`${node.name} is paused`)
        paths.push(await node.damageFile({ ...fault, node: node.name }))
      }
    } catch (cause) {
      const damaged = paths.length === 0 ? "" : `; already damaged: ${paths.join(", ")}`
      throw new FaultWordsError((cause as Error).message + damaged, { cause })
    }
    return paths.join(", ")
  }

  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#sendQueue.then(work)
    this.#sendQueue = done.catch(() => undefined)
    return done
  }

  async #sendTo(node: FaultyNode): Promise<void> {
    if (node.applyFaults !== undefined) return node.applyFaults(this.of(node) ?? NO_FAULTS)
    if (!node.takesFaults || node.isPaused) return
    const body = JSON.stringify(this.of(node) ?? NO_FAULTS)
    const response = await fetch(`http://${formatEndpoint(node.address, node.adminPort)}/faults`, {
      method: "PUT",
      body,
      signal: AbortSignal.timeout(TIMEOUT_MS),
    }).catch((error: unknown) => error as Error)
    if (response instanceof Response) {
      const { error } = (await response.json().catch(() => ({}))) as { error?: string }
      if (!response.ok) throw new Error(`${node.name}: ${error ?? `HTTP status ${response.status}`}`)
      // Of the errors that `fetch` throws, only a timeout is reported. A node that is not listening yet, or has exited,
      // gets its faults when it next starts listening.
      // oxlint-disable-next-line typescript/no-unnecessary-condition -- It changes during an await.
    } else if (response.name === "TimeoutError" && node.takesFaults && !node.isPaused)
      throw new Error(`${node.name} does not respond`)
  }
}

/** Returns what remains of a fault without the node, or null if nothing does. */
function withoutNode(listed: ListedFault, name: string): ListedFault | null {
  const { fault } = listed
  if (fault.kind !== "partition")
    return ("node" in fault && fault.node === name) || ("link" in fault && fault.link?.includes(name)) ? null : listed
  const without = (lists: readonly (readonly string[])[]): string[][] =>
    lists.map((names) => names.filter((each) => each !== name)).filter(({ length }) => length > 0)
  const groups = without(fault.groups)
  // A one-way partition drops only the messages of its first group.
  if (groups.length < 2 || (fault.isOneWay && without(fault.groups.slice(0, 1)).length === 0)) return null
  const words = without(listed.words.split(" ").map((word) => word.split(","))).map((names) => names.join())
  return { ...listed, words: words.join(" "), fault: { ...fault, groups } }
}

function linkFault(faults: readonly Fault[], from: NamedNode, to: NamedNode): LinkFault | null {
  const found = { ...NO_LINK_FAULT }
  const isLink = (link: readonly [string, string] | null): boolean =>
    link === null ||
    (isNamed(from, link[0]) && isNamed(to, link[1])) ||
    (isNamed(from, link[1]) && isNamed(to, link[0]))
  for (const fault of faults) {
    if (fault.kind === "partition") {
      const sideOf = (node: NamedNode): number =>
        fault.groups.findIndex((group) => group.some((name) => isNamed(node, name)))
      const [ours, theirs] = [sideOf(from), sideOf(to)]
      if (ours === -1 || theirs === -1 || ours === theirs) continue
      if (!fault.isOneWay || ours === 0) found.losesSent = true
      if (!fault.isOneWay || theirs === 0) found.losesReceived = true
    } else if (fault.kind === "delay" && isLink(fault.link)) {
      found.delayMs += fault.delayMs
      found.jitterMs += fault.jitterMs
    } else if (fault.kind === "drop" && isLink(fault.link))
      found.dropShare = 1 - (1 - found.dropShare) * (1 - fault.fraction)
    else if (fault.kind === "bandwidth" && isLink(fault.link))
      found.bytesPerSecond = Math.min(found.bytesPerSecond ?? Infinity, fault.bytesPerSecond)
  }
  const isHealthy =
    !found.losesSent && !found.losesReceived && found.delayMs === 0 && found.jitterMs === 0 && found.dropShare === 0
  return isHealthy && found.bytesPerSecond === undefined ? null : found
}

function quoted(word: string): string {
  return /^[^\s"'\\]+$/.test(word) ? word : JSON.stringify(word)
}
