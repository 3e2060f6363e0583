// Orders the transactions of one coordinator, so that rivals wait here instead of contending through their intents.
// Only speed depends on it. A transaction joins all its queues in one step, so the waits have no cycle.
//
// It also limits how many run at once. While that holds any back, a timer adjusts the limit: it rises if the event loop
// has time to spare, as with distant replicas, and otherwise falls, so that those that start finish in time.
import { partitionName } from "./intents.ts"
import { checkPartitionCount } from "./locks.ts"
import type { Body } from "./transaction.ts"
import type { Clock } from "../../runtime/clock.ts"

/** Bounds the lanes of a coordinator. */
const MAX_RUNNING = 256
const MIN_RUNNING = 32
const ADJUST_MS = 10
const LIMIT_STEP = 8
/** A timer that is this late leaves the limit as it is. */
const TARGET_DELAY_MS = 20

export interface Ticket {
  /** Resolves with true when the transaction may run, or with false if the caller gives up through `endWait`. */
  readonly turn: Promise<boolean>
  readonly endWait: (mayRun: boolean) => void
  /** For each partition, whether the transaction writes it. */
  readonly partitions: ReadonlyMap<string, boolean>
  /** The number of partitions that it is still waiting for. */
  missing: number
}

interface Queue {
  /** One writer, or any number of readers. */
  readonly holders: Set<Ticket>
  readonly waiting: Set<Ticket>
}

export class LocalQueue {
  /** The number of tickets that have not left. */
  size = 0
  readonly #queues = new Map<string, Queue>()
  readonly #ready = new Set<Ticket>()
  readonly #running = new Set<Ticket>()
  #limit = MIN_RUNNING
  readonly #clock: Clock
  #isAdjusting = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get running(): number {
    return this.#running.size
  }

  /** Throws InvalidRequestError for too many partitions. */
  join({ reads, writes }: Pick<Body<unknown>, "reads" | "writes">): Ticket {
    const partitions = new Map<string, boolean>()
    for (const { table, key } of reads) partitions.set(partitionName(table.id, key), false)
    for (const { table, key } of writes) partitions.set(partitionName(table.id, key), true)
    checkPartitionCount(partitions.size)
    const { promise: turn, resolve: endWait } = Promise.withResolvers<boolean>()
    const ticket: Ticket = { turn, endWait, partitions, missing: partitions.size }
    this.size++
    if (partitions.size === 0) this.#ready.add(ticket)
    for (const name of partitions.keys()) {
      const queue = this.#queues.get(name) ?? { holders: new Set(), waiting: new Set() }
      this.#queues.set(name, queue)
      queue.waiting.add(ticket)
      this.#advance(name, queue)
    }
    this.#startReady()
    return ticket
  }

  /** Must be called once for each ticket, whether or not it has had its turn. */
  leave(ticket: Ticket): void {
    this.size--
    this.#ready.delete(ticket)
    this.#running.delete(ticket)
    for (const name of ticket.partitions.keys()) {
      const queue = this.#queues.get(name) as Queue
      queue.holders.delete(ticket)
      queue.waiting.delete(ticket)
      this.#advance(name, queue)
    }
    this.#startReady()
  }

  #advance(name: string, { holders, waiting }: Queue): void {
    for (const ticket of waiting) {
      const [holder] = holders
      if (holder !== undefined && (holder.partitions.get(name) === true || ticket.partitions.get(name) === true)) break
      waiting.delete(ticket)
      holders.add(ticket)
      if (--ticket.missing === 0) this.#ready.add(ticket)
    }
    if (holders.size === 0) this.#queues.delete(name)
  }

  #adjustLater(): void {
    if (this.#isAdjusting) return
    this.#isAdjusting = true
    const dueMs = this.#clock.monotonicMs() + ADJUST_MS
    this.#clock.after(ADJUST_MS, () => {
      const step = LIMIT_STEP * (1 - (this.#clock.monotonicMs() - dueMs) / TARGET_DELAY_MS)
      this.#limit = Math.max(MIN_RUNNING, Math.min(MAX_RUNNING, this.#limit + step))
      this.#isAdjusting = false
      this.#startReady()
    })
  }

  #startReady(): void {
    for (const ticket of this.#ready) {
      if (this.#running.size >= this.#limit) return this.#adjustLater()
      this.#ready.delete(ticket)
      this.#running.add(ticket)
      ticket.endWait(true)
    }
  }
}
