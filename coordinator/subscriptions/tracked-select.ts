// Wraps one run of a live query, to learn what can change its result: writes to the data that it reads, and the first
// expiry in that data. Replicas do not notify of expiry, since nothing is written.
import type { Select } from "../../cql/plan.ts"
import type { AggregatesSink, Group, GroupAggregates } from "../../cql/select/view-aggregates.ts"
import { ByteReader, asBuffer } from "../../data/bytes.ts"
import type { ReadCommand, ReadOmissions } from "../../data/read-command.ts"
import { CELL_KIND, type Deletion, type RangeTombstone } from "../../data/row.ts"
import { FLAG, decodeRow, itemFlags } from "../../data/row-format.ts"
import type { Token } from "../../data/topology.ts"
import type { QueryWatch } from "./query-watch.ts"

export class TrackedSelect implements Select, AggregatesSink {
  readonly ignoresRangeTombstones: boolean
  readonly omissions: ReadOmissions | undefined
  /** The first expiry after the time of the read. */
  untilSeconds = Infinity
  /** Only a SELECT that is an AggregatesSink requests aggregates. */
  readonly #select: Select & AggregatesSink
  readonly #watch: QueryWatch
  readonly #nowSeconds: number
  readonly #mayAskExpiry: boolean

  /** `mayAskExpiry` is true if all replicas support `ReadCommand.wantsExpiry`. */
  constructor(select: Select, watch: QueryWatch, nowSeconds: number, mayAskExpiry: boolean) {
    this.ignoresRangeTombstones = select.ignoresRangeTombstones === true
    this.omissions = select.omissions
    this.#select = select as Select & AggregatesSink
    this.#watch = watch
    this.#nowSeconds = nowSeconds
    this.#mayAskExpiry = mayAskExpiry
  }

  next(): ReadCommand | null {
    const command = this.#select.next()
    if (command === null) return null
    this.#watch.add(command)
    if (command.aggregateLevel === undefined) return command
    if (this.#mayAskExpiry) return { ...command, wantsExpiry: true }
    this.#note(this.#nowSeconds + 1)
    return command
  }

  result(): ReturnType<Select["result"]> {
    return this.#select.result()
  }

  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#select.partition(token, key, deletion)
  }
  rangeTombstone(tombstone: RangeTombstone): void {
    this.#select.rangeTombstone(tombstone)
  }
  row(source: Uint8Array, from: number, to: number, live: boolean): boolean {
    const bytes = asBuffer(source)
    if (live && (itemFlags(bytes, from) & FLAG.simple) === 0) {
      const { marker, cells } = decodeRow(new ByteReader(bytes, from, to))
      if (marker !== null) this.#note(marker.expiresAt)
      for (const cell of cells) if (cell.kind === CELL_KIND.expiring) this.#note(cell.expiresAt)
    }
    return this.#select.row(source, from, to, live)
  }
  partitionEnd(): void {
    this.#select.partitionEnd()
  }

  aggregates(aggregates: GroupAggregates | null): void {
    this.#note(aggregates?.untilSeconds ?? Infinity)
    this.#select.aggregates(aggregates)
  }
  group(group: Group, aggregates: GroupAggregates): boolean {
    this.#note(aggregates.untilSeconds ?? Infinity)
    return this.#select.group(group, aggregates)
  }
  scanEnded(isComplete: boolean): void {
    this.#select.scanEnded(isComplete)
  }

  #note(expirySeconds: number): void {
    if (expirySeconds > this.#nowSeconds) this.untilSeconds = Math.min(this.untilSeconds, expirySeconds)
  }
}
