// Remembers that this replica has compared rows of a filled table on a quorum of only its own data centre. Another centre may
// have filled the same rows from other inputs, and no closing waits for the hints that would tell.
//
// INVARIANT: until a scan that follows such a comparison is marked, the replica reports every undecided bucket as missed. That
// scan holds up all waits, including those that have already begun.
import type { ListedInterval } from "../../../data/views/listed-intervals.ts"
import { ClusterView } from "../../cluster/cluster-view.ts"
import type { FillStage } from "../stages/fill-hooks.ts"
import type { StageDeps } from "../stages/stage-deps.ts"
import { globalQuorumAmong } from "../stages/stage-quorum.ts"

/** It precedes the ticket of every wait. */
const FIRST_MARK = 0

export class IsolatedWork {
  exists = false
  readonly #cluster: ClusterView
  readonly #keyspace: string
  readonly #stage: FillStage

  constructor({ self, metadata, liveness }: StageDeps, keyspace: string, stage: FillStage) {
    this.#cluster = new ClusterView(self, metadata, liveness)
    this.#keyspace = keyspace
    this.#stage = stage
  }

  missedFrom(floorMs: number): ListedInterval[] {
    return this.exists ? [{ fromMs: floorMs, toMs: Number.MAX_SAFE_INTEGER, cause: "behind" }] : []
  }

  /** Starts the scan once enough replicas of other centres are back. */
  tick(): void {
    if (!this.exists || this.#stage.marks.buckets !== 0n || !this.#reachesQuorums()) return
    this.exists = false
    this.#stage.markEverything(FIRST_MARK)
  }

  #reachesQuorums(): boolean {
    const cluster = this.#cluster
    return cluster
      .snapshot()
      .ranges(this.#keyspace)
      .every(({ placement }) => {
        const live = placement.read.filter((node) => cluster.isAlive(node))
        return !live.includes(cluster.self) || globalQuorumAmong(cluster, this.#keyspace, placement, live) !== null
      })
  }
}
