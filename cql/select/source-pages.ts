// The input and output of a row source (row-source.ts).
import type { RowSink } from "../../data/local-store.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import { FLAG, itemFlags } from "../../data/row-format.ts"
import type { Token } from "../../data/topology.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { Reads, RowSource } from "./row-source.ts"

export interface Partition {
  readonly token: Token
  readonly key: Buffer
}

export interface SourceRow {
  /** Within a page, the rows of a partition share this object. */
  readonly partition: Partition
  readonly bytes: Buffer
}

/** Copies of the live rows that one command returned, without static rows. */
export interface SourcePage {
  readonly rows: readonly SourceRow[]
  /** True if the read stopped at the byte limit, so more rows may follow although the row limit was not reached. */
  readonly isCut: boolean
}

export function* readPage(source: RowSource, command: ReadCommand, maxBytes: number): Reads<SourcePage> {
  const page = new PageSink(maxBytes)
  yield* source.read(command, page)
  return page
}

class PageSink implements RowSink, SourcePage {
  readonly rows: SourceRow[] = []
  #partition: Partition | null = null
  #freeBytes: number

  constructor(maxBytes: number) {
    this.#freeBytes = maxBytes
  }

  get isCut(): boolean {
    return this.#freeBytes <= 0
  }

  partition({ high, low }: Token, key: Uint8Array): void {
    this.#partition = { token: { high, low }, key: Buffer.from(key) }
  }

  row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    if (!live || (itemFlags(bytes as Buffer, from) & FLAG.static) !== 0) return true
    const partition = this.#partition as Partition
    this.#freeBytes -= to - from + (this.rows.at(-1)?.partition === partition ? 0 : partition.key.length)
    this.rows.push({ partition, bytes: Buffer.from(bytes.subarray(from, to)) })
    return !this.isCut
  }

  rangeTombstone(): void {}
  partitionEnd(): void {}
}

/** Passes rows to the sink of a command, and counts them towards the command's limits. */
export class LimitedOutput {
  /** The number of rows that the sink still accepts. */
  wanted: number
  readonly #sink: RowSink
  readonly #perPartitionLimit: number
  #wantedOfPartition = 0
  #key: Buffer | null = null

  constructor({ limit, perPartitionLimit }: ReadCommand, sink: RowSink) {
    this.wanted = limit
    this.#sink = sink
    this.#perPartitionLimit = perPartitionLimit
  }

  /** The number of rows that the sink still accepts from the current partition. */
  get room(): number {
    return Math.min(this.wanted, this.#wantedOfPartition)
  }

  /** Makes this the current partition. Returns false if it already was. */
  enter({ token, key }: Partition): boolean {
    if (this.#key?.equals(key) === true) return false
    this.end()
    this.#key = key
    this.#wantedOfPartition = this.#perPartitionLimit
    this.#sink.partition(token, key, null)
    return true
  }

  /** REQUIRES: there is room. */
  row(bytes: Buffer, size: number): void {
    this.#wantedOfPartition--
    this.wanted = this.#sink.row(bytes, 0, size, true) ? this.wanted - 1 : 0
  }

  skipPartition(): void {
    this.#wantedOfPartition = 0
  }

  end(): void {
    if (this.#key !== null) this.#sink.partitionEnd()
    this.#key = null
  }
}
