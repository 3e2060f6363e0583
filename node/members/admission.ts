// Evaluates the verdicts that peers give on this node's data directory (peer-judge.ts). A verdict arrives in a peer's
// hello, the handshake message between two nodes, and states why the data is stale; hello.ts explains the four kinds.
//
// This class decides whether this node may serve and, if not, what to tell the operator. wiring/stale-data.ts acts on
// the result. See also docs/reference/glossary.md.
import { type History, endOf } from "../metadata/history.ts"
import type { MetadataService } from "../metadata/metadata-service.ts"
import { duplicateReason } from "./duplicate.ts"
import type { Hello, Staleness, Verdict } from "./hello.ts"

/** The kinds of staleness, most severe first. */
const ORDER: readonly Staleness[] = ["diverged", "left", "old", "away"]
const REPLACE = "start it with --on-stale-data replace to move its files aside and stream its data from the others"

export const BOOTSTRAP_ABORTED =
  "The bootstrap of this node was aborted. Remove its data directory to let it join again"
export const LEFT = `This node has left the cluster, or was marked as lost, and cannot rejoin with its old data. To add it as a new node, ${REPLACE}`

/** Why this node must not serve. `reason` also says what the operator can do. */
export interface Rejection {
  readonly why: Staleness | "duplicate" | "dialect"
  readonly reason: string
}

export interface AdmissionOptions {
  readonly hostId: string
  /** The random id of this process's run, that is, of this start of the node (disk-age.ts). */
  readonly run: number
  readonly metadata: MetadataService
  isAlive(node: number): boolean
}

export class Admission {
  /** Called after each verdict, and when one is withdrawn. */
  onChange: () => void = () => undefined
  /** The address and port at which another process has this node's host id (duplicate.ts), if that is known. */
  holder: string | null = null
  readonly #options: AdmissionOptions
  /** The latest verdict of each peer that has given one, by its address and port. */
  readonly #reports = new Map<string, Staleness>()
  #dialectRefusal: string | null = null

  constructor(options: AdmissionOptions) {
    this.#options = options
  }

  /** The rejection for the most severe report, or null if the node may serve. */
  get rejection(): Rejection | null {
    if (this.holder !== null) return { why: "duplicate", reason: duplicateReason(this.holder) }
    if (this.#dialectRefusal !== null) return { why: "dialect", reason: this.#dialectRefusal }
    const [gravest] = [...this.#reports].sort(([, a], [, b]) => ORDER.indexOf(a) - ORDER.indexOf(b))
    return gravest === undefined ? null : { why: gravest[1], reason: reasonOf(gravest[0], gravest[1]) }
  }

  /** Processes the verdict in a peer's hello. `own` is this node's verdict on that peer. */
  onHello(hello: Hello, own: Verdict | null): void {
    const { verdict, endpoint: by } = hello
    const { run } = this.#options
    if (hello.admittedRun === run) this.#withdraw(by)
    else if (verdict?.run === run && verdict.holder !== undefined) this.reportHolder(verdict.holder)
    else if (verdict?.run === run && this.#isCredible(hello, verdict, own)) this.addReport(by, verdict.why)
  }

  /** Sets or clears the reason why this node's dialect bars it from serving (dialect-agreement.ts). */
  setDialectRefusal(reason: string | null): void {
    if (reason === this.#dialectRefusal) return
    this.#dialectRefusal = reason
    this.onChange()
  }

  reportHolder(endpoint: string): void {
    this.holder = endpoint
    this.onChange()
  }

  addReport(by: string, why: Staleness): void {
    this.#reports.set(by, why)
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

  /** Only an "old" report can be withdrawn. A peer does so if it no longer remembers a later state of this disk. */
  #withdraw(by: string): void {
    if (this.#reports.get(by) !== "old") return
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
}

function reasonOf(by: string, why: Staleness): string {
  switch (why) {
    case "left":
      return LEFT
    case "diverged":
      return (
        `The metadata log of this node has diverged from that of ${by}: the two hold different changes of schema or ` +
        `topology under the same epoch. To give up this node's history, ${REPLACE}`
      )
    case "old":
      return (
        `The data directory is an old copy: ${by} knows of newer writes to it, which are missing. If all disks were ` +
        "restored, or this node is the only replica of some data, start it with --on-stale-data keep to serve from " +
        `this disk as it is. If the other nodes have all its data and a majority of the voters, ${REPLACE}`
      )
    case "away":
      return (
        `The node was absent for so long that an earlier release on ${by} may have purged deletions which it missed. ` +
        "If it holds writes that the other nodes lack, start it with --on-stale-data keep, and deleted rows may " +
        `reappear. Otherwise ${REPLACE}`
      )
  }
}
