// Throttles the bulk reads with which another node streams rows from this one. They run one at a time and give way to
// client traffic:
//
//   this node is otherwise idle              the next read runs in the next event loop iteration
//   this node has other work                 it pauses PAUSE_FACTOR times as long as the last read took, so that
//                                            streaming takes about 5% of its time
//   `stream_throughput_outbound` exceeded    it waits until the limit allows more bytes
//
// The queue stays short, because the requester keeps only a few such reads in flight.
//
// INVARIANT: a read sees every write that this node accepted before it had the requester's metadata epoch, that is,
// before it knew of the range movement. Those writes were not sent to the new owner, so only the stream can deliver
// them. The first read of each new epoch therefore waits for `fence`.
import { Buffer, type MaybePromise, isPromise } from "../../runtime/pure.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import type { Message } from "../requests/messages.ts"
import type { WaitingRequest } from "../requests/waiting-requests.ts"

const PAUSE_FACTOR = 19
/** Caps the pause, so that the reads queued behind a slow one do not time out. */
const MAX_PAUSE_MS = 250
/**
 * The node counts as busy from this many other operations per second, or from BUSY_AT_ONCE of them between two bulk
 * reads. The thresholds are above zero because a node always has some background work.
 */
const BUSY_PER_SECOND = 20
const BUSY_AT_ONCE = 4
const SAMPLE_MS = 200

export interface BulkLimits {
  /** The outbound throughput limit, or 0 for no limit. */
  readonly bytesPerSecond: number
  /** The number of reads and writes that this node's store has done since it started. */
  operations(): number
}

const NO_LIMITS: BulkLimits = { bytesPerSecond: 0, operations: () => 0 }

/** Serves one read, and finishes when its response or rejection has been sent. */
type Read = (message: Message) => MaybePromise<void>

interface Waiting {
  readonly message: Message
  readonly waiting: WaitingRequest
}

export class StreamingReadThrottle {
  readonly #deps: Pick<CoordinatorDeps, "clock" | "waiting">
  readonly #limits: BulkLimits
  readonly #read: Read
  readonly #refuse: (message: Message, error: unknown) => void
  readonly #queue: Waiting[] = []
  #isPaused = false
  readonly #fence: (() => Promise<unknown>) | null
  #fencedEpoch = 0
  /** The store's operation count when the last bulk read began. */
  #operations = 0
  /** The number of other operations since `#sampledMs`. */
  #others = 0
  #sampledMs = 0
  #isBusy = false
  /** The time until which the bytes already sent use up the throughput limit. */
  #paidUntilMs = 0

  /** `fence` resolves when all writes that this node has accepted are applied. */
  constructor(
    deps: Pick<CoordinatorDeps, "clock" | "waiting" | "bulk">,
    read: Read,
    refuse: (message: Message, error: unknown) => void,
    fence: (() => Promise<unknown>) | null = null,
  ) {
    this.#fence = fence
    this.#deps = deps
    this.#limits = deps.bulk ?? NO_LIMITS
    this.#read = read
    this.#refuse = refuse
  }

  take(message: Message): void {
    const { waiting } = this.#deps
    try {
      waiting.admit(message)
    } catch (error) {
      this.#refuse(message, error)
      return
    }
    this.#queue.push({ message: { ...message, bytes: Buffer.from(message.bytes) }, waiting: waiting.begin(message) })
    if (!this.#isPaused) this.#pause(0)
  }

  /** Charges a sent response against the throughput limit. */
  sent(bytes: number): void {
    const { bytesPerSecond } = this.#limits
    if (bytesPerSecond > 0)
      this.#paidUntilMs = Math.max(this.#paidUntilMs, this.#deps.clock.monotonicMs()) + (1000 * bytes) / bytesPerSecond
  }

  #pause(ms: number): void {
    this.#isPaused = true
    this.#deps.clock.after(Math.max(ms, this.#paidUntilMs - this.#deps.clock.monotonicMs(), 0), () => this.#next())
  }

  #next(): void {
    const epoch = this.#queue[0]?.message.epoch ?? 0
    if (this.#fence !== null && epoch > this.#fencedEpoch) {
      this.#fencedEpoch = epoch
      void this.#fence().then(() => this.#next())
      return
    }
    this.#isPaused = false
    const next = this.#queue.shift()
    if (next === undefined) return
    const { message, waiting } = next
    const { leftMs } = waiting
    // The requester has timed out, so skip the read without a pause.
    if (!waiting.end()) return this.#pause(0)
    const begunMs = this.#deps.clock.monotonicMs()
    this.#sampleLoad(begunMs)
    this.#isPaused = true
    const reading = this.#read(leftMs === Infinity ? message : { ...message, timeoutMs: Math.ceil(leftMs) })
    // The read has counted itself by now. Operations that run while it is paused belong to others.
    this.#operations = this.#limits.operations()
    if (isPromise(reading)) void reading.then(() => this.#served(begunMs))
    else this.#served(begunMs)
  }

  #served(begunMs: number): void {
    this.#pause(this.#isBusy ? Math.min(MAX_PAUSE_MS, PAUSE_FACTOR * (this.#deps.clock.monotonicMs() - begunMs)) : 0)
  }

  /**
   * Updates `#isBusy` from the other operations since the last bulk read ended, which include those that it delayed.
   */
  #sampleLoad(nowMs: number): void {
    const done = this.#limits.operations() - this.#operations
    this.#others += done
    if (done >= BUSY_AT_ONCE) this.#isBusy = true
    const elapsedMs = nowMs - this.#sampledMs
    if (elapsedMs < SAMPLE_MS) return
    this.#isBusy = this.#others * 1000 >= BUSY_PER_SECOND * elapsedMs
    this.#others = 0
    this.#sampledMs = nowMs
  }
}
