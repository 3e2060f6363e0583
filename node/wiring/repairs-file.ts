// The state file `repairs`, which records when each table's token ranges were last repaired. If it is lost, everything
// is repaired again.
import type { SavedRecords } from "../../coordinator/repair/repair-records.ts"
import type { Disk } from "../../runtime/disk.ts"
import type { Log } from "../support/log.ts"
import { readStateFile, writeStateFile } from "../support/state-file.ts"

const FILE = "repairs"

export function repairsFile(
  disk: Disk,
  directory: string,
  log: Log,
): { readonly saved: SavedRecords | null; save(records: SavedRecords): Promise<void> } {
  return {
    saved: read(disk, directory, log),
    // A failed write is harmless here. Components that depend on the disk report the failure.
    save: (records) =>
      writeStateFile(disk, directory, FILE, records).catch((error: unknown) =>
        log.info(`Could not save the repair records: ${String(error)}`),
      ),
  }
}

function read(disk: Disk, directory: string, log: Log): SavedRecords | null {
  try {
    return readStateFile(disk, `${directory}/${FILE}`) as SavedRecords | null
  } catch (error) {
    log.info(`Could not read the repair records: ${String(error)}`)
    return null
  }
}
