// Queues this node's conditional updates and serial reads by partition.
//
// Attempts with the configured timeouts expire in the order of their arrival, so their wait needs no timer. An attempt
// with USING TIMEOUT breaks that order. While there is one, each new attempt gives up waiting at its own time limit.
import { casTimeout } from "../../cql/errors.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { MaybePromise } from "../../runtime/pure.ts"
import type { ClusterView } from "../cluster/cluster-view.ts"
import { PartitionQueue } from "../requests/partition-queue.ts"
import type { Attempt } from "./attempt.ts"
import { quorumOf } from "./voters.ts"

export class AttemptQueue {
  readonly #clock: Clock
  readonly #view: ClusterView
  readonly #queue = new PartitionQueue()
  #withDeadline = 0

  constructor(clock: Clock, view: ClusterView) {
    this.#clock = clock
    this.#view = view
  }

  /** Runs `work` after the partition's earlier attempts. An attempt that times out in the queue never starts. */
  run<T>(attempt: Attempt, work: () => MaybePromise<T>): MaybePromise<T> {
    if (attempt.deadlineMs !== undefined || this.#withDeadline > 0) return this.#runInTime(attempt, work)
    return this.#queue.run(attempt.table.id, attempt.key, work)
  }

  async #runInTime<T>({ table, key, serial, untilMs, deadlineMs }: Attempt, work: () => MaybePromise<T>): Promise<T> {
    const required = this.#view.requiredForRead(table.keyspace, quorumOf(serial))
    const leftMs = untilMs - this.#clock.monotonicMs()
    if (leftMs <= 0) throw casTimeout(serial, 0, required, 0)
    const expiry = Promise.withResolvers<never>()
    let isExpired = false
    const timer = this.#clock.after(leftMs, () => {
      isExpired = true
      expiry.reject(casTimeout(serial, 0, required, 0))
    })
    if (deadlineMs !== undefined) this.#withDeadline++
    try {
      const running = this.#queue.run<T>(table.id, key, () => {
        if (isExpired) return expiry.promise
        this.#clock.cancel(timer)
        return work()
      })
      return await Promise.race([running, expiry.promise])
    } finally {
      if (deadlineMs !== undefined) this.#withDeadline--
    }
  }
}
