// Removes the partitions outside a node's ranges from one SSTable. The remaining blocks are copied without being merged or
// compressed again, and the others are not read.
import { CorruptionError } from "../../data/bytes.ts"
import type { TableSchema } from "../../data/schema.ts"
import { MIN_TOKEN, compareTokens, rangeContains, unwrap } from "../../data/token.ts"
import type { TokenRange } from "../../data/topology.ts"
import { CorruptFileError } from "../directory/errors.ts"
import { PartitionWalk } from "../merge/partition-walk.ts"
import { BlockCopier } from "../sstable/block-copier.ts"
import { SSTableCursor } from "../sstable/sstable-source.ts"
import type { SSTableSummary, SSTableWriter } from "../sstable/sstable-writer.ts"
import type { SSTable } from "../sstable/sstable.ts"

const READ_BYTES = 256 << 10

/** Looks at the first partition after each range, because a gap with any partitions would have that one. */
export function isAllOwned(input: SSTable, table: TableSchema, owned: readonly TokenRange[]): boolean {
  return [MIN_TOKEN, ...joined(owned).map(({ end }) => end)].every(({ high, low }) => {
    const walk = new PartitionWalk([new SSTableCursor(input, table)])
    walk.seek(high, low, null, true)
    return !walk.next() || owned.some((range) => rangeContains(range, walk.tokenHigh, walk.tokenLow))
  })
}

/** Resolves with null if nothing is owned, and no file was written. The writer must have the input's dictionary. */
export async function copyOwned(
  input: SSTable,
  owned: readonly TokenRange[],
  openWriter: () => SSTableWriter,
  pause: () => Promise<void>,
): Promise<SSTableSummary | null> {
  const copier = new BlockCopier({ dictionary: input.dictionary, openWriter, seen: null, skipsSeen: false })
  try {
    for (const range of joined(owned)) {
      const { first, count } = input.index.blocksOf(range)
      copier.begin(range, count)
      for (let block = first; block < first + count;) {
        for (const stored of await input.storedBlocks(block, first + count, READ_BYTES))
          copier.add(stored, input.index.blockOffset(block++))
        await copier.writer?.drain()
        await pause()
      }
    }
    return (await copier.writer?.finish()) ?? null
  } catch (error) {
    copier.writer?.abandon()
    throw error instanceof CorruptionError ? CorruptFileError.from(input.path, error) : error
  }
}

/** Returns the same tokens as ascending ranges that neither wrap around nor touch. */
function joined(ranges: readonly TokenRange[]): TokenRange[] {
  const all: TokenRange[] = []
  for (const range of ranges.flatMap(unwrap).sort((a, b) => compareTokens(a.start, b.start))) {
    const last = all.at(-1)
    if (last === undefined || compareTokens(last.end, range.start) < 0) all.push(range)
    else if (compareTokens(last.end, range.end) < 0) all[all.length - 1] = { ...last, end: range.end }
  }
  return all
}
