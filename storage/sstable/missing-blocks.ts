// Brings blocks that a read will want into the cache, without blocking.
import { DiskError } from "../../runtime/disk.ts"
import { CorruptFileError } from "../directory/errors.ts"
import type { MissingBlock, SSTable } from "./sstable.ts"

/**
 * A block is found by way of a filter block and index blocks: one for where the partition starts, one for where it ends, one for a
 * slice. What is still missing then is read when it comes.
 */
const MOST_ROUNDS = 5

/** `find` adds what is missing, and is asked again when that is there. Null: nothing is. Rejects with CorruptFileError or DiskError. */
export function bringIn(find: (into: MissingBlock[]) => void): Promise<void> | null {
  const missing: MissingBlock[] = []
  find(missing)
  return missing.length === 0 ? null : bringInRounds(find, missing)
}

/** The same for a read of one partition. Most SSTables have none of it, so one that lacked nothing is not asked again, unless the table has other files by then. */
export function bringInFrom(
  table: { readonly sstables: readonly SSTable[] },
  find: (sstable: SSTable, into: MissingBlock[]) => void,
): Promise<void> | null {
  let all = table.sstables
  let lacking = all
  return bringIn((into) => {
    if (table.sstables !== all) lacking = all = table.sstables
    for (const sstable of lacking) find(sstable, into)
    lacking = lacking.filter((sstable) => into.some((block) => block.table === sstable))
  })
}

async function bringInRounds(find: (into: MissingBlock[]) => void, first: MissingBlock[]): Promise<void> {
  let missing = first
  for (let round = 1; missing.length > 0; round++) {
    await loadAll(missing)
    if (round === MOST_ROUNDS) return
    missing = []
    find(missing)
  }
}

/**
 * Lets the operating system read what a walk over so many rows from a token on will want of each file, so that the walk itself, which
 * blocks, finds it in the page cache. Errors are left to the walk.
 */
export async function warm(
  sstables: readonly SSTable[],
  tokenHigh: number,
  tokenLow: number,
  rows: number,
): Promise<void> {
  try {
    await bringIn((into) => {
      for (const sstable of sstables) sstable.missingIndex(tokenHigh, tokenLow, into)
    })
    const densities = sstables.map((sstable) => densityAt(sstable, tokenHigh * 2 ** 32 + (tokenLow >>> 0)))
    const all = densities.reduce((sum, density) => sum + density, 0)
    // Twice its share: rows may lie in several files.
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

/** Rows for each token, about. */
function densityAt({ statistics: { firstToken, lastToken, rows, partitions } }: SSTable, token: number): number {
  const [first, last] = [Number(firstToken), Number(lastToken)]
  return token < first || token > last ? 0 : Math.max(rows, partitions) / (last - first + 1)
}

function loadAll(missing: readonly MissingBlock[]): Promise<void> {
  return new Promise((resolve, reject) => {
    let left = missing.length
    for (const block of missing) {
      block.table.load(block, (error) => {
        if (error !== null) reject(error)
        else if (--left === 0) resolve()
      })
    }
  })
}
