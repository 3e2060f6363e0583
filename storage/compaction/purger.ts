// Decides which tombstones and expired cells a compaction may purge. All of these conditions must hold (F2 to F4 are
// rules in section 7 of docs/internals/views.md):
//
// 1. The data was deleted or expired before `gcBefore`, at least gc_grace_seconds ago, so every replica has received
//    the deletion (F4).
// 2. It is older than anything that the partition may have outside the compaction, in memtables or other SSTables
//    (judged by Bloom filter and lowest timestamp). Otherwise shadowed data would reappear. This bound is computed once
//    per partition, and only if the partition has something to purge.
// 3. The partition is not fenced, which means that none of its rows has a pending view update (F2).
// 4. In a view, no update that was built before the data arrived is still in flight. tables/purge-fence.ts checks this
//    before the compaction starts (F3).
//
// The purger records the token and the highest purged timestamp of each partition, so that these conditions can be
// checked again when the compaction ends.
import type { Buffer } from "../../runtime/pure.ts"
import { ByteReader, ByteWriter, readUint16 } from "../../data/bytes.ts"
import { type PurgeRules, purgeEntry, purgeRow } from "../../data/purge-row.ts"
import type { Deletion, RangeTombstone } from "../../data/row.ts"
import { FLAG, decodeRow, encodeRow, itemFlags, simpleColumnsAt } from "../../data/row-format.ts"
import { hasDead, visitTimes } from "../../data/row-times.ts"
import type { TableSchema } from "../../data/schema.ts"
import { compareInt64, highOfBigInt, lowOfBigInt } from "../../data/timestamp.ts"
import { countSlots, sortedTokens } from "../memtable/partition-index.ts"
import type { SSTable } from "../sstable/sstable.ts"
import { TokenList, TokenSet } from "./token-set.ts"

/** The limits on what one compaction may purge. Plain data, so that it can be cloned to a worker thread. */
export interface PurgeSpec {
  /** Data that was deleted or expired before this time, in seconds, may be purged. */
  readonly gcBefore: number
  /**
   * Whether to purge retractions: stored view rows (entries) that readers never see, because they only state that the
   * base row is not at this view key. They are purged even though their cells are live. See PurgeRules.
   */
  readonly purgesRetractions: boolean
  /** The partitions from which nothing may be purged, in TokenSet format. */
  readonly fenced: Int32Array
  /** The paths of SSTables outside the compaction that may hold data as old as its inputs. */
  readonly others: readonly string[]
  /**
   * The memtables that may hold such data: the lowest timestamp of each, and its tokens, as copies of the hash tables
   * of memtable/partition-index.ts.
   */
  readonly memtables: readonly { readonly high: number; readonly low: number; readonly slots: readonly Int32Array[] }[]
}

export interface PurgeResult {
  /** The partitions from which something was purged, in TokenSet format. */
  readonly tokens: Int32Array
  /** The highest purged timestamp of each of those partitions, as (high, low) pairs. */
  readonly highest: Int32Array
  /** The highest purged timestamp overall, as its high and low 32 bits. */
  readonly maxHigh: number
  readonly maxLow: number
}

/** Returns the highest timestamp that was purged from the partition at this index. */
export function highestPurged(
  { highest }: PurgeResult,
  index: number,
): { readonly high: number; readonly low: number } {
  return { high: highest[2 * index] as number, low: (highest[2 * index + 1] as number) >>> 0 }
}

/**
 * The tokens of purged partitions are kept in memory, so purging stops after this many. A later compaction purges the
 * rest.
 */
const MAX_PARTITIONS = 1 << 22

/** A memtable or SSTable outside the compaction. `high` and `low` are the halves of its lowest timestamp. */
interface OutsideSource {
  readonly high: number
  readonly low: number
  mayHave(tokenHigh: number, tokenLow: number): boolean
}

export class Purger implements PurgeRules {
  readonly purgesRetractions: boolean
  /** Holds the re-encoded row after `row` has returned "changed". */
  readonly out = new ByteWriter(256)
  readonly #table: TableSchema
  readonly #spec: PurgeSpec
  readonly #fenced: TokenSet
  readonly #outside: OutsideSource[]
  readonly #purged = new TokenList()
  /** The highest purged timestamp for each token in `#purged`, as (high, low) pairs. */
  readonly #highest: number[] = []
  #maxHigh = -0x80000000
  #maxLow = 0
  #tokenHigh = 0
  #tokenLow = 0
  /** Whether the timestamp bound of the current partition has been computed. */
  #isBounded = false
  #boundHigh = 0
  #boundLow = 0
  #hasPurged = false

  /** `others` are the SSTables of `spec.others`, opened. */
  constructor(table: TableSchema, spec: PurgeSpec, others: readonly SSTable[]) {
    this.#table = table
    this.#spec = spec
    this.purgesRetractions = spec.purgesRetractions
    this.#fenced = new TokenSet(spec.fenced)
    this.#outside = [...others.map(outsideOfSSTable), ...spec.memtables.map(outsideOfMemtable)]
  }

  partition(tokenHigh: number, tokenLow: number): void {
    this.#tokenHigh = tokenHigh
    this.#tokenLow = tokenLow
    this.#isBounded = false
    this.#hasPurged = false
  }

  /** Returns the deletion, or null if it may be purged. */
  deletion(deletion: Deletion | null): Deletion | null {
    return deletion === null || this.canPurge(deletion.timestampHigh, deletion.timestampLow, deletion.localDeletionTime)
      ? null
      : deletion
  }

  /** Whether a range tombstone must be kept. */
  keeps({ deletion }: RangeTombstone): boolean {
    return this.deletion(deletion) !== null
  }

  /** A quick check that ignores the partition. If it returns false, `row` would keep the row unchanged. */
  mayChange(bytes: Buffer, at: number): boolean {
    return this.#table.kind === "view" ? this.#mayEntryBeDead(bytes, at) : hasDead(bytes, at, this.#spec.gcBefore)
  }

  /** Purges a row. The row is kept as it is, changed (the result is in `out`), or gone entirely. */
  row(bytes: Buffer, at: number): "kept" | "changed" | "gone" {
    if (!this.mayChange(bytes, at)) return "kept"
    const isView = this.#table.kind === "view"
    const row = decodeRow(new ByteReader(bytes, at))
    const left = isView ? purgeEntry(this.#table, row, this) : purgeRow(row, this)
    if (left === row) return "kept"
    if (left === null) {
      // A retraction is purged together with its live cells, so record their timestamps too.
      if (isView) visitTimes(bytes, at, (high, low) => this.#note(high, low))
      return "gone"
    }
    this.out.reset()
    encodeRow(left, this.out)
    return "changed"
  }

  canPurge(timestampHigh: number, timestampLow: number, second: number): boolean {
    if (second >= this.#spec.gcBefore || !this.shadowsNothing(timestampHigh, timestampLow)) return false
    this.#note(timestampHigh, timestampLow)
    return true
  }

  shadowsNothing(timestampHigh: number, timestampLow: number): boolean {
    if (!this.#isBounded) this.#bound()
    return compareInt64(timestampHigh, timestampLow, this.#boundHigh, this.#boundLow) < 0
  }

  result(): PurgeResult | null {
    return this.#purged.size === 0
      ? null
      : {
          tokens: this.#purged.pairs(),
          highest: Int32Array.from(this.#highest),
          maxHigh: this.#maxHigh,
          maxLow: this.#maxLow,
        }
  }

  /**
   * Computes the lowest timestamp that the partition may have outside the compaction. Only older data may be purged.
   */
  #bound(): void {
    this.#isBounded = true
    this.#boundHigh = 0x7fffffff
    this.#boundLow = 0xffffffff
    const isFull = this.#purged.size >= MAX_PARTITIONS
    if (isFull || this.#fenced.has(this.#tokenHigh, this.#tokenLow)) {
      this.#boundHigh = -0x80000000
      this.#boundLow = 0
      return
    }
    for (const outside of this.#outside) {
      if (
        compareInt64(outside.high, outside.low, this.#boundHigh, this.#boundLow) >= 0 ||
        !outside.mayHave(this.#tokenHigh, this.#tokenLow)
      )
        continue
      this.#boundHigh = outside.high
      this.#boundLow = outside.low
    }
  }

  /**
   * Whether a view entry may have something to purge. An entry in the simple row encoding (data/row-format.ts) has no
   * dead cells, so it qualifies only if it is a retraction. A retraction lacks the witness column, the flag which
   * states that a base replica had this row.
   */
  #mayEntryBeDead(bytes: Buffer, at: number): boolean {
    if ((itemFlags(bytes, at) & FLAG.simple) === 0) return true
    if (!this.purgesRetractions) return false
    const columns = simpleColumnsAt(bytes, at)
    const witness = this.#table.descriptor.view?.witness
    for (let left = readUint16(bytes, columns); left > 0; left--)
      if (readUint16(bytes, columns + 2 * left) === witness) return false
    return true
  }

  #note(timestampHigh: number, timestampLow: number): void {
    if (compareInt64(timestampHigh, timestampLow, this.#maxHigh, this.#maxLow) > 0) {
      this.#maxHigh = timestampHigh
      this.#maxLow = timestampLow
    }
    const last = this.#highest.length - 2
    if (!this.#hasPurged) {
      this.#hasPurged = true
      this.#purged.add(this.#tokenHigh, this.#tokenLow)
      this.#highest.push(timestampHigh, timestampLow)
    } else if (
      compareInt64(timestampHigh, timestampLow, this.#highest[last] as number, this.#highest[last + 1] as number) > 0
    ) {
      this.#highest[last] = timestampHigh
      this.#highest[last + 1] = timestampLow
    }
  }
}

function outsideOfSSTable(sstable: SSTable): OutsideSource {
  const { minTimestamp, firstToken, lastToken } = sstable.statistics
  const [lowest, first, last] = [BigInt(minTimestamp), BigInt(firstToken), BigInt(lastToken)]
  const [firstHigh, firstLow, lastHigh, lastLow] = [
    highOfBigInt(first),
    lowOfBigInt(first),
    highOfBigInt(last),
    lowOfBigInt(last),
  ]
  return {
    high: highOfBigInt(lowest),
    low: lowOfBigInt(lowest),
    mayHave: (high, low) =>
      compareInt64(high, low, firstHigh, firstLow) >= 0 &&
      compareInt64(high, low, lastHigh, lastLow) <= 0 &&
      sstable.filter.mayContain(high, low),
  }
}

function outsideOfMemtable({ high, low, slots }: PurgeSpec["memtables"][number]): OutsideSource {
  const shards = slots.map((shard) => new TokenSet(sortedTokens(shard, countSlots(shard))))
  return { high, low, mayHave: (tokenHigh, tokenLow) => shards.some((shard) => shard.has(tokenHigh, tokenLow)) }
}
