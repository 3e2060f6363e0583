// Digests of what this node has of a table in a token range, a leaf of the tree at a time (coordinator/repair/token-tree.ts).
//
// Replicas purge at different times. So nothing counts that any of them may have purged: what died before the CUT, which whoever compares
// chooses for all. What is left is written in one form: equal clusterings by their key form, rows as they are when the dead parts
// are taken out. A partition of which nothing is left is not there.
//
// LAW (11): replicas that are equal but for what they have purged have equal digests.
//
// A walk goes on in the middle of a partition by telling of its deletions and its static row again: these count once.
import { ByteReader, ByteWriter } from "./bytes.ts"
import type { RowCursor, RowSink } from "./local-store.ts"
import { purgeRow } from "./purge-row.ts"
import { FLAG, clusteringEnd, clusteringStart, decodeRow, itemFlags, rowBytes } from "./row-format.ts"
import { hasDead } from "./row-times.ts"
import type { Deletion, RangeTombstone } from "./row.ts"
import type { TableId, TableSchema } from "./schema.ts"
import { compareInt64 } from "./timestamp.ts"
import type { Token, TokenRange } from "./topology.ts"
import { Buffer, md5 } from "../runtime/pure.ts"

const ROWS_PER_STEP = 500
/** A step ends after so many bytes, however few rows they are. */
const BYTES_PER_STEP = 1 << 20
/** Bytes hashed at once. A function of the rows alone, so that equal rows give equal digests on every node. */
const HASHED_AT_ONCE = 64 * 1024
const NO_DIGEST = Buffer.alloc(16)
const ITEM = { partition: 1, deletion: 2, rangeTombstone: 3, row: 4 } as const

/** What one replica has in one leaf of a range. */
export interface LeafDigest {
  /** Index of the leaf among those of the order. */
  readonly leaf: number
  /** 16 bytes. */
  readonly digest: Uint8Array
  /** Rows and bytes of rows, dead ones included. */
  readonly rows: number
  readonly bytes: number
}

export interface DigestOrder {
  /** It does not go over the seam of the ring. */
  readonly range: TokenRange
  /** Its parts, in order. */
  readonly leaves: readonly TokenRange[]
  /** Seconds. */
  readonly cut: number
}

/** A store that has workers make digests. */
export interface FileDigests {
  /** Of all that was applied before. Null: it takes longer than `patienceMs`. "declined": use `digestRange`. */
  digestFiles(table: TableId, order: DigestOrder, patienceMs: number): Promise<LeafDigest[] | null | "declined">
}

/** `cursor`: over the order's range; it is closed. Between steps waits for `pause`; null when that says to stop. */
export async function digestRange(
  cursor: RowCursor,
  table: TableSchema,
  { leaves, cut }: DigestOrder,
  pause: () => Promise<boolean>,
): Promise<LeafDigest[] | null> {
  const sink = new LeafDigests(table, leaves, cut)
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
  /** It goes on from an earlier step. */
  #goesOn = false
  /** Something of the partition counts. */
  #isTold = false

  constructor(table: TableSchema, leaves: readonly TokenRange[], cut: number) {
    this.#table = table
    this.#leaves = leaves
    this.#cut = cut
  }

  nextStep(): void {
    this.#stepBytes = 0
  }

  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#goesOn = this.#key?.equals(key) === true
    if (this.#goesOn) return
    this.#moveTo(token)
    this.#key = Buffer.from(key)
    this.#isTold = false
    if (deletion === null || deletion.localDeletionTime < this.#cut) return
    this.#begin(ITEM.deletion)
    this.#deletion(deletion)
  }

  rangeTombstone({ start, startInclusive, end, endInclusive, deletion }: RangeTombstone): void {
    if (this.#goesOn || deletion.localDeletionTime < this.#cut) return
    this.#begin(ITEM.rangeTombstone)
    this.#out.uint8((startInclusive ? 1 : 0) | (endInclusive ? 2 : 0))
    this.#sized(this.#formed(start))
    this.#sized(this.#formed(end))
    this.#deletion(deletion)
  }

  row(source: Uint8Array, from: number, to: number): boolean {
    const bytes = source as Buffer
    const isStatic = (itemFlags(bytes, from) & FLAG.static) !== 0
    if (isStatic && this.#goesOn) return true
    this.#rows++
    this.#bytes += to - from
    this.#stepBytes += to - from
    if (!hasDead(bytes, from, this.#cut)) this.#row(bytes, from, to)
    else {
      const left = purgeRow(decodeRow(new ByteReader(bytes, from)), {
        masks: false,
        isUnneeded: () => true,
        mayGo: (_high, _low, second) => second < this.#cut,
      })
      if (left !== null) {
        const canonical = rowBytes(left)
        this.#row(canonical, 0, canonical.length)
      }
    }
    if (this.#out.length >= HASHED_AT_ONCE) this.#fold()
    return this.#stepBytes < BYTES_PER_STEP
  }
  partitionEnd(): void {}

  result(): LeafDigest[] {
    this.#endLeaf()
    return this.#found
  }

  #row(bytes: Buffer, from: number, to: number): void {
    this.#begin(ITEM.row)
    // Without the size, which is that of the clustering as it was written.
    this.#out.uint8(itemFlags(bytes, from))
    this.#sized(this.#formed(bytes.subarray(clusteringStart(from), clusteringEnd(bytes, from))))
    this.#out.copy(bytes, clusteringEnd(bytes, from), to)
  }

  #begin(item: number): void {
    if (!this.#isTold) {
      this.#isTold = true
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
  #formed(clustering: Uint8Array): Uint8Array {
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
      this.#fold()
      // Where all is dead the leaf is as if it were empty.
      if (this.#digest !== NO_DIGEST)
        this.#found.push({ leaf: this.#leaf, digest: this.#digest, rows: this.#rows, bytes: this.#bytes })
    }
    this.#digest = NO_DIGEST
    this.#rows = 0
    this.#bytes = 0
  }
  #fold(): void {
    if (this.#out.length === 0) return
    this.#digest = md5(this.#digest, this.#out.view())
    this.#out.reset()
  }
}
