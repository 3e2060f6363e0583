// Orders the transactions of one coordinator, so that rivals wait here instead of contending through their intents.
// Only speed depends on it. A transaction joins all its queues in one step, so the waits have no cycle.
import { partitionName } from "./intents.ts"
import { checkPartitionCount } from "./locks.ts"
import type { Body } from "./transaction.ts"

/** Bounds the lanes of a coordinator. */
const MAX_RUNNING = 256

export interface Ticket {
  /** Resolves when the transaction may run. `start` ends the wait early. */
  readonly turn: Promise<void>
  readonly start: () => void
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

  get running(): number {
    return this.#running.size
  }

  /** Throws InvalidRequestError for too many partitions. */
  join({ reads, writes }: Pick<Body<unknown>, "reads" | "writes">): Ticket {
    const partitions = new Map<string, boolean>()
    for (const { table, key } of reads) partitions.set(partitionName(table.id, key), false)
    for (const { table, key } of writes) partitions.set(partitionName(table.id, key), true)
    checkPartitionCount(partitions.size)
    const { promise: turn, resolve: start } = Promise.withResolvers<void>()
    const ticket: Ticket = { turn, start, partitions, missing: partitions.size }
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

  #startReady(): void {
    for (const ticket of this.#ready) {
      if (this.#running.size >= MAX_RUNNING) return
      this.#ready.delete(ticket)
      this.#running.add(ticket)
      ticket.start()
    }
  }
}
