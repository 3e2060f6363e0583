// Decides whether a node knows that its schema or roles are outdated, which matters once it has no lease
// (metadata-lease.ts).
//
// Most entries of the log, such as that of a new leader, change neither. A node whose disk cannot store them still has
// them in memory, or the state that it has fetched, and goes on serving. An entry that it has only heard of may contain
// anything.
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import { discardsData } from "../../coordinator/cluster/snapshot.ts"
import { maxOf } from "../../data/support/arrays.ts"
import { canonicalJson } from "../../data/support/canonical-json.ts"
import type { Epoch } from "../../data/schema/schema.ts"
import type { Raft } from "../raft/raft.ts"
import { type Proposal, applyEntry } from "./metadata-entry.ts"

export interface MissedChangesDeps {
  readonly raft: Pick<Raft<Proposal>, "log" | "commit">
  /** Returns the state that this node has applied. */
  readonly state: () => MetadataState
  readonly fetched: () => MetadataState | null
  readonly appliedEpoch: (node: number) => Epoch
}

interface Comparison {
  readonly applied: MetadataState
  readonly newest: MetadataState
  readonly commit: Epoch
  readonly isChanged: boolean
}

export class MissedChanges {
  readonly #deps: MissedChangesDeps
  /** The last result, because it is needed at every socket read. */
  #last: Comparison | null = null

  constructor(deps: MissedChangesDeps) {
    this.#deps = deps
  }

  /**
   * Whether this node knows of an entry that it has not applied, and clients may notice what it lacks. It knows of the entries
   * up to `reportedEpoch`, and of those that the members for which `counts` holds have applied.
   */
  exist(reportedEpoch: Epoch, counts: (node: number) => boolean = () => true): boolean {
    const { raft, state, fetched } = this.#deps
    const applied = state()
    const knownEpoch = Math.max(reportedEpoch, this.#knownEpoch(counts))
    if (applied.epoch >= knownEpoch) return false
    const { commit } = raft
    const received = fetched()
    const newest = received !== null && received.epoch > applied.epoch ? received : applied
    if (knownEpoch > Math.max(commit, newest.epoch)) return true
    if (this.#last?.applied !== applied || this.#last.newest !== newest || this.#last.commit !== commit)
      this.#last = { applied, newest, commit, isChanged: this.#isChanged(applied, newest) }
    return this.#last.isChanged
  }

  /** The last heartbeat of a node that is removed or lost must not bind this node for ever. */
  #members(): number[] {
    return this.#deps.state().nodes.flatMap(({ node, lost }) => (lost === undefined ? node : []))
  }

  #knownEpoch(counts: (node: number) => boolean): Epoch {
    return maxOf(this.#members().filter(counts).map(this.#deps.appliedEpoch), this.#deps.raft.commit)
  }

  #isChanged(applied: MetadataState, newest: MetadataState): boolean {
    const { log, commit } = this.#deps.raft
    let state = newest
    while (state.epoch < commit) {
      const entry = log.get(state.epoch + 1)
      if (entry === null) return true
      state = applyEntry(state, entry)
    }
    return (
      state.schemaEpoch !== applied.schemaEpoch ||
      state.rolesEpoch !== applied.rolesEpoch ||
      // Reads evaluate the TTLs of a refreshed view as of its last refresh.
      canonicalJson(state.viewJobs?.refreshed ?? {}) !== canonicalJson(applied.viewJobs?.refreshed ?? {}) ||
      discardsData(applied, state)
    )
  }
}
