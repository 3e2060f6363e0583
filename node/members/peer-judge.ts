// Decides from a peer's hello (its handshake message) whether the peer's data directory is stale. hello.ts lists the
// kinds of staleness, and disk-age.ts explains how a disk's runs (starts of the node) and age reveal an old copy.
import type { NodeDescriptor } from "../../data/ring/topology.ts"
import type { Log } from "../support/log.ts"
import { haveDiverged } from "../metadata/history.ts"
import type { MetadataService } from "../metadata/metadata-service.ts"
import { hasSeen } from "./disk-age.ts"
import { type Hello, type Staleness, type Verdict, runOf } from "./hello.ts"
import type { PeerAges } from "./peer-ages.ts"
import type { StaleAtUpgrade } from "../migrations/stale-at-upgrade.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"

const REJECTION_REASONS: Readonly<Record<Staleness, string>> = {
  left: "it was removed from the cluster",
  diverged: "its metadata log has diverged from this node's",
  old: "its data directory is an old copy",
  away: "it was absent for so long that an earlier release may have purged deletions which it missed",
}
/** How many rejections are remembered so that each is logged only once. */
const MAX_LOGGED = 1000

export interface PeerJudgeOptions {
  readonly metadata: MetadataService
  readonly ages: PeerAges
  readonly staleAtUpgrade: StaleAtUpgrade
  readonly log: Log
}

export class PeerJudge {
  readonly #options: PeerJudgeOptions
  readonly #logged = new Set<string>()

  constructor(options: PeerJudgeOptions) {
    this.#options = options
  }

  /** Returns the reason for rejecting the peer, or null if it is admitted. */
  judge(hello: Hello): Verdict | null {
    const { metadata, log } = this.#options
    const member = metadata.state().nodes.find(({ hostId }) => hostId === hello.hostId)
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
    return { why, run }
  }

  /** Called when a peer with --on-stale-data keep is admitted, so that its later starts do not need the option. */
  keep(node: number, hello: Hello): void {
    const { ages, staleAtUpgrade } = this.#options
    staleAtUpgrade.forget(node)
    if (this.#isOld(hello, node)) ages.forget(node)
  }

  /** Whether the node owns tokens, and its peers may have purged tombstones that it missed. */
  #isAway(node: number): boolean {
    const { metadata, staleAtUpgrade } = this.#options
    return staleAtUpgrade.has(node) && (metadata.current().nodes.get(node)?.tokens.length ?? 0) > 0
  }

  #staleness(hello: Hello, member: NodeDescriptor | undefined): Staleness | null {
    const { metadata } = this.#options
    if (haveDiverged(metadata.history(), hello.history)) return this.#isDivergedCopy(hello, member) ? "old" : "diverged"
    // An unknown peer with a newer epoch (position in the metadata log) may have joined in an epoch that this node has
    // not applied yet.
    if (member === undefined) return hello.history.epoch <= metadata.current().epoch ? "left" : null
    if (member.lost !== undefined) return "left"
    if (hello.isKept) return null
    if (this.#isOld(hello, member.node)) return "old"
    return this.#isAway(member.node) ? "away" : null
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

  #isOld({ runs }: Hello, node: number): boolean {
    const latest = this.#options.ages.latestOf(node)
    return latest !== null && !hasSeen(runs, latest)
  }
}

export function endpointOf({ listenAddress, listenPort }: NodeDescriptor): string {
  return formatEndpoint(listenAddress, listenPort)
}
