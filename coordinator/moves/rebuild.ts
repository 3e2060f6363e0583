// `nodetool rebuild`: streams again all that this node owns, for a node that may lack something. Ownership does not
// change.
import type { Epoch } from "../../data/schema.ts"
import type { Placement } from "../../data/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Liveness } from "../cluster/cluster-metadata.ts"
import { Checkpoint, type CheckpointFile } from "./checkpoint.ts"
import { type Sources, sourcesOfRebuild } from "./copy-sources.ts"
import { ownedRanges } from "./move-ranges.ts"
import type { OwnershipCopyDeps, OwnershipCopyPlan } from "./ownership-copy.ts"

/** How long a source that is needed may be down. Unlike a move, a rebuild has a client that waits for it. */
const SOURCE_TIMEOUT_MS = 30_000

export interface RebuildOptions extends Pick<OwnershipCopyDeps, "metadata" | "clock"> {
  readonly self: NodeId
  readonly liveness: Liveness
  /** The checkpoint of a rebuild. */
  readonly rebuilding: CheckpointFile
}

/** "busy": another rebuild is running. "interrupted": ranges have got other owners. */
export type RebuildOutcome = "done" | "busy" | "interrupted" | "aborted"

export class InsufficientSourcesError extends Error {
  override readonly name = "InsufficientSourcesError"
}

export class Rebuild {
  readonly #options: RebuildOptions
  readonly #copy: (plan: OwnershipCopyPlan) => Promise<void>
  readonly #downSinceMs = new Map<NodeId, number>()
  #isRunning = false
  #isAborted = false
  #attempt: { readonly epoch: Epoch; readonly ended: Promise<unknown> } | null = null

  constructor(options: RebuildOptions, copy: (plan: OwnershipCopyPlan) => Promise<void>) {
    this.#options = options
    this.#copy = copy
  }

  /**
   * `keyspace`, `dataCenter` null: all. `untilStable` waits for a move in progress; with it, a rebuild that a move
   * interrupts begins again. Rejects with the reason when the stream fails.
   */
  async run(
    keyspace: string | null,
    dataCenter: string | null,
    untilStable?: (goesOn: () => boolean) => Promise<void>,
  ): Promise<RebuildOutcome> {
    if (this.#isRunning) return "busy"
    this.#isRunning = true
    this.#isAborted = false
    try {
      for (;;) {
        await untilStable?.(() => !this.#isAborted)
        if (this.#isAborted) return "aborted"
        const { epoch } = this.#options.metadata.current()
        const attempt = this.#runOnce(keyspace, dataCenter)
        this.#attempt = { epoch, ended: attempt.catch(() => undefined) }
        if (await attempt) return "done"
        if (untilStable === undefined && !this.#isAborted) return "interrupted"
      }
    } finally {
      this.#isRunning = false
    }
  }

  /** What was streamed stays: the node owns it. False: no rebuild is running. */
  abort(): boolean {
    this.#isAborted = true
    return this.#isRunning
  }

  /** Resolves when no rows can arrive any more that were requested under the ownership before `epoch`. */
  async settledBefore(epoch: Epoch): Promise<void> {
    if (this.#attempt !== null && this.#attempt.epoch < epoch) await this.#attempt.ended
  }

  /** False: interrupted or aborted. */
  async #runOnce(keyspace: string | null, dataCenter: string | null): Promise<boolean> {
    const { self, rebuilding, metadata } = this.#options
    const snapshot = metadata.current()
    const names = [...snapshot.schema.keyspaces.keys()]
    const goesOn = (): boolean =>
      !this.#isAborted && names.every((name) => metadata.current().placement(name, 0, 0).since <= snapshot.epoch)
    this.#downSinceMs.clear()
    // Only the same command resumes: other sources may have rows that the earlier ones lacked.
    const checkpoint = new Checkpoint(rebuilding, 0, JSON.stringify([keyspace, dataCenter]))
    await this.#copy({
      title: "Rebuild",
      snapshot,
      checkpoint,
      goesOn,
      rangesOf: (name) => (keyspace === null || name === keyspace ? ownedRanges(snapshot, name, self) : []),
      sourcesOf: (name, placement) => this.#sources(name, placement, dataCenter),
    })
    if (!goesOn()) return false
    // The next one begins at the beginning.
    await rebuilding.write(null)
    return true
  }

  #sources(keyspace: string, placement: Placement, dataCenter: string | null): Sources {
    const { self, metadata, liveness, clock } = this.#options
    const snapshot = metadata.current()
    const sources = sourcesOfRebuild(snapshot, liveness, self, placement, dataCenter, keyspace)
    const nowMs = clock.monotonicMs()
    for (const node of sources.nodes) this.#downSinceMs.delete(node)
    for (const node of sources.awaited) {
      const sinceMs = this.#downSinceMs.get(node) ?? nowMs
      this.#downSinceMs.set(node, sinceMs)
      if (nowMs - sinceMs < SOURCE_TIMEOUT_MS) continue
      const address = snapshot.nodes.get(node)?.listenAddress
      throw new InsufficientSourcesError(
        `Unable to find sufficient sources for streaming keyspace ${keyspace}: ${address} is down`,
      )
    }
    return sources
  }
}
