// Back pressure from views on writes to their base tables (docs/views/monitoring.md). A node's pressure level is
// its backlog of view updates for live replicas, as a fraction of max_pending_view_updates. A node broadcasts its level
// while that is high, and every coordinator acts on the highest level that it has heard recently:
//
//   below 0.1   no effect
//   up to 1     write responses are delayed quadratically, which slows down clients with bounded concurrency
//   from 1 on   writes are rejected with Overloaded before anything is written
//
// Only client writes to tables with immediate views (those that every write updates) are affected. Replicas accept
// everything that they are sent, so no update is dropped. A view replica that is down causes no pressure, because
// slowing clients down would not help it.
import { OverloadedError } from "../../../cql/errors.ts"
import { maxOf } from "../../../data/arrays.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { CLOCK_TICK_MS, type Clock, type Timer } from "../../../runtime/clock.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import type { Completion } from "../../requests/coordinator.ts"
import { SCRUB_REQUEST, type ScrubMessages } from "../../requests/scrub-messages.ts"

const THROTTLE_FROM = 0.1
const MAX_DELAY_MS = 500
const LEVEL_TTL_MS = 1000

export interface ViewPressureOptions {
  readonly self: number
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  readonly messages: ScrubMessages
  /** Returns the number of updates waiting for live view replicas. At `maxPending`, writes are rejected. */
  readonly pending: () => number
  readonly maxPending: number
}

export class ViewPressure {
  /** Whether back pressure is active. While it is false, the write path can skip `admit`. */
  isOn = false
  /** `throttled` and `refused` count the writes that were delayed and rejected since the node started. */
  throttled = 0
  refused = 0
  readonly #options: ViewPressureOptions
  #heard: { readonly level: number; readonly atMs: number }[] = []
  #level = 0
  #timer: Timer | null = null

  constructor(options: ViewPressureOptions) {
    this.#options = options
    options.messages.answer(SCRUB_REQUEST.pressure, async (payload) => {
      this.#heard.push({ level: payload.readFloatBE(0), atMs: options.clock.monotonicMs() })
      return Buffer.alloc(0)
    })
  }

  get level(): number {
    return this.#level
  }

  start(): void {
    this.#timer = this.#options.clock.every(CLOCK_TICK_MS, () => this.#updateLevel())
    this.#updateLevel()
  }
  stop(): void {
    if (this.#timer !== null) this.#options.clock.cancel(this.#timer)
  }

  #updateLevel(): void {
    const { clock, pending, maxPending } = this.#options
    const localLevel = pending() / maxPending
    if (localLevel > THROTTLE_FROM) this.#broadcast(localLevel)
    this.#heard = this.#heard.filter(({ atMs }) => clock.monotonicMs() - atMs < LEVEL_TTL_MS)
    this.#level = maxOf(
      this.#heard.map(({ level }) => level),
      localLevel,
    )
    this.isOn = this.#level > THROTTLE_FROM
  }

  /** Returns the number of milliseconds by which to delay the response to these writes. Throws OverloadedError. */
  admit(writes: readonly { readonly table: TableSchema }[]): number {
    const table = writes.find((write) => write.table.immediateViews.length > 0)?.table
    if (table === undefined || !this.isOn) return 0
    if (this.#level >= 1) {
      this.refused++
      throw new OverloadedError(
        `Too many pending materialized view updates: writes to ${table.keyspace}.${table.name} are rejected until views catch up`,
      )
    }
    this.throttled++
    return MAX_DELAY_MS * ((this.#level - THROTTLE_FROM) / (1 - THROTTLE_FROM)) ** 2
  }

  delayed(completion: Completion, ms: number): Completion {
    return { done: (error) => void this.#options.clock.after(ms, () => completion.done(error)) }
  }

  #broadcast(level: number): void {
    const { self, metadata, messages } = this.#options
    const payload = Buffer.alloc(4)
    payload.writeFloatBE(level)
    for (const node of metadata.current().nodes.keys())
      if (node !== self) void messages.ask(node, SCRUB_REQUEST.pressure, payload, LEVEL_TTL_MS)
  }
}
