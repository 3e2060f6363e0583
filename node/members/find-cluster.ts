// How a node with an empty data directory comes to a cluster, so that nobody begins a second one of the same name beside the first.
//
//   what is known                                  what the node does
//   it was told to begin (--begin)                 begins at once, and asks nobody
//   a member answers                               joins, or ends with the reason why it may not
//   all are empty, and this one is listed first    begins, after PATIENCE_MS
//   all are empty, and another one is first        asks again: that one will begin
//   somebody is silent                             asks again, without end, and says so: a silent one may be a member
//
// Who is asked: all seeds; every member that dials this address, because it took whoever was there before for its peer; and every
// empty node that is listed first by itself. Of several of those the one with the least host id begins. A node that could not look up its
// own name when it started learns that it is listed first when the first seed answers with its own host id.
//
// What it does not see: members that are all down or cut off while the list of seeds names this node alone.
import type { NodeNetwork } from "../../runtime/network.ts"
import { decodeControl, encodeControl } from "../metadata/control-message.ts"
import { type NodeConfig, parseEndpoint } from "../settings/config.ts"
import type { Identity } from "../support/identity.ts"
import { type JoinAnswer, askToJoin, readQuestion } from "./join.ts"
import type { Log } from "../support/log.ts"
import {
  JoinRefusedError,
  type Membership,
  beginCluster,
  isFirstSeed,
  isOwnAddress,
  writeMembership,
} from "./membership.ts"
import type { NodePorts } from "../ports.ts"

/** A member dials a peer that is gone every two seconds at least, and gives an attempt up after as long. */
const PATIENCE_MS = 3000
const RETRY_MS = 50
const FIRST_WORD_MS = 2000
const NEXT_WORD_MS = 30_000
/** Anybody may knock. */
const MAX_ASKED = 100

/** Begins a cluster or joins one, and makes that durable. Throws JoinRefusedError. */
export async function findMembership(
  config: NodeConfig,
  { hostId }: Identity,
  network: NodeNetwork,
  ports: NodePorts,
  log: Log,
): Promise<Membership> {
  if (
    config.joinRing === false &&
    (config.begin === true || config.seeds.every((seed) => isOwnAddress(config, seed)))
  ) {
    throw new JoinRefusedError("A node that does not join the ring cannot begin a cluster: name other nodes in --seeds")
  }
  const membership =
    config.begin === true
      ? beginCluster(config, hostId, ports.random)
      : await search(config, (each) => new ClusterSearch(each, hostId, network, ports, log).run())
  await writeMembership(ports.disk, config.dataDirectory, membership)
  network.joined({ self: membership.self, clusterId: membership.state.clusterId })
  return membership
}

/**
 * The former host id of a node that replaces itself may be gone: removed, replaced before, or unknown to a diverged log.
 * The node then takes the place of the dead member at its own address, or joins as a new node.
 */
async function search(config: NodeConfig, run: (config: NodeConfig) => Promise<Membership>): Promise<Membership> {
  const fallbacks = config.isSuperseded === true ? [`${config.broadcastAddress}:${config.listenPort}`, ""] : []
  let refusal: JoinRefusedError | undefined
  for (const replace of [config.replace ?? "", ...fallbacks]) {
    try {
      return await run({ ...config, replace })
    } catch (error) {
      if (!(error instanceof JoinRefusedError)) throw error
      refusal ??= error
    }
  }
  throw refusal
}

/** What somebody said last, and when it was asked for that. */
interface Word {
  readonly answer: JoinAnswer
  readonly askedMs: number
}

class ClusterSearch {
  #config: NodeConfig
  readonly #hostId: string
  readonly #network: NodeNetwork
  readonly #ports: NodePorts
  readonly #log: Log
  #isFirst: boolean
  /** When every member that dials this address had been heard; before, this node does not begin. */
  #patientAtMs = Infinity
  /** By address; null: has not answered yet. */
  readonly #asked = new Map<string, Word | null>()
  #isDone = false
  #settle: { readonly resolve: (membership: Membership) => void; readonly reject: (error: Error) => void } | null = null

  constructor(config: NodeConfig, hostId: string, network: NodeNetwork, ports: NodePorts, log: Log) {
    this.#config = config
    this.#hostId = hostId
    this.#network = network
    this.#ports = ports
    this.#log = log
    this.#isFirst = isFirstSeed(config)
  }

  run(): Promise<Membership> {
    this.#network.onAnonymous((bytes, reply) => this.#answer(bytes, reply))
    this.#network.onDialled((address, port) => this.#askStranger(address, port))
    return new Promise((resolve, reject) => {
      this.#settle = { resolve, reject }
      for (const seed of this.#config.seeds) this.#ask(seed)
      if (this.#isFirst) this.#bePatient()
      this.#ports.clock.after(FIRST_WORD_MS, () => this.#sayWhatIsMissing())
    })
  }

  #bePatient(): void {
    this.#ports.clock.after(PATIENCE_MS, () => {
      this.#patientAtMs = this.#ports.clock.monotonicMs()
      this.#beginIfAlone()
    })
  }

  /** `target` is a name of this node. It is still asked: it may lead to others as well. */
  #metSelf(target: string): void {
    const {
      seeds: [first = "", ...others],
      broadcastAddress,
      listenPort,
    } = this.#config
    if (this.#isFirst || target !== this.#targetOf(first)) return
    this.#config = { ...this.#config, seeds: [`${broadcastAddress}:${listenPort}`, ...others] }
    this.#isFirst = isFirstSeed(this.#config)
    this.#bePatient()
  }

  #targetOf(text: string): string {
    const { address, port } = parseEndpoint(text, this.#config.listenPort)
    return `${address}:${port}`
  }

  /** To a node that looks for a cluster as well. */
  #answer(bytes: Buffer, reply: (bytes: Uint8Array) => void): void {
    const question = readQuestion(bytes)
    if (question === null) {
      // A member that starts waits for what it asked.
      if (decodeControl(bytes)?.[0] === "member?") reply(encodeControl(["later", "no member yet"]))
      return
    }
    // Before the answer: from now on this node does not begin without asking that one.
    if (question.isFirst) this.#askStranger(question.node.listenAddress, question.node.listenPort)
    reply(encodeControl(this.#isDone ? ["later", "it is about to join"] : ["empty", this.#isFirst, this.#hostId]))
  }

  /** Whoever dials may say anything. */
  #askStranger(address: string, port: number): void {
    if (address !== "" && port > 0 && port < 65_536) this.#ask(`${address}:${port}`)
  }

  /** Asks there again and again, from now on. Throws what parseEndpoint throws. */
  #ask(text: string): void {
    const target = this.#targetOf(text)
    if (this.#isDone || this.#asked.has(target) || this.#asked.size >= MAX_ASKED || isOwnAddress(this.#config, target))
      return
    this.#asked.set(target, null)
    void this.#askOn(target)
  }

  async #askOn(target: string): Promise<void> {
    const { clock } = this.#ports
    while (!this.#isDone) {
      const askedMs = clock.monotonicMs()
      const answer = await askToJoin({ config: this.#config, hostId: this.#hostId, network: this.#network }, target)
      if (this.#isDone) return
      this.#asked.set(target, { answer, askedMs })
      if (answer.kind === "empty" && answer.hostId === this.#hostId) this.#metSelf(target)
      if (answer.kind === "welcome") this.#finish(answer.membership)
      else if (answer.kind === "refused") this.#refused(answer.reason)
      else this.#beginIfAlone()
      await clock.sleep(RETRY_MS)
    }
  }

  #beginIfAlone(): void {
    if (this.#isDone || !this.#isFirst || this.#patientAtMs === Infinity) return
    // What was said before may not hold any more: everybody is asked once again.
    const isEmpty = (word: Word | null): boolean =>
      word !== null &&
      word.answer.kind === "empty" &&
      word.askedMs >= this.#patientAtMs &&
      !(word.answer.isFirst && word.answer.hostId < this.#hostId)
    if (![...this.#asked.values()].every(isEmpty)) return
    this.#log.info("No member was found: this node begins a new cluster")
    this.#finish(beginCluster(this.#config, this.#hostId, this.#ports.random))
  }

  #finish(membership: Membership): void {
    this.#isDone = true
    this.#settle?.resolve(membership)
  }

  #refused(reason: string): void {
    this.#isDone = true
    this.#settle?.reject(new JoinRefusedError(reason))
  }

  #sayWhatIsMissing(): void {
    if (this.#isDone) return
    const missing = [...this.#asked].map(
      ([target, word]) => `${target} (${word === null ? "no answer yet" : wordText(word.answer)})`,
    )
    if (missing.length > 0) {
      this.#log.info(
        `JOINING: waiting for ${missing.join(", ")}${this.#isFirst ? ". A cluster begins at this node once all of them answer that they are empty, or with --begin" : ""}`,
      )
    }
    this.#ports.clock.after(NEXT_WORD_MS, () => this.#sayWhatIsMissing())
  }
}

function wordText(answer: JoinAnswer): string {
  if (answer.kind === "empty") return "empty as well"
  return answer.kind === "welcome" ? "a member" : answer.reason
}
