// What one node owes a view, in figures.
import type { TableId } from "../../../data/schema.ts"
import type { ClaimCounts } from "./dirty-ranges.ts"
import { viewOf } from "../entries/obligation.ts"
import type { Obligation } from "./outbox-obligation.ts"

export interface KeptBacklog {
  /** Obligations in memory, and the size of their records. */
  rows: number
  bytes: number
  /** Of the oldest write that some owner has not heard of; null: there is none. */
  oldestVersion: number | null
}

/** Reports of older releases lack the counts of claims. */
export interface ViewBacklog extends Readonly<KeptBacklog>, Partial<ClaimCounts> {
  readonly oldestAgeMs: number
  /** False: something was read back from the log, or is there still, and may be older than `oldestAgeMs`. */
  readonly isAgeKnown: boolean
  /** Obligations that are in the log alone. Of all views: nobody knows whose they are. */
  readonly inLog: number
  /** Of 4,096, with those of known-gaps.ts. */
  readonly dirtyBuckets: number
}

export const NO_BACKLOG: Readonly<KeptBacklog> = { rows: 0, bytes: 0, oldestVersion: null }

export function backlogByView(obligations: Iterable<Obligation>): Map<TableId, KeptBacklog> {
  const byView = new Map<TableId, KeptBacklog>()
  for (const { bytes, oldestUntold } of obligations) {
    let backlog = byView.get(viewOf(bytes))
    if (backlog === undefined) byView.set(viewOf(bytes), (backlog = { ...NO_BACKLOG }))
    backlog.rows++
    backlog.bytes += bytes.length
    backlog.oldestVersion = Math.min(backlog.oldestVersion ?? Infinity, oldestUntold)
  }
  return byView
}
