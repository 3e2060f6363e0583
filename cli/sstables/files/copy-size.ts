import { dirname } from "node:path"
import type { SSTableFiles } from "./components.ts"

/** A generous guess at what the target's compression makes of uncompressed files. */
const COMPRESSION_RATIO = 0.1

/**
 * A low estimate of the size of one copy of a table's rows. The files do not say how many replicas they hold, but the
 * folder of one node holds at most one, so the largest folder counts.
 */
export function copyBytes(sstables: readonly Pick<SSTableFiles, "data" | "isCompressed">[]): number {
  return [...Map.groupBy(sstables, ({ data }) => dirname(data.path)).values()]
    .map((files) => files.reduce((sum, each) => sum + each.data.bytes * (each.isCompressed ? 1 : COMPRESSION_RATIO), 0))
    .reduce((max, bytes) => Math.max(max, bytes), 0)
}
