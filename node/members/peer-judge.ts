// Decides from a peer's hello (its handshake message) whether the peer's data directory is stale. hello.ts lists the
// kinds of staleness, and disk-age.ts explains how a disk's runs (starts of the node) and age reveal an old copy.
import { maxAbsenceSeconds } from "../../coordinator/repair/purge-guard.ts"
import type { NodeDescriptor } from "../../data/topology.ts"
import type { Log } from "../support/log.ts"
import { haveDiverged } from "../metadata/history.ts"
import type { MetadataService } from "../metadata/metadata-service.ts"
import type { Absences } from "./absences.ts"
import { hasSeen } from "./disk-age.ts"
import { type Hello, type Staleness, type Verdict, runOf } from "./hello.ts"
import type { PeerAges } from "./peer-ages.ts"
import { whyIrreplaceable } from "./self-replacement.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"

const REJECTION_REASONS: Readonly<Record<Staleness, string>> = {
  left: "it was removed from the cluster",
  diverged: "its metadata log has diverged from this node's",
  old: "its data directory is an old copy",
  away: "it was absent for so long that deletions which it missed may have been purged",
}
/** How many rejections are remembered so that each is logged only once. */
const MAX_LOGGED = 1000

export interface PeerJudgeOptions {
  readonly metadata: MetadataService
  readonly ages: PeerAges
  readonly absences: Absences
  readonly log: Log
  /** Whether the node is up and can store writes. */
  isPresent(node: number): boolean
}

export class PeerJudge {
  readonly #options: PeerJudgeOptions
  /** Members whose disks are older than an earlier process of this node recorded. */
  readonly #olderThanSaved = new Set<number>()
  readonly #logged = new Set<string>()

  constructor(options: PeerJudgeOptions) {
    this.#options = options
  }

  /** Returns the reason for rejecting the peer, or null if it is admitted. */
  judge(hello: Hello): Verdict | null {
    const { metadata, isPresent, log } = this.#options
    const { nodes } = metadata.state()
    const member = nodes.find(({ hostId }) => hostId === hello.hostId)
    const why = this.#staleness(hello, member)
    if (why === null) return null
    const run = runOf(hello).id
    const refusal = `${hello.hostId} ${run} ${why}`
    if (!this.#logged.has(refusal)) {
      if (this.#logged.size >= MAX_LOGGED) this.#logged.clear()
      this.#logged.add(refusal)
      // These two can be harmless, so they are not warnings: a decommissioned node may still be running, and a delayed
      // hello from a process that has exited looks like one from an old copy.
      log[why === "left" || why === "old" ? "info" : "warn"](
        `${hello.endpoint.replaceAll(/\p{Cc}/gu, " ")} is rejected: ${REJECTION_REASONS[why]}`,
      )
    }
    const areOthersUp =
      metadata.leader !== 0 &&
      nodes.every((node) => node === member || node.tokens.length === 0 || isPresent(node.node))
    return { why, run, areOthersUp }
  }

  /**
   * Whether the node owns tokens and has been absent for so long that tombstones which it missed may have been purged.
   */
  isAway(node: number): boolean {
    const snapshot = this.#options.metadata.current()
    const seconds = this.#options.absences.secondsOf(node)
    const isOwner = (snapshot.nodes.get(node)?.tokens.length ?? 0) > 0
    return seconds > 0 && isOwner && seconds > maxAbsenceSeconds(snapshot)
  }

  #staleness(hello: Hello, member: NodeDescriptor | undefined): Staleness | null {
    const { metadata } = this.#options
    if (haveDiverged(metadata.history(), hello.history)) return this.#isDivergedCopy(hello, member) ? "old" : "diverged"
    // An unknown peer with a newer epoch (position in the metadata log) may have joined in an epoch that this node has
    // not applied yet.
    if (member === undefined) return hello.history.epoch <= metadata.current().epoch ? "left" : null
    if (member.lost !== undefined) return "left"
    if (hello.isKept) return null
    if (this.#isOld(hello, member)) return "old"
    return this.isAway(member.node) ? "away" : null
  }

  /**
   * Whether a diverged peer is really an old copy. A copy taken while the peer was the only voter commits entries on
   * its own and so diverges. It is recognized if this process has seen a later state of the original disk.
   */
  #isDivergedCopy({ runs, history, isKept }: Hello, member: NodeDescriptor | undefined): boolean {
    const { metadata, ages } = this.#options
    const heard = member === undefined || isKept ? null : ages.heardOf(member.node)
    return heard !== null && !hasSeen(runs, heard) && (history.recoveries ?? 0) <= (metadata.history().recoveries ?? 0)
  }

  /**
   * Whether the peer's disk is an old copy. If the only evidence was saved by an earlier process, the peer is rejected
   * only if it is the only such member and can be replaced. Otherwise the whole cluster is assumed to be restored.
   */
  #isOld({ runs }: Hello, member: NodeDescriptor): boolean {
    const { metadata, ages, log } = this.#options
    const heard = ages.heardOf(member.node)
    if (heard !== null) return !hasSeen(runs, heard)
    const saved = ages.savedOf(member.node)
    if (saved === null || hasSeen(runs, saved)) {
      this.#olderThanSaved.delete(member.node)
      return false
    }
    const { nodes } = metadata.current()
    const older = [...this.#olderThanSaved.add(member.node)]
      .flatMap((node) => nodes.get(node) ?? [])
      .filter(({ lost }) => lost === undefined)
    if (older.length === 1 && whyIrreplaceable(metadata.current(), metadata.voters, member.node) === null) return true
    log.warn(
      `The cluster seems to be restored from copies taken at different times, and continues with them. Older than this ` +
        `node's: ${older.map(endpointOf).join(", ")}. Run nodetool repair --full`,
    )
    ages.forgetSaved()
    this.#olderThanSaved.clear()
    return false
  }
}

export function endpointOf({ listenAddress, listenPort }: NodeDescriptor): string {
  return formatEndpoint(listenAddress, listenPort)
}
