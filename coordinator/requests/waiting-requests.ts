// Requests of other nodes that wait in this one: for metadata, for blocks from the disk, for room in the memtables or for their turn.
// What can be done at once never comes here.
//
//   refused   too much waits already. Whoever asked is told at once: a write becomes a hint, a read goes to another replica
//   expired   whoever asked has given up meanwhile. It is dropped without an answer: there is a hint by now, or a timeout
//
// INVARIANT: what waits here takes at most MAX_BYTES, and one message more. Half of that is for writes alone, so that a disk that
// reads slowly does not keep this node from taking them.
// Beyond that each node has a reserve of its own, so that one that floods this node does not shut the others out.
import type { Clock } from "../../runtime/clock.ts"
import type { NodeId } from "../../runtime/network.ts"
import { assert } from "../../runtime/pure.ts"
import { FAILURE, Refusal } from "./failure.ts"
import { type Message, VERB } from "./messages.ts"

const MAX_BYTES = 32 * 1024 * 1024
/** What a request takes beside its message: with it the bound on bytes is one on their number, too. */
const REQUEST_BYTES = 1024

/** Of the bound, for each node. */
const RESERVE = 1 / 64

const OVERLOADED = new Refusal(FAILURE.overloaded)

export interface DroppedMessages {
  /** Nobody waited for them any more. */
  expired: number
  expiredBytes: number
  /** Too much waited. */
  refused: number
}

export class WaitingRequests {
  readonly #clock: Clock
  readonly #maxBytes: number
  readonly #byVerb = new Map<number, DroppedMessages>()
  readonly #byNode = new Map<NodeId, DroppedMessages>()
  readonly #bytesByNode = new Map<NodeId, number>()
  #bytes = 0
  #count = 0

  constructor(clock: Clock, maxBytes = MAX_BYTES) {
    this.#clock = clock
    this.#maxBytes = maxBytes
  }

  get bytes(): number {
    return this.#bytes
  }
  get count(): number {
    return this.#count
  }

  /** Before anything is done for a request that may have to wait. Throws Refusal. */
  admit(message: Message): void {
    if (this.#bytes * 2 >= this.#maxBytes) this.#admitHalfFull(message)
  }

  /** The request has to wait. Its patience has begun with its arrival, which was in this turn of the event loop. */
  begin(message: Message): WaitingRequest {
    const waiting = new WaitingRequest(
      this,
      message,
      message.patienceMs === 0 ? Infinity : this.#clock.monotonicMs() + message.patienceMs,
    )
    this.#bytes += waiting.bytes
    this.#bytesByNode.set(waiting.from, (this.#bytesByNode.get(waiting.from) ?? 0) + waiting.bytes)
    this.#count++
    return waiting
  }

  /** For people: what was dropped since the start of the process. */
  droppedByVerb(): ReadonlyMap<number, Readonly<DroppedMessages>> {
    return this.#byVerb
  }
  droppedOf(node: NodeId): Readonly<DroppedMessages> {
    return this.#byNode.get(node) ?? { expired: 0, expiredBytes: 0, refused: 0 }
  }

  leftMs(deadlineMs: number): number {
    return deadlineMs - this.#clock.monotonicMs()
  }

  ended({ from, verb, bytes }: WaitingRequest, isLate: boolean): void {
    this.#bytes -= bytes
    this.#bytesByNode.set(from, (this.#bytesByNode.get(from) ?? 0) - bytes)
    this.#count--
    assert(this.#bytes >= 0 && this.#count >= 0, "a request ends its wait once")
    if (!isLate) return
    for (const dropped of this.#dropped(from, verb)) {
      dropped.expired++
      dropped.expiredBytes += bytes - REQUEST_BYTES
    }
  }

  #admitHalfFull({ from, verb, bytes }: Message): void {
    if (verb !== VERB.read && this.#bytes < this.#maxBytes) return
    if ((this.#bytesByNode.get(from) ?? 0) + bytes.length + REQUEST_BYTES <= RESERVE * this.#maxBytes) return
    for (const dropped of this.#dropped(from, verb)) dropped.refused++
    throw OVERLOADED
  }

  #dropped(from: NodeId, verb: number): DroppedMessages[] {
    return [entryOf(this.#byVerb, verb), entryOf(this.#byNode, from)]
  }
}

function entryOf(map: Map<number, DroppedMessages>, key: number): DroppedMessages {
  let dropped = map.get(key)
  if (dropped === undefined) {
    dropped = { expired: 0, expiredBytes: 0, refused: 0 }
    map.set(key, dropped)
  }
  return dropped
}

export class WaitingRequest {
  readonly from: NodeId
  readonly verb: number
  readonly bytes: number
  readonly #all: WaitingRequests
  readonly #deadlineMs: number

  constructor(all: WaitingRequests, { from, verb, bytes }: Message, deadlineMs: number) {
    this.from = from
    this.verb = verb
    this.bytes = bytes.length + REQUEST_BYTES
    this.#all = all
    this.#deadlineMs = deadlineMs
  }

  /** Infinity: whoever asked waits for ever. */
  get leftMs(): number {
    return this.#all.leftMs(this.#deadlineMs)
  }
  get isLate(): boolean {
    return this.leftMs <= 0
  }

  /** The wait is over. False: too late, and nobody is to be answered. Called once. */
  end(): boolean {
    const { isLate } = this
    this.#all.ended(this, isLate)
    return !isLate
  }
}
