// A per-partition lock: work on one partition runs serially in arrival order, and different partitions run
// independently.
import { type MaybePromise, isPromise } from "../../runtime/pure.ts"

export class PartitionQueue {
  /** The tail of the queue of each partition that has work in progress. */
  readonly #ends = new Map<string, Promise<void>>()

  /** Resolves when all work that is queued now has ended. */
  settled(): Promise<unknown> {
    return Promise.all(this.#ends.values())
  }

  /**
   * Queues `work` and settles as it does. If the partition is free, `work` starts immediately, and no promise is
   * allocated unless it returns one. REQUIRES: `work` does not queue more work on its own partition.
   */
  run<T>(table: number, key: Buffer, work: () => Promise<T>): Promise<T>
  run<T>(table: number, key: Buffer, work: () => MaybePromise<T>): MaybePromise<T>
  run<T>(table: number, key: Buffer, work: () => MaybePromise<T>): MaybePromise<T> {
    const keyIfBusy = this.#ends.size === 0 ? null : partitionLockKey(table, key)
    const before = keyIfBusy === null ? undefined : this.#ends.get(keyIfBusy)
    const running = before === undefined ? work() : before.then(work)
    if (!isPromise(running)) return running
    const lockKey = keyIfBusy ?? partitionLockKey(table, key)
    const leave = (): void => {
      if (this.#ends.get(lockKey) === end) this.#ends.delete(lockKey)
    }
    const end = running.then(leave, leave)
    this.#ends.set(lockKey, end)
    return running
  }
}

export function partitionLockKey(table: number, key: Buffer): string {
  return `${table} ${key.toString("latin1")}`
}
