// Time-slices the reads that this replica serves for other nodes, since many may arrive in one network chunk. After
// MAX_SLICE_MS of reading, further reads queue in order for a later event loop iteration, so that clients, heartbeats
// and writes are served in between.
//
// The time accumulates across iterations, so a lightly loaded node also yields once per MAX_SLICE_MS of work, at a
// negligible cost. Queued reads are copied, and count against the limit on waiting requests
// (requests/waiting-requests.ts).
//
// INVARIANT: while any read is queued, `#spentMs` is at least MAX_SLICE_MS, so that no new read overtakes it.
import { Buffer, assert } from "../../runtime/pure.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import type { Message, MessageHandler } from "../requests/messages.ts"
import type { WaitingRequest } from "../requests/waiting-requests.ts"

const MAX_SLICE_MS = 10

interface Postponed {
  readonly message: Message
  readonly waiting: WaitingRequest
}

export class ReadTimeSlicer {
  readonly #deps: Pick<CoordinatorDeps, "clock" | "waiting">
  readonly #read: MessageHandler
  readonly #refuse: (message: Message, error: unknown) => void
  #postponed: Postponed[] = []
  #spentMs = 0
  readonly #nextTurn = (): void => this.#resume()

  constructor(
    deps: Pick<CoordinatorDeps, "clock" | "waiting">,
    read: MessageHandler,
    refuse: (message: Message, error: unknown) => void,
  ) {
    this.#deps = deps
    this.#read = read
    this.#refuse = refuse
  }

  take(message: Message): void {
    if (this.#spentMs >= MAX_SLICE_MS) this.#postpone(message)
    else this.#serve(message)
  }

  #serve(message: Message): void {
    const { clock } = this.#deps
    const begunMs = clock.monotonicMs()
    this.#read(message)
    this.#spentMs += clock.monotonicMs() - begunMs
  }

  #postpone(message: Message): void {
    const { clock, waiting } = this.#deps
    try {
      waiting.admit(message)
    } catch (error) {
      this.#refuse(message, error)
      return
    }
    if (this.#postponed.length === 0) clock.atTurnEnd(this.#nextTurn)
    this.#postponed.push({
      message: { ...message, bytes: Buffer.from(message.bytes) },
      waiting: waiting.begin(message),
    })
  }

  #resume(): void {
    const postponed = this.#postponed
    let served = 0
    this.#spentMs = 0
    while (served < postponed.length && this.#spentMs < MAX_SLICE_MS) {
      const { message, waiting } = postponed[served++] as Postponed
      const { leftMs } = waiting
      // Skip the read if its requester has timed out.
      if (waiting.end()) this.#serve(leftMs === Infinity ? message : { ...message, timeoutMs: Math.ceil(leftMs) })
    }
    this.#postponed = postponed.slice(served)
    if (this.#postponed.length === 0) return
    assert(this.#spentMs >= MAX_SLICE_MS, "no read overtakes one that waits")
    this.#deps.clock.atTurnEnd(this.#nextTurn)
  }
}
