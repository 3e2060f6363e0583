// What one node has saved of the metadata log, as records that add up: each step of raft.ts makes one, and a start reads them all again.
import { CorruptionError } from "../../data/bytes.ts"
import type { LogEntry, LogStart } from "./raft-log.ts"
import type { HardState } from "./raft-messages.ts"

export interface SavedLog<Data> {
  readonly hardState: HardState
  readonly start: LogStart
  readonly entries: readonly LogEntry<Data>[]
  readonly commit: number
}

export interface LogRecord<Data> {
  /** The log begins anew behind this entry. */
  readonly start?: LogStart
  readonly hardState?: HardState
  /** The first takes the place of the one that had its index, and of all after that. */
  readonly entries?: readonly LogEntry<Data>[]
  readonly commit?: number
}

export function addRecord<Data>(
  saved: SavedLog<Data>,
  { start, hardState, entries = [], commit = 0 }: LogRecord<Data>,
): SavedLog<Data> {
  const from = start ?? saved.start
  const [first] = entries
  const kept =
    start !== undefined
      ? []
      : first === undefined
        ? saved.entries
        : saved.entries.slice(0, first.index - from.index - 1)
  const keptCommit = start === undefined ? saved.commit : 0
  return {
    hardState: hardState ?? saved.hardState,
    start: from,
    entries: entries.length === 0 ? kept : [...kept, ...entries],
    commit: Math.max(keptCommit, commit, from.index),
  }
}

/**
 * The log beside a metadata state that is durable up to `state`. The two are files of their own: a state that came from another node may be
 * there without the log having begun anew behind it.
 */
export function besideState<Data>(saved: SavedLog<Data>, state: LogStart): SavedLog<Data> {
  const { start, entries, commit } = saved
  // The log is cut short only behind a state that is durable.
  if (state.index < start.index)
    throw new CorruptionError(
      `the metadata log begins behind epoch ${start.index}, and the metadata state is of epoch ${state.index}`,
      0,
    )
  const term = state.index === start.index ? start.term : entries[state.index - start.index - 1]?.term
  if (term === state.term) return { ...saved, commit: Math.max(commit, state.index) }
  return { hardState: saved.hardState, start: state, entries: [], commit: state.index }
}
