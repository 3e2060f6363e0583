// Tracks which epoch (position in the metadata log) each node has applied, and lets callers wait until this node or all
// live nodes have applied an epoch.
import { MetadataUnavailableError } from "../../coordinator/cluster/cluster-metadata.ts"
import type { Epoch } from "../../data/schema.ts"
import type { Clock, Timer } from "../../runtime/clock.ts"
import type { MaybePromise } from "../../runtime/pure.ts"

interface Waiter {
  readonly epoch: Epoch
  readonly resolve: () => void
  readonly timer: Timer
}

export class EpochWatch {
  readonly #clock: Clock
  /** Returns the nodes that `waitForAll` waits for: the other members that are up. */
  readonly #peersUp: () => Iterable<number>
  readonly #waiters = new Set<Waiter>()
  readonly #listeners = new Set<() => void>()
  readonly #peerEpochs = new Map<number, Epoch>()
  /** The epoch that this node has applied. */
  #epoch: Epoch

  constructor(clock: Clock, epoch: Epoch, peersUp: () => Iterable<number>) {
    this.#clock = clock
    this.#epoch = epoch
    this.#peersUp = peersUp
  }

  /** Records that this node has applied the epoch, and wakes the waiters. */
  applied(epoch: Epoch): void {
    this.#epoch = epoch
    for (const waiter of this.#waiters) {
      if (waiter.epoch > epoch) continue
      this.#waiters.delete(waiter)
      this.#clock.cancel(waiter.timer)
      waiter.resolve()
    }
    this.#changed()
  }
  /** Records the epoch that a peer reports having applied. */
  peerApplied(node: number, epoch: Epoch): void {
    this.#peerEpochs.set(node, epoch)
    this.#changed()
  }
  /** Returns the last epoch that the peer reported, or 0 if it has reported none. */
  epochOf(node: number): Epoch {
    return this.#peerEpochs.get(node) ?? 0
  }

  /**
   * Resolves when this node has applied the epoch, and returns no promise if it already has. Rejects with
   * MetadataUnavailableError at the deadline.
   */
  waitFor(epoch: Epoch, deadlineMs: number): MaybePromise<void> {
    if (this.#epoch >= epoch) return undefined
    return new Promise((resolve, reject) => {
      const timer = this.#clock.after(Math.max(0, deadlineMs - this.#clock.monotonicMs()), () => {
        this.#waiters.delete(waiter)
        reject(new MetadataUnavailableError(`Metadata epoch ${epoch} did not arrive in time`))
      })
      const waiter: Waiter = { epoch, resolve, timer }
      this.#waiters.add(waiter)
    })
  }

  /** Resolves with true once every node that is up has applied the epoch, or with false at the deadline. */
  waitForAll(epoch: Epoch, deadlineMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      let timer: Timer | null = null
      const finish = (all: boolean): void => {
        this.#listeners.delete(check)
        if (timer !== null) this.#clock.cancel(timer)
        resolve(all)
      }
      const check = (): void => {
        if (this.#isAppliedByAll(epoch)) finish(true)
      }
      timer = this.#clock.after(Math.max(0, deadlineMs - this.#clock.monotonicMs()), () =>
        finish(this.#isAppliedByAll(epoch)),
      )
      this.#listeners.add(check)
      check()
    })
  }

  #isAppliedByAll(epoch: Epoch): boolean {
    return this.#epoch >= epoch && Array.from(this.#peersUp()).every((node) => this.epochOf(node) >= epoch)
  }
  #changed(): void {
    for (const listener of this.#listeners) listener()
  }
}
