// The faults of a local cluster: what there is now, and what each node has to do about it.
//
// The list here is the truth. After each change every node gets all of its own faults anew (node-faults.ts). A node that starts gets
// them on its command line, one that is paused when it goes on: so a partition outlives the nodes on both of its sides.
import { type LinkFault, NO_LINK_FAULT } from "../../runtime/real/link-faults.ts"
import { type Fault, parseFault } from "./fault-words.ts"
import { NO_FAULTS, type NodeFaults } from "./node-faults.ts"

/** What faults need to know of a node. */
export interface FaultyNode {
  readonly name: string
  readonly address: string
  readonly listenPort: number
  readonly adminPort: number
  /** It has an admin port that answers, or will have one soon. */
  readonly takesFaults: boolean
  readonly isPaused: boolean
  resume(): void
  /** Of a node in this process: it is told so, and not through its admin port. */
  take?(faults: NodeFaults): void
}

export interface ListedFault {
  readonly number: number
  /** As somebody typed it. */
  readonly words: string
  readonly fault: Fault
}

const TIMEOUT_MS = 5000

export class ClusterFaults {
  readonly #nodes: readonly FaultyNode[]
  #list: readonly ListedFault[] = []
  #lastNumber = 0
  /** All that was ever added to the nodes' time, also what has been taken back since from the time of day. */
  #advancedMs = 0
  /** Nodes are told one state after the other. */
  #telling: Promise<unknown> = Promise.resolve()

  /** `nodes` may grow. */
  constructor(nodes: readonly FaultyNode[]) {
    this.#nodes = nodes
  }

  get list(): readonly ListedFault[] {
    return this.#list
  }

  /** Resolves when it has begun. Throws FaultWordsError; when a node refuses, the fault does not begin anywhere. */
  async add(words: readonly string[]): Promise<ListedFault> {
    const fault = parseFault(
      words,
      this.#nodes.map(({ name }) => name),
    )
    const listed: ListedFault = { number: ++this.#lastNumber, words: words.map(quoted).join(" "), fault }
    if (fault.kind === "advance") this.#advancedMs += fault.ms
    this.#list = [...this.#list, listed]
    try {
      await this.tellAll()
    } catch (error) {
      this.#list = this.#list.filter((each) => each !== listed)
      await this.tellAll().catch(() => undefined)
      throw error
    }
    return listed
  }

  /** Ends these faults, or all; then paused nodes go on as well. Resolves with how many there were. */
  async heal(numbers: readonly number[] = []): Promise<number> {
    const ending = this.#list.filter(({ number }) => numbers.length === 0 || numbers.includes(number))
    this.#list = this.#list.filter((each) => !ending.includes(each))
    const paused = numbers.length === 0 ? this.#nodes.filter(({ isPaused }) => isPaused) : []
    for (const node of paused) node.resume()
    await this.tellAll()
    return ending.length + paused.length
  }

  /** No node runs: what starts next starts without faults, and at the right time. */
  forget(): void {
    this.#list = []
    this.#advancedMs = 0
  }

  /** A node is about to answer by a rule that holds once: true for the first that asks. */
  claim(number: number): boolean {
    const isThere = this.#list.some((each) => each.number === number)
    this.#list = this.#list.filter((each) => each.number !== number)
    if (isThere) void this.tellAll().catch(() => undefined)
    return isThere
  }

  tellAll(): Promise<void> {
    return this.#inTurn(async () => void (await Promise.all(this.#nodes.map((node) => this.#tell(node)))))
  }
  /** For a node that has started or goes on. While there never was a fault it has missed none, and loading `fetch` would delay the start. */
  tell(node: FaultyNode): Promise<void> {
    if (this.#lastNumber === 0) return Promise.resolve()
    return this.#inTurn(() => this.#tell(node))
  }

  /** Null: none at all. */
  of(node: FaultyNode): NodeFaults | null {
    if (this.#list.length === 0 && this.#advancedMs === 0) return null
    const faults = this.#list.map(({ fault }) => fault)
    const peers = this.#nodes.filter((peer) => peer !== node)
    const links = peers
      .map((peer) => [`${peer.address}:${peer.listenPort}`, linkFault(faults, node.name, peer.name)] as const)
      .filter(([, fault]) => fault !== null)
    let wallMs = 0 - this.#advancedMs
    for (const fault of faults) {
      if (fault.kind === "advance") wallMs += fault.ms
      if (fault.kind === "clock" && fault.node === node.name) wallMs += fault.offsetMs
    }
    return {
      ...NO_FAULTS,
      links: Object.fromEntries(links) as Record<string, LinkFault>,
      clock: { wallMs, advancedMs: this.#advancedMs },
      disk: faults.flatMap((fault) => (fault.kind === "disk" && fault.node === node.name ? fault.faults : [])),
      replies: this.#list.flatMap(({ number, fault }) =>
        fault.kind === "reply" && (fault.node ?? node.name) === node.name ? [{ ...fault.rule, id: number }] : [],
      ),
    }
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#telling.then(work)
    this.#telling = done.catch(() => undefined)
    return done
  }

  async #tell(node: FaultyNode): Promise<void> {
    if (node.take !== undefined) return node.take(this.of(node) ?? NO_FAULTS)
    if (!node.takesFaults || node.isPaused) return
    const body = JSON.stringify(this.of(node) ?? NO_FAULTS)
    const response = await fetch(`http://${node.address}:${node.adminPort}/faults`, {
      method: "PUT",
      body,
      signal: AbortSignal.timeout(TIMEOUT_MS),
    }).catch((error: unknown) => error as Error)
    if (response instanceof Response) {
      const { error } = (await response.json().catch(() => ({}))) as { error?: string }
      if (!response.ok) throw new Error(`${node.name}: ${error ?? `the answer is ${response.status}`}`)
      // One that does not listen yet is told when it does; one that has ended, when it starts.
    } else if (response.name === "TimeoutError" && node.takesFaults && !node.isPaused)
      throw new Error(`${node.name} does not answer`)
  }
}

function linkFault(faults: readonly Fault[], from: string, to: string): LinkFault | null {
  const found = { ...NO_LINK_FAULT }
  const isLink = (link: readonly [string, string] | null): boolean =>
    link === null || (link.includes(from) && link.includes(to))
  for (const fault of faults) {
    if (fault.kind === "partition") {
      const [ours, theirs] = [from, to].map((name) => fault.groups.findIndex((group) => group.includes(name))) as [
        number,
        number,
      ]
      if (ours === -1 || theirs === -1 || ours === theirs) continue
      if (!fault.isOneWay || ours === 0) found.losesSent = true
      if (!fault.isOneWay || theirs === 0) found.losesReceived = true
    } else if (fault.kind === "delay" && isLink(fault.link)) {
      found.delayMs += fault.delayMs
      found.jitterMs += fault.jitterMs
    } else if (fault.kind === "drop" && isLink(fault.link))
      found.dropShare = 1 - (1 - found.dropShare) * (1 - fault.share)
  }
  const isWhole =
    !found.losesSent && !found.losesReceived && found.delayMs === 0 && found.jitterMs === 0 && found.dropShare === 0
  return isWhole ? null : found
}

function quoted(word: string): string {
  return /^[^\s"'\\]+$/.test(word) ? word : JSON.stringify(word)
}
