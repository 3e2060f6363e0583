// The reader's part of REFRESH ON COMMIT: a read waits for the view's stages, and asks at least a quorum of replicas,
// because the wait makes only a quorum current.
//
// The first page always waits. What it has waited for stays in the view, until a TRUNCATE or the switch of a source makes
// the stages fill their results again. So a later page waits only if this node has not waited since such a change.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import type { QueryOptions } from "../../cql/request.ts"
import { maxOf } from "../../data/support/arrays.ts"
import type { Epoch, TableId, TableSchema } from "../../data/schema/schema.ts"
import { readersWait } from "../../data/views/view-maintenance.ts"
import { isDataCenterLocal, isSerial } from "../cluster/consistency.ts"
import { chainOf } from "../cluster/view-chain.ts"
import type { ExecutorDeps } from "./executor-deps.ts"

type Deps = Pick<ExecutorDeps, "coordinator" | "viewJobs" | "clock" | "metadata">

export class CurrentReads {
  readonly #deps: Deps
  /** For each view, the metadata epoch at the start of the latest successful wait. */
  readonly #awaited = new Map<TableId, Epoch>()

  constructor(deps: Deps) {
    this.#deps = deps
  }

  /** Returns the level at which the table is read. */
  levelFor(table: TableSchema, requested: Consistency): Consistency {
    if (!readersWait(table) || isSerial(requested) || requested === CONSISTENCY.localQuorum) return requested
    if (this.#beyondQuorum(table, requested) >= 0) return requested
    return requested === CONSISTENCY.localOne ? CONSISTENCY.localQuorum : CONSISTENCY.quorum
  }

  /** Returns null if the read need not wait. Rejects with a RequestError. REQUIRES: the level is not serial. */
  wait(table: TableSchema, options: QueryOptions): Promise<void> | null {
    return readersWait(table) && (options.pagingState === null || this.#hasChanged(table))
      ? this.#wait(table, options)
      : null
  }

  async #wait(view: TableSchema, { consistency, deadlineMs }: QueryOptions): Promise<void> {
    const { coordinator, viewJobs, clock, metadata } = this.#deps
    const { epoch, schema } = metadata.current()
    // Such a read of the table would also see writes that less than a quorum has.
    const needsAll = consistency !== CONSISTENCY.eachQuorum && this.#beyondQuorum(view, consistency) > 0
    const untilMs = deadlineMs ?? clock.monotonicMs() + coordinator.timeouts.readMs
    const isLocal = isDataCenterLocal(consistency)
    await viewJobs.waits.forRead(view, isLocal ? "local" : needsAll ? "all" : "quorum", untilMs)
    if (!this.#awaited.has(view.id))
      for (const known of this.#awaited.keys()) if (schema.tableById(known) === null) this.#awaited.delete(known)
    this.#awaited.set(view.id, Math.max(this.#awaited.get(view.id) ?? 0, epoch))
  }

  #hasChanged(view: TableSchema): boolean {
    const { schema } = this.#deps.metadata.current()
    const chain = chainOf(schema, schema.tableById(view.id) ?? view)
    const epochs = chain.flatMap(({ descriptor }) => [descriptor.epoch, descriptor.truncationEpoch])
    return maxOf(epochs) > (this.#awaited.get(view.id) ?? 0)
  }

  /** Returns how many more replicas the level asks than QUORUM does. */
  #beyondQuorum({ keyspace }: TableSchema, level: Consistency): number {
    const cluster = this.#deps.coordinator.clusterView
    return cluster.requiredForRead(keyspace, level) - cluster.requiredForRead(keyspace, CONSISTENCY.quorum)
  }
}
