// Shares a thread between requests and all long work: scans, sorts, previews, stages, builds and repair.
//
// Any work may run for one slice. Work that needs more joins one queue. At the end of each event loop iteration, after
// the responses have been sent, a pass resumes the queue in order until its time is used. A request therefore waits for
// about one slice, and not for one slice of each job.
//
// Two rules keep long work moving on a saturated node. A pass may take as long as the requests between passes do. And
// slices grow with the queue, so that a flood of scans completes one by one instead of each holding part of a page.

const SLICE_MS = 0.5
/** The slice of resumed work while requests are arriving. A scan that runs alone would lose too much by its seeks. */
const SHARED_SLICE_MS = 0.25
/** An iteration that takes this long between passes has served a request, and more are expected for SHARED_FOR_MS. */
const REQUEST_MS = 0.03
const SHARED_FOR_MS = 2
const MAX_SLICE_MS = 10
/** Slices grow in proportion to a queue that is longer than this. */
const SHORT_QUEUE = 4

export class TimeSlices {
  readonly #nowMs: () => number
  readonly #requestPass: () => void
  readonly #queue: (() => void)[] = []
  /** The end of the resumed work's slice, or null between passes. */
  #sliceEndMs: number | null = null
  /** Since when the queue has waited for the next pass, and how long it waited for the last. */
  #waitingSinceMs = 0
  #waitedMs = 0
  #sharedUntilMs = 0

  /** `requestPass` must cause a call of `pass` at the end of an event loop iteration. */
  constructor(nowMs: () => number, requestPass: () => void) {
    this.#nowMs = nowMs
    this.#requestPass = requestPass
  }

  isOver(begunMs: number): boolean {
    return this.#nowMs() >= (this.#sliceEndMs ?? begunMs + this.#stretched(SLICE_MS))
  }

  next(): Promise<void> {
    if (this.#queue.length === 0) this.#awaitPass()
    return new Promise((resolve) => this.#queue.push(resolve))
  }

  pass(): void {
    if (this.#queue.length === 0) return
    const nowMs = this.#nowMs()
    const waitedMs = nowMs - this.#waitingSinceMs
    if (waitedMs >= REQUEST_MS) this.#sharedUntilMs = nowMs + SHARED_FOR_MS
    const sliceMs = this.#stretched(nowMs < this.#sharedUntilMs ? SHARED_SLICE_MS : SLICE_MS)
    // One long wait, as for a garbage collection, does not show saturation.
    const passMs = Math.max(sliceMs, Math.min(waitedMs, this.#waitedMs))
    this.#waitedMs = waitedMs
    this.#resume(this.#queue.length, sliceMs, nowMs + passMs)
  }

  #stretched(sliceMs: number): number {
    return Math.min(MAX_SLICE_MS, sliceMs * Math.max(1, this.#queue.length / SHORT_QUEUE))
  }

  /** Resumes up to `count` jobs, one after another. A job that yields again waits for the next pass. */
  #resume(count: number, sliceMs: number, passEndMs: number): void {
    const nowMs = this.#nowMs()
    this.#sliceEndMs = nowMs + Math.min(MAX_SLICE_MS, Math.max(sliceMs, (passEndMs - nowMs) / count))
    this.#queue.shift()?.()
    afterMicrotasks(() => {
      if (count > 1 && this.#nowMs() < passEndMs) return this.#resume(count - 1, sliceMs, passEndMs)
      this.#sliceEndMs = null
      if (this.#queue.length > 0) this.#awaitPass()
    })
  }

  #awaitPass(): void {
    this.#waitingSinceMs = this.#nowMs()
    this.#requestPass()
  }
}

/** Node.js runs a tick that a microtask has scheduled only when no microtask is left. */
function afterMicrotasks(fn: () => void): void {
  void Promise.resolve().then(() => process.nextTick(fn))
}
