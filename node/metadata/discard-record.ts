// The state file `metadata.discarded` has the epoch of the last entry whose data this node has dropped or truncated. A start
// applies the log up to that epoch before it opens the store, so it deletes nothing again. The file takes the place of a save
// of the whole state, whose size grows with the schema.
//
// The epoch is no record of the log, because damage to the last record can look like a torn write. The node would then
// truncate a table again, with the rows that it has acknowledged since.
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import { discardsData } from "../../coordinator/cluster/snapshot.ts"
import type { Epoch } from "../../data/schema/schema.ts"
import type { Disk } from "../../runtime/disk.ts"
import type { LogFile } from "../raft/log-file.ts"
import type { LogStart } from "../raft/raft-log.ts"
import type { SavedLog } from "../raft/saved-log.ts"
import { CHECKSUMS } from "../support/state-checksums.ts"
import { LostStateError, readStateFile, writeStateFile } from "../support/state-file.ts"
import { REPLACE_NODE } from "../support/state-files.ts"
import { type Proposal, applyCommitted } from "./metadata-entry.ts"

const NAME = "metadata.discarded"

/** Serialized as JSON; property names are part of the format. */
type EntryId = Pick<LogStart, "index" | "term">

/**
 * Returns the recorded epoch, or 0. If the log has lost that entry, it rejects with LostStateError, or with `isKept` lowers the
 * epoch to the log's. Only the lost entries can then delete data again.
 */
export async function openDiscardRecord<Data>(
  disk: Disk,
  directory: string,
  log: LogFile<Data>,
  isKept: boolean,
): Promise<Epoch> {
  const path = `${directory}/${NAME}` as const
  if (!disk.exists(path) && disk.exists(`${directory}/${CHECKSUMS}/${NAME}`))
    throw new LostStateError(`${path} is missing. To recover, ${REPLACE_NODE}`, 0)
  const record = readStateFile(disk, path) as EntryId | null
  const { start, entries, commit } = log.saved
  if (record === null || record.index <= commit) return record?.index ?? 0
  const entryAt = (index: Epoch): EntryId | undefined =>
    index === start.index ? start : entries[index - start.index - 1]
  if (entryAt(record.index)?.term === record.term) {
    // The log has lost only its commit index.
    await log.add({ commit: record.index })
    return record.index
  }
  if (!isKept)
    throw new LostStateError(
      `${directory}/metadata.log ends before epoch ${record.index}, which this node has applied. To recover, ${REPLACE_NODE}. ` +
        "As a last resort, --on-stale-data keep accepts the log, and a TRUNCATE that it lacks may then run again on this node",
      0,
    )
  await recordDiscard(disk, directory, entryAt(commit) ?? start)
  return commit
}

/** REQUIRES: the log has saved the entry as committed. */
export function recordDiscard(disk: Disk, directory: string, { index, term }: EntryId): Promise<void> {
  return writeStateFile(disk, directory, NAME, { index, term })
}

/** Applies the log up to the first entry that has yet to delete data. That entry needs the store, so it is applied later. */
export function stateAtStart(saved: MetadataState, log: SavedLog<Proposal>, discardedEpoch: Epoch): MetadataState {
  return applyCommitted(saved, log, (state, next) => next.epoch <= discardedEpoch || !discardsData(state, next))
}
