// Obligations that are not kept in memory. Nothing of them is kept but the number of their log segment, which is held: they are in
// it. Of two kinds:
//
//   untold   there was no room for them; nobody has been told
//   parked   every owner that is up has been told; the others are down, and may be for long
//
// When there is room the oldest segment with untold ones, or with some that are parked for an owner that is up by now, is
// read, and all its obligations are owed once more, also those that were discharged long since: telling twice changes nothing.
//
// What was parked is handed on at the pace of a backlog. Where too many segments are held, one with nothing but parked obligations is
// collapsed: the base rows that it names are marked dirty (dirty-ranges.ts), and it is let go.
//
// INVARIANT: a segment with an obligation that is neither in memory, discharged, nor in a durable dirty range is here, and held.
import type { LocalStore, LogPosition, SegmentHold } from "../../../data/local-store.ts"
import type { TableId } from "../../../data/schema.ts"
import { tokenOf } from "../../../data/token.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { bucketIndex, bucketsAt } from "../../cluster/ring-buckets.ts"
import type { Pace } from "../../requests/backlog-pace.ts"
import type { DirtyRanges } from "./dirty-ranges.ts"
import { checkObligation, keyEndOf, keyStart, viewOf } from "../entries/obligation.ts"

const HANDED_AT_ONCE = 250

/** What is kept for owners that are away, and how fast they get it. */
export interface Backlog {
  /** Log segments that obligations may hold. */
  readonly maxSegments: number
  readonly dirty: Pick<DirtyRanges, "mark">
  readonly pace: Pace
}

interface Passed {
  readonly hold: SegmentHold
  count: number
  untoldCount: number
  isUntold: boolean
  /** Whom its parked ones wait for. */
  readonly targets: Set<number>
}

export class Overflow {
  readonly #store: () => LocalStore
  readonly #backlog: Backlog
  /** By segment, in the order in which they came. */
  readonly #segments = new Map<number, Passed>()
  #count = 0
  #isReading = false

  constructor(store: () => LocalStore, backlog: Backlog) {
    this.#backlog = backlog
    this.#store = store
  }

  /** How many obligations were passed over; one that was for several records counts as often. */
  get size(): number {
    return this.#count
  }

  /** Of these, those for which there was no room; without the segment that is being read. */
  get untold(): number {
    let count = 0
    for (const passed of this.#segments.values()) count += passed.untoldCount
    return count
  }

  /** There was no room for an obligation of this segment. */
  pass(segment: number): void {
    const passed = this.#at(segment)
    passed.isUntold = true
    passed.untoldCount++
  }

  /** An obligation of this segment is owed to nobody but these, who are down. */
  park(segment: number, targets: readonly number[]): void {
    const passed = this.#at(segment)
    for (const target of targets) passed.targets.add(target)
  }

  /** Owners have changed: whoever waited for one that is none any more must look for another. */
  ownersChanged(): void {
    for (const passed of this.#segments.values()) passed.isUntold = true
  }

  /**
   * Reads the oldest segment that has something to tell and gives `take` its obligations with their position; does nothing while
   * one is being read. `taken` when all were and the segment's hold is let go; nothing is lost when it cannot be read now.
   */
  readNext(
    isAlive: (node: number) => boolean,
    take: (bytes: Uint8Array, position: LogPosition) => void,
    taken: () => void,
  ): void {
    if (this.#isReading) return
    for (const [segment, passed] of this.#segments) {
      if (!passed.isUntold && !someAlive(passed.targets, isAlive)) continue
      this.#read(segment, passed, () => this.#handOn(segment, passed, take), taken)
      return
    }
  }

  /** Whether too much of the log is held, here and by `others`. */
  isOverLimit(others: Iterable<number>): boolean {
    return new Set([...this.#segments.keys(), ...others]).size > this.#backlog.maxSegments
  }

  /** Collapses the oldest segment that waits for nobody who is up; does nothing while one is being read. */
  collapseNext(isAlive: (node: number) => boolean, collapsed: () => void): void {
    if (this.#isReading) return
    const active = this.#store().lastPosition().segment
    for (const [segment, passed] of this.#segments) {
      if (segment >= active || passed.isUntold || someAlive(passed.targets, isAlive)) continue
      this.#read(segment, passed, () => this.#markDirty(segment), collapsed)
      return
    }
  }

  async #markDirty(segment: number): Promise<void> {
    const byView = new Map<TableId, Set<number>>()
    await this.#store().obligationsIn(segment, (found) => {
      const bytes = found as Buffer
      checkObligation(bytes)
      const index = bucketIndex(tokenOf(bytes.subarray(keyStart, keyEndOf(bytes))).high)
      byView.set(viewOf(bytes), (byView.get(viewOf(bytes)) ?? new Set<number>()).add(index))
    })
    await Promise.all([...byView].map(([view, indexes]) => this.#backlog.dirty.mark(view, bucketsAt(indexes))))
  }

  async #handOn(
    segment: number,
    { isUntold }: Passed,
    take: (bytes: Uint8Array, position: LogPosition) => void,
  ): Promise<void> {
    const position = { segment, offset: 0 }
    // Owners that are up wait for these: they are no backlog.
    if (isUntold) return this.#store().obligationsIn(segment, (bytes) => take(bytes, position))
    const found: Uint8Array[] = []
    await this.#store().obligationsIn(segment, (bytes) => found.push(bytes))
    for (let at = 0; at < found.length; at += HANDED_AT_ONCE) {
      const some = found.slice(at, at + HANDED_AT_ONCE)
      await this.#backlog.pace.take(some.length)
      for (const bytes of some) take(bytes, position)
    }
  }

  /** The segment is let go when `work` has succeeded. */
  #read(segment: number, passed: Passed, work: () => Promise<void>, taken: () => void): void {
    this.#isReading = true
    // What is passed over from now on is counted, and held, apart: the reading may be past its place.
    this.#segments.delete(segment)
    work().then(
      () => {
        this.#isReading = false
        this.#count -= passed.count
        passed.hold.release()
        taken()
      },
      () => {
        this.#isReading = false
        this.#putBack(segment, passed)
      },
    )
  }

  #at(segment: number): Passed {
    let passed = this.#segments.get(segment)
    if (passed === undefined) {
      passed = {
        hold: this.#store().hold({ segment, offset: 0 }),
        count: 0,
        untoldCount: 0,
        isUntold: false,
        targets: new Set(),
      }
      this.#segments.set(segment, passed)
    }
    passed.count++
    this.#count++
    return passed
  }

  #putBack(segment: number, passed: Passed): void {
    const again = this.#segments.get(segment)
    if (again === undefined) {
      this.#segments.set(segment, passed)
      return
    }
    again.count += passed.count
    again.untoldCount += passed.untoldCount
    again.isUntold = again.isUntold || passed.isUntold
    for (const target of passed.targets) again.targets.add(target)
    passed.hold.release()
  }
}

function someAlive(targets: ReadonlySet<number>, isAlive: (node: number) => boolean): boolean {
  for (const target of targets) if (isAlive(target)) return true
  return false
}
