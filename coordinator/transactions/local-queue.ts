// Orders the transactions of one coordinator, so that rivals wait here instead of contending through their intents.
// Only speed depends on it. A transaction joins all its queues in one step, so the waits have no cycle.
//
// It also limits how many run at once. The limit falls while they are slow, so that those that start finish in time.
import { partitionName } from "./intents.ts"
import { checkPartitionCount } from "./locks.ts"
import type { Body } from "./transaction.ts"
import { DrainRate } from "../../data/drain-rate.ts"

/** Bounds the lanes of a coordinator. */
const MAX_RUNNING = 256
const MIN_RUNNING = 32
/** How much each transaction moves the limit. */
const LIMIT_STEP = 0.5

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
  /** That of the transactions that wait only for the limit. */
  #rate: DrainRate | null = null

  get running(): number {
    return this.#running.size
  }

  /** Whether a further transaction would wait too long, even without a rival. */
  isFull(nowMs: number, maxWaitMs: number): boolean {
    if (this.#ready.size === 0) return false
    this.#rate ??= new DrainRate(nowMs)
    this.#rate.advance(nowMs, maxWaitMs)
    return this.#ready.size >= this.#rate.maxLength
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
  leave(ticket: Ticket, wasSlow: boolean): void {
    if (wasSlow) this.#limit = Math.max(MIN_RUNNING, this.#limit - LIMIT_STEP)
    else if (this.#running.has(ticket) && this.#ready.size > 0)
      this.#limit = Math.min(MAX_RUNNING, this.#limit + LIMIT_STEP)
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

  #startReady(): void {
    for (const ticket of this.#ready) {
      if (this.#running.size >= this.#limit) return
      this.#ready.delete(ticket)
      this.#running.add(ticket)
      this.#rate?.countServed()
      ticket.endWait(true)
    }
    this.#rate = null
  }
}
