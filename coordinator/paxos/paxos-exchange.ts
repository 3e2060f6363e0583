// One question of a round put to all participants, until the round has an effect or time is up.
//
// Who has not answered is asked again now and then: acceptors give the same answer to the same question. All of it has one
// number, so that the answer to the first asking counts however late it comes: a link may be slower than the pause between two.
import type { Message } from "../requests/messages.ts"
import type { InFlight, RequestTable } from "../requests/request-table.ts"

const ASK_AGAIN_MS = 250

export interface AskedRound<Effect> {
  readonly waiting: readonly number[]
  /** Nobody is asked again: time is up then. */
  readonly isDeclined?: boolean
  expire(): Effect
}

export interface PaxosQuestion<Effect> {
  /** Asks one node, and waits for `patienceMs`. This one is asked once: its answer cannot be lost. */
  ask(node: number, requestId: number, patienceMs: number): void
  take(answer: Message): Effect | null
}

export class PaxosExchange<Effect> implements InFlight {
  requestId = 0
  readonly round: AskedRound<Effect>
  readonly question: PaxosQuestion<Effect>
  readonly #self: number
  readonly #requests: RequestTable
  readonly #resolve: (effect: Effect) => void
  readonly #reminder: InFlight
  #patienceMs = 0

  constructor(
    round: AskedRound<Effect>,
    question: PaxosQuestion<Effect>,
    self: number,
    requests: RequestTable,
    resolve: (effect: Effect) => void,
  ) {
    this.round = round
    this.question = question
    this.#self = self
    this.#requests = requests
    this.#resolve = resolve
    this.#reminder = { requestId: 0, expire: () => this.#askAgain() }
  }

  start(timeoutMs: number): void {
    this.#patienceMs = timeoutMs
    this.#requests.add(this, timeoutMs)
    this.#requests.add(this.#reminder, ASK_AGAIN_MS)
    const { requestId } = this
    for (const node of this.round.waiting) this.question.ask(node, requestId, timeoutMs)
  }

  /** Null: go on waiting. What comes after the effect finds nobody. */
  finish(effect: Effect | null): void {
    if (effect === null || this.requestId === 0) return
    this.#requests.remove(this)
    this.#end(effect)
  }

  /** Time is up. */
  expire(): void {
    this.#end(this.round.expire())
  }

  #askAgain(): void {
    if (this.round.isDeclined === true) {
      this.finish(this.round.expire())
      return
    }
    this.#patienceMs = Math.max(this.#patienceMs - ASK_AGAIN_MS, 1)
    this.#requests.add(this.#reminder, ASK_AGAIN_MS)
    for (const node of this.round.waiting)
      if (node !== this.#self) this.question.ask(node, this.requestId, this.#patienceMs)
  }

  #end(effect: Effect): void {
    if (this.#reminder.requestId !== 0) this.#requests.remove(this.#reminder)
    this.#resolve(effect)
  }
}
