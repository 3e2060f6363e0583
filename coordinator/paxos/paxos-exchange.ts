// One phase of a Paxos round: sends a request to all participants, and ends when the round yields an effect or times
// out.
//
// The request is periodically resent to the participants that have not responded, which is safe because acceptors are
// idempotent. All transmissions share one request id, so a response to the first still counts on a link that is slower
// than the resend interval.
import type { Message } from "../requests/messages.ts"
import type { InFlight, RequestTable } from "../requests/request-table.ts"

const ASK_AGAIN_MS = 250

export interface AskedRound<Effect> {
  readonly waiting: readonly number[]
  /** If true, the round expires at the next resend interval instead of resending. */
  readonly isDeclined?: boolean
  expire(): Effect
}

export interface PaxosQuestion<Effect> {
  /**
   * Sends the request to one node, with a timeout of `timeoutMs`. It is not resent to this node, whose response cannot
   * be lost.
   */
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

  /**
   * Ends the exchange with an effect, or keeps waiting if it is null. Responses that arrive after the end are ignored.
   */
  finish(effect: Effect | null): void {
    if (effect === null || this.requestId === 0) return
    this.#requests.remove(this)
    this.#end(effect)
  }

  /** Called when the exchange times out. */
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
