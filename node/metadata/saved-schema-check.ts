// Refuses a data directory whose schema needs another dialect.
//
// Entries of the metadata log that may still be committed count too. Every node makes this check and talks only to
// nodes of its own dialect, so it cannot end up with such a schema from a peer either.
import type { MetadataState } from "../../coordinator/cluster/snapshot.ts"
import { dialectConflict } from "../../data/dialect-conflict.ts"
import type { Dialect } from "../../data/dialect.ts"
import type { Disk } from "../../runtime/disk.ts"
import { readLog } from "../raft/log-file.ts"
import { DataDirectoryError } from "../support/identity.ts"
import { type Proposal, applyCommitted, applyEntry, logStart } from "./metadata-entry.ts"

/** Throws DataDirectoryError. It writes nothing. */
export function checkSavedSchema(disk: Disk, directory: string, saved: MetadataState, dialect: Dialect): void {
  const log = readLog<Proposal>(disk, directory, logStart(saved)).saved
  const check = ({ schema }: MetadataState): void => {
    const conflict = dialectConflict(schema, dialect)
    if (conflict !== null) throw new DataDirectoryError(`The schema in ${directory} ${conflict}`)
  }
  let state = applyCommitted(saved, log)
  check(state)
  for (const entry of log.entries.slice(state.epoch - log.start.index)) {
    state = applyEntry(state, entry)
    check(state)
  }
}
