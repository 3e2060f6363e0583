// Repairs by itself, at a low rate, so that replicas have heard of every deletion before one of them purges it: each node the ranges of which it is the first
// replica, those first that have waited longest.
//
// 1. A range is due when its last repair is a quarter of gc_grace_seconds old; it is to be done when that is half of it. What never was repaired is due
//    an hour after the node's start.
// 2. It is due at once when a member has gone since: what that one alone had may be missing on the new owners.
// 3. It is repaired incrementally (repairs.ts) and slowly (digest-exchange.ts).
//
// What it does not do: system keyspaces, tables with gc_grace_seconds = 0, and anything while a replica is down.
import type { TableSchema } from "../../data/schema.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { Clock, Timer } from "../../runtime/clock.ts"
import type { ClusterMetadata, Snapshot } from "../cluster/cluster-metadata.ts"
import { RepairError, type RepairSession } from "./range-repair.ts"
import type { RepairRecords } from "./repair-records.ts"
import type { Repairs } from "./repairs.ts"

const LOOK_EVERY_MS = 60_000
const FIRST_AFTER_SECONDS = 3600

export interface RepairScheduleOptions {
  readonly repairs: Repairs
  readonly records: RepairRecords
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  readonly log: (line: string) => void
  /** For tests: every range is due so often, from the start on. */
  readonly everySeconds?: number | undefined
}

export class RepairSchedule {
  readonly #options: RepairScheduleOptions
  readonly #startedMs: number
  #members: readonly number[]
  /** When it was noticed that a member has gone; 0: none has. */
  #lossAtSeconds = 0
  /** By table: what was logged since its last repair, so that it is not again. */
  readonly #told = new Map<number, Set<string>>()
  #timer: Timer | null = null
  #isStopped = false

  constructor(options: RepairScheduleOptions) {
    this.#options = options
    this.#startedMs = options.clock.monotonicMs()
    this.#members = [...options.metadata.current().nodes.keys()]
  }

  start(): void {
    const { clock, everySeconds, log } = this.#options
    this.#timer = clock.after(everySeconds === undefined ? LOOK_EVERY_MS : everySeconds * 1000, () => {
      this.#round().then(
        () => this.#next(),
        (error: unknown) => {
          if (kindOfError(error) === "sharedState") throw error
          log(`Scheduled repair interrupted: ${String(error)}`)
          this.#next()
        },
      )
    })
  }
  stop(): void {
    this.#isStopped = true
    if (this.#timer !== null) this.#options.clock.cancel(this.#timer)
  }
  #next(): void {
    if (!this.#isStopped) this.start()
  }

  /** Everything that is due. */
  async #round(): Promise<void> {
    const { repairs, metadata } = this.#options
    const snapshot = metadata.current()
    if (this.#members.some((node) => !snapshot.nodes.has(node))) this.#lossAtSeconds = this.#nowSeconds()
    this.#members = [...snapshot.nodes.keys()]
    const due = repairs.sessions({ tables: scheduledTables(snapshot), isPrimary: true, range: null }).map((session) => ({ session, since: this.#dueSince(session) }))
      .filter(({ since }) => since !== null).sort((a, b) => (a.since as number) - (b.since as number)).map(({ session }) => session)
    for (const session of due) if (!this.#isStopped) await this.#repair(session)
  }

  async #repair(session: RepairSession): Promise<void> {
    const { table } = session
    try {
      const mutations = await this.#options.repairs.repair(session, { isFull: false, isSlow: true })
      if (mutations > 0) this.#options.log(`Scheduled repair of ${table.keyspace}.${table.name}: ${mutations} mutations sent to replicas that lacked them`)
      this.#told.delete(table.id)
    } catch (error) {
      if (!(error instanceof RepairError)) throw error
      this.#tellOnce(table, `put off: ${error.message}`)
    }
  }

  /** Seconds of its last repair, 0 when there was none; null: it is not due. */
  #dueSince({ table, range }: RepairSession): number | null {
    const { records, clock, everySeconds } = this.#options
    const at = records.repairedAt(table.id, range)
    const { gcGraceSeconds } = table.options
    if (at < this.#lossAtSeconds) return at
    if (at === 0) return everySeconds !== undefined || clock.monotonicMs() - this.#startedMs >= Math.min(FIRST_AFTER_SECONDS, gcGraceSeconds / 4) * 1000 ? 0 : null
    const age = this.#nowSeconds() - at
    if (age > gcGraceSeconds / 2) this.#tellOnce(table, "is not done within half of gc_grace_seconds: run nodetool repair, or raise it")
    return age >= (everySeconds ?? gcGraceSeconds / 4) ? at : null
  }

  #tellOnce({ id, keyspace, name }: TableSchema, text: string): void {
    const told = this.#told.get(id) ?? new Set<string>()
    if (told.has(text)) return
    this.#told.set(id, told.add(text))
    this.#options.log(`Scheduled repair of ${keyspace}.${name} ${text}`)
  }

  #nowSeconds(): number {
    return Math.floor(this.#options.clock.nowMicros() / 1e6)
  }
}

export function isScheduled({ keyspace, kind, options }: TableSchema): boolean {
  return kind === "table" && options.gcGraceSeconds > 0 && keyspace !== "system" && !keyspace.startsWith("system_")
}

export function scheduledTables({ schema }: Snapshot): TableSchema[] {
  return [...schema.keyspaces.values()].flatMap(({ tables }) => [...tables.values()]).filter(isScheduled)
}
