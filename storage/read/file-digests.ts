// Digests for a repair, made by a worker: the table is flushed, and a job reads its files.
//
// A small range is not worth the flush. It is left to the caller's own walk, and so is whatever goes wrong with the disk: that walk needs
// no room for a flush, and a file that it cannot read meets the disk failure policy.
import type { DigestOrder, FileDigests } from "../../data/range-digest.ts"
import type { Token, TokenRange } from "../../data/topology.ts"
import { kindOfError } from "../../runtime/bugs.ts"
import type { SSTable } from "../sstable/sstable.ts"
import type { StoreState } from "../tables/store-state.ts"
import type { TableFiles } from "../tables/table-files.ts"
import type { TableStore } from "../tables/table-store.ts"

import type {} from "./digest-job.ts"

/** A node may stop in the middle of a repair: that is no bug. */
class StoreClosingError extends Error {
  override readonly name = "StoreClosingError"
}

/** See FileDigests. */
export async function digestFiles(
  { jobs, options }: StoreState,
  files: TableFiles,
  table: TableStore,
  order: DigestOrder,
  patienceMs: number,
): ReturnType<FileDigests["digestFiles"]> {
  try {
    files.closing.throwIfAborted()
    // Withheld deletions are in no file.
    if (
      table.withheld.all.length > 0 ||
      table.sstables.reduce((sum, sstable) => sum + bytesIn(sstable, order.range), 0) < options.digestJobFromBytes
    )
      return "declined"
    await files.flush(table)
    return await files.withFiles(table, (paths) =>
      jobs.run("digest", { table: table.schema.descriptor, paths, order, patienceMs }, files.closing),
    )
  } catch (error) {
    if (error === files.closing.reason) throw new StoreClosingError("the store is being closed")
    if (kindOfError(error) !== "expected" || files.closing.aborted) throw error
    return "declined"
  }
}

/** Before compression, about. */
function bytesIn({ index, statistics }: SSTable, { start, end }: TokenRange): number {
  const blockOf = ({ high, low }: Token): number => index.startBlock(high, low, null)
  return ((blockOf(end) - blockOf(start)) * statistics.plainBytes) / index.count
}
