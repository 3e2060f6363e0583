// Bytes of answers that this node keeps for the reads it coordinates: from this node's store and from others, until as many
// replicas have answered as the level asks for, or until they are merged.
//
//   below the bound      reads begin at once
//   from the bound on    reads of tables whose answers are large wait, in order, and are refused when that takes too long. What has
//                        begun goes on, and small reads never wait
//   over twice that      large answers that still come are not kept, unless they are of the read that holds it: their reads are refused
//
// Of a table whose answers are large, a read that has begun counts as much as others took of late, until its own answers weigh more.
//
// INVARIANT: large answers take at most twice the bound, and those of one read more. The bound on the requests of all clients is one on how
// many reads wait, and on how many small answers there are (cql/protocol/server-connection.ts).
import { OverloadedError } from "../../cql/errors.ts"
import type { TableId } from "../../data/schema.ts"
import type { Clock, Timer } from "../../runtime/clock.ts"
import { assert } from "../../runtime/pure.ts"

/** Few large reads at a time are as fast as many, and small ones wait behind fewer of them in the replicas. */
const MAX_BYTES = 32 * 1024 * 1024
const LARGE_BYTES = 16 * 1024
/** Reads that waited begin for so long in one turn of the event loop, and others are served in between. */
const LONGEST_TURN_MS = 10
/** One read has so small a part in what the next ones are expected to take. */
const SHARE_OF_ONE = 8

export function overloadedByReads(): OverloadedError {
  return new OverloadedError("Server is in overloaded state. Cannot accept more requests at this point")
}

/** Nothing has been asked for it. */
export interface WaitingRead {
  /** Whoever asked would not take the answer. */
  readonly isUnwanted: boolean
  /** Part of what was asked for has been read, and takes memory until the rest is here: such reads go first. */
  readonly holdsPart: boolean
  begin(): void
  refuse(error: OverloadedError): void
}

export class HeldAnswers {
  readonly #clock: Clock
  readonly #patienceMs: number
  readonly #maxBytes: number
  readonly #first = new Map<WaitingRead, Timer>()
  readonly #others = new Map<WaitingRead, Timer>()
  #bytes = 0
  /** What reads of a table take, where that is much. */
  readonly #usual = new Map<TableId, number>()
  #willBegin = false
  readonly #beginWaiting = (): void => this.#begin()

  constructor(clock: Clock, patienceMs: number, maxBytes = MAX_BYTES) {
    this.#clock = clock
    this.#patienceMs = patienceMs
    this.#maxBytes = maxBytes
  }

  /** The byte limit of one answer, so that the pages of one read from a few replicas fit within the bound. */
  get pageBytes(): number {
    return this.#maxBytes / 4
  }
  get bytes(): number {
    return this.#bytes
  }
  /** A read of this table that has not begun has to wait. */
  isFullFor(table: TableId): boolean {
    return this.#bytes >= this.#maxBytes && this.#usual.has(table)
  }

  wait(read: WaitingRead): void {
    const queue = read.holdsPart ? this.#first : this.#others
    const timer = this.#clock.after(this.#patienceMs, () => {
      queue.delete(read)
      read.refuse(overloadedByReads())
    })
    queue.set(read, timer)
  }

  /** What a read that begins is expected to take; counted from now on. */
  expect(table: TableId): number {
    const bytes = this.#usual.size === 0 ? 0 : (this.#usual.get(table) ?? 0)
    this.#bytes += bytes
    return bytes
  }

  /** `own`: what is counted for this read already. False: there is no room, and the bytes are not to be kept. */
  add(table: TableId, bytes: number, own: number): boolean {
    // Known before the read is done: many may begin in one turn.
    if (bytes >= LARGE_BYTES && !this.#usual.has(table)) this.#usual.set(table, bytes)
    // By what the others hold: a read that is larger than the bound by itself is done all the same.
    if (this.#bytes - own > 2 * this.#maxBytes && bytes >= LARGE_BYTES) return false
    this.#bytes += bytes
    return true
  }

  /** A read is done: `bytes` were counted for it, and its answers took `weight`. */
  release(table: TableId, bytes: number, weight: number): void {
    this.#bytes -= bytes
    assert(this.#bytes >= 0, "answers are released once")
    if (weight > 0 && this.#usual.size > 0) this.#learn(table, weight)
    if (this.#first.size + this.#others.size > 0) this.#beginAtTurnEnd()
  }

  #learn(table: TableId, weight: number): void {
    const usual = this.#usual.get(table)
    if (usual === undefined) return
    const next = usual + Math.trunc((weight - usual) / SHARE_OF_ONE)
    if (next < LARGE_BYTES / 2) this.#usual.delete(table)
    else this.#usual.set(table, next)
  }

  #beginAtTurnEnd(): void {
    if (this.#willBegin || this.#bytes >= this.#maxBytes) return
    this.#willBegin = true
    this.#clock.atTurnEnd(this.#beginWaiting)
  }

  #begin(): void {
    const endMs = this.#clock.monotonicMs() + LONGEST_TURN_MS
    try {
      for (let read = this.#next(); read !== null; read = this.#next()) {
        if (read.isUnwanted) read.refuse(overloadedByReads())
        else read.begin()
        if (this.#clock.monotonicMs() >= endMs) break
      }
    } finally {
      // Until here: a read that fails at once releases what it took, and the loop goes on by itself.
      this.#willBegin = false
      if (this.#first.size + this.#others.size > 0) this.#beginAtTurnEnd()
    }
  }

  #next(): WaitingRead | null {
    if (this.#bytes >= this.#maxBytes) return null
    const queue = this.#first.size > 0 ? this.#first : this.#others
    for (const [read, timer] of queue) {
      queue.delete(read)
      this.#clock.cancel(timer)
      return read
    }
    return null
  }
}
