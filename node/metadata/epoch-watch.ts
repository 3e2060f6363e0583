// Which metadata epoch each node has applied, and who waits for that.
import { MetadataUnavailableError } from "../../coordinator/cluster/cluster-metadata.ts"
import type { Epoch } from "../../data/schema.ts"
import type { Clock, Timer } from "../../runtime/clock.ts"
import type { Maybe } from "../../runtime/pure.ts"

interface Waiter {
  readonly epoch: Epoch
  readonly resolve: () => void
  readonly timer: Timer
}

export class EpochWatch {
  readonly #clock: Clock
  /** The nodes whose word is waited for: members that are up, without this one. */
  readonly #peersUp: () => Iterable<number>
  readonly #waiters = new Set<Waiter>()
  readonly #listeners = new Set<() => void>()
  readonly #peerEpochs = new Map<number, Epoch>()
  /** Of this node. */
  #epoch: Epoch

  constructor(clock: Clock, epoch: Epoch, peersUp: () => Iterable<number>) {
    this.#clock = clock
    this.#epoch = epoch
    this.#peersUp = peersUp
  }

  /** This node has applied it. */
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
  /** A peer has. */
  heard(node: number, epoch: Epoch): void {
    this.#peerEpochs.set(node, epoch)
    this.#changed()
  }
  /** 0: nothing is known. */
  of(node: number): Epoch {
    return this.#peerEpochs.get(node) ?? 0
  }

  /** As ClusterMetadata.waitFor. */
  waitFor(epoch: Epoch, deadlineMs: number): Maybe<void> {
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

  /** As ClusterMetadata.waitForAll. */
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
    return this.#epoch >= epoch && Array.from(this.#peersUp()).every((node) => this.of(node) >= epoch)
  }
  #changed(): void {
    for (const listener of this.#listeners) listener()
  }
}
