// The fast path of a view backfill. Entries that the scan has already built are sent to their view replicas in batches,
// and acknowledgements are tracked per batch. This bypasses the outbox, the node's queue of obligations, which would
// keep an object for each entry and read its base row a second time.
//
// There are no retries here. Unless every replica acknowledges the whole batch in time and range ownership is
// unchanged, the caller hands the batch's obligations to the outbox (in-flight-updates.ts).
//
// The messages have the outbox's format (outbox/delivery.ts) and follow its rule: they are sent only after the base
// data that they were built from is durable. Bypassing the outbox is safe because entries may arrive in any order, and
// the base table purges nothing during a backfill (rule F2 in docs/internals/views.md).
//
// Drawback: these batches do not appear in the reported view backlog.
import { ByteWriter, copyOf } from "../../../data/bytes.ts"
import { type LocalStore, allDurable } from "../../../data/local-store.ts"
import { mutationTokenHigh, mutationTokenLow } from "../../../data/mutation.ts"
import type { Clock } from "../../../runtime/clock.ts"
import { type Buffer, assert } from "../../../runtime/pure.ts"
import type { Liveness, Snapshot } from "../../cluster/cluster-metadata.ts"
import { BatchWriters, MAX_BATCH_BYTES, RESEND_AFTER_MS } from "../outbox/outbox-batch.ts"
import type { Delivery } from "../outbox/outbox-sender.ts"

export interface BackfillSenderOptions {
  readonly self: number
  readonly store: () => LocalStore
  readonly current: () => Snapshot
  readonly liveness: Liveness
  readonly clock: Clock
  readonly delivery: Delivery
  /** Returns a batch number that no other batch to `target` has, including the outbox's batches. */
  readonly nextNumber: (target: number) => number
}

/**
 * View entries grouped by the replica that must receive them, together with their obligations for the fallback to the
 * outbox. REQUIRES: all entries are built under `snapshot`, and there are fewer than 65,536 of them.
 */
export class BackfillBatch {
  readonly snapshot: Snapshot
  readonly keyspace: string
  readonly builtAtMicros: number
  readonly byOwner = new Map<number, { entries: number; readonly bytes: ByteWriter }>()
  isFull = false
  readonly #writers: BatchWriters
  readonly #obligations = new ByteWriter(4096)
  readonly #ends: number[] = []

  constructor(snapshot: Snapshot, keyspace: string, builtAtMicros: number, writers: BatchWriters) {
    this.snapshot = snapshot
    this.keyspace = keyspace
    this.builtAtMicros = builtAtMicros
    this.#writers = writers
  }

  get entries(): number {
    return this.#ends.length
  }

  /** Adds an entry for each replica of its view key. Both arguments are copied. */
  add(obligation: ByteWriter, entry: ByteWriter): void {
    this.#obligations.copy(obligation.buffer, 0, obligation.length)
    this.#ends.push(this.#obligations.length)
    for (const owner of this.snapshot.placement(
      this.keyspace,
      mutationTokenHigh(entry.buffer),
      mutationTokenLow(entry.buffer),
    ).write) {
      let batch = this.byOwner.get(owner)
      if (batch === undefined) this.byOwner.set(owner, (batch = { entries: 0, bytes: this.#writers.take() }))
      batch.entries++
      batch.bytes.copy(entry.buffer, 0, entry.length)
      this.isFull ||= batch.bytes.length > MAX_BATCH_BYTES
    }
  }

  obligations(): Buffer[] {
    return this.#ends.map((end, index) => copyOf(this.#obligations.buffer, this.#ends[index - 1] ?? 0, end))
  }
}

export class BackfillSender {
  readonly #options: BackfillSenderOptions
  readonly #writers = new BatchWriters()
  /** The callbacks of the messages that await an acknowledgement, by replica and batch number. */
  readonly #awaited = new Map<string, (isAccepted: boolean) => void>()
  #stopped = false

  constructor(options: BackfillSenderOptions) {
    this.#options = options
  }

  stop(): void {
    this.#stopped = true
  }

  begin(keyspace: string): BackfillBatch {
    return new BackfillBatch(this.#options.current(), keyspace, this.#options.clock.nowMicros(), this.#writers)
  }

  /** Sends the batch. Resolves with true if every entry is durable on all of its current replicas. */
  async send(backfillBatch: BackfillBatch): Promise<boolean> {
    const { self, current, liveness, delivery, nextNumber } = this.#options
    const { snapshot, keyspace, builtAtMicros, byOwner } = backfillBatch
    const hasSameOwners = (): boolean =>
      current().placement(keyspace, 0, 0).since === snapshot.placement(keyspace, 0, 0).since
    const store = this.#options.store()
    await allDurable(store)
    // One sync releases many batches, and the local replica applies each at once.
    await this.#options.clock.nextSlice()
    if (
      this.#stopped ||
      !hasSameOwners() ||
      ![...byOwner.keys()].every((owner) => owner === self || liveness.isAlive(owner))
    )
      return false
    const answers = [...byOwner].map(([target, { entries, bytes }]) => {
      const number = nextNumber(target)
      const answer = this.#awaitAck(`${target} ${number}`)
      delivery.transmit({ target, number, entries, builtAtMicros, epoch: snapshot.epoch, trace: null }, bytes.view())
      this.#writers.giveBack(bytes)
      return answer
    })
    return !(await Promise.all(answers)).includes(false) && hasSameOwners()
  }

  /** Handles a replica's acknowledgement. Batch numbers that belong to the outbox are ignored. */
  handleAck(target: number, number: number, refused: readonly number[]): void {
    if (this.#awaited.size > 0) this.#awaited.get(`${target} ${number}`)?.(refused.length === 0)
  }

  #awaitAck(batch: string): Promise<boolean> {
    assert(!this.#awaited.has(batch), "no two batches to a replica have the same number")
    const { clock } = this.#options
    return new Promise((resolve) => {
      const end = (isAccepted: boolean): void => {
        clock.cancel(timer)
        this.#awaited.delete(batch)
        resolve(isAccepted)
      }
      const timer = clock.after(RESEND_AFTER_MS, () => end(false))
      this.#awaited.set(batch, end)
    })
  }
}
