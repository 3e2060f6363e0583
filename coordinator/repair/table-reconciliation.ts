// Brings together the writes of whole tables on the replicas that can be reached, for WAIT FOR VIEW ... WITH REPAIR.
//
// INVARIANT: every session is partial, even if all replicas take part. It confirms no purge proof, adopts no baseline, and
// does not count as a repair of its range.
import type { TableSchema } from "../../data/schema/schema.ts"
import { FULL_RANGE } from "../../data/ring/token.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import { type Clock, resultWithin } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import { incompleteIn, splitAtMarks } from "../cluster/cluster-damage.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { quorum } from "../cluster/consistency.ts"
import { ringPieces } from "../cluster/ring-pieces.ts"
import { CONCURRENT_SESSIONS } from "./kept-hashes.ts"
import { RepairError } from "./range-repair.ts"
import type { Repairs } from "./repairs.ts"

const FIRST_TIMEOUT_MS = 5000
const RETRY_MS = 250

export interface ReconciliationOptions {
  readonly repairs: Repairs
  readonly cluster: ClusterView
  readonly clock: Clock
  /** Whether a quorum of each range's replicas suffices. */
  readonly isQuorum: boolean
  readonly deadlineMs: number
  /** Must return false once ranges have changed owners or a table is dropped. */
  isWanted(): boolean
}

export class TableReconciliation {
  /** Why it has not finished. */
  obstacle = "its base tables are being repaired"
  /** The replicas that were not part of the repair of one of their ranges. */
  readonly leftOut = new Set<NodeId>()
  readonly #options: ReconciliationOptions
  /** The replicas that have made a session fail. They are left out where the others suffice. */
  readonly #failed = new Set<NodeId>()
  #hasEnded = false

  constructor(options: ReconciliationOptions) {
    this.#options = options
  }

  /** Resolves with false at the deadline, or if the work is no longer wanted. */
  async run(tables: readonly TableSchema[]): Promise<boolean> {
    const { clock, deadlineMs } = this.#options
    const queue = tables.flatMap((table) => this.#rangesOf(table).map((range) => ({ table, range })))
    const work = async (): Promise<boolean> => {
      for (let next = queue.pop(); next !== undefined; next = queue.pop()) {
        while (this.#isWanted() && !(await this.#tryRepair(next.table, next.range))) await clock.sleep(RETRY_MS)
        if (!this.#isWanted()) return false
      }
      return true
    }
    try {
      const workers = Promise.all(Array.from({ length: CONCURRENT_SESSIONS }, work))
      const outcomes = await resultWithin(clock, Math.max(0, deadlineMs - clock.monotonicMs()), workers, [false])
      return !outcomes.includes(false)
    } finally {
      this.#hasEnded = true
    }
  }

  readonly #isWanted = (): boolean => !this.#hasEnded && this.#options.isWanted()

  #rangesOf(table: TableSchema): TokenRange[] {
    const { cluster, repairs } = this.#options
    const snapshot = cluster.snapshot()
    const ring = { target: { kind: "range", range: FULL_RANGE }, after: null } as const
    return ringPieces(ring, snapshot.ranges(table.keyspace), () => true)
      .flatMap(({ range }) => splitAtMarks(snapshot.damage.of(table), range))
      .flatMap(repairs.splitterFor(table))
  }

  async #tryRepair(table: TableSchema, range: TokenRange): Promise<boolean> {
    try {
      const replicas = this.#replicasOf(table, range)
      const session = {
        table,
        range,
        replicas,
        isPartial: true,
        failsFast: true,
        isWanted: this.#isWanted,
        firstTimeoutMs: FIRST_TIMEOUT_MS,
      }
      if (replicas.length > 1) await this.#options.repairs.repair(session, { isFull: false, isSlow: false })
      const { read } = this.#options.cluster.snapshot().placement(table.keyspace, range.end.high, range.end.low)
      for (const node of read) if (!replicas.includes(node)) this.leftOut.add(node)
      return true
    } catch (error) {
      if (!(error instanceof RepairError)) throw error
      if (error.replica !== null) this.#failed.add(error.replica)
      this.obstacle = `${table.keyspace}.${table.name} cannot be repaired (${error.message})`
      return false
    }
  }

  /** Without a usable quorum it returns all replicas, so that the session fails and names the cause. */
  #replicasOf(table: TableSchema, range: TokenRange): readonly NodeId[] {
    const { cluster, isQuorum } = this.#options
    const snapshot = cluster.snapshot()
    const { read } = snapshot.placement(table.keyspace, range.end.high, range.end.low)
    const required = isQuorum ? quorum(cluster.readReplication(table.keyspace).factor) : read.length
    const incomplete = incompleteIn(snapshot.damage.of(table), range)
    const usable = read.filter((node) => cluster.isAlive(node) && !incomplete.includes(node))
    const reliable = usable.filter((node) => !this.#failed.has(node))
    if (reliable.length >= required) return reliable
    for (const node of usable) this.#failed.delete(node)
    return usable.length >= required ? usable : read
  }
}
