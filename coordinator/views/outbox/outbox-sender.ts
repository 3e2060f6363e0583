// From obligations to messages: an entry is built from the base row as it is now and added to the batch that is gathered for each
// owner; when all is built the batches are sealed, and they leave when everything that they were built from is durable. One sync
// serves all of them.
import type { InternalSizes } from "../../../data/internal-sizes.ts"
import type { LocalStore } from "../../../data/local-store.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { type Buffer, assert, isPromise } from "../../../runtime/pure.ts"
import type { Snapshot } from "../../cluster/cluster-metadata.ts"
import { EntryBuilder } from "./entry-builder.ts"
import { baseOf, viewOf } from "../entries/obligation.ts"
import { type BatchHeader, BatchWriters, OutboxBatch } from "./outbox-batch.ts"
import type { Obligation } from "./outbox-obligation.ts"
import type { PartialEntries } from "./partial-entries.ts"
import type { TargetQueue } from "./target-queue.ts"

/** How batches reach their owners: see delivery.ts. What cannot be sent now is not answered, and sent again. */
export interface Delivery {
  /** Sends the batch, or applies it when the target is this node. Its bytes are the caller's again afterwards. */
  transmit(batch: BatchHeader, bytes: Buffer): void
}

export interface SenderOptions {
  readonly store: () => LocalStore
  readonly current: () => Snapshot
  readonly clock: Clock
  readonly delivery: Delivery
  readonly partials: PartialEntries
  readonly sizes: Pick<InternalSizes, "viewBatchEntries">
}

export interface SenderEvents {
  /** Batches have left, or something was built late. */
  left(): void
  /** Nobody needs to hear of the obligation. */
  nothingToTell(obligation: Obligation): void
}

/** Syncs that are waited for at once, when there is more to build than a turn's measure meanwhile. */
const MAX_SYNCS = 4

export class OutboxSender {
  readonly #options: SenderOptions
  readonly #events: SenderEvents
  readonly #builder: EntryBuilder
  readonly #writers = new BatchWriters()
  /** They wait for the disk. */
  #sealed: OutboxBatch[] = []
  #syncs = 0
  #stopped = false

  constructor(options: SenderOptions, events: SenderEvents) {
    this.#options = options
    this.#events = events
    this.#builder = new EntryBuilder(options.store)
  }

  /** No sync is waited for. */
  get isIdle(): boolean {
    return this.#syncs === 0
  }
  get mayWaitMore(): boolean {
    return this.#syncs < MAX_SYNCS
  }
  get hasSealed(): boolean {
    return this.#sealed.length > 0
  }
  stop(): void {
    this.#stopped = true
  }

  /** Base rows may have changed since something was built. */
  newRound(): void {
    this.#builder.newRound()
  }

  /** Makes of the base row what each of these owners must hear, and adds it to its batch. REQUIRES: it is owed to them. */
  build(obligation: Obligation, queues: readonly TargetQueue[]): void {
    const { schema, epoch } = this.#options.current()
    const base = schema.tableById(baseOf(obligation.bytes))
    const view = schema.tableById(viewOf(obligation.bytes))
    if (base === null || view === null) {
      // The view or its base was dropped.
      this.#events.nothingToTell(obligation)
      return
    }
    const partial = this.#options.partials.build(obligation, queues, view, epoch)
    const entry = partial ?? this.#builder.build(obligation.bytes, base, view)
    if (isPromise(entry)) this.#await(obligation, entry, queues)
    else this.#built(obligation, entry, queues)
  }

  /** The base row must be read from the disk. */
  #await(obligation: Obligation, entry: Promise<Buffer | null>, queues: readonly TargetQueue[]): void {
    const { version } = obligation
    for (const queue of queues) queue.reads(obligation)
    const read = (then: () => void): void => {
      for (const queue of queues) queue.hasRead(obligation)
      // Otherwise it has ended, or has a newer record and is built again.
      if (!this.#stopped && obligation.isOwed(version)) then()
    }
    entry.then(
      (built) =>
        read(() => {
          this.#built(obligation, built, queues)
          this.#events.left()
        }),
      // The row cannot be read now (a disk error): it is tried again.
      () => read(() => queues.forEach((queue) => queue.waitLonger(obligation))),
    )
  }

  #built(obligation: Obligation, entry: Buffer | null, queues: readonly TargetQueue[]): void {
    // Nothing is known of the row any more (its table was truncated).
    if (entry === null) this.#events.nothingToTell(obligation)
    else this.#gather(obligation, entry, queues)
  }

  #gather(obligation: Obligation, entry: Buffer, queues: readonly TargetQueue[]): void {
    for (const queue of queues) {
      const batch = (queue.gathering ??= this.#newBatch(queue))
      batch.add(obligation, entry)
      queue.added(entry.length)
      if (batch.isFull(this.#options.sizes.viewBatchEntries)) this.#seal(queue, batch)
    }
  }

  /** Sends what was gathered once all that it was built from is durable. */
  send(queues: Iterable<TargetQueue>): void {
    for (const queue of queues) if (queue.gathering !== null) this.#seal(queue, queue.gathering)
    const batches = this.#sealed
    if (batches.length === 0) return
    this.#sealed = []
    this.#syncs++
    const store = this.#options.store()
    // Of the newest record there is, not of the obligations' own: a row may have been read with what came later (4.2).
    store.onDurable(store.lastPosition(), () => {
      this.#syncs--
      for (const batch of batches) this.#transmit(batch)
      this.#events.left()
    })
  }

  #newBatch(queue: TargetQueue): OutboxBatch {
    const { clock, current } = this.#options
    return new OutboxBatch(queue.target, queue.nextNumber(), clock.nowMicros(), current().epoch, this.#writers.take())
  }

  #seal(queue: TargetQueue, batch: OutboxBatch): void {
    queue.gathering = null
    queue.sealed(batch, this.#options.clock.monotonicMs())
    this.#sealed.push(batch)
  }

  #transmit(batch: OutboxBatch): void {
    const writer = batch.bytes
    assert(writer !== null, "a batch is sent once")
    batch.bytes = null
    if (!this.#stopped) this.#options.delivery.transmit(batch, writer.view())
    this.#writers.giveBack(writer)
  }
}
