// Completes the merge of responses that omit a view's hidden entries (ReadOmissions).
//
// An entry that every replica omitted is hidden, because hidden versions never merge into a visible one (law L8 of
// docs/internals/views.md). An entry that only some replicas sent is disputed: the others may have its retraction. The
// disputed keys are read again, without omissions, and that result replaces them.
import { NO_LIMIT, type ReadCommand } from "../../data/read-command.ts"
import type { MergedRow } from "./merged-partition.ts"
import type { MergeResult } from "./read-merge.ts"

/** The limit on the clusterings in one lookup, which must fit in a message. */
const MAX_LOOKUP_BYTES = 256 << 10

/**
 * Returns the merge with its disputed entries settled, or null if they do not fit in one lookup. `read` merges the
 * responses of the same replicas. REQUIRES: the command reads one partition.
 */
export async function settleDisputed(
  command: ReadCommand,
  merged: MergeResult,
  read: (lookup: ReadCommand) => Promise<MergeResult>,
): Promise<MergeResult | null> {
  const [partition] = merged.partitions
  const keys = partition?.rows.filter(({ isFromAll }) => !isFromAll).map(({ row }) => row.clustering) ?? []
  if (partition === undefined || keys.length === 0) return merged
  if (keys.reduce((sum, key) => sum + key.length, 0) > MAX_LOOKUP_BYTES) return null
  if (command.reversed) keys.reverse()
  const found = await read({
    ...command,
    omissions: undefined,
    slices: keys.map((key) => ({ start: key, startInclusive: true, end: key, endInclusive: true })),
    after: null,
    limit: NO_LIMIT,
    perPartitionLimit: NO_LIMIT,
  })
  if (found.isCut) return null
  const order = ({ row: { clustering: a } }: MergedRow, { row: { clustering: b } }: MergedRow): number =>
    (command.reversed ? -1 : 1) * command.table.compareClustering(a, 0, a.length, b, 0, b.length)
  const rows = partition.rows.filter(({ isFromAll }) => isFromAll).concat(found.partitions[0]?.rows ?? [])
  return { ...merged, partitions: [{ ...partition, rows: rows.sort(order) }] }
}
