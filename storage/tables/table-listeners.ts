// The listeners of one table (data/store/table-changes.ts). This object is also the PartitionWrite that they receive, so that
// a write allocates and decodes only what a listener asks for.
import { Buffer } from "../../runtime/pure.ts"
import { readInt32, readUint32 } from "../../data/support/bytes.ts"
import { FLAG, clusteringEnd, clusteringStart, itemFlags, itemSize } from "../../data/rows/row-format.ts"
import type { PartitionWrite, TableListener } from "../../data/store/table-changes.ts"
import { MUTATION_KEY_AT, MUTATION_TOKEN_AT, hasPartitionDeletion, itemsAt, keyEnd } from "../merge/mutation-layout.ts"
import { visitTimes } from "../../data/rows/row-times.ts"
import { toNumber } from "../../data/support/timestamp.ts"
import type { TokenRange } from "../../data/ring/topology.ts"
import type { RangeTest } from "../../data/store/row-observer.ts"

const NO_BYTES = Buffer.alloc(0)

export class TableListeners implements PartitionWrite {
  readonly all = new Set<TableListener>()
  #bytes: Buffer = NO_BYTES
  #mutation = 0
  #update = 0
  #timestamp: number | null | undefined

  /** Reports one update of a mutation. REQUIRES: checkMutation has passed. */
  written(bytes: Buffer, mutation: number, update: number): void {
    this.#bytes = bytes
    this.#mutation = mutation
    this.#update = update
    this.#timestamp = undefined
    for (const listener of this.all) listener.written(this)
    this.#bytes = NO_BYTES
  }

  anythingChanged(within?: readonly TokenRange[], isAffected?: RangeTest): void {
    for (const listener of this.all) listener.anythingChanged(within, isAffected)
  }

  get tokenHigh(): number {
    return readInt32(this.#bytes, this.#mutation + MUTATION_TOKEN_AT)
  }
  get tokenLow(): number {
    return readUint32(this.#bytes, this.#mutation + MUTATION_TOKEN_AT + 4)
  }
  key(): Buffer {
    return this.#bytes.subarray(this.#mutation + MUTATION_KEY_AT, keyEnd(this.#bytes, this.#mutation))
  }

  clusterings(statics?: "withoutStatics"): Buffer[] | null {
    const bytes = this.#bytes
    if (hasPartitionDeletion(bytes, this.#update)) return null
    const items = itemsAt(bytes, this.#update)
    const clusterings: Buffer[] = []
    for (let left = readUint32(bytes, items), item = items + 4; left > 0; left--, item += itemSize(bytes, item)) {
      const kind = itemFlags(bytes, item) & (FLAG.range | FLAG.static)
      if (kind === FLAG.static && statics !== undefined) continue
      if (kind !== 0) return null
      clusterings.push(bytes.subarray(clusteringStart(item), clusteringEnd(bytes, item)))
    }
    return clusterings
  }

  visitRows(visit: (write: PartitionWrite, bytes: Buffer, at: number) => void): void {
    const bytes = this.#bytes
    const items = itemsAt(bytes, this.#update)
    for (let left = readUint32(bytes, items), item = items + 4; left > 0; left--, item += itemSize(bytes, item))
      if ((itemFlags(bytes, item) & (FLAG.range | FLAG.static)) === 0) visit(this, bytes, item)
  }

  timestamp(): number | null {
    if (this.#timestamp !== undefined) return this.#timestamp
    const bytes = this.#bytes
    if (hasPartitionDeletion(bytes, this.#update)) return null
    const items = itemsAt(bytes, this.#update)
    for (let left = readUint32(bytes, items), item = items + 4; left > 0; left--, item += itemSize(bytes, item)) {
      if ((itemFlags(bytes, item) & FLAG.range) === 0) visitTimes(bytes, item, this.#noteTimestamp)
      else this.#timestamp = null
    }
    // oxlint-disable-next-line typescript/no-unnecessary-condition -- `#noteTimestamp` sets it.
    return this.#timestamp ?? null
  }

  readonly #noteTimestamp = (high: number, low: number): void => {
    const timestamp = toNumber(high, low)
    this.#timestamp = this.#timestamp === undefined || this.#timestamp === timestamp ? timestamp : null
  }
}
