// Handles SSTables that cannot be read. Each failure is reported through StoreEvents. With disk_failure_policy
// best_effort, the file is also quarantined, and reads continue without its data. It stays in the manifest, so the next
// start tries it again.
import { DiskError } from "../../runtime/disk.ts"
import { CorruptFileError } from "../directory/errors.ts"
import type { StoreState } from "./store-state.ts"

export class ReadFailures {
  readonly #state: StoreState

  constructor(state: StoreState) {
    this.#state = state
  }

  /** Handles the error if it is a disk error or corruption. Always returns it, for the caller to throw. */
  report(error: unknown): unknown {
    if (!(error instanceof DiskError || error instanceof CorruptFileError)) return error
    const { options, events } = this.#state
    if (options.diskFailurePolicy === "best_effort") this.#quarantine(error.path)
    events.diskFailed?.(error)
    return error
  }

  #quarantine(path: string): void {
    for (const table of this.#state.tables.values()) {
      const failed = table.sstables.find((sstable) => sstable.path === path)
      if (failed === undefined) continue
      table.sstables = table.sstables.filter((sstable) => sstable !== failed)
      table.quarantinedFiles++
      table.changes++
      table.invalidateCaches()
      failed.retire()
    }
  }
}
