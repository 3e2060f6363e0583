// One read command put to several replicas: the first is asked for data, the others for data or a digest, and the
// exchange is done when as many as are needed have answered.
//
// A replica that fails, or is slower than it should be, is replaced by a spare one, which is asked for data; answers of
// both are good. What came late finds no exchange any more.
import { type Consistency, ReadFailureError, ReadTimeoutError, type RequestError } from "../../cql/errors.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import type { NodeId } from "../../runtime/network.ts"
import { areTimeouts } from "../requests/failure.ts"
import type { InFlight } from "../requests/request-table.ts"
import type { Trace } from "../requests/trace.ts"
import { AnswerTooLargeError, READ_SIZE } from "./answer-size.ts"
import type { HeldAnswers } from "./held-answers.ts"

export interface ExchangeListener {
  /** Once. With an error nothing else of the exchange counts. */
  exchanged(exchange: ReadExchange, error: RequestError | null): void
  /** Its answers are needed longer than `exchanged` takes: whoever listens calls `release`. */
  readonly keepsAnswers?: boolean
}

export interface ReadAnswer {
  readonly node: NodeId
  /** A read response, or 16 bytes of digest. */
  readonly bytes: Buffer
  readonly isDigest: boolean
}

export class ReadExchange implements InFlight {
  requestId = 0
  readonly command: ReadCommand
  readonly consistency: Consistency
  readonly required: number
  readonly listener: ExchangeListener
  readonly trace: Trace | null
  readonly answers: ReadAnswer[] = []
  readonly failures: { readonly address: string; readonly code: number }[] = []
  /** Asked and not answered. */
  readonly waiting: NodeId[] = []
  /** Live replicas not asked yet, best first. */
  readonly spares: NodeId[]
  /** Set by a replica that knows of a later change: the whole read is done again at that epoch. */
  staleEpoch = 0
  startedMs = 0
  readonly #held: HeldAnswers
  /** What is counted for it, and what its answers take. */
  #counted: number
  #weight = 0
  #done = false

  constructor(
    command: ReadCommand,
    consistency: Consistency,
    required: number,
    spares: NodeId[],
    listener: ExchangeListener,
    trace: Trace | null,
    held: HeldAnswers,
  ) {
    this.#held = held
    this.#counted = held.expect(command.table.id)
    this.command = command
    this.consistency = consistency
    this.required = required
    this.spares = spares
    this.listener = listener
    this.trace = trace
  }

  get isDone(): boolean {
    return this.#done
  }

  /** So many bytes more are kept for it. False: there is no room for them. */
  hold(bytes: number): boolean {
    const more = this.#weight + bytes - this.#counted
    if (more > 0) {
      if (!this.#held.add(this.command.table.id, more, this.#counted)) return false
      this.#counted += more
    }
    this.#weight += bytes
    return true
  }

  /** Its answers are not needed any more. Again: changes nothing. */
  release(): void {
    const counted = this.#counted
    const weight = this.#weight
    this.#counted = 0
    this.#weight = 0
    this.#held.release(this.command.table.id, counted, weight)
  }

  /** False when the answer was not waited for. */
  answer(node: NodeId, bytes: Buffer, isDigest: boolean): boolean {
    if (!this.#stopWaiting(node)) return false
    this.answers.push({ node, bytes, isDigest })
    return true
  }

  fail(node: NodeId, address: string, code: number): boolean {
    if (!this.#stopWaiting(node)) return false
    this.failures.push({ address, code })
    return true
  }

  hasData(): boolean {
    return this.answers.some(({ isDigest }) => !isDigest)
  }

  isSatisfied(): boolean {
    return this.answers.length >= this.required && this.hasData()
  }

  /** Nobody is left who could make it enough. */
  isHopeless(): boolean {
    if (this.spares.length > 0) return false
    return this.answers.length + this.waiting.length < this.required || (this.waiting.length === 0 && !this.hasData())
  }

  failure(): RequestError {
    if (areTimeouts(this.failures)) return this.#timeout()
    if (this.failures.some(({ code }) => code === READ_SIZE)) {
      const { command, consistency, answers, required, failures } = this
      return new AnswerTooLargeError(command.table, consistency, answers.length, required, failures, this.hasData())
    }
    return new ReadFailureError(this.consistency, this.answers.length, this.required, this.failures, this.hasData())
  }

  finish(error: RequestError | null): void {
    if (this.#done) return
    this.#done = true
    try {
      this.listener.exchanged(this, error)
    } finally {
      if (this.listener.keepsAnswers !== true) this.release()
    }
  }

  expire(): void {
    this.finish(this.#timeout())
  }

  #timeout(): RequestError {
    return new ReadTimeoutError(
      this.consistency,
      Math.min(this.answers.length, this.required),
      this.required,
      this.hasData(),
    )
  }

  #stopWaiting(node: NodeId): boolean {
    const index = this.waiting.indexOf(node)
    if (index < 0) return false
    this.waiting.splice(index, 1)
    return true
  }
}
