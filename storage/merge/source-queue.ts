// The sources of a merge that still have rows, sorted by their current row. While one source stays ahead of the others,
// as each window of a time series does in turn, a row costs one comparison however many sources there are.
import type { CompareClustering } from "../../data/range-tombstones.ts"
import { clusteringEnd, clusteringStart } from "../../data/row-format.ts"
import type { Buffer } from "../../runtime/pure.ts"
import type { PartitionSource } from "./partition-source.ts"

export class SourceQueue {
  size = 0
  /** The first `size` elements, with the next row last. The array never shrinks, because that is slow. */
  readonly #sources: (PartitionSource | null)[] = []
  /** Whether each source is at the same row as the one before it in the array. */
  readonly #isTied: boolean[] = []
  #compare: CompareClustering | null = null
  #sign = 1

  /** REQUIRES: the queue is empty. */
  setOrder(compare: CompareClustering, reversed: boolean): void {
    this.#compare = compare
    this.#sign = reversed ? -1 : 1
  }

  /** Whether another source is at the same row as the one that `pop` returns next. */
  get isTied(): boolean {
    return this.#isTied[this.size - 1] as boolean
  }

  /** Whether a source is at a row before the clustering, in reading order. */
  hasRowBefore(clustering: Buffer): boolean {
    return this.size > 0 && this.#order(this.size - 1, clustering, 0, clustering.length) < 0
  }

  pop(): PartitionSource {
    const source = this.#sources[--this.size] as PartitionSource
    // An idle merge must not keep a flushed memtable alive.
    this.#sources[this.size] = null
    return source
  }

  /** Inserts a source, ahead of any others at the same row. */
  push(source: PartitionSource): void {
    const sources = this.#sources
    const ties = this.#isTied
    let low = 0
    let isTied = false
    // A binary search, which first tries the front of the queue.
    for (let high = this.size, probe = high - 1; low < high; probe = (low + high) >>> 1) {
      const { bytes, at } = source
      const order = this.#order(probe, bytes, clusteringStart(at), clusteringEnd(bytes, at))
      if (order < 0) {
        high = probe
      } else {
        low = probe + 1
        isTied = order === 0
      }
    }
    for (let index = this.size++; index > low; index--) {
      sources[index] = sources[index - 1] as PartitionSource
      ties[index] = ties[index - 1] as boolean
    }
    sources[low] = source
    ties[low] = isTied
  }

  clear(): void {
    while (this.size > 0) this.pop()
  }

  #order(index: number, clustering: Buffer, from: number, to: number): number {
    const { bytes, at } = this.#sources[index] as PartitionSource
    const compare = this.#compare as CompareClustering
    return this.#sign * compare(bytes, clusteringStart(at), clusteringEnd(bytes, at), clustering, from, to)
  }
}
