// Slows the writers of tables whose compaction has fallen behind (compaction/backlog.ts).
//
// These tables share one leaky bucket. It drains at the compaction throughput when the worst of them is SLOW_FROM SSTables behind,
// and at half the rate for every two more. So the backlog settles where writes come as fast as compaction takes them, and nobody
// has to know how fast that is. A write waits until those before it have drained. One that would wait too long is refused at once
// and has changed nothing.
//
// It never stops writers altogether: a compaction may run for hours, or fail for good on a damaged file.
import { tablesOf } from "../../data/mutation-updates.ts"
import type { TableId } from "../../data/schema.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { CompactionBehindError } from "../directory/errors.ts"
import { DEFAULT_STORE_OPTIONS } from "./store-options.ts"
import type { StoreState } from "./store-state.ts"
import type { TableStore } from "./table-store.ts"

export const SLOW_FROM = 8
const SSTABLES_PER_HALVING = 2
const MOST_HALVINGS = 8
/** Shorter waits are not worth a timer. */
const BURST_MS = 10

type State = Pick<StoreState, "clock" | "events" | "options" | "tables">

export class WriteThrottle {
  /** False: no table is behind, and `admit` need not be asked. */
  isOn = false
  /** As StoreOptions has it, until an operator sets another. */
  compactionThroughputBytes: number
  readonly #state: State
  /** SSTables behind, of the tables that are slowed. */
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
    const isSlowed = behind >= SLOW_FROM
    const wasSlowed = this.#behind.has(table.id)
    if (!isSlowed && !wasSlowed) return
    this.#drain()
    if (isSlowed) this.#behind.set(table.id, behind)
    else this.#behind.delete(table.id)
    this.#worst = Math.max(0, ...this.#behind.values())
    this.isOn = this.#behind.size > 0
    if (!this.isOn) this.#bytes = 0
    if (!wasSlowed) this.#state.events.writesSlowed?.(table.schema, behind)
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
    if (waitMs > longestMs || this.#bytes > options.waitingWriteBytes) return Promise.reject(new CompactionBehindError(this.#worst))
    this.#bytes += mutation.readUInt32BE(0)
    return waitMs < BURST_MS ? null : clock.sleep(Math.floor(waitMs))
  }

  /** Views and indexes are written by way of their base table. */
  #isSlowed(id: TableId): boolean {
    const behind = this.#behind
    const { views, indexes } = (this.#state.tables.get(id) as TableStore).schema
    return behind.has(id) || views.some((view) => behind.has(view.id)) || indexes.some(({ table }) => behind.has(table.id))
  }

  get #bytesPerMs(): number {
    const fullRate = this.compactionThroughputBytes || DEFAULT_STORE_OPTIONS.compactionThroughputBytes
    return fullRate / 1000 / 2 ** Math.min((this.#worst - SLOW_FROM) / SSTABLES_PER_HALVING, MOST_HALVINGS)
  }

  #drain(): void {
    const nowMs = this.#state.clock.monotonicMs()
    this.#bytes = Math.max(0, this.#bytes - (nowMs - this.#drainedAtMs) * this.#bytesPerMs)
    this.#drainedAtMs = nowMs
  }
}
