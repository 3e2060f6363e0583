// Computes digests of this node's data for a table in a token range, one per Merkle tree leaf
// (coordinator/repair/merkle-tree.ts).
//
// Replicas purge tombstones at different times, so a digest must exclude everything that any replica may have purged.
// The node that compares the digests chooses one cutoff time for all replicas, and data that died before it is
// excluded. The remaining data is hashed in canonical form, with clusterings in key form (one encoding for equal values
// such as 1.5 and 1.50; see key-forms.ts). A partition with no remaining data is skipped.
//
// INVARIANT: replicas that differ only in what they have purged have equal digests.
//
// When a cursor resumes within a partition, it repeats the partition's deletions and static row. They are hashed only
// once.
import { ByteReader, ByteWriter } from "../support/bytes.ts"
import type { RowCursor, RowSink } from "./local-store.ts"
import { purgeRow } from "../rows/purge-row.ts"
import { FLAG, clusteringEnd, clusteringStart, decodeRow, itemFlags, rowBytes } from "../rows/row-format.ts"
import { type LeafDigest, RowHasher, type RowHashing } from "./row-hashes.ts"
import { hasDead } from "../rows/row-times.ts"
import type { Deletion, RangeTombstone } from "../rows/row.ts"
import type { TableId, TableSchema } from "../schema/schema.ts"
import { compareInt64 } from "../support/timestamp.ts"
import type { Token, TokenRange } from "../ring/topology.ts"
import { Buffer, md5 } from "../../runtime/pure.ts"

const ROWS_PER_STEP = 500
/** A cursor step ends after this many bytes, even if it has read fewer than ROWS_PER_STEP rows. */
const BYTES_PER_STEP = 1 << 20
/**
 * The buffer is hashed once it reaches this size. The boundaries depend only on the rows, so equal rows give equal
 * digests on every node.
 */
const HASH_BUFFER_BYTES = 64 * 1024
const NO_DIGEST = Buffer.alloc(16)
const ITEM = { partition: 1, deletion: 2, rangeTombstone: 3, row: 4 } as const

export type { LeafDigest }

/** Describes the digests to compute. */
export interface RangeDigestSpec {
  /** The token range, which must not wrap around. */
  readonly range: TokenRange
  /** The subranges of `range`, in token order. Each gets its own digest. */
  readonly leaves: readonly TokenRange[]
  /** The cutoff, in seconds since 1970. Data that was deleted or expired before it is excluded. */
  readonly cut: number
  /** If set, the digests are made of row hashes (row-hashes.ts). */
  readonly hashing?: RowHashing | undefined
}

/** Implemented by a store that can compute digests in worker threads. */
export interface FileDigests {
  /**
   * Computes digests that cover every write applied before the call. Resolves to null if that takes longer than
   * `timeoutMs`, and to "declined" if the caller should use `digestRange` instead.
   */
  digestFiles(table: TableId, spec: RangeDigestSpec, timeoutMs: number): Promise<LeafDigest[] | null | "declined">
}

/**
 * Computes the digests of the non-empty leaves. `cursor` must cover the spec's range, and is closed on return. The
 * function awaits `pause` between steps; if that resolves to false, it stops and returns null.
 */
export async function digestRange(
  cursor: RowCursor,
  table: TableSchema,
  { leaves, cut, hashing }: RangeDigestSpec,
  pause: () => Promise<boolean>,
): Promise<LeafDigest[] | null> {
  const sink = hashing === undefined ? new LeafDigests(table, leaves, cut) : new RowHasher(table, leaves, cut, hashing)
  try {
    while (await cursor.next(ROWS_PER_STEP, sink)) {
      sink.nextStep()
      if (!(await pause())) return null
    }
  } finally {
    cursor.close()
  }
  return sink.result()
}

class LeafDigests implements RowSink {
  readonly #table: TableSchema
  readonly #leaves: readonly TokenRange[]
  readonly #cut: number
  readonly #found: LeafDigest[] = []
  readonly #out = new ByteWriter()
  #leaf = 0
  #digest: Buffer = NO_DIGEST
  #rows = 0
  #bytes = 0
  #stepBytes = 0
  #key: Buffer | null = null
  /** True if the current partition continues from an earlier cursor step. */
  #isResumed = false
  /** True once the current partition's key has been added to the digest. */
  #isKeyWritten = false

  constructor(table: TableSchema, leaves: readonly TokenRange[], cut: number) {
    this.#table = table
    this.#leaves = leaves
    this.#cut = cut
  }

  nextStep(): void {
    this.#stepBytes = 0
  }

  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#isResumed = this.#key?.equals(key) === true
    if (this.#isResumed) return
    this.#moveTo(token)
    this.#key = Buffer.from(key)
    this.#isKeyWritten = false
    if (deletion === null || deletion.localDeletionTime < this.#cut) return
    this.#begin(ITEM.deletion)
    this.#deletion(deletion)
  }

  rangeTombstone({ start, startInclusive, end, endInclusive, deletion }: RangeTombstone): void {
    if (this.#isResumed || deletion.localDeletionTime < this.#cut) return
    this.#begin(ITEM.rangeTombstone)
    this.#out.uint8((startInclusive ? 1 : 0) | (endInclusive ? 2 : 0))
    this.#sized(this.#keyForm(start))
    this.#sized(this.#keyForm(end))
    this.#deletion(deletion)
  }

  row(source: Uint8Array, from: number, to: number): boolean {
    const bytes = source as Buffer
    const isStatic = (itemFlags(bytes, from) & FLAG.static) !== 0
    if (isStatic && this.#isResumed) return true
    this.#rows++
    this.#bytes += to - from
    this.#stepBytes += to - from
    if (!hasDead(bytes, from, this.#cut)) this.#row(bytes, from, to)
    else {
      const left = purgeRow(decodeRow(new ByteReader(bytes, from)), {
        purgesRetractions: false,
        shadowsNothing: () => true,
        canPurge: (_high, _low, second) => second < this.#cut,
      })
      if (left !== null) {
        const canonical = rowBytes(left)
        this.#row(canonical, 0, canonical.length)
      }
    }
    if (this.#out.length >= HASH_BUFFER_BYTES) this.#hashBuffered()
    // A cursor cannot resume after a static row.
    return isStatic || this.#stepBytes < BYTES_PER_STEP
  }
  partitionEnd(): void {}

  result(): LeafDigest[] {
    this.#endLeaf()
    return this.#found
  }

  #row(bytes: Buffer, from: number, to: number): void {
    this.#begin(ITEM.row)
    // Omit the item's size, because it depends on the clustering as it was written and not on its key form.
    this.#out.uint8(itemFlags(bytes, from))
    this.#sized(this.#keyForm(bytes.subarray(clusteringStart(from), clusteringEnd(bytes, from))))
    this.#out.copy(bytes, clusteringEnd(bytes, from), to)
  }

  #begin(item: number): void {
    if (!this.#isKeyWritten) {
      this.#isKeyWritten = true
      this.#out.uint8(ITEM.partition)
      this.#sized(this.#key as Buffer)
    }
    this.#out.uint8(item)
  }
  #deletion({ timestampHigh, timestampLow, localDeletionTime }: Deletion): void {
    this.#out.timestamp(timestampHigh, timestampLow)
    this.#out.uint32(localDeletionTime)
  }
  #sized(bytes: Uint8Array): void {
    this.#out.uint32(bytes.length)
    this.#out.bytes(bytes)
  }
  #keyForm(clustering: Uint8Array): Uint8Array {
    const form = this.#table.keyForms.clustering
    return form === null || clustering.length === 0 ? clustering : form(clustering)
  }

  #moveTo({ high, low }: Token): void {
    for (;;) {
      const { end } = this.#leaves[this.#leaf] as TokenRange
      if (compareInt64(high, low, end.high, end.low) <= 0) return
      this.#endLeaf()
      this.#leaf++
    }
  }

  #endLeaf(): void {
    if (this.#rows > 0 || this.#out.length > 0) {
      this.#hashBuffered()
      // A leaf that holds only purgeable data is treated as empty.
      if (this.#digest !== NO_DIGEST)
        this.#found.push({ leaf: this.#leaf, digest: this.#digest, rows: this.#rows, bytes: this.#bytes })
    }
    this.#digest = NO_DIGEST
    this.#rows = 0
    this.#bytes = 0
  }
  #hashBuffered(): void {
    if (this.#out.length === 0) return
    this.#digest = md5(this.#digest, this.#out.view())
    this.#out.reset()
  }
}
