// Reads for another node's copy of many rows. They are served one after the other, and clients go first:
//
//   nobody else asks this node for anything    the next one follows in the next turn of the event loop
//   others do                                  it rests for REST times as long as the last one took, so that they lose a twentieth of it at most
//   more bytes than `stream_throughput_outbound` allows    it waits until they are allowed
//
// Whoever copies has few such reads in flight: that is all the credit there is.
//
// INVARIANT: a read sees all that this node took on before it had the reader's metadata epoch. Such writes did not go to the new owner.
import { Buffer, type Maybe, isPromise } from "../../runtime/pure.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import type { Message } from "../requests/messages.ts"
import type { WaitingRequest } from "../requests/waiting-requests.ts"

const REST = 19
/** Those that wait behind a slow one must not run out of time. */
const LONGEST_REST_MS = 250
/** So much is asked by others in a second, or at once: a node has always some work of its own. */
const BUSY_PER_SECOND = 20
const BUSY_AT_ONCE = 4
const LOOK_EVERY_MS = 200

export interface BulkLimits {
  /** 0: no limit. */
  readonly bytesPerSecond: number
  /** What this node's store has done since its start. */
  operations(): number
}

const NO_LIMITS: BulkLimits = { bytesPerSecond: 0, operations: () => 0 }

/** Ends when the read is answered or refused. */
type Read = (message: Message) => Maybe<void>

interface Waiting {
  readonly message: Message
  readonly waiting: WaitingRequest
}

export class BulkTurns {
  readonly #deps: Pick<CoordinatorDeps, "clock" | "waiting">
  readonly #limits: BulkLimits
  readonly #read: Read
  readonly #refuse: (message: Message, error: unknown) => void
  readonly #queue: Waiting[] = []
  #isResting = false
  readonly #fence: (() => Promise<unknown>) | null
  #fencedEpoch = 0
  /** What the store had done when the last of these reads had ended. */
  #operations = 0
  /** What it has done for others since `#lookedMs`. */
  #others = 0
  #lookedMs = 0
  #isBusy = false
  /** Until when the bytes that were sent take what is allowed. */
  #paidUntilMs = 0

  /** `fence` resolves when all writes that this node has taken on are applied. */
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
    if (!this.#isResting) this.#rest(0)
  }

  /** An answer of so many bytes has left. */
  sent(bytes: number): void {
    const { bytesPerSecond } = this.#limits
    if (bytesPerSecond > 0)
      this.#paidUntilMs = Math.max(this.#paidUntilMs, this.#deps.clock.monotonicMs()) + (1000 * bytes) / bytesPerSecond
  }

  #rest(ms: number): void {
    this.#isResting = true
    this.#deps.clock.after(Math.max(ms, this.#paidUntilMs - this.#deps.clock.monotonicMs(), 0), () => this.#next())
  }

  #next(): void {
    const epoch = this.#queue[0]?.message.epoch ?? 0
    if (this.#fence !== null && epoch > this.#fencedEpoch) {
      this.#fencedEpoch = epoch
      void this.#fence().then(() => this.#next())
      return
    }
    this.#isResting = false
    const next = this.#queue.shift()
    if (next === undefined) return
    const { message, waiting } = next
    const { leftMs } = waiting
    // Nobody waits for it any more: it costs nothing.
    if (!waiting.end()) return this.#rest(0)
    const begunMs = this.#deps.clock.monotonicMs()
    this.#look(begunMs)
    this.#isResting = true
    const reading = this.#read(leftMs === Infinity ? message : { ...message, patienceMs: Math.ceil(leftMs) })
    if (isPromise(reading)) void reading.then(() => this.#served(begunMs))
    else this.#served(begunMs)
  }

  #served(begunMs: number): void {
    this.#operations = this.#limits.operations()
    this.#rest(this.#isBusy ? Math.min(LONGEST_REST_MS, REST * (this.#deps.clock.monotonicMs() - begunMs)) : 0)
  }

  /** What others asked for while such a read was served has been done since then. */
  #look(nowMs: number): void {
    const done = this.#limits.operations() - this.#operations
    this.#others += done
    if (done >= BUSY_AT_ONCE) this.#isBusy = true
    const elapsedMs = nowMs - this.#lookedMs
    if (elapsedMs < LOOK_EVERY_MS) return
    this.#isBusy = this.#others * 1000 >= BUSY_PER_SECOND * elapsedMs
    this.#others = 0
    this.#lookedMs = nowMs
  }
}
