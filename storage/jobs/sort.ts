// The worker job that sorts a run of entries (data/store/built-files.ts), and encodes it as the data blocks of an SSTable. It
// writes no file: each receiver copies the blocks of its own ranges into one, and adds the index and the filters.
import { ByteWriter, readInt32, readUint32 } from "../../data/support/bytes.ts"
import { resolveTable } from "../../data/schema/resolve-schema.ts"
import { FLAG, itemFlags, itemSize } from "../../data/rows/row-format.ts"
import type { TableDescriptor, TableSchema } from "../../data/schema/schema.ts"
import { compareInt64 } from "../../data/support/timestamp.ts"
import type { Token } from "../../data/ring/topology.ts"
import { Buffer } from "../../runtime/pure.ts"
import { MUTATION_KEY_AT, MUTATION_TOKEN_AT, keyEnd } from "../merge/mutation-layout.ts"
import { Fragments, mayShadowItself, mergeToBytes } from "../merge/row-merge.ts"
import { tableBytes } from "../sstable/sstable-block.ts"
import { type Compression, DICTIONARY_BYTES, storeBlock } from "../sstable/sstable-codec.ts"
import { PARTITION_FLAG, PARTITION_HEADER_BYTES } from "../sstable/sstable-format.ts"
import { writerOptions } from "../sstable/sstable-output.ts"
import { comparePartitions, compareRows, groupsOf, rowOf } from "./entry-order.ts"

export interface SortSpec {
  readonly table: TableDescriptor
  readonly mutations: Uint8Array<SharedArrayBuffer>
  /** See `EntrySorter.sort`. No block has tokens of two parts. */
  readonly ends: readonly Token[]
  readonly maxBlockBytes: number
}

export interface SortResult {
  readonly dictionary: Uint8Array
  /** All stored blocks. */
  readonly bytes: Uint8Array<ArrayBuffer>
  /** For each part, the sizes of its blocks. */
  readonly sizes: readonly (readonly number[])[]
}

declare module "../../runtime/jobs.ts" {
  interface JobSpecs {
    sort: SortSpec
  }
  interface JobResults {
    sort: SortResult
  }
}

export async function run(spec: SortSpec): Promise<SortResult> {
  const table = resolveTable(spec.table)
  const bytes = Buffer.from(spec.mutations.buffer, spec.mutations.byteOffset, spec.mutations.length)
  const blocks = new BlockEncoder(spec)
  const rows = new GroupWriter(table, bytes, blocks)
  for (const group of groupsOf(table, bytes)) rows.write(group)
  return blocks.finish()
}

export function transferred({ bytes }: SortResult): ArrayBuffer[] {
  return [bytes.buffer]
}

/** Writes entries in their order. It merges the versions of a row, as a memtable would. */
class GroupWriter {
  readonly #table: TableSchema
  readonly #bytes: Buffer
  readonly #blocks: BlockEncoder
  readonly #fragments = new Fragments()
  readonly #merged = new ByteWriter()

  constructor(table: TableSchema, bytes: Buffer, blocks: BlockEncoder) {
    this.#table = table
    this.#bytes = bytes
    this.#blocks = blocks
  }

  write(group: number[]): void {
    const bytes = this.#bytes
    const fragments = this.#fragments
    const isAscending = this.#ascends(group)
    if (!isAscending) group.sort(this.#compare)
    let begun = -1
    for (let index = 0; index < group.length;) {
      const mutation = group[index] as number
      fragments.clear()
      do fragments.add(bytes, rowOf(bytes, group[index++] as number))
      while (!isAscending && index < group.length && this.#compare(mutation, group[index] as number) === 0)
      const at = fragments.at[0] as number
      const needsMerge = fragments.count > 1 || mayShadowItself(bytes, at)
      this.#merged.reset()
      if (needsMerge && !mergeToBytes(this.#table, fragments, null, this.#merged)) continue
      if (begun < 0 || comparePartitions(bytes, begun, mutation) !== 0) this.#blocks.partition(bytes, mutation)
      begun = mutation
      if (needsMerge) this.#blocks.row(this.#merged.buffer, 0)
      else this.#blocks.row(bytes, at)
    }
  }

  #ascends(group: readonly number[]): boolean {
    for (let index = 1; index < group.length; index++)
      if (this.#compare(group[index - 1] as number, group[index] as number) >= 0) return false
    return true
  }

  readonly #compare = (a: number, b: number): number =>
    comparePartitions(this.#bytes, a, b) || compareRows(this.#table, this.#bytes, a, b)
}

/** Encodes data blocks (sstable-format.ts). */
class BlockEncoder {
  readonly #ends: readonly Token[]
  readonly #compression: Compression
  readonly #block = new ByteWriter(16 << 10)
  readonly #out = new ByteWriter()
  readonly #sizes: number[][]
  #part = 0
  #dictionary: Buffer | null = null
  #entries = 0
  #partitions = 0
  #mayExpire = false

  constructor({ table, ends, maxBlockBytes }: SortSpec) {
    this.#ends = ends
    this.#compression = writerOptions(table, null, maxBlockBytes).compression
    this.#sizes = ends.map(() => [])
  }

  partition(bytes: Buffer, mutation: number): void {
    const high = readInt32(bytes, mutation + MUTATION_TOKEN_AT)
    const low = readUint32(bytes, mutation + MUTATION_TOKEN_AT + 4)
    for (let end = this.#ends[this.#part] as Token; compareInt64(high, low, end.high, end.low) > 0;) {
      this.#endBlock()
      end = this.#ends[++this.#part] as Token
    }
    const [from, to] = [mutation + MUTATION_KEY_AT, keyEnd(bytes, mutation)]
    const block = this.#beginEntry()
    this.#partitions++
    block.uint32(PARTITION_HEADER_BYTES + to - from)
    block.uint16(PARTITION_FLAG << 8)
    block.uint16(to - from)
    block.copy(bytes, from, to)
  }

  row(bytes: Buffer, at: number): void {
    this.#beginEntry().copy(bytes, at, at + itemSize(bytes, at))
    this.#mayExpire ||= (itemFlags(bytes, at) & FLAG.simple) === 0
  }

  finish(): SortResult {
    this.#endBlock()
    // The writer's buffer is larger, and may be pooled.
    const bytes = new Uint8Array(this.#out.view())
    return { dictionary: new Uint8Array(this.#dictionary ?? []), bytes, sizes: this.#sizes }
  }

  #beginEntry(): ByteWriter {
    if (this.#block.length >= this.#compression.blockBytes) this.#endBlock()
    this.#entries++
    return this.#block
  }

  #endBlock(): void {
    if (this.#entries === 0) return
    const block = this.#block
    block.uint16(this.#entries)
    block.uint16(this.#partitions)
    const context = { dictionary: this.#dictionary, hasExpiringCells: this.#mayExpire }
    const extra = tableBytes(this.#entries, this.#partitions)
    this.#sizes[this.#part]?.push(storeBlock(block.view(), extra, this.#compression, context, this.#out))
    this.#dictionary ??= Buffer.from(block.view(Math.max(block.length - DICTIONARY_BYTES, 0)))
    block.reset()
    this.#entries = this.#partitions = 0
    this.#mayExpire = false
  }
}
