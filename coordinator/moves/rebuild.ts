// `nodetool rebuild`: streams all ranges that this node owns again, in case it lacks data. Ownership does not change.
import type { Placement } from "../../data/ring/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { StateFile } from "../../runtime/state-file.ts"
import type { Liveness } from "../cluster/cluster-metadata.ts"
import { Checkpoint } from "./checkpoint.ts"
import { type Sources, sourceScope, sourcesOfRebuild } from "./copy-sources.ts"
import { ownedRanges } from "./move-ranges.ts"
import type { OwnershipCopyDeps, OwnershipCopyPlan } from "./ownership-copy.ts"
import { type Run, Runs } from "../cluster/runs.ts"
import { nodeName } from "../cluster/node-names.ts"
import type { TableSchema } from "../../data/schema/schema.ts"

/**
 * How long a required source may be down before the rebuild fails. Unlike a move (a range movement), a rebuild has a
 * waiting client.
 */
const SOURCE_TIMEOUT_MS = 30_000

export interface RebuildOptions extends Pick<OwnershipCopyDeps, "metadata" | "clock"> {
  readonly self: NodeId
  /** The checkpoint of a rebuild. */
  readonly rebuilding: StateFile
  /** Durably schedules the scrub of a view, or of the views of a result table. */
  suspectViews?(table: TableSchema): Promise<void>
}

/** "busy" means that another rebuild is running, and "interrupted" that token ownership changed during this one. */
export type RebuildOutcome = "done" | "busy" | "interrupted" | "aborted"

export class InsufficientSourcesError extends Error {
  override readonly name = "InsufficientSourcesError"
}

export class Rebuild {
  readonly runs: Runs<"rebuild">
  readonly #options: RebuildOptions
  readonly #copy: (plan: OwnershipCopyPlan) => Promise<void>
  readonly #downSinceMs = new Map<NodeId, number>()

  constructor(options: RebuildOptions, copy: (plan: OwnershipCopyPlan) => Promise<void>) {
    this.#options = options
    this.#copy = copy
    this.runs = new Runs(options.clock)
  }

  /**
   * Rebuilds `keyspace` from the replicas in `dataCenter`; null means all keyspaces or all data centres. `untilStable`
   * waits for a move in progress to end. If it is given, a rebuild that a move interrupts is restarted. Rejects if
   * streaming fails.
   */
  async run(
    keyspace: string | null,
    dataCenter: string | null,
    untilStable?: (shouldContinue: () => boolean) => Promise<void>,
  ): Promise<RebuildOutcome> {
    if (this.runs.active.size > 0) return "busy"
    return this.runs.during("rebuild", { keyspace }, async (run) => {
      for (;;) {
        run.waitsFor = "the range movement"
        await untilStable?.(() => !run.isCancelled)
        run.waitsFor = null
        if (run.isCancelled) return "aborted"
        if (await this.#runOnce(run, keyspace, dataCenter)) return "done"
        // oxlint-disable-next-line typescript/no-unnecessary-condition -- It changes during an await.
        if (untilStable === undefined && !run.isCancelled) return "interrupted"
      }
    })
  }

  /**
   * Stops the rebuild, keeping the data streamed so far, since the node owns it. Returns false if no rebuild is
   * running.
   */
  abort(): boolean {
    for (const run of this.runs.active) run.isCancelled = true
    return this.runs.active.size > 0
  }

  /** Makes one attempt. Returns false if it was interrupted or aborted. */
  async #runOnce(run: Run, keyspace: string | null, dataCenter: string | null): Promise<boolean> {
    const { self, rebuilding, metadata } = this.#options
    const snapshot = metadata.current()
    const names = [...snapshot.schema.keyspaces.keys()]
    const shouldContinue = (): boolean =>
      !run.isCancelled && names.every((name) => metadata.current().placement(name, 0, 0).since <= snapshot.epoch)
    this.#downSinceMs.clear()
    // Only an identical command resumes from the checkpoint, because other sources may have rows that these lacked.
    const checkpoint = new Checkpoint(rebuilding, 0, JSON.stringify([keyspace, dataCenter]))
    const fromAbroad = new Set<TableSchema>()
    await this.#copy({
      title: "Rebuild",
      begun: (measure) => (run.measure = measure),
      snapshot,
      checkpoint,
      shouldContinue,
      rangesOf: (name) => (keyspace === null || name === keyspace ? ownedRanges(snapshot, name, self) : []),
      sourcesOf: (name, table, { end }, usable) => {
        const scope = dataCenter === null ? sourceScope(snapshot, table, end, self) : snapshot
        if (scope !== snapshot.scopeOf(table)) fromAbroad.add(table)
        return this.#sources(name, scope.placement(name, end.high, end.low), dataCenter, usable)
      },
    }).finally(() => Promise.all([...fromAbroad].map(async (table) => this.#options.suspectViews?.(table))))
    if (!shouldContinue()) return false
    // Clear the checkpoint, so that the next rebuild starts from the beginning.
    await rebuilding.write(null)
    return true
  }

  #sources(
    keyspace: string,
    placement: Placement,
    dataCenter: string | null,
    usable: Pick<Liveness, "isAlive">,
  ): Sources {
    const { self, metadata, clock } = this.#options
    const snapshot = metadata.current()
    const sources = sourcesOfRebuild(snapshot, usable, self, placement, dataCenter, keyspace)
    const nowMs = clock.monotonicMs()
    for (const node of sources.nodes) this.#downSinceMs.delete(node)
    for (const node of sources.awaited) {
      const sinceMs = this.#downSinceMs.get(node) ?? nowMs
      this.#downSinceMs.set(node, sinceMs)
      if (nowMs - sinceMs < SOURCE_TIMEOUT_MS) continue
      const address = nodeName(snapshot.nodes, node)
      throw new InsufficientSourcesError(
        `Unable to find sufficient sources for streaming keyspace ${keyspace}: ${address} is down`,
      )
    }
    return sources
  }
}
