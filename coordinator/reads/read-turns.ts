// Reads of other nodes, of which many may come in one chunk from the network. When those served took LONGEST_MS, the next ones wait for
// another turn of the event loop, in order: clients, heartbeats and writes are served in between.
//
// The time is added up over turns: who reads little waits for the end of a turn once in LONGEST_MS of work, which nobody notices.
// Reads that wait are copied, and bounded like all that wait (requests/waiting-requests.ts).
//
// INVARIANT: while a read waits here, `#spentMs` is at least LONGEST_MS, so that none overtakes it.
import { Buffer, assert } from "../../runtime/pure.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import type { Message, MessageHandler } from "../requests/messages.ts"
import type { WaitingRequest } from "../requests/waiting-requests.ts"

const LONGEST_MS = 10

interface Postponed {
  readonly message: Message
  readonly waiting: WaitingRequest
}

export class ReadTurns {
  readonly #deps: Pick<CoordinatorDeps, "clock" | "waiting">
  readonly #read: MessageHandler
  readonly #refuse: (message: Message, error: unknown) => void
  #postponed: Postponed[] = []
  #spentMs = 0
  readonly #nextTurn = (): void => this.#goOn()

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
    if (this.#spentMs >= LONGEST_MS) this.#postpone(message)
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

  #goOn(): void {
    const postponed = this.#postponed
    let served = 0
    this.#spentMs = 0
    while (served < postponed.length && this.#spentMs < LONGEST_MS) {
      const { message, waiting } = postponed[served++] as Postponed
      const { leftMs } = waiting
      // Nobody waits for it any more: it costs nothing.
      if (waiting.end()) this.#serve(leftMs === Infinity ? message : { ...message, patienceMs: Math.ceil(leftMs) })
    }
    this.#postponed = postponed.slice(served)
    if (this.#postponed.length === 0) return
    assert(this.#spentMs >= LONGEST_MS, "no read overtakes one that waits")
    this.#deps.clock.atTurnEnd(this.#nextTurn)
  }
}
