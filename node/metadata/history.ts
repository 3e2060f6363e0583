// Detects whether two nodes have applied the same metadata log.
//
// Raft assumes that a disk never goes back in time. When nodes are restored from copies of different moments, or after
// a forced recovery (an operator appoints a leader because the majority is lost), two nodes can hold different entries
// under the same epoch (log index), and even under the same term. Each leader therefore draws a random timeline id for
// its first entry, and the metadata state lists where each timeline began. Two logs have diverged if they assign one
// epoch to different timelines.
//
// A stored log may have entries without a timeline, and the list is bounded, so it can have gaps. A comparison that
// falls into a gap reports no divergence.
//
// A hash chain over the log would not work, because nodes keep only recent entries.
import type { Epoch } from "../../data/schema/schema.ts"
import type { LogEntry } from "../raft/raft-log.ts"

const MAX_TIMELINES = 128

/**
 * The log entries appended by one leader. Serialized as JSON in the metadata state; property names are part of the
 * format.
 */
export interface Timeline {
  readonly id: number
  readonly term: number
  /** The epoch of the timeline's first entry. */
  readonly epoch: Epoch
  /** The term of the entry just before the timeline. */
  readonly previousTerm: number
}

/**
 * A summary of a log up to `epoch`, whose last entry has `term`. Serialized as JSON; property names are part of the
 * format.
 */
export interface History {
  readonly epoch: Epoch
  readonly term: number
  /** Ascending by epoch. */
  readonly timelines?: readonly Timeline[]
  /** The number of forced recoveries. Of two diverged logs, the one with more of them wins. */
  readonly recoveries?: number
  /** The nodes that the last forced recovery declared lost. */
  readonly forcedWithout?: readonly number[]
}

/** The last entry of a history, small enough for every heartbeat. */
export interface HistoryEnd {
  readonly epoch: Epoch
  readonly term: number
  /** The id of the entry's timeline, or 0 if it is unknown. */
  readonly timeline: number
}

/** Returns the history extended by one entry. */
export function historyAfter(history: History, entry: LogEntry<unknown>): History {
  const { index: epoch, term, timeline: id, forcedWithout } = entry
  const next = { ...historyOf(history), epoch, term }
  if (id === undefined) return next
  const timelines = [...(history.timelines ?? []), { id, term, epoch, previousTerm: history.term }].slice(
    -MAX_TIMELINES,
  )
  if (forcedWithout === undefined) return { ...next, timelines }
  return { ...next, timelines, forcedWithout, recoveries: (history.recoveries ?? 0) + 1 }
}

/** Copies only the history fields, for example out of a whole metadata state. */
export function historyOf({ epoch, term, timelines = [], recoveries = 0, forcedWithout = [] }: History): History {
  return { epoch, term, timelines, recoveries, forcedWithout }
}

export function endOf({ epoch, term, timelines }: History): HistoryEnd {
  const last = timelines?.at(-1)
  return { epoch, term, timeline: last?.term === term ? last.id : 0 }
}

/** Whether the entry is certainly not part of the history. False for an entry beyond the history's end. */
export function contradicts(history: History, { epoch, term, timeline }: HistoryEnd): boolean {
  if (epoch > history.epoch) return false
  if (epoch === history.epoch && term !== history.term) return true
  const timelines = history.timelines ?? []
  const index = timelines.findLastIndex((one) => one.epoch <= epoch)
  const current = timelines[index]
  if (term < (current?.term ?? 0) || term > (timelines[index + 1]?.previousTerm ?? history.term)) return true
  return timeline !== 0 && current?.term === term && current.id !== timeline
}

export function haveDiverged(one: History, other: History): boolean {
  return contradicts(one, endOf(other)) || contradicts(other, endOf(one))
}
