// Refuses a data directory whose schema needs another dialect.
//
// Entries of the metadata log that may still be committed count too. Every node makes this check and talks only to
// nodes of its own dialect, so it cannot end up with such a schema from a peer either.
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import { dialectConflict } from "../../data/schema/dialect-conflict.ts"
import type { Dialect } from "../../data/schema/dialect.ts"
import type { Disk } from "../../runtime/disk.ts"
import { readLog } from "../raft/log-file.ts"
import { DataDirectoryError } from "../support/identity.ts"
import { type Proposal, applyCommitted, applyEntry, logStart } from "./metadata-entry.ts"

const CHANGE_ADVICE =
  "To change the dialect, first run all nodes in the earlier dialect and remove these features. " +
  "A node that was down during the removal can catch up only in that dialect"

/** Throws DataDirectoryError. It writes nothing. */
export function checkSavedSchema(disk: Disk, directory: string, saved: MetadataState, dialect: Dialect): void {
  const log = readLog<Proposal>(disk, directory, logStart(saved)).saved
  const check = ({ schema }: MetadataState): void => {
    const conflict = dialectConflict(schema, dialect)
    if (conflict !== null) throw new DataDirectoryError(`The schema in ${directory} ${conflict}. ${CHANGE_ADVICE}`)
  }
  let state = applyCommitted(saved, log)
  check(state)
  for (const entry of log.entries.slice(state.epoch - log.start.index)) {
    state = applyEntry(state, entry)
    check(state)
  }
}
