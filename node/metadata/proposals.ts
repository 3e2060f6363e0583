// Tracks the metadata changes that this node proposes, and gives each a definite outcome.
//
// 1. Wait until a leader confirms that it has a majority. Nothing has been proposed yet, so a failure at this step is
//    certain.
// 2. Submit the proposal. From then on only the log decides. The proposal is resent to the current leader until this
//    node has applied it; duplicates are recognized by number and ignored.
// 3. After CANCEL_AFTER_MS, submit a cancellation instead. Whichever of the two is first in the log is the outcome.
//
// A submitted change therefore has no outcome while no majority is reachable. A plain timeout would sometimes report
// failure for a change that is committed later.
import { type Change, MetadataUnavailableError, StaleSchemaError } from "../../coordinator/cluster/cluster-metadata.ts"
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import type { Epoch } from "../../data/schema/schema.ts"
import { type Clock, resultWithin } from "../../runtime/clock.ts"
import { OUTCOME, type Proposal } from "./metadata-entry.ts"

/** A proposal fails early if no majority of the voters has been heard from for this long. */
const MINORITY_MS = 1000
/** How long a proposal waits for a leader to be elected. */
const LEADER_MS = 10_000
const CANCEL_AFTER_MS = 10_000
const ASK_AGAIN_MS = 20
const POLL_MS = 50
const RESUBMIT_MS = 500

export interface ProposalsOptions {
  readonly self: number
  /** The node's start count. */
  readonly run: number
  readonly clock: Clock
  /** Resolves with whether there is a leader that has a majority and is ready for the change. */
  isLeaderReady(change: Change): Promise<boolean>
  /** Sends the proposal to the current leader. Delivery is not guaranteed. */
  submit(proposal: Proposal): void
  /** Returns the addresses of the voters that have been silent for `ms`, and the total number of voters. */
  silentVoters(ms: number): { readonly silent: readonly string[]; readonly all: number }
}

interface PendingProposal {
  readonly change: Change
  readonly sinceMs: number
  readonly resolve: (epoch: Epoch) => void
  readonly reject: (error: Error) => void
}

export class Proposals {
  readonly #options: ProposalsOptions
  readonly #open = new Map<number, PendingProposal>()
  #run: number
  #next = 1
  #isResubmitting = false

  constructor(options: ProposalsOptions) {
    this.#options = options
    this.#run = options.run
  }

  /**
   * Resolves with the change's epoch once this node has applied it. If it rejects, with StaleSchemaError or
   * MetadataUnavailableError, the change will never be applied.
   */
  async propose(change: Change): Promise<Epoch> {
    await this.#waitForLeader(change)
    return new Promise((resolve, reject) => {
      const number = this.#next++
      this.#open.set(number, { change, sinceMs: this.#options.clock.monotonicMs(), resolve, reject })
      this.#submit(number)
      void this.#resubmitUntilSettled()
    })
  }

  /** Called with each state that this node applies. Settles the proposals whose outcome the state records. */
  applied({ proposers }: MetadataState): void {
    const proposer = proposers[this.#options.self]
    if (proposer === undefined) return
    // After a restore from backup, the node's start count (`run`) may be one that the log has already seen. Skip past
    // it, or the log would ignore new proposals as duplicates.
    if (proposer.run > this.#run || (proposer.run === this.#run && this.#next === 1)) this.#run = proposer.run + 1
    if (proposer.run !== this.#run) return
    for (const [number, { resolve, reject }] of this.#open) {
      const outcome = proposer.outcomes[number]
      if (outcome === undefined) continue
      this.#open.delete(number)
      if (outcome === OUTCOME.refused) reject(new StaleSchemaError("the metadata has changed concurrently"))
      else if (outcome === OUTCOME.void)
        reject(
          new MetadataUnavailableError(
            "The change was abandoned: no majority of the nodes that order schema and topology changes accepted it in time. Nothing has changed",
          ),
        )
      else resolve(outcome)
    }
  }

  async #waitForLeader(change: Change): Promise<void> {
    const { clock, isLeaderReady, silentVoters } = this.#options
    const sinceMs = clock.monotonicMs()
    let question = isLeaderReady(change)
    for (;;) {
      // Stop waiting now and then, to test for a missing majority.
      const answer = await resultWithin(clock, POLL_MS, question, null)
      if (answer === true) return
      const waitedMs = clock.monotonicMs() - sinceMs
      const { silent, all } = silentVoters(MINORITY_MS)
      if (waitedMs >= MINORITY_MS && (all - silent.length) * 2 <= all) {
        const needed = all === 1 ? "the node that orders them" : `a majority of the ${all} nodes that order them`
        throw new MetadataUnavailableError(
          `Schema and topology changes need ${needed}. No heartbeat from: ${silent.join(", ")}. Nothing has changed`,
        )
      }
      if (waitedMs >= LEADER_MS)
        throw new MetadataUnavailableError(
          "The nodes that order schema and topology changes did not elect a leader in time. Nothing has changed",
        )
      if (answer === null) continue
      await clock.sleep(ASK_AGAIN_MS)
      question = isLeaderReady(change)
    }
  }

  #submit(number: number): void {
    const { self, clock, submit } = this.#options
    const [open = number] = this.#open.keys()
    const proposed = this.#open.get(number)
    if (proposed === undefined) return
    const isLate = clock.monotonicMs() - proposed.sinceMs > CANCEL_AFTER_MS
    submit({ by: self, run: this.#run, number, open, change: isLate ? null : proposed.change })
  }

  async #resubmitUntilSettled(): Promise<void> {
    if (this.#isResubmitting) return
    this.#isResubmitting = true
    while (this.#open.size > 0) {
      await this.#options.clock.sleep(RESUBMIT_MS)
      for (const number of this.#open.keys()) this.#submit(number)
    }
    this.#isResubmitting = false
  }
}
