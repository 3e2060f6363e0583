// Tracks the obligations (pending view updates) that the outbox does not keep in memory. They are already in the commit
// log, so only their segment numbers are recorded, and those segments are held. There are two kinds:
//
//   unsent   the outbox was full when they arrived, so no replica has received them
//   parked   all live replicas have acknowledged them; the others are down, possibly for a long time
//
// When the outbox has room, it reads back the oldest segment that has unsent obligations, or parked ones for a replica
// that is up again. All obligations in that segment become pending again, even those completed long ago. That is
// harmless, because view updates are idempotent. Parked obligations are read back at the rate limit for catching up.
//
// When too many segments are held, one that has only parked obligations is collapsed: the token buckets of its base
// rows are marked dirty (dirty-ranges.ts), and the segment is released.
//
// INVARIANT: a segment is registered and held here if it has an obligation that is not in memory, not complete, and not
// covered by a durable dirty range.
import type { LocalStore, LogPosition, SegmentHold } from "../../../data/local-store.ts"
import type { TableId } from "../../../data/schema.ts"
import { tokenOf } from "../../../data/token.ts"
import type { Buffer } from "../../../runtime/pure.ts"
import { bucketIndex, bucketsAt } from "../../cluster/ring-buckets.ts"
import type { Pace } from "../../requests/backlog-pace.ts"
import type { DirtyRanges } from "./dirty-ranges.ts"
import { checkObligation, keyEndOf, keyStart, viewOf } from "../entries/obligation.ts"

const HANDED_AT_ONCE = 250

/** The limits on the backlog that is kept for replicas that are down, and on the rate at which they catch up. */
export interface Backlog {
  /** The most commit log segments that obligations may hold before old ones are collapsed into dirty ranges. */
  readonly maxSegments: number
  readonly dirty: Pick<DirtyRanges, "mark">
  readonly pace: Pace
}

/** A held commit log segment that contains obligations which are not in memory. */
interface Passed {
  readonly hold: SegmentHold
  count: number
  untoldCount: number
  isUntold: boolean
  /** The replicas that the segment's parked obligations are waiting for. */
  readonly targets: Set<number>
}

export class Overflow {
  readonly #store: () => LocalStore
  readonly #backlog: Backlog
  /** The held segments by number, in insertion order. */
  readonly #segments = new Map<number, Passed>()
  #count = 0
  #isReading = false

  constructor(store: () => LocalStore, backlog: Backlog) {
    this.#backlog = backlog
    this.#store = store
  }

  /**
   * The number of obligations that exist only in the log. Repeated updates of the same view key may be counted
   * separately.
   */
  get size(): number {
    return this.#count
  }

  /** The number of unsent obligations, not counting the segment that is being read. */
  get untold(): number {
    let count = 0
    for (const passed of this.#segments.values()) count += passed.untoldCount
    return count
  }

  /** Records that the outbox had no room for an obligation in this segment. */
  pass(segment: number): void {
    const passed = this.#at(segment)
    passed.isUntold = true
    passed.untoldCount++
  }

  /** Records an obligation in this segment that is pending only for `targets`, all of which are down. */
  park(segment: number, targets: readonly number[]): void {
    const passed = this.#at(segment)
    for (const target of targets) passed.targets.add(target)
  }

  /**
   * Makes every segment eligible for reading after a change of range ownership. A parked obligation may be waiting for
   * a node that is no longer a replica, and must go to the new one.
   */
  ownersChanged(): void {
    for (const passed of this.#segments.values()) passed.isUntold = true
  }

  /**
   * Reads back the oldest segment that has something to send, and passes each of its obligations to `take`. It then
   * releases the segment and calls `taken`. If the read fails, the segment stays registered. Does nothing while another
   * segment is being read.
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

  /** Whether the segments held here and those in `others` together exceed the limit. */
  isOverLimit(others: Iterable<number>): boolean {
    return new Set([...this.#segments.keys(), ...others]).size > this.#backlog.maxSegments
  }

  /**
   * Converts the oldest segment that waits only for replicas that are down into dirty ranges, and then calls
   * `collapsed`. Does nothing while another segment is being read.
   */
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
    // Live replicas are waiting for unsent obligations, so the catch-up rate limit does not apply to them.
    if (isUntold) return this.#store().obligationsIn(segment, (bytes) => take(bytes, position))
    const found: Uint8Array[] = []
    await this.#store().obligationsIn(segment, (bytes) => found.push(bytes))
    for (let at = 0; at < found.length; at += HANDED_AT_ONCE) {
      const some = found.slice(at, at + HANDED_AT_ONCE)
      await this.#backlog.pace.take(some.length)
      for (const bytes of some) take(bytes, position)
    }
  }

  /** Runs `work` on the segment, and releases the segment only if that succeeds. */
  #read(segment: number, passed: Passed, work: () => Promise<void>, taken: () => void): void {
    this.#isReading = true
    // Obligations that overflow into this segment from here on get a new record and hold, because the read may miss
    // them.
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
