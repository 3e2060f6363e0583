// What this node makes of its peers' verdicts on it (peer-judge.ts): whether it may serve, and if not, whether it
// replaces itself or waits for an operator. start-node.ts acts on the result.
import type { Clock } from "../../runtime/clock.ts"
import { type History, endOf } from "../metadata/history.ts"
import type { MetadataService } from "../metadata/metadata-service.ts"
import type { NodeConfig } from "../settings/config.ts"
import type { Hello, Staleness, Verdict } from "./hello.ts"
import { whyIrreplaceable } from "./self-replacement.ts"

/** The gravest first. */
const ORDER: readonly Staleness[] = ["diverged", "left", "old", "away"]
/** Peers repeat their verdicts. An older one no longer says whether the other nodes are up. */
const FRESH_MS = 4000
const REPLACE = "Start it with --on-stale-data replace to move its files aside and stream its data from the others"
const KEEP = "or with --on-stale-data keep to serve from this disk as it is"

export const LEFT = `This node has left the cluster, or was given up as lost, and does not come back with what it had. ${REPLACE}`

/** A verdict, and the peer that gave it. */
export interface Accusation extends Verdict {
  /** Its address and port. */
  readonly by: string
}

export interface Refusal {
  readonly why: Staleness
  readonly reason: string
  /** replace: the node replaces itself. wait: it can when other nodes are up. operator: an operator must decide. */
  readonly remedy: "replace" | "wait" | "operator"
}

export interface AdmissionOptions {
  readonly self: number
  readonly hostId: string
  /** The id of this process's run. */
  readonly run: number
  readonly metadata: MetadataService
  readonly clock: Clock
  /** The operator's choice, while it applies. */
  onStaleData(): NodeConfig["onStaleData"]
  isAlive(node: number): boolean
}

export class Admission {
  /** Called after each verdict, and when one is withdrawn. */
  onChange: () => void = () => undefined
  readonly #options: AdmissionOptions
  readonly #accusations = new Map<string, Accusation & { readonly atMs: number }>()

  constructor(options: AdmissionOptions) {
    this.#options = options
  }

  /** Null: the node may serve. */
  get refusal(): Refusal | null {
    const [gravest] = [...this.#accusations.values()].sort(
      (a, b) => ORDER.indexOf(a.why) - ORDER.indexOf(b.why) || b.atMs - a.atMs,
    )
    return gravest === undefined ? null : this.#refusalFor(gravest)
  }

  /** `own`: this node's verdict on the sender. */
  heard(hello: Hello, own: Verdict | null): void {
    const { verdict, endpoint: by } = hello
    const { run } = this.#options
    if (hello.admittedRun === run) this.#withdraw(by)
    else if (verdict?.run === run && this.#isCredible(hello, verdict, own)) this.accuse({ ...verdict, by })
  }

  accuse(accusation: Accusation): void {
    this.#accusations.set(accusation.by, { ...accusation, atMs: this.#options.clock.monotonicMs() })
    this.onChange()
  }

  #isCredible(hello: Hello, { why }: Verdict, own: Verdict | null): boolean {
    if (why === "diverged") return own?.why !== "old" && this.#yieldsTo(hello)
    if (why === "old" && own?.why === "diverged") return true
    // Only the link between the two was down. One of them gives way, or they would refuse each other for ever.
    if (why === "away" && own?.why === "away") return this.#options.hostId > hello.hostId
    // A stale disk has a stale memory of its peers, too.
    return why === "left" || own === null
  }

  /** Only an old copy can be forgiven, when the peer concludes that the whole cluster was restored. */
  #withdraw(by: string): void {
    if (this.#accusations.get(by)?.why !== "old") return
    this.#accusations.delete(by)
    this.onChange()
  }

  /**
   * Of two diverged logs, the one that was recovered by force goes on; otherwise the one that has a majority.
   * If both have one, the log with more voters goes on, and the random ids of their timelines break a tie.
   */
  #yieldsTo({ history, hasLeader, voters }: Hello): boolean {
    const { metadata, isAlive } = this.#options
    const recoveriesOf = ({ recoveries = 0 }: History): number => recoveries
    const lead = recoveriesOf(history) - recoveriesOf(metadata.history())
    if (lead !== 0) return lead > 0
    const own = metadata.voters
    if (!hasLeader || own.filter(isAlive).length * 2 <= own.length) return hasLeader
    // A majority that is still electing its leader is about to have one.
    if (metadata.leader === 0) return false
    return (voters - own.length || endOf(history).timeline - endOf(metadata.history()).timeline) > 0
  }

  #refusalFor({ why, by, areOthersUp, atMs }: Accusation & { readonly atMs: number }): Refusal {
    const { self, metadata, clock, onStaleData } = this.#options
    const cause = causeOf(why, by)
    if (onStaleData() === "replace") return { why, remedy: "replace", reason: cause }
    if (why === "left") return { why, remedy: "operator", reason: LEFT }
    if (why === "diverged") return { why, remedy: "operator", reason: `${cause}. ${REPLACE}` }
    const obstacle = whyIrreplaceable(metadata.current(), metadata.voters, self)
    const isFresh = clock.monotonicMs() - atMs < FRESH_MS
    if (obstacle === null && areOthersUp && isFresh) return { why, remedy: "replace", reason: cause }
    const reason = `${cause}. The node does not replace itself, since ${obstacle ?? "other nodes are down, cannot store writes or have no leader"}. ${REPLACE}, ${KEEP}`
    return { why, remedy: obstacle === null ? "wait" : "operator", reason }
  }
}

function causeOf(why: Staleness, by: string): string {
  switch (why) {
    case "left":
      return "This node has left the cluster"
    case "diverged":
      return (
        `The metadata log of this node has diverged from that of ${by}: the two hold different changes of schema or ` +
        "topology under the same epoch"
      )
    case "old":
      return `The data directory is an old copy: ${by} has heard of newer writes to it, which are missing`
    case "away":
      return (
        "The node has been away, or unable to store writes, for so long that it may have rows whose deletion the " +
        "others have purged"
      )
  }
}
