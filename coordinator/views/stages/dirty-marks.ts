// The groups and ring buckets of one stage that this replica has to compare, and when. Marks are numbered in the order
// of their creation, and keep their number until a comparison that began later has succeeded.
import { minOf } from "../../../data/support/arrays.ts"
import { rangeContains, tokenOf } from "../../../data/ring/token.ts"
import type { Token, TokenRange } from "../../../data/ring/topology.ts"
import type { Clock } from "../../../runtime/clock.ts"
import {
  type Buckets,
  bucketIndex,
  bucketOf,
  bucketsAt,
  bucketsTouching,
  splitAtBuckets,
} from "../../cluster/ring-buckets.ts"
import { ENTRY_BYTES, type GroupId, keyIn, prefixIn, rangeId, rangeIn } from "./group-id.ts"
import { type Failure, nextFailure, retryAtMs } from "./stage-failures.ts"
import { MarkQueue, type Queued } from "./mark-queue.ts"
import { PartitionWatches } from "./partition-watches.ts"

/** The delay of the first live replica. Each later one waits three times this much longer. */
const DELAY_MS = 100
/** Replaces DELAY_MS for marks that a wait has asked about in the last AWAITED_MS. */
const AWAITED_DELAY_MS = 5
const AWAITED_MS = 2000
/** The work of other replicas postpones a mark only until it is this old. */
const MAX_RESTART_MS = 2000
const MAX_PAUSE_MS = 10_000
/** An idle stage runs this many batches without a delay, and regains one in every DELAY_MS. */
const PROMPT_BATCHES = 3
const DEFERRED_PARTS = 16
/** A group that changes constantly rests several times as long as its comparison and update take. */
const REST_MS_PER_INPUT_ROW = 0.02

export interface Mark {
  readonly id: GroupId
  readonly token: Token
  /** Set if the mark is on all groups of a range. */
  readonly range: TokenRange | null
  /** This node's index among the live replicas. */
  readonly rank: number
  number: number
  createdMs: number
  /** When a write to an input first marked the group, or -Infinity if none has. */
  writtenMs: number
  /** Set if an input has changed and this is the first live replica, which need not wait for another. */
  isPrompt: boolean
  /** When the delay began. */
  fromMs: number
  pauseMs: number
  notBeforeMs: number
}

export interface MarkedBuckets {
  readonly buckets: Buckets
  readonly number: number
}

export interface MarksOptions {
  readonly clock: Clock
  readonly maxBytes: number
  /** Queued groups get marks while there are fewer than this. */
  readonly maxReleased: number
  rankAt(token: Token): number
  onGroupDue(atMs: number): void
  onBuckets(): void
  onCleared(id: GroupId): void
}

const NO_BUCKETS: MarkedBuckets = { buckets: 0n, number: Infinity }

export class DirtyMarks {
  lastNumber = 0
  readonly watches = new PartitionWatches()
  readonly #options: MarksOptions
  readonly #waiting = new Map<GroupId, Mark>()
  readonly #taken = new Map<GroupId, Mark>()
  readonly #queue = new MarkQueue()
  /** The back-off of groups that have differed since their inputs last changed. It outlasts their marks. */
  readonly #pauses = new Map<GroupId, number>()
  /** The marked groups whose last attempt failed, oldest failure first. */
  readonly #failures = new Map<GroupId, Failure>()
  #waitingBytes = 0
  #pausesBytes = 0
  #waitingBuckets = NO_BUCKETS
  #takenBuckets = NO_BUCKETS
  /** The highest awaited numbers. `others` applies to the groups of which another replica is the first. */
  #awaited = { number: 0, others: 0, untilMs: 0 }
  /** When prompt marks are next due. It lags behind the clock while the stage is idle. */
  #promptMs = -Infinity
  #otherWorkedMs = -Infinity

  constructor(options: MarksOptions) {
    this.#options = options
  }

  get groups(): number {
    return this.#waiting.size + this.#taken.size + this.#queue.size
  }
  get ids(): GroupId[] {
    return [...this.#all().map(({ id }) => id), ...this.#queue.ids]
  }
  get buckets(): Buckets {
    return this.#waitingBuckets.buckets | this.#takenBuckets.buckets
  }
  /** The buckets that waits cover, which leaves out a daily scan. */
  get changedBuckets(): Buckets {
    return [this.#waitingBuckets, this.#takenBuckets].reduce(
      (all, { buckets, number }) => (number < Infinity ? all | buckets : all),
      0n,
    )
  }
  get oldestAgeMs(): number {
    const nowMs = this.#options.clock.monotonicMs()
    return (
      nowMs -
      minOf(
        this.#all().map(({ createdMs }) => createdMs),
        nowMs,
      )
    )
  }

  get oldestFailure(): Failure | null {
    return this.#failures.values().next().value ?? null
  }

  failedAttempts(id: GroupId): number {
    return this.#failures.get(id)?.attempts ?? 0
  }

  has(id: GroupId, token: Token): boolean {
    return (
      this.#waiting.has(id) ||
      this.#taken.has(id) ||
      this.#queue.has(id) ||
      (this.buckets & bucketOf(token.high)) !== 0n
    )
  }

  isTaken(id: GroupId): boolean {
    return this.#taken.has(id)
  }

  hasGroupAt({ high, low }: Token): boolean {
    return this.#all().some(({ token }) => token.high === high && token.low === low)
  }

  hasRangeWith({ high, low }: Token): boolean {
    return this.#all().some(({ range }) => range !== null && rangeContains(range, high, low))
  }

  /** Whether the group has differed several times although its inputs have not changed. */
  keepsDiffering(id: GroupId): boolean {
    return (this.#pauses.get(id) ?? 0) > 4 * DELAY_MS
  }

  /** Measures the waiting marks that writes have made after `sinceMs`, except failing ones. */
  writtenSince(sinceMs: number): { readonly groups: number; readonly bytes: number } {
    let [groups, bytes] = [0, 0]
    for (const { id, writtenMs } of this.#waiting.values()) {
      if (writtenMs <= sinceMs || this.#failures.has(id)) continue
      groups++
      bytes += ENTRY_BYTES + id.length
    }
    return { groups, bytes }
  }

  inputWritten(id: GroupId): void {
    this.inputChanged(id)
    const mark = this.#waiting.get(id)
    if (mark?.writtenMs === -Infinity) mark.writtenMs = this.#options.clock.monotonicMs()
  }

  inputChanged(id: GroupId): void {
    if (this.#pauses.delete(id)) this.#pausesBytes -= ENTRY_BYTES + id.length
    this.watches.touch(id)
    this.#mark(id, (mark) => {
      mark.pauseMs = 0
      mark.isPrompt = mark.rank === 0
    })
  }

  /** Like `inputChanged` for any number of groups, whose set it takes over. REQUIRES: their watches were touched. */
  enqueue(ids: Set<GroupId>): void {
    this.#queue.add(ids, ++this.lastNumber)
    this.#release()
  }

  /** Another replica is probably at work, so all but the first restart their delay. */
  resultChanged(id: GroupId, timestamp: number | null = null): void {
    this.watches.touch(id, timestamp)
    this.#mark(id, (mark, nowMs) => {
      if (mark.rank > 0 && nowMs - mark.createdMs < MAX_RESTART_MS) mark.fromMs = nowMs
    })
  }

  /** Another replica is running agreed updates, which will probably clear the marks here. */
  otherIsWorking(): void {
    this.#otherWorkedMs = this.#options.clock.monotonicMs()
  }

  /** Ends the group's waiting mark if its number is higher than `above`. REQUIRES: its result equals its inputs. */
  clear(id: GroupId, above: number): void {
    this.#queue.delete(id, above)
    this.#options.onCleared(id)
    if ((this.#waiting.get(id)?.number ?? 0) <= above) return
    this.#waiting.delete(id)
    this.#waitingBytes -= ENTRY_BYTES + id.length
    this.#failures.delete(id)
  }

  /** Keeps the group marked, but ends the waits for lower numbers. REQUIRES: an update has covered their changes. */
  renumber(id: GroupId, number: number): void {
    const mark = this.#waiting.get(id)
    if (mark !== undefined) mark.number = Math.max(mark.number, number)
  }

  /** Marks a group again after an update, and doubles its back-off. */
  differed(id: GroupId): void {
    this.#mark(id, () => {})
    if (this.#pausesBytes > this.#options.maxBytes) {
      this.#pauses.clear()
      this.#pausesBytes = 0
    }
    if (!this.#pauses.has(id)) this.#pausesBytes += ENTRY_BYTES + id.length
    this.#pauses.set(id, Math.min(2 * (this.#pauses.get(id) ?? 0) + DELAY_MS, MAX_PAUSE_MS))
  }

  markBuckets(buckets: Buckets, number = ++this.lastNumber): void {
    const before = this.#waitingBuckets
    this.#waitingBuckets = { buckets: before.buckets | buckets, number: Math.min(before.number, number) }
    this.#options.onBuckets()
  }

  /** Clears and returns marks that are due, so that a change during their comparison marks them again. */
  takeGroups(limit: number): Mark[] {
    const nowMs = this.#options.clock.monotonicMs()
    const due: Mark[] = []
    const { lowestNumber } = this.#queue
    let nextMs = Infinity
    for (const mark of this.#waiting.values()) {
      const dueMs = this.#dueMs(mark, lowestNumber)
      if (dueMs <= nowMs && due.length < limit) due.push(mark)
      else nextMs = Math.min(nextMs, dueMs)
      if (nextMs <= nowMs) break
    }
    for (const mark of due) {
      this.#waiting.delete(mark.id)
      this.#waitingBytes -= ENTRY_BYTES + mark.id.length
      this.#taken.set(mark.id, mark)
    }
    if (due.some(({ isPrompt }) => isPrompt))
      this.#promptMs = Math.min(Math.max(this.#promptMs, nowMs - (PROMPT_BATCHES - 1) * DELAY_MS), nowMs) + DELAY_MS
    this.#options.onGroupDue(nextMs)
    this.#release()
    return due
  }

  /** Ends taken marks. A group that has been marked again rests in proportion to the rows that were read. */
  finish(marks: readonly Mark[], inputRows: number): void {
    for (const { id } of marks) {
      this.#taken.delete(id)
      const next = this.#waiting.get(id)
      const hadFailed = this.#failures.delete(id)
      if (next === undefined) continue
      next.notBeforeMs = this.#options.clock.monotonicMs() + (REST_MS_PER_INPUT_ROW * inputRows) / marks.length
      if (hadFailed) this.#options.onGroupDue(this.#dueMs(next))
    }
    if (this.#taken.size === 0) this.#release()
  }

  /** Puts a taken mark back after an error. It keeps its number and its age. */
  retry({ id, number, createdMs }: Mark, cause: Error | string): void {
    this.#taken.delete(id)
    this.#mark(id, (mark, nowMs) => {
      mark.number = number
      mark.createdMs = createdMs
      this.#failures.set(id, nextFailure(this.#failures.get(id) ?? null, cause, nowMs))
    })
  }

  /** Marks a group that has failed within a wider mark. It gets the lowest number, so that the waits for that mark cover it. */
  isolate(id: GroupId): void {
    this.watches.touch(id)
    this.#mark(id, (mark) => (mark.number = 1))
  }

  /** Leaves a taken mark that is too large for a batch to a scan. A range over several buckets is divided instead. */
  defer({ id, token, range, number }: Mark): void {
    const parts = range === null ? [] : splitAtBuckets(range, DEFERRED_PARTS)
    if (parts.length <= 1) return this.markBuckets(bucketOf(token.high), number)
    this.#queue.add(new Set(parts.map((part) => rangeId(part, prefixIn(id)))), number)
    this.#release()
  }

  /** REQUIRES: the buckets that were taken before are finished. */
  takeBuckets(): MarkedBuckets {
    this.#takenBuckets = this.#waitingBuckets
    this.#waitingBuckets = NO_BUCKETS
    return this.#takenBuckets
  }

  finishBuckets(): void {
    this.#takenBuckets = NO_BUCKETS
  }

  /** The groups that `mayFail` accepts do not count once they have failed. */
  haveEnded(upTo: number, mayFail: (id: GroupId) => boolean = () => false): boolean {
    if (Math.min(this.#waitingBuckets.number, this.#takenBuckets.number) <= upTo) return false
    for (const marks of [this.#taken.values(), this.#waiting.values()])
      for (const { id, number } of marks) if (number <= upTo && !(this.#failures.has(id) && mayFail(id))) return false
    return this.#queue.lowestNumber > upTo
  }

  /** Whether such a mark is on a group of which this is the first live replica, and has not failed. */
  hasOwn(upTo: number): boolean {
    for (const marks of [this.#taken.values(), this.#waiting.values()])
      for (const { id, number, rank } of marks) if (number <= upTo && rank === 0 && !this.#failures.has(id)) return true
    return false
  }

  /** Returns whether all marks up to this number have ended. If not, it shortens their delays. */
  hurry(number: number, isOwnOnly = false): boolean {
    if (this.haveEnded(number)) return true
    const nowMs = this.#options.clock.monotonicMs()
    const others = Math.max(isOwnOnly ? 0 : number, this.#awaited.others)
    this.#awaited = { number: Math.max(number, this.#awaited.number), others, untilMs: nowMs + AWAITED_MS }
    this.#options.onGroupDue(nowMs)
    this.#options.onBuckets()
    return false
  }

  get areBucketsAwaited(): boolean {
    return this.isAwaited(this.#waitingBuckets.number)
  }

  delayMs(rank: number, number: number): number {
    return (this.isAwaited(number) ? AWAITED_DELAY_MS : DELAY_MS) * (1 + 3 * rank)
  }

  isAwaited(number: number): boolean {
    return number <= this.#awaited.number && this.#options.clock.monotonicMs() < this.#awaited.untilMs
  }

  #dueMs(
    { id, rank, isPrompt, number, createdMs, fromMs, pauseMs, notBeforeMs }: Mark,
    lowestQueued = this.#queue.lowestNumber,
  ): number {
    const failure = this.#failures.get(id)
    const retryMs = failure === undefined ? 0 : retryAtMs(failure, this.isAwaited(number))
    // Queued groups need this mark's place, so a wait for them hurries it too.
    const urgency = Math.min(number, lowestQueued)
    if (this.isAwaited(urgency) && (rank === 0 || urgency <= this.#awaited.others))
      return Math.max(notBeforeMs, retryMs, createdMs + AWAITED_DELAY_MS * rank)
    const delayedMs = this.delayMs(rank, Infinity) + fromMs + pauseMs
    const deferredMs = rank === 0 ? 0 : Math.min(this.#otherWorkedMs + DELAY_MS, createdMs + MAX_RESTART_MS)
    return Math.max(notBeforeMs, retryMs, deferredMs, isPrompt ? Math.min(delayedMs, this.#promptMs) : delayedMs)
  }

  #mark(id: GroupId, adjust: (mark: Mark, nowMs: number) => void): void {
    const nowMs = this.#options.clock.monotonicMs()
    let mark = this.#waiting.get(id)
    if (mark === undefined) {
      const range = rangeIn(id)
      const token = range?.end ?? tokenOf(keyIn(id))
      const rank = this.#options.rankAt(token)
      if (rank < 0) return
      if (this.#waitingBytes > this.#options.maxBytes) this.#overflow()
      const pauseMs = this.#pauses.get(id) ?? 0
      mark = {
        id,
        token,
        range,
        rank,
        number: ++this.lastNumber,
        createdMs: nowMs,
        writtenMs: -Infinity,
        isPrompt: false,
        fromMs: nowMs,
        pauseMs,
        notBeforeMs: 0,
      }
      this.#waiting.set(id, mark)
      this.#waitingBytes += ENTRY_BYTES + id.length
    }
    adjust(mark, nowMs)
    this.#options.onGroupDue(this.#dueMs(mark))
  }

  /** Failing marks take no place, so that they cannot hold up the queue. */
  #release(): void {
    const { maxReleased, maxBytes } = this.#options
    const hasRoom = (): boolean => this.#waiting.size < maxReleased && this.#waitingBytes < maxBytes / 2
    const isOwn = (id: GroupId): boolean => this.#options.rankAt(rangeIn(id)?.end ?? tokenOf(keyIn(id))) === 0
    const markAll = (take: () => Queued | null): void => {
      while (hasRoom() || this.#waiting.size <= this.#failures.size) {
        const next = take()
        if (next === null) return
        this.#mark(next.id, (mark) => {
          mark.number = Math.min(mark.number, next.number)
          mark.isPrompt = mark.rank === 0
        })
      }
    }
    if (this.#queue.size === 0) return
    markAll(() => this.#queue.takeOwn(isOwn))
    const { lowestNumber } = this.#queue
    if (this.hasOwn(lowestNumber)) return
    markAll(() => this.#queue.takeOthers(lowestNumber))
    // The oldest batch may have ended without a mark, which would leave nothing to call this again.
    if (this.#queue.lowestNumber > lowestNumber) this.#release()
  }

  /** Leaves all waiting groups to a scan, which is cheaper for each, and lets new changes overtake them. */
  #overflow(): void {
    const marks = [...this.#waiting.values()]
    this.markBuckets(
      marks.reduce(
        (all, { range }) => (range === null ? all : all | bucketsTouching(range)),
        bucketsAt(new Set(marks.map(({ token }) => bucketIndex(token.high)))),
      ),
      minOf(marks.map(({ number }) => number)),
    )
    for (const { id } of marks) this.#failures.delete(id)
    this.#waiting.clear()
    this.#waitingBytes = 0
  }

  #all(): Mark[] {
    return [...this.#waiting.values(), ...this.#taken.values()]
  }
}
