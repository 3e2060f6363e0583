// Asynchronously loads the blocks that a read will need into the cache, so that the read itself does not block on the
// disk.
import { DiskError } from "../../runtime/disk.ts"
import { CorruptFileError } from "../directory/errors.ts"
import type { MissingBlock, SSTable } from "./sstable.ts"

/**
 * The maximum number of dependent loads. Reaching a data block can take four rounds of filter blocks (expected-files.ts)
 * and three index blocks: for the start of the partition, for its end, and for a slice. Blocks that are still missing
 * after that are read synchronously on demand.
 */
const MAX_ROUNDS = 8

/**
 * Loads the blocks that `find` reports as missing, and repeats until it reports none. Returns null if none was missing
 * at the start. Rejects with CorruptFileError or DiskError.
 */
export function loadMissingBlocks(find: (into: MissingBlock[]) => void): Promise<void> | null {
  const missing: MissingBlock[] = []
  find(missing)
  return missing.length === 0 ? null : loadInRounds(find, missing)
}

/**
 * `loadMissingBlocks` for a single-partition read. Most SSTables do not have the partition, so an SSTable that reported
 * nothing missing is not checked again. `files` is called for each round, because compactions continue.
 */
export function loadMissingPartitionBlocks(
  files: () => readonly SSTable[],
  find: (sstable: SSTable, into: MissingBlock[]) => void,
): Promise<void> | null {
  const complete = new Set<SSTable>()
  return loadMissingBlocks((into) => {
    for (const sstable of files()) {
      const before = into.length
      if (!complete.has(sstable)) find(sstable, into)
      if (into.length === before) complete.add(sstable)
    }
  })
}

async function loadInRounds(find: (into: MissingBlock[]) => void, first: MissingBlock[]): Promise<void> {
  let missing = first
  for (let round = 1; missing.length > 0; round++) {
    await loadAll(missing)
    // Only filter and index blocks lead to further blocks.
    if (round === MAX_ROUNDS || !missing.some(({ kind }) => kind === "filter" || kind === "index")) return
    missing = []
    find(missing)
  }
}

/**
 * Warms the operating system's page cache with the parts of each file that a scan of `rows` rows from the token will
 * need, so that the scan's blocking reads are fast. Disk errors and corruption are ignored here; the scan reports them.
 */
export async function warm(
  sstables: readonly SSTable[],
  tokenHigh: number,
  tokenLow: number,
  rows: number,
): Promise<void> {
  try {
    await loadMissingBlocks((into) => {
      for (const sstable of sstables) sstable.missingIndex(tokenHigh, tokenLow, into)
    })
    const densities = sstables.map((sstable) => densityAt(sstable, tokenHigh * 2 ** 32 + (tokenLow >>> 0)))
    const all = densities.reduce((sum, density) => sum + density, 0)
    // Read twice each file's proportion of the rows, because a row may be in several files.
    const rowsOf = (index: number): number =>
      all === 0 ? rows : rows * Math.min(1, (2 * (densities[index] as number)) / all)
    await Promise.all(
      sstables.map(
        (sstable, index) => new Promise<void>((resolve) => sstable.warm(tokenHigh, tokenLow, rowsOf(index), resolve)),
      ),
    )
  } catch (error) {
    if (!(error instanceof DiskError) && !(error instanceof CorruptFileError)) throw error
  }
}

/** Estimates the SSTable's number of rows per token around the given token. */
function densityAt({ statistics: { firstToken, lastToken, rows, partitions } }: SSTable, token: number): number {
  const [first, last] = [Number(firstToken), Number(lastToken)]
  return token < first || token > last ? 0 : Math.max(rows, partitions) / (last - first + 1)
}

function loadAll(missing: readonly MissingBlock[]): Promise<void> {
  return new Promise((resolve, reject) => {
    let left = missing.length
    for (const block of missing) {
      block.sstable.load(block, (error) => {
        if (error !== null) reject(error)
        else if (--left === 0) resolve()
      })
    }
  })
}
