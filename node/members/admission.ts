// Evaluates the verdicts that peers give on this node's data directory (peer-judge.ts). A verdict arrives in a peer's
// hello, the handshake message between two nodes, and states why the data is stale; hello.ts explains the four kinds.
//
// This class decides whether this node may serve and, if not, whether it replaces itself or waits for an operator.
// wiring/stale-data.ts acts on the result. See also docs/reference/glossary.md.
import type { Clock } from "../../runtime/clock.ts"
import { type History, endOf } from "../metadata/history.ts"
import type { MetadataService } from "../metadata/metadata-service.ts"
import type { NodeConfig } from "../settings/config.ts"
import type { Hello, Staleness, Verdict } from "./hello.ts"
import { whyIrreplaceable } from "./self-replacement.ts"

/** The kinds of staleness, most severe first. */
const ORDER: readonly Staleness[] = ["diverged", "left", "old", "away"]
/** Peers repeat their verdicts. The `areOthersUp` flag of a verdict older than this is no longer trusted. */
const FRESH_MS = 4000
const REPLACE = "Start it with --on-stale-data replace to move its files aside and stream its data from the others"
const KEEP = "or with --on-stale-data keep to serve from this disk as it is"

export const BOOTSTRAP_ABORTED =
  "The bootstrap of this node was aborted. Remove its data directory to let it join again"
export const LEFT = `This node has left the cluster, or was marked as lost, and cannot rejoin with its old data. ${REPLACE}`

/** A peer's report that this node's data is stale: the verdict, and the peer that gave it. */
export interface StaleDataReport extends Verdict {
  /** The reporting peer's address and port. */
  readonly by: string
}

/** Why this node must not serve, and what can be done about it. */
export interface Rejection {
  readonly why: Staleness | "dialect"
  readonly reason: string
  /**
   * - "replace": the node replaces itself now (self-replacement.ts).
   * - "wait": the node can replace itself once the other nodes are up.
   * - "operator": an operator must decide.
   */
  readonly remedy: "replace" | "wait" | "operator"
}

export interface AdmissionOptions {
  readonly self: number
  readonly hostId: string
  /** The random id of this process's run, that is, of this start of the node (disk-age.ts). */
  readonly run: number
  readonly metadata: MetadataService
  readonly clock: Clock
  /** Returns the value of --on-stale-data, or undefined once it has expired. */
  onStaleData(): NodeConfig["onStaleData"]
  isAlive(node: number): boolean
}

export class Admission {
  /** Called after each verdict, and when one is withdrawn. */
  onChange: () => void = () => undefined
  readonly #options: AdmissionOptions
  readonly #reports = new Map<string, StaleDataReport & { readonly atMs: number }>()
  #dialectRefusal: string | null = null

  constructor(options: AdmissionOptions) {
    this.#options = options
  }

  /** The rejection for the most severe report, or null if the node may serve. */
  get rejection(): Rejection | null {
    if (this.#dialectRefusal !== null) return { why: "dialect", remedy: "operator", reason: this.#dialectRefusal }
    const [gravest] = [...this.#reports.values()].sort(
      (a, b) => ORDER.indexOf(a.why) - ORDER.indexOf(b.why) || b.atMs - a.atMs,
    )
    return gravest === undefined ? null : this.#rejectionFor(gravest)
  }

  /** Processes the verdict in a peer's hello. `own` is this node's verdict on that peer. */
  onHello(hello: Hello, own: Verdict | null): void {
    const { verdict, endpoint: by } = hello
    const { run } = this.#options
    if (hello.admittedRun === run) this.#withdraw(by)
    else if (verdict?.run === run && this.#isCredible(hello, verdict, own)) this.addReport({ ...verdict, by })
  }

  /** Sets or clears the reason why this node's dialect bars it from serving (dialect-agreement.ts). */
  setDialectRefusal(reason: string | null): void {
    if (reason === this.#dialectRefusal) return
    this.#dialectRefusal = reason
    this.onChange()
  }

  addReport(report: StaleDataReport): void {
    this.#reports.set(report.by, { ...report, atMs: this.#options.clock.monotonicMs() })
    this.onChange()
  }

  #isCredible(hello: Hello, { why }: Verdict, own: Verdict | null): boolean {
    if (why === "diverged") return own?.why !== "old" && this.#yieldsTo(hello)
    if (why === "old" && own?.why === "diverged") return true
    // If each node reports the other as away, only the link between them was down. Break the tie by host id, or they
    // would reject each other forever.
    if (why === "away" && own?.why === "away") return this.#options.hostId > hello.hostId
    // Otherwise ignore a peer that is itself stale, because its records of other nodes are stale too.
    return why === "left" || own === null
  }

  /**
   * Only an "old" report can be withdrawn. That happens when the peer concludes that the whole cluster was restored.
   */
  #withdraw(by: string): void {
    if (this.#reports.get(by)?.why !== "old") return
    this.#reports.delete(by)
    this.onChange()
  }

  /**
   * Decides whether this node gives way to a peer whose metadata log (the Raft log of schema and membership changes)
   * has diverged. The log with more forced recoveries wins; otherwise the one that has a majority. If both have one,
   * the log with more voters wins. A tie is broken by the timelines, the random ids that mark which leader appended
   * each log's last entry.
   */
  #yieldsTo({ history, hasLeader, voters }: Hello): boolean {
    const { metadata, isAlive } = this.#options
    const recoveriesOf = ({ recoveries = 0 }: History): number => recoveries
    const lead = recoveriesOf(history) - recoveriesOf(metadata.history())
    if (lead !== 0) return lead > 0
    const own = metadata.voters
    if (!hasLeader || own.filter(isAlive).length * 2 <= own.length) return hasLeader
    // This node's side has a majority that is still electing a leader, so it does not give way yet.
    if (metadata.leader === 0) return false
    return (voters - own.length || endOf(history).timeline - endOf(metadata.history()).timeline) > 0
  }

  #rejectionFor({ why, by, areOthersUp, atMs }: StaleDataReport & { readonly atMs: number }): Rejection {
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
      return `The data directory is an old copy: ${by} knows of newer writes to it, which are missing`
    case "away":
      return (
        "The node has been down, or unable to store writes, for so long that it may have rows whose deletion the " +
        "others have purged"
      )
  }
}
