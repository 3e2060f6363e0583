// Admission control for client requests: a node finishes the work that it has begun before it begins more.
//
// Each event loop iteration handles all messages from other nodes, but starts only a limited number of requests. That
// number shrinks while iterations are long, so every step of a running request stays short. Other requests wait, with
// the connections taking turns, and are refused if they wait too long or if their queue has proved too slow.
//
// It limits starts and not the requests in flight, so those that wait for a distant replica, a sync or a change hold up
// no others. A request that is answered at once is not counted.
//
// INVARIANT: the requests of one connection start in the order of their arrival.
import type { RequestHandler } from "../request.ts"
import { DrainRate } from "../../data/drain-rate.ts"

const MIN_STARTS = 8
const MAX_STARTS = 256
/** A transaction takes about 20 iterations. */
const TARGET_ITERATION_MS = 20

export interface AdmissionDeps {
  atTurnEnd(fn: () => void): void
  monotonicMs(): number
  readonly handler: Pick<RequestHandler, "readBegins" | "readEnds">
  maxWaitMs(): number
}

/** A connection. Neither method may throw. */
export interface RequestSource<Request> {
  start(request: Request): void
  refuse(request: Request): void
}

interface Waiting<Request> {
  readonly request: Request
  readonly arrivedMs: number
  next: Waiting<Request> | null
}

interface Queue<Request> {
  first: Waiting<Request> | null
  last: Waiting<Request>
  length: number
  readonly rate: DrainRate
}

export class Admission<Request> {
  readonly #deps: AdmissionDeps
  /** In the order of their turns. No queue is empty. */
  readonly #queues = new Map<RequestSource<Request>, Queue<Request>>()
  #starts = MAX_STARTS
  #startsLeft = MAX_STARTS
  /** When the last pass began, if it left requests waiting. */
  #backloggedMs: number | null = null

  constructor(deps: AdmissionDeps) {
    this.#deps = deps
  }

  /** Whether a new request may start. Otherwise the caller must call `wait`. */
  get isOpen(): boolean {
    return this.#startsLeft > 0
  }

  /** Counts a request that has started without waiting, and is not answered yet. */
  count(): void {
    if (--this.#startsLeft === 0) this.#deps.atTurnEnd(this.#pass)
  }

  /** Reports that the handler has refused a request as overloaded. Parsing more of them must not slow the running ones. */
  slowDown(): void {
    this.#starts = MIN_STARTS
    if (this.isOpen) this.count()
  }

  /** Whether a further request would wait too long, and should be refused instead. */
  isFull(source: RequestSource<Request>): boolean {
    const queue = this.#queues.get(source)
    return queue !== undefined && queue.rate.refuses(queue.length)
  }

  wait(source: RequestSource<Request>, request: Request): void {
    const waiting = { request, arrivedMs: this.#deps.monotonicMs(), next: null }
    const queue = this.#queues.get(source)
    if (queue === undefined)
      this.#queues.set(source, { first: waiting, last: waiting, length: 1, rate: new DrainRate(waiting.arrivedMs) })
    else {
      queue.last = queue.last.next = waiting
      queue.length++
    }
  }

  readonly #pass = (): void => {
    const { handler, monotonicMs, maxWaitMs, atTurnEnd } = this.#deps
    const nowMs = monotonicMs()
    const factor = Math.max(0.5, Math.min(1.25, TARGET_ITERATION_MS / (nowMs - (this.#backloggedMs ?? nowMs))))
    this.#starts = Math.max(MIN_STARTS, Math.min(MAX_STARTS, Math.ceil(factor * this.#starts)))
    this.#refuseLate(nowMs, maxWaitMs())
    handler.readBegins?.()
    this.#startsLeft = this.#startWaiting(this.#starts)
    handler.readEnds?.()
    this.#backloggedMs = this.isOpen ? null : nowMs
    if (!this.isOpen) atTurnEnd(this.#pass)
  }

  #refuseLate(nowMs: number, maxWaitMs: number): void {
    for (const [source, queue] of this.#queues) {
      queue.rate.advance(nowMs, maxWaitMs)
      while (
        queue.first !== null &&
        (nowMs - queue.first.arrivedMs >= maxWaitMs || queue.rate.refuses(queue.length - 1))
      )
        source.refuse(shift(queue))
      if (queue.first === null) this.#queues.delete(source)
    }
  }

  /** Starts up to `count` requests, and returns how many more it could have started. */
  #startWaiting(count: number): number {
    let left = count
    // The loop also visits the queues that it moves to the end.
    for (const [source, queue] of this.#queues) {
      if (left === 0) break
      const end = left - Math.ceil(left / this.#queues.size)
      for (; queue.first !== null && left > end; left--) {
        queue.rate.countServed()
        source.start(shift(queue))
      }
      this.#queues.delete(source)
      if (queue.first !== null) this.#queues.set(source, queue)
    }
    return left
  }
}

function shift<Request>(queue: Queue<Request>): Request {
  const { request, next } = queue.first as Waiting<Request>
  queue.first = next
  queue.length--
  return request
}
