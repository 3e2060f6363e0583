// Shortens the metadata log once it has grown long, by saving the whole state in its place.
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import type { LogFile } from "../raft/log-file.ts"
import type { Raft } from "../raft/raft.ts"
import type { Proposal } from "./metadata-entry.ts"

/** The applied entries that are kept, so that slightly lagging nodes do not need the whole state. */
export const KEPT_ENTRIES = 100

export interface LogCompactionDeps {
  readonly log: LogFile<Proposal>
  readonly save: (state: MetadataState) => Promise<void>
  readonly failed: (error: unknown) => void
}

/** `state` is the applied state. */
export async function compactLog(
  raft: Raft<Proposal>,
  state: MetadataState,
  { log, save, failed }: LogCompactionDeps,
): Promise<void> {
  const first = state.epoch - KEPT_ENTRIES
  if (!log.isLong || first <= raft.log.start.index) return
  try {
    await save(state)
    raft.log.startAt(first)
    const { start } = raft.log
    await log.replace((saved) => ({
      ...saved,
      start,
      entries: saved.entries.filter(({ index }) => index > start.index),
    }))
  } catch (error) {
    // The log stays long, and compaction is retried after the next entry.
    failed(error)
  }
}
