// What happens when compaction falls behind (compaction/backlog.ts): first it may read faster, unless an operator has said how fast; then writers are slowed.
//
// The tables that are slowed share one leaky bucket. It drains at the compaction throughput when the worst of them is SLOW_FROM SSTables behind,
// and at half the rate for every two more. So the backlog settles where writes come as fast as compaction takes them, and nobody
// has to know how fast that is. A write waits until those before it have drained. One that would wait too long is refused at once
// and has changed nothing.
//
// It never stops writers altogether: a compaction may run for hours, or fail for good on a damaged file.
import { maxOf } from "../../data/arrays.ts"
import { tablesOf } from "../../data/mutation-updates.ts"
import type { TableId } from "../../data/schema.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { CompactionBehindError } from "../directory/errors.ts"
import type { StoreState } from "./store-state.ts"
import type { TableStore } from "./table-store.ts"

/** A second, of compactions that keep up. */
export const CALM_THROUGHPUT_BYTES = 64 << 20
/** A compaction that runs in each of four tiers makes so many. */
const CALM_UP_TO = 4
export const SLOW_FROM = 8
const SSTABLES_PER_DOUBLING = 2
const MOST_DOUBLINGS = 8
/** Shorter waits are not worth a timer. */
const BURST_MS = 10

type State = Pick<StoreState, "clock" | "events" | "options" | "tables">

export class WriteThrottle {
  /** False: no table is behind, and `admit` need not be asked. */
  isOn = false
  /** As StoreOptions has it, until an operator sets another. */
  compactionThroughputBytes: number | null
  readonly #state: State
  /** SSTables behind, of the tables that have more than CALM_UP_TO. */
  readonly #behind = new Map<TableId, number>()
  #worst = 0
  /** In the bucket as of `#drainedAtMs`. */
  #bytes = 0
  #drainedAtMs = 0

  constructor(state: State) {
    this.#state = state
    this.compactionThroughputBytes = state.options.compactionThroughputBytes
  }

  /** The table's compaction is so many SSTables behind now. */
  set(table: TableStore, behind: number): void {
    table.sstablesBehind = behind
    if (behind <= CALM_UP_TO && !this.#behind.has(table.id)) return
    const wasSlowed = this.#isFarBehind(table.id)
    this.#drain()
    if (behind > CALM_UP_TO) this.#behind.set(table.id, behind)
    else this.#behind.delete(table.id)
    this.#worst = maxOf(this.#behind.values(), 0)
    this.isOn = this.#worst >= SLOW_FROM
    if (!this.isOn) this.#bytes = 0
    if (!wasSlowed && behind >= SLOW_FROM) this.#state.events.writesSlowed?.(table.schema, behind)
  }

  /** What all compactions together may read in a second now; 0: no limit. */
  get compactionLimitBytes(): number {
    return this.compactionThroughputBytes ?? CALM_THROUGHPUT_BYTES * this.#factorBeyond(CALM_UP_TO)
  }

  /**
   * Null: the mutation may be applied now; else when the promise resolves. It rejects with CompactionBehindError when that would be
   * later than its sender waits (`patienceMs`; 0: as long as any write may wait).
   */
  admit(mutation: Buffer, patienceMs: number): Promise<void> | null {
    if (!tablesOf(mutation).some((id) => this.#isSlowed(id))) return null
    const { clock, options } = this.#state
    this.#drain()
    const waitMs = this.#bytes / this.#bytesPerMs
    // Half of the patience: the answer has to get back, too.
    const longestMs = patienceMs === 0 ? options.waitingWriteMs : Math.min(patienceMs / 2, options.waitingWriteMs)
    if (waitMs > longestMs || this.#bytes > options.waitingWriteBytes)
      return Promise.reject(new CompactionBehindError(this.#worst))
    this.#bytes += mutation.readUInt32BE(0)
    return waitMs < BURST_MS ? null : clock.sleep(Math.floor(waitMs))
  }

  /** Views and indexes are written by way of their base table. */
  #isSlowed(id: TableId): boolean {
    const { views, indexes } = (this.#state.tables.get(id) as TableStore).schema
    return (
      this.#isFarBehind(id) ||
      views.some((view) => this.#isFarBehind(view.id)) ||
      indexes.some(({ table }) => this.#isFarBehind(table.id))
    )
  }
  #isFarBehind(id: TableId): boolean {
    return (this.#behind.get(id) ?? 0) >= SLOW_FROM
  }

  get #bytesPerMs(): number {
    return (this.compactionThroughputBytes || CALM_THROUGHPUT_BYTES) / 1000 / this.#factorBeyond(SLOW_FROM)
  }

  /** 1 up to a backlog of so many SSTables. */
  #factorBeyond(sstables: number): number {
    return 2 ** Math.min(Math.max(this.#worst - sstables, 0) / SSTABLES_PER_DOUBLING, MOST_DOUBLINGS)
  }

  #drain(): void {
    const nowMs = this.#state.clock.monotonicMs()
    this.#bytes = Math.max(0, this.#bytes - (nowMs - this.#drainedAtMs) * this.#bytesPerMs)
    this.#drainedAtMs = nowMs
  }
}
