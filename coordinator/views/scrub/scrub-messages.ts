// Questions between nodes that scrub, and their answers. Big-endian, in the envelope of
// coordinator/requests/messages.ts.
//
// VERB.scrub
//   0       u8   kind           see QUESTION
//   1       payload             of the kind, to the end
//
// VERB.scrubAnswer, to the same request id: the answer's payload.
//
//   sync      nothing                                    nothing, once all that the node has applied so far is on its
//                                                        disk
//   compare   u8 flags (scrub-walk.ts), mutations        JSON: ScrubCounts. The entries that base rows make: is there
//                                                        what they say?
//   owes      nothing                                    u8: whether the node owes any view anything
//   report, findings, written: JSON                      JSON: see jobs/view-jobs.ts
//   pressure  f32 level of the sender (pressure.ts)      nothing
//   dirty     JSON: see dirty-scrubs.ts                  "open", "done" or "failed"
//   locate    JSON: see entry-locator.ts                 keys of entries
//   fence     nothing                                    f64: the node's clock in microseconds (dirty-scrubs.ts)
//   hurry     u32 view: WAIT FOR VIEW waits for it       nothing
//
// An answer says at which metadata epoch it was given: the envelope's. A question that fails at the receiver is not
// answered.
// Versions: the transport's handshake fixes them. 1: this one. What is bad about it: JSON, for what is asked seldom.
import type { Clock, Timer } from "../../../runtime/clock.ts"
import type { NodeId } from "../../../runtime/network.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { type Message, type MessageRouter, VERB } from "../../requests/messages.ts"

export const QUESTION = {
  sync: 1,
  compare: 2,
  owes: 4,
  report: 5,
  findings: 6,
  written: 7,
  pressure: 8,
  dirty: 9,
  locate: 10,
  fence: 11,
  hurry: 12,
} as const
export type Question = (typeof QUESTION)[keyof typeof QUESTION]

export interface ScrubAnswer {
  readonly epoch: number
  readonly payload: Buffer
}

interface Asked {
  readonly resolve: (answer: ScrubAnswer | null) => void
  readonly timer: Timer
}

/** Gives the answer to a question of another node, or of this one. `payload` is its own. */
export type AnswerQuestion = (payload: Buffer) => Promise<Buffer>

export class ScrubMessages {
  readonly #router: MessageRouter
  readonly #clock: Clock
  readonly #epoch: () => number
  readonly #failed: (error: unknown) => void
  readonly #answers = new Map<number, AnswerQuestion>()
  readonly #asked = new Map<number, Asked>()
  #lastRequest: number

  /** `first`: differs from start to start, so that nobody answers what an earlier process asked. */
  constructor(
    router: MessageRouter,
    clock: Clock,
    epoch: () => number,
    first: number,
    failed: (error: unknown) => void,
  ) {
    this.#router = router
    this.#clock = clock
    this.#epoch = epoch
    this.#lastRequest = first
    this.#failed = failed
    router.handle(VERB.scrub, (message) => this.#question(message))
    router.handle(VERB.scrubAnswer, (message) => this.#answered(message))
  }

  answer(kind: Question, how: AnswerQuestion): void {
    this.#answers.set(kind, how)
  }

  /** Null when no answer comes in time. */
  ask(node: NodeId, kind: Question, payload: Buffer, timeoutMs: number): Promise<ScrubAnswer | null> {
    if (node === this.#router.self) return this.#own(kind, payload)
    const requestId = (this.#lastRequest = (this.#lastRequest + 1) >>> 0 || 1)
    return new Promise((resolve) => {
      const end = (answer: ScrubAnswer | null): void => {
        this.#asked.delete(requestId)
        resolve(answer)
      }
      this.#asked.set(requestId, { resolve: end, timer: this.#clock.after(timeoutMs, () => end(null)) })
      const out = this.#router.begin(VERB.scrub, 0, requestId, timeoutMs)
      out.uint8(kind)
      out.bytes(payload)
      this.#router.send(node)
    })
  }

  async #own(kind: Question, payload: Buffer): Promise<ScrubAnswer | null> {
    const answer = await (this.#answers.get(kind) as AnswerQuestion)(payload)
    return { epoch: this.#epoch(), payload: answer }
  }

  #question({ from, requestId, bytes, at }: Message): void {
    const answer = this.#answers.get(bytes[at] ?? 0)
    // Of a newer release.
    if (answer === undefined) return
    answer(Buffer.from(bytes.subarray(at + 1))).then((payload) => {
      const out = this.#router.begin(VERB.scrubAnswer, 0, requestId)
      out.bytes(payload)
      this.#router.send(from)
    }, this.#failed)
  }

  #answered({ requestId, epoch, bytes, at }: Message): void {
    const asked = this.#asked.get(requestId)
    if (asked === undefined) return
    this.#clock.cancel(asked.timer)
    asked.resolve({ epoch, payload: Buffer.from(bytes.subarray(at)) })
  }
}
