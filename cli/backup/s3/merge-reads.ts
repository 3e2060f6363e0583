// Buffers the reads of a merge, which advances through many remote files in turn, so that it downloads each byte once.
//
// A file has a few extents in memory: its index and footer, and the part around its cursor. A read that continues an extent
// also fetches what follows, up to the next extent. Pages of a fixed size would be evicted before their rest was needed.

/** An SSTable that is opened again returns to its cursor's block, which lies up to one read-ahead back. */
const KEPT_BEHIND_BYTES = 320 << 10
const MAX_AHEAD_BYTES = 1 << 20
const ALL_AHEAD_BYTES = 32 << 20
const MAX_BYTES = 256 << 20

/** Fills `into` from the offset `at` of a file. */
export type Read = (into: Uint8Array, at: number) => void

interface Extent {
  readonly at: number
  readonly bytes: Buffer
  readonly ofFile: Set<Extent>
}

export class MergeReads {
  /** The least recently used comes first. */
  readonly #extents = new Set<Extent>()
  readonly #aheadBytes: number
  #bytes = 0

  constructor(files: number) {
    this.#aheadBytes = Math.min(MAX_AHEAD_BYTES, Math.floor(ALL_AHEAD_BYTES / files))
  }

  /** Returns the reader of one file. REQUIRES: no read goes beyond `size`. */
  buffered(size: number, download: Read): Read {
    const ofFile = new Set<Extent>()
    const fetch = (at: number, needed: number): Extent => {
      const before = [...ofFile].find((each) => endOf(each) === at)
      const limit = [...ofFile].reduce((end, each) => (each.at > at ? Math.min(end, each.at) : end), size)
      const kept = before?.bytes.subarray(-KEPT_BEHIND_BYTES) ?? Buffer.alloc(0)
      const ahead = kept.length < KEPT_BEHIND_BYTES ? 0 : this.#aheadBytes
      const bytes = Buffer.allocUnsafeSlow(kept.length + Math.min(limit - at, Math.max(needed, ahead)))
      download(bytes.subarray(kept.copy(bytes)), at)
      if (before !== undefined) this.#remove(before)
      return { at: at - kept.length, bytes, ofFile }
    }
    return (into, start) => {
      for (let at = start; at < start + into.length;) {
        const extent =
          [...ofFile].find((each) => each.at <= at && at < endOf(each)) ?? fetch(at, start + into.length - at)
        this.#use(extent)
        at += extent.bytes.copy(into, at - start, at - extent.at)
      }
    }
  }

  #use(extent: Extent): void {
    this.#remove(extent)
    while (this.#bytes > MAX_BYTES) this.#remove(this.#extents.values().next().value as Extent)
    for (const set of [this.#extents, extent.ofFile]) set.add(extent)
    this.#bytes += extent.bytes.length
  }

  #remove(extent: Extent): void {
    if (this.#extents.delete(extent) && extent.ofFile.delete(extent)) this.#bytes -= extent.bytes.length
  }
}

function endOf({ at, bytes }: Extent): number {
  return at + bytes.length
}
