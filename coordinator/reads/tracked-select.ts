// Wraps one run of a live query or a stage, to learn what can change its result: writes to the data that it reads, and
// expiry in that data. Replicas do not notify of expiry, since nothing is written.
import type { Select } from "../../cql/plan.ts"
import type { AggregatesSink, Group, GroupAggregates } from "../../cql/select/run/view-aggregates.ts"
import { asBuffer } from "../../data/support/bytes.ts"
import type { ReadCommand, ReadOmissions } from "../../data/store/read-command.ts"
import type { Deletion, RangeTombstone } from "../../data/rows/row.ts"
import { FLAG, clusteringEnd, clusteringStart, itemFlags } from "../../data/rows/row-format.ts"
import { visitTimes } from "../../data/rows/row-times.ts"
import type { Token } from "../../data/ring/topology.ts"
import type { TableId } from "../../data/schema/schema.ts"
import { Buffer } from "../../runtime/pure.ts"

const NO_BYTES = Buffer.alloc(0)

export interface ReadTracker {
  add?(command: ReadCommand): void
  /** Receives a text for each live row or group. Replicas that give the same texts would give them when merged too. */
  readonly input?: ((text: string) => void) | undefined
  /** Reports a future expiry in a stored row, or in the group with this clustering prefix. */
  expires?(table: TableId, key: Buffer, clustering: Buffer, seconds: number): void
}

export class TrackedSelect implements Select, AggregatesSink {
  readonly ignoresRangeTombstones: boolean
  readonly omissions: ReadOmissions | undefined
  /** The first expiry after the time of the read. */
  untilSeconds = Infinity
  /** The number of stored rows that were read. */
  rows = 0
  #command: ReadCommand | null = null
  #key: Uint8Array = NO_BYTES
  /** Only a SELECT that is an AggregatesSink requests aggregates. */
  readonly #select: Select & AggregatesSink
  readonly #watch: ReadTracker
  readonly #nowSeconds: number

  constructor(select: Select, watch: ReadTracker, nowSeconds: number) {
    this.ignoresRangeTombstones = select.ignoresRangeTombstones === true
    this.omissions = select.omissions
    this.#select = select as Select & AggregatesSink
    this.#watch = watch
    this.#nowSeconds = nowSeconds
  }

  next(): ReadCommand | null {
    const command = this.#select.next()
    if (command === null) return null
    this.#watch.add?.(command)
    this.#command = command
    if (command.target.kind === "partition") this.#key = command.target.key
    return command.aggregateLevel === undefined ? command : { ...command, wantsExpiry: true }
  }

  result(): ReturnType<Select["result"]> {
    return this.#select.result()
  }

  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    if (this.#watch.expires !== undefined && this.#command?.target.kind === "range") this.#key = Buffer.from(key)
    this.#select.partition(token, key, deletion)
  }
  rangeTombstone(tombstone: RangeTombstone): void {
    this.#select.rangeTombstone(tombstone)
  }
  row(source: Uint8Array, from: number, to: number, live: boolean): boolean {
    const bytes = asBuffer(source)
    this.rows++
    if (live || (itemFlags(bytes, from) & FLAG.static) !== 0)
      this.#watch.input?.(`${this.#command?.table.id} ${bytes.toString("latin1", from, to)}`)
    // An entry that is not visible may become so when a cell expires.
    if ((itemFlags(bytes, from) & FLAG.simple) === 0) {
      const clustering = bytes.subarray(clusteringStart(from), clusteringEnd(bytes, from))
      let noted = 0
      visitTimes(bytes, from, (_high, _low, seconds) => seconds !== noted && this.#note((noted = seconds), clustering))
    }
    return this.#select.row(source, from, to, live)
  }
  partitionEnd(): void {
    this.#select.partitionEnd()
  }

  aggregates(aggregates: GroupAggregates | null): void {
    this.#note(aggregates?.untilSeconds ?? Infinity, this.#command?.slices?.[0]?.start ?? NO_BYTES)
    this.#watch.input?.(String(aggregates?.fingerprint))
    this.#select.aggregates(aggregates)
  }
  group(group: Group, aggregates: GroupAggregates): boolean {
    this.#note(aggregates.untilSeconds ?? Infinity, group.prefix, group.key)
    this.#watch.input?.(String(aggregates.fingerprint))
    return this.#select.group(group, aggregates)
  }
  scanEnded(isComplete: boolean): void {
    this.#select.scanEnded(isComplete)
  }

  #note(expirySeconds: number, clustering: Uint8Array, key = this.#key): void {
    if (expirySeconds <= this.#nowSeconds || expirySeconds === Infinity) return
    this.untilSeconds = Math.min(this.untilSeconds, expirySeconds)
    this.#watch.expires?.((this.#command as ReadCommand).table.id, asBuffer(key), asBuffer(clustering), expirySeconds)
  }
}
