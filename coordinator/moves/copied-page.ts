// What one read of a copy has found, as mutations that say it again, one behind the other.
import type { RowSink } from "../../data/local-store.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import { FLAG, clusteringEnd, clusteringStart, itemFlags } from "../../data/row-format.ts"
import { RowMutations } from "../../data/row-parts.ts"
import type { Deletion, RangeTombstone } from "../../data/row.ts"
import type { TableSchema } from "../../data/schema.ts"
import type { Token } from "../../data/topology.ts"
import { ByteWriter } from "../../data/bytes.ts"
import { Buffer } from "../../runtime/pure.ts"

export class CopiedPage implements RowSink {
  rows = 0
  /** Nothing has come that was not there before. */
  isEmpty = true
  readonly #after: ReadCommand["after"]
  readonly #out: ByteWriter
  readonly #rows: RowMutations
  readonly #hasClustering: boolean
  #token: Token = { high: 0, low: 0 }
  #key: Buffer = Buffer.alloc(0)
  /** Of the last row, if the partition may have more. */
  readonly #clustering = new ByteWriter(64)
  #mayGoOn = false

  /** `out` is emptied, and the page is valid until it is used again. */
  constructor(table: TableSchema, maxMutationBytes: number, after: ReadCommand["after"], out = new ByteWriter(1024)) {
    out.reset()
    this.#out = out
    this.#hasClustering = table.clustering.length > 0
    this.#rows = new RowMutations(table.id, maxMutationBytes)
    this.#after = after
  }

  /** Where the next read begins. */
  get last(): ReadCommand["after"] {
    if (this.isEmpty) return this.#after
    return { token: this.#token, key: this.#key, clustering: this.#mayGoOn ? this.#clustering.take() : null }
  }

  get bytes(): number {
    return this.#out.length
  }
  /** In memory that a worker can read, too: in `spare`, if that is large enough. */
  shared(spare: SharedArrayBuffer | undefined): Uint8Array<SharedArrayBuffer> {
    const { length } = this.#out
    const memory = new Uint8Array(spare !== undefined && spare.byteLength >= length ? spare : new SharedArrayBuffer(length + (length >> 3)), 0, length)
    memory.set(this.#out.view())
    return memory
  }
  mutations(): Generator<Buffer> {
    return mutationsIn(this.#out.view())
  }

  partition(token: Token, key: Uint8Array, deletion: Deletion | null): void {
    this.#token = { high: token.high, low: token.low }
    this.#key = Buffer.from(key)
    this.#rows.partition(this.#key, this.#token)
    this.#mayGoOn = false
    // The one at which the last read stopped may have no more.
    if (this.#after === null || !this.#key.equals(this.#after.key)) this.isEmpty = false
    if (deletion !== null) this.#take(this.#rows.partitionDeletion(deletion))
  }
  rangeTombstone(tombstone: RangeTombstone): void {
    this.#take(this.#rows.rangeTombstone(tombstone))
  }
  row(bytes: Uint8Array, from: number): boolean {
    const source = bytes as Buffer
    this.#take(this.#rows.item(source, from))
    if ((itemFlags(source, from) & FLAG.static) !== 0) return true
    this.isEmpty = false
    this.rows++
    if (!this.#hasClustering) return true
    this.#mayGoOn = true
    this.#clustering.reset()
    this.#clustering.bytes(source.subarray(clusteringStart(from), clusteringEnd(source, from)))
    return true
  }
  partitionEnd(): void {
    this.#take(this.#rows.rest())
  }

  #take(made: Iterable<{ readonly mutation: Buffer }>): void {
    for (const { mutation } of made) this.#out.bytes(mutation)
  }
}

export function* mutationsIn(all: Buffer): Generator<Buffer> {
  for (let at = 0; at < all.length; at += all.readUInt32BE(at)) yield all.subarray(at, at + all.readUInt32BE(at))
}
