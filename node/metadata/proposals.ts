// Changes of the metadata that this node proposes: from the question whether there is a majority to the answer that never becomes false.
//
// 1. Asked. A leader says that a majority hears it. While nobody does, nothing has been proposed, and "refused" is certain.
// 2. Handed over. From now on only the log decides. The proposal goes to whoever leads, again and again, until it is applied here; by its number
//    the first one counts.
// 3. After PATIENCE_MS something that makes it void is handed over instead. What comes first in the log is the answer.
//
// So while no majority can be asked, a change that was handed over has no answer. A timer that said "it failed" would be wrong at times.
import { type Change, MetadataUnavailableError, StaleSchemaError } from "../../coordinator/cluster/cluster-metadata.ts"
import type { MetadataState } from "../../coordinator/cluster/snapshot.ts"
import type { Epoch } from "../../data/schema.ts"
import type { Clock } from "../../runtime/clock.ts"
import { OUTCOME, type Proposal } from "./metadata-entry.ts"

/** How long a majority may take to be heard. */
const MINORITY_MS = 1000
/** How long an election may take. */
const LEADER_MS = 10_000
const PATIENCE_MS = 10_000
const ASK_AGAIN_MS = 20
const LOOK_EVERY_MS = 50
const HAND_OVER_AGAIN_MS = 500

export interface ProposalsOptions {
  readonly self: number
  /** Grows with every start of the node. */
  readonly run: number
  readonly clock: Clock
  /** Whether somebody leads a majority now, and takes the change. */
  isLed(change: Change): Promise<boolean>
  /** Gives it to whoever leads; it may be lost. */
  handOver(proposal: Proposal): void
  /** The voters that were not heard of for `ms`, by their addresses, and how many there are in all. */
  silentVoters(ms: number): { readonly silent: readonly string[]; readonly all: number }
}

interface Open {
  readonly change: Change
  readonly sinceMs: number
  readonly resolve: (epoch: Epoch) => void
  readonly reject: (error: Error) => void
}

export class Proposals {
  readonly #options: ProposalsOptions
  readonly #open = new Map<number, Open>()
  #run: number
  #next = 1
  #isHandingOver = false

  constructor(options: ProposalsOptions) {
    this.#options = options
    this.#run = options.run
  }

  /** Resolves once the change is made and applied here. Rejects with StaleSchemaError or MetadataUnavailableError; then it never will be. */
  async make(change: Change): Promise<Epoch> {
    await this.#untilLed(change)
    return new Promise((resolve, reject) => {
      const number = this.#next++
      this.#open.set(number, { change, sinceMs: this.#options.clock.monotonicMs(), resolve, reject })
      this.#handOver(number)
      void this.#handOverAgain()
    })
  }

  /** The node has applied a state. */
  applied({ proposers }: MetadataState): void {
    const own = proposers[this.#options.self]
    if (own === undefined) return
    // A disk that was restored has forgotten starts that the log knows. The log would ignore proposals under their numbers.
    if (own.run > this.#run || (own.run === this.#run && this.#next === 1)) this.#run = own.run + 1
    if (own.run !== this.#run) return
    for (const [number, { resolve, reject }] of this.#open) {
      const outcome = own.outcomes[number]
      if (outcome === undefined) continue
      this.#open.delete(number)
      if (outcome === OUTCOME.refused) reject(new StaleSchemaError("the metadata have changed meanwhile"))
      else if (outcome === OUTCOME.void)
        reject(
          new MetadataUnavailableError(
            "The change was given up: no majority of the nodes that order schema and topology changes took it in time. Nothing has changed",
          ),
        )
      else resolve(outcome)
    }
  }

  async #untilLed(change: Change): Promise<void> {
    const { clock, isLed, silentVoters } = this.#options
    const sinceMs = clock.monotonicMs()
    let question = isLed(change)
    for (;;) {
      const answer = await this.#soon(question)
      if (answer === true) return
      const waitedMs = clock.monotonicMs() - sinceMs
      const { silent, all } = silentVoters(MINORITY_MS)
      if (waitedMs >= MINORITY_MS && (all - silent.length) * 2 <= all) {
        const needed = all === 1 ? "the node that orders them" : `a majority of the ${all} nodes that order them`
        throw new MetadataUnavailableError(
          `Schema and topology changes need ${needed}. Not heard of: ${silent.join(", ")}. Nothing has changed`,
        )
      }
      if (waitedMs >= LEADER_MS)
        throw new MetadataUnavailableError(
          "The nodes that order schema and topology changes have agreed on no leader in time. Nothing has changed",
        )
      if (answer === null) continue
      await clock.sleep(ASK_AGAIN_MS)
      question = isLed(change)
    }
  }

  /** Null: not yet. Meanwhile it may become known that there is no majority. */
  #soon(question: Promise<boolean>): Promise<boolean | null> {
    const { clock } = this.#options
    return new Promise((resolve) => {
      const timer = clock.after(LOOK_EVERY_MS, () => resolve(null))
      void question.then((answer) => {
        clock.cancel(timer)
        resolve(answer)
      })
    })
  }

  #handOver(number: number): void {
    const { self, clock, handOver } = this.#options
    const [open = number] = this.#open.keys()
    const proposed = this.#open.get(number)
    if (proposed === undefined) return
    const isLate = clock.monotonicMs() - proposed.sinceMs > PATIENCE_MS
    handOver({ by: self, run: this.#run, number, open, change: isLate ? null : proposed.change })
  }

  async #handOverAgain(): Promise<void> {
    if (this.#isHandingOver) return
    this.#isHandingOver = true
    while (this.#open.size > 0) {
      await this.#options.clock.sleep(HAND_OVER_AGAIN_MS)
      for (const number of this.#open.keys()) this.#handOver(number)
    }
    this.#isHandingOver = false
  }
}
