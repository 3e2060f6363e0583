// When ranges of tables were last repaired, as far as this node knows: for the schedule of repairs, and for tables whose deletions are purged
// only when all replicas have them. Whoever has repaired a range tells its replicas. A message that is lost makes a node know less, never more.
//
// VERB.repaired:  u32 table, i64 start token, i64 end token, u32 at (seconds). It needs no answer. Versions: the transport's handshake fixes them. 1: this one.
//
// A record from the future was made by a wrong clock, or is seen by one. It is refused or forgotten, since it would put
// off the next repair and let deletions be purged that no repair has seen.
//
// The file is written a little later: what a crash takes is repaired again.
import { minOf } from "../../data/arrays.ts"
import { ByteReader } from "../../data/bytes.ts"
import type { TableId } from "../../data/schema.ts"
import { FULL_RANGE } from "../../data/token.ts"
import type { TokenRange } from "../../data/topology.ts"
import type { Clock, Timer } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { ClusterMetadata } from "../cluster/cluster-metadata.ts"
import { ringPieces } from "../cluster/ring-pieces.ts"
import { type Message, type MessageRouter, VERB } from "../requests/messages.ts"
import { CLOCK_ERROR_SECONDS } from "./digest-exchange.ts"
import { type RepairedPart, RepairedRanges } from "./repaired-ranges.ts"
import type { RepairSession } from "./range-repair.ts"

const WRITE_AFTER_MS = 1000

/** What the file holds. */
export interface SavedRecords {
  readonly tables: readonly { readonly id: TableId; readonly parts: readonly RepairedPart[] }[]
}

export interface RepairRecordsOptions {
  readonly self: NodeId
  readonly router: MessageRouter
  readonly metadata: ClusterMetadata
  readonly clock: Clock
  readonly saved: SavedRecords | null
  /** Makes the file durable. Told of its failure itself. */
  save(records: SavedRecords): Promise<void>
}

export class RepairRecords {
  readonly #options: RepairRecordsOptions
  readonly #tables = new Map<TableId, RepairedRanges>()
  #timer: Timer | null = null
  #isSaving = false

  /** Registers its handler with the router: before the router starts. */
  constructor(options: RepairRecordsOptions) {
    this.#options = options
    for (const { id, parts } of options.saved?.tables ?? []) this.#tables.set(id, new RepairedRanges(parts))
    options.router.handle(VERB.repaired, (message) => this.#told(message))
  }

  stop(): void {
    if (this.#timer !== null) this.#options.clock.cancel(this.#timer)
  }

  /** `at`: when it began. */
  repaired({ table, range, replicas }: RepairSession, at: number): void {
    const { self, router } = this.#options
    this.#note(table.id, range, at)
    for (const node of replicas) {
      if (node === self) continue
      const out = router.begin(VERB.repaired, 0, 0)
      out.uint32(table.id)
      out.timestamp(range.start.high, range.start.low)
      out.timestamp(range.end.high, range.end.low)
      out.uint32(at)
      router.send(node)
    }
  }

  /** Seconds since 1970; 0: some of the range never was. */
  repairedAt(table: TableId, range: TokenRange): number {
    const ranges = this.#tables.get(table)
    if (ranges?.forgetAfter(this.#latestSeconds()) === true) this.#saveSoon()
    return ranges?.oldest(range) ?? 0
  }

  /** What died before this second, of all that this node has of the table, all replicas have heard of. 0: nobody knows. */
  knownBefore(id: TableId): number {
    const { self, metadata } = this.#options
    const snapshot = metadata.current()
    const table = snapshot.schema.tableById(id)
    if (table === null) return 0
    const own = snapshot.ranges(table.keyspace).filter(({ placement }) => placement.write.includes(self))
    const pieces = ringPieces({ target: { kind: "range", range: FULL_RANGE }, after: null }, own, () => true)
    // Deletions made during the repair may be stamped by a clock that is behind.
    return pieces.length === 0
      ? 0
      : Math.max(0, minOf(pieces.map(({ range }) => this.repairedAt(id, range))) - CLOCK_ERROR_SECONDS)
  }

  #told({ bytes, at: from }: Message): void {
    const reader = new ByteReader(bytes, from)
    const table = reader.uint32("table")
    const start = { high: reader.int32("start"), low: reader.uint32("start") }
    const range = { start, end: { high: reader.int32("end"), low: reader.uint32("end") } }
    this.#note(table, range, reader.uint32("at"))
  }

  #note(table: TableId, range: TokenRange, at: number): void {
    if (at > this.#latestSeconds()) return
    let ranges = this.#tables.get(table)
    if (ranges === undefined) this.#tables.set(table, (ranges = new RepairedRanges()))
    ranges.forgetAfter(this.#latestSeconds())
    ranges.add(range, at)
    this.#saveSoon()
  }

  /** The latest time that a record can truthfully have. */
  #latestSeconds(): number {
    return this.#options.clock.nowMicros() / 1e6 + CLOCK_ERROR_SECONDS
  }

  #saveSoon(): void {
    this.#timer ??= this.#options.clock.after(WRITE_AFTER_MS, () => this.#save())
  }

  #save(): void {
    const { clock, metadata, save } = this.#options
    this.#timer = null
    if (this.#isSaving) {
      this.#timer = clock.after(WRITE_AFTER_MS, () => this.#save())
      return
    }
    this.#isSaving = true
    const { schema } = metadata.current()
    for (const id of this.#tables.keys()) if (schema.tableById(id) === null) this.#tables.delete(id)
    void save({ tables: [...this.#tables].map(([id, { parts }]) => ({ id, parts })) }).finally(() => {
      this.#isSaving = false
    })
  }
}
