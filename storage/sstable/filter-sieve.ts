// Asks the filters of a table's SSTables together. One after the other each would wait for memory twice, for its block and for its
// bits. Here each of these steps is a short loop of its own without a branch on what it loads, so that the waits overlap: 15 filters
// of 55 MB take 3.6 us, not 6.2.
import type { FilterBlock } from "./sstable-filter.ts"
import type { SSTable } from "./sstable.ts"

/** Up to so many have few waits to share, and are asked one after the other. */
const FEW_SSTABLES = 3
/** Bits of a small integer. */
const MOST_SSTABLES = 30
/** They rule out seven of eight tokens that the file does not have. */
const BITS = 3

const filters = new Array<FilterBlock | null>(MOST_SSTABLES).fill(null)
const indexes = new Int32Array(MOST_SSTABLES)
const bits = new Int32Array(BITS * MOST_SSTABLES)

/** Some of the SSTables that surely have no partition of the token: ask `isRuledOut`. Reads nothing from the disk. */
export function sieve(sstables: readonly SSTable[], tokenHigh: number, tokenLow: number): number {
  if (sstables.length <= FEW_SSTABLES) return 0
  let count = 0
  for (let index = 0; index < sstables.length && index < MOST_SSTABLES; index++) {
    const filter = (sstables[index] as SSTable).filter.inMemory(tokenHigh, tokenLow)
    if (filter === null) continue
    filters[count] = filter
    indexes[count++] = index
  }
  let usable = 0
  for (let place = 0; place < count; place++) {
    const filter = filters[place] as FilterBlock
    filter.isUsed = true
    usable |= Number(filter.hashes >= BITS) << (indexes[place] as number)
  }
  for (let place = 0; place < count; place++)
    (filters[place] as FilterBlock).locate(tokenHigh, tokenLow, bits, BITS * place)
  let passed = 0
  for (let place = 0; place < count; place++) {
    const { bytes, bitsAt } = filters[place] as FilterBlock
    const first = bits[BITS * place] as number
    const second = bits[BITS * place + 1] as number
    const third = bits[BITS * place + 2] as number
    const all =
      ((bytes[bitsAt + (first >>> 3)] as number) >>> (first & 7)) &
      ((bytes[bitsAt + (second >>> 3)] as number) >>> (second & 7)) &
      ((bytes[bitsAt + (third >>> 3)] as number) >>> (third & 7)) &
      1
    passed |= all << (indexes[place] as number)
    filters[place] = null
  }
  return usable & ~passed
}

export function isRuledOut(sieved: number, index: number): boolean {
  return index < MOST_SSTABLES && ((sieved >>> index) & 1) === 1
}
