// Back pressure from views on their base tables (docs/operations/view-jobs.md). A node's level is what it owes to
// owners that are up, as a part of the bound. While that is high it tells the others, and every coordinator goes by the
// highest level that it has heard of lately:
//
//   below a tenth   nothing happens
//   up to 1         answers to writes are delayed, with the square of the excess: clients with bounded concurrency slow
//                   down
//   from 1 on       writes are refused with Overloaded, before anything is written
//
// Only clients' writes to tables with immediate views are touched. Replicas take all that they are sent, so nothing is
// dropped. An owner that is down makes no pressure: slowing clients would not help it.
import { OverloadedError } from "../../../cql/errors.ts"
import { maxOf } from "../../../data/arrays.ts"
import type { TableSchema } from "../../../data/schema.ts"
import { BEAT_MS, type Clock, type Timer } from "../../../runtime/clock.ts"
import { Buffer } from "../../../runtime/pure.ts"
import type { ClusterMetadata } from "../../cluster/cluster-metadata.ts"
import type { Completion } from "../../requests/coordinator.ts"
import { QUESTION, type ScrubMessages } from "./scrub-messages.ts"

const THROTTLE_FROM = 0.1
const LONGEST_DELAY_MS = 500
const HEARD_FOR_MS = 1000

export interface ViewPressureOptions {
  readonly self: number
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  readonly messages: ScrubMessages
  /** Updates that wait for owners that are up, and how many of them may. */
  readonly pending: () => number
  readonly maxPending: number
}

export class ViewPressure {
  /** False: no write needs to ask. */
  isOn = false
  /** Writes since the start. */
  throttled = 0
  refused = 0
  readonly #options: ViewPressureOptions
  #heard: { readonly level: number; readonly atMs: number }[] = []
  #level = 0
  #timer: Timer | null = null

  constructor(options: ViewPressureOptions) {
    this.#options = options
    options.messages.answer(QUESTION.pressure, async (payload) => {
      this.#heard.push({ level: payload.readFloatBE(0), atMs: options.clock.monotonicMs() })
      return Buffer.alloc(0)
    })
  }

  get level(): number {
    return this.#level
  }

  start(): void {
    this.#timer = this.#options.clock.every(BEAT_MS, () => this.#look())
    this.#look()
  }
  stop(): void {
    if (this.#timer !== null) this.#options.clock.cancel(this.#timer)
  }

  #look(): void {
    const { clock, pending, maxPending } = this.#options
    const own = pending() / maxPending
    if (own > THROTTLE_FROM) this.#tell(own)
    this.#heard = this.#heard.filter(({ atMs }) => clock.monotonicMs() - atMs < HEARD_FOR_MS)
    this.#level = maxOf(
      this.#heard.map(({ level }) => level),
      own,
    )
    this.isOn = this.#level > THROTTLE_FROM
  }

  /** How many milliseconds the answer to these writes is to be delayed. Throws OverloadedError. */
  admit(writes: readonly { readonly table: TableSchema }[]): number {
    const table = writes.find((write) => write.table.immediateViews.length > 0)?.table
    if (table === undefined || !this.isOn) return 0
    if (this.#level >= 1) {
      this.refused++
      throw new OverloadedError(
        `Too many pending materialized view updates: writes to ${table.keyspace}.${table.name} are refused until views catch up`,
      )
    }
    this.throttled++
    return LONGEST_DELAY_MS * ((this.#level - THROTTLE_FROM) / (1 - THROTTLE_FROM)) ** 2
  }

  delayed(completion: Completion, ms: number): Completion {
    return { done: (error) => void this.#options.clock.after(ms, () => completion.done(error)) }
  }

  #tell(level: number): void {
    const { self, metadata, messages } = this.#options
    const payload = Buffer.alloc(4)
    payload.writeFloatBE(level)
    for (const node of metadata.current().nodes.keys())
      if (node !== self) void messages.ask(node, QUESTION.pressure, payload, HEARD_FOR_MS)
  }
}
