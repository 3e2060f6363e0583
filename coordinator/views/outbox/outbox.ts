// The outbox holds a base replica's obligations and delivers them to the view replicas, retrying until each is
// acknowledged (docs/internals/views.md, section 4). The code calls the replicas of a view key its owners.
//
// 1. `add` takes an obligation from a commit log record, and `addBuilt` from the view builder. There is at most one per
//    view, base row and view key. A newer one replaces the older one, gets a new version, and must reach all replicas
//    again.
// 2. At the end of the event loop iteration, the entry is built once from the current base row and added to the open
//    batch of each replica. Little is built while a log sync is awaited, so a row that changes often is sent once per
//    sync.
// 3. The batches are then sealed. They are sent once everything that they were built from is durable: the records of
//    their obligations and any other writes to those rows. One sync serves all batches.
// 4. A replica acknowledges a batch once it is durable there. The ack counts for each obligation that still has the
//    version that was sent. The last replica's ack completes the obligation and releases its log segment.
// 5. An entry that times out or is rejected is built and sent again. For a replica that is down, that happens when it
//    comes back. When range ownership changes, every open obligation also goes to the new replicas.
//
// outbox-obligation.ts describes an obligation's states, target-queue.ts the queues, and outbox-sender.ts steps 2 and
// 3. The order of sending does not matter, because view entries merge commutatively.
//
// INVARIANT: every obligation is here or in a dirty range (a token range marked for repair; see dirty-ranges.ts),
// unless all replicas of its view key have acknowledged a row state at least as new as the one that caused it.
//
// INVARIANT: for every obligation here that was logged, a held segment contains one of its records, and a durable one
// if any of its records is durable.
//
// Memory is bounded (overflow.ts). Above a quarter of MAX_OPEN, obligations that wait only for replicas that are down
// are parked: they are kept only in the commit log until one of those replicas is up. Above MAX_OPEN, new obligations
// are kept only in the log too. They are read back when at least half of the limit is free.
import { maxOf } from "../../../data/arrays.ts"
import { DEFAULT_SIZES, type InternalSizes } from "../../../data/internal-sizes.ts"
import type { LocalStore, LogPosition } from "../../../data/local-store.ts"
import type { TableId, TableSchema } from "../../../data/schema.ts"
import { tokenOf } from "../../../data/token.ts"
import type { Token } from "../../../data/topology.ts"
import type { ReportBug } from "../../../runtime/bugs.ts"
import { CLOCK_TICK_MS, type Clock, type Timer } from "../../../runtime/clock.ts"
import { Buffer, assert } from "../../../runtime/pure.ts"
import type { Liveness, Snapshot } from "../../cluster/cluster-metadata.ts"
import type { Trace } from "../../requests/trace.ts"
import {
  baseOf,
  checkObligation,
  isSelfWritten,
  keyEndOf,
  keyStart,
  nameOf,
  tokenHighOf,
  tokenLowOf,
  viewOf,
  withoutSelfWritten,
} from "../entries/obligation.ts"
import { type BacklogPolicy, Overflow } from "./overflow.ts"
import { LogHolds } from "./log-holds.ts"
import { Obligation } from "./outbox-obligation.ts"
import { RESEND_AFTER_MS } from "./outbox-batch.ts"
import { type Delivery, OutboxSender } from "./outbox-sender.ts"
import { PartialEntries } from "./partial-entries.ts"
import { RowObligations } from "./row-obligations.ts"
import { TargetQueue } from "./target-queue.ts"
import { VersionTimes } from "./version-times.ts"

/**
 * An unacknowledged batch is forgotten after this time, and a later ack is ignored. Receivers reject batches this old
 * anyway (VIEW_MESSAGE_MAX_AGE_MS).
 */
const FORGET_AFTER_MS = 90_000
/**
 * The most obligations that `pendingTokensOf` examines. It hashes a key for each, so more would stall client requests.
 */
const MAX_LISTED = 10_000
/** Bounds the work of parking obligations in one event loop iteration. */
const MAX_PARKED_PER_TURN = 1000
/**
 * The limit on obligations in memory, at 300 to 400 bytes each. Reading a log segment back can exceed it by one
 * segment.
 */
export const MAX_OPEN = 200_000
/** An obligation with a longer record counts as several towards MAX_OPEN. */
const USUAL_RECORD_BYTES = 256
/**
 * The limit on unacknowledged entries per replica. It allows about four batches, so that neither side idles during the
 * other's log sync.
 */
const MAX_IN_FLIGHT_ENTRIES = 8192
/** The `#ready` array is compacted once this many of its elements have been consumed. */
const MAX_TAKEN = 10_000

export interface OutboxOptions {
  readonly self: number
  readonly store: () => LocalStore
  readonly current: () => Snapshot
  readonly liveness: Liveness
  readonly clock: Clock
  readonly reportBug: ReportBug
  readonly delivery: Delivery
  /** The limit on obligations in memory, normally MAX_OPEN. */
  readonly maxOpen: number
  readonly backlog: BacklogPolicy
  readonly sizes?: InternalSizes
  /** The partial entries from the write path, which omit a large row's unchanged data (partial-entries.ts). */
  readonly partials?: PartialEntries
}

/** Returns how much `count` obligations, whose records total `bytes`, count towards MAX_OPEN. */
export function loadOf(count: number, bytes: number): number {
  return Math.max(count, Math.floor(bytes / USUAL_RECORD_BYTES))
}

export class Outbox {
  readonly times = new VersionTimes()
  readonly byRow = new RowObligations()
  readonly overflow: Overflow
  readonly #options: OutboxOptions
  readonly #sender: OutboxSender
  readonly #byName = new Map<string, Obligation>()
  /** The total size of the records in `#byName`. */
  #bytes = 0
  readonly #sizes: InternalSizes
  readonly #partials: PartialEntries
  #lastVersion = 0
  readonly #holds: LogHolds
  /** The queue of unresolved obligations. Its live part starts at `#firstReady`. */
  #ready: Obligation[] = []
  #firstReady = 0
  #pumpIsSet = false
  readonly #queues = new Map<number, TargetQueue>()
  readonly #maxOpen: number
  #timer: Timer | null = null
  #stopped = false

  constructor(options: OutboxOptions) {
    this.#options = options
    this.#maxOpen = options.maxOpen
    this.overflow = new Overflow(options.store, options.backlog, options.reportBug)
    this.#holds = new LogHolds(options.store, options.clock)
    this.#sizes = options.sizes ?? DEFAULT_SIZES
    this.#partials = options.partials ?? new PartialEntries()
    this.#sender = new OutboxSender(
      { ...options, sizes: this.#sizes, partials: this.#partials },
      { progressed: () => this.#pumpSoon(), nothingToSend: (obligation) => this.#complete(obligation) },
    )
  }

  get #load(): number {
    return loadOf(this.#byName.size, this.#bytes)
  }

  /**
   * The number of obligations that are not complete. One that exists only in the commit log may be counted once per
   * record.
   */
  get size(): number {
    return this.#byName.size + this.overflow.size
  }

  /** The number of obligations in memory. */
  get kept(): number {
    return this.#byName.size
  }

  /** The obligations in memory. */
  get obligations(): Iterable<Obligation> {
    return this.#byName.values()
  }

  /**
   * The latest version assigned. Each record that the outbox takes gets the next version, starting from 1 after a
   * restart.
   */
  get lastVersion(): number {
    return this.#lastVersion
  }

  /**
   * The back-pressure signal: the longest queue of any live view replica, plus updates not yet queued. Replicas that
   * are down are excluded, so that an outage does not throttle writes.
   */
  get liveBacklog(): number {
    const queued = [...this.#queues.values()]
      .filter(({ target }) => this.#isUp(target))
      .map(({ length, inFlight }) => length + inFlight)
    return maxOf(queued, 0) + this.#ready.length - this.#firstReady + this.overflow.unsent
  }

  /**
   * Returns the tokens of the base partitions that have pending view updates, or "all" if they are unknown or too many
   * to list. Compaction must not purge their tombstones, which the views still have to receive (rule F2 in
   * docs/internals/views.md).
   */
  pendingTokensOf(base: TableId): readonly Token[] | "all" {
    if (this.overflow.size > 0 || this.#byName.size > MAX_LISTED) return "all"
    const tokens: Token[] = []
    for (const { bytes } of this.#byName.values())
      if (baseOf(bytes) === base) tokens.push(tokenOf(bytes.subarray(keyStart, keyEndOf(bytes))))
    return tokens
  }

  start(): void {
    const { clock } = this.#options
    const noteTime = (): void => this.times.note(this.#lastVersion, clock.monotonicMs(), this.overflow.size > 0)
    noteTime()
    this.#timer = clock.every(CLOCK_TICK_MS, () => {
      this.#sweep()
      noteTime()
    })
  }

  stop(): void {
    this.#stopped = true
    this.#sender.stop()
    if (this.#timer !== null) this.#options.clock.cancel(this.#timer)
  }

  /**
   * Adds an obligation from a commit log record, and keeps `bytes` without copying. If memory is full, the obligation
   * stays only in the log. Throws CorruptionError.
   */
  add(bytes: Uint8Array, position: LogPosition, trace: Trace | null = null): void {
    const record = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    checkObligation(record)
    const name = nameOf(record)
    const partial = this.#partials.take(record)
    // Replacing an existing obligation takes no extra memory, so it is allowed even at the limit.
    if (this.#load >= this.#maxOpen && !this.#byName.has(name))
      this.overflow.spill(position.segment, record, ++this.#lastVersion)
    else {
      // If anything has overflowed, an earlier update of this row may be unsent, and the replicas need the whole entry.
      const obligation = this.#upsert(name, record, this.overflow.size === 0 ? partial : null)
      this.#holds.keep(obligation, position)
      if (trace !== null) this.#trace(obligation, trace)
    }
  }

  /** Attaches a write's trace to the obligation. The trace of an earlier write that was coalesced into it ends here. */
  #trace(obligation: Obligation, trace: Trace): void {
    obligation.trace?.end()
    obligation.trace = trace.fork()
    obligation.trace?.event("Sending the changed row to the view replicas")
  }

  /**
   * Registers a commit log segment whose obligations are all pending but have not been read. REQUIRES: the segment
   * exists.
   */
  addSegment(segment: number): void {
    this.overflow.spill(segment, null, ++this.#lastVersion)
  }

  /**
   * Adds an obligation from a segment that is being read back, unless the outbox already has one for the same view key.
   */
  #addAgain(bytes: Uint8Array, position: LogPosition, sinceVersion: number): void {
    const record = this.#recovered(bytes)
    const name = nameOf(record)
    if (!this.#byName.has(name)) this.#holds.keep(this.#upsert(name, record), position)
    this.#byName.get(name)?.standsFor(sinceVersion)
    this.times.readBack(this.#lastVersion)
  }

  /** Adds an obligation that was replayed from the commit log at startup. */
  addReplayed(bytes: Uint8Array, position: LogPosition): void {
    this.add(this.#recovered(bytes), position)
  }

  /**
   * Checks a record that was read from the log. It may stand in for later records of its view key. With UNNEST, those
   * may have had no room for this node's own entry (derive.ts), so the entry is sent to this node too.
   */
  #recovered(bytes: Uint8Array): Buffer {
    const record = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    checkObligation(record)
    const view = this.#options.current().schema.tableById(viewOf(record))
    return view?.view?.unnest === undefined ? record : withoutSelfWritten(record)
  }

  #readBackOverflow(): void {
    if (this.overflow.size === 0 || this.#stopped || this.#load > this.#maxOpen / 2) return
    const { liveness } = this.#options
    this.overflow.readNext(
      (node) => liveness.isAlive(node),
      (bytes, position, sinceVersion) => this.#addAgain(bytes, position, sinceVersion),
      () => this.#readBackOverflow(),
    )
  }

  /**
   * Bounds the commit log that is kept for replicas that are down, by converting the oldest segments to dirty ranges.
   */
  #boundLog(): void {
    if (this.#stopped || this.size === 0 || !this.overflow.isOverLimit(this.#holds.segments)) return
    this.#park(0)
    this.overflow.collapseNext(
      (node) => this.#isUp(node),
      () => this.#boundLog(),
    )
  }

  /**
   * Evicts obligations that wait only for replicas that are down, until the load is at most `maxLoad` or
   * MAX_PARKED_PER_TURN have been examined. They remain in the commit log.
   */
  #park(maxLoad: number): void {
    let left = MAX_PARKED_PER_TURN
    for (const queue of this.#queues.values()) {
      if (this.#isUp(queue.target)) continue
      for (let tries = queue.length; tries > 0 && left > 0 && this.#load > maxLoad; tries--, left--) {
        const obligation = queue.take()
        if (obligation === null) break
        if (!obligation.isPendingFor(queue.target)) continue
        const { hold, missing } = obligation
        // An obligation that a view builder waits for stays in memory. It may not be in the log, and its callback would
        // be lost.
        if (hold === null || obligation.onDone !== null || missing.some((target) => this.#isUp(target)))
          queue.wait(obligation)
        else {
          // Register with the overflow before releasing the obligation's hold, so that the segment is held throughout.
          this.overflow.park(hold.segment, obligation)
          obligation.park()
          this.#forget(obligation)
        }
      }
    }
  }

  /**
   * Adds an obligation from the view builder, and calls `onDone` when it completes. It is not logged, because an
   * interrupted build resumes from an earlier checkpoint.
   */
  addBuilt(bytes: Buffer, onDone: () => void): void {
    const obligation = this.#upsert(nameOf(bytes), bytes)
    const before = obligation.onDone
    obligation.onDone =
      before === null
        ? onDone
        : () => {
            before()
            onDone()
          }
  }

  /**
   * Handles the ack of a batch. `target` has made all entries durable except those at the indexes in `refused`, which
   * must be built and sent again.
   */
  handleAck(target: number, number: number, refused: readonly number[]): void {
    const queue = this.#queues.get(target)
    const batch = queue?.acknowledged(number) ?? null
    if (queue === undefined || batch === null) return
    const { obligations, versions } = batch
    for (let index = 0; index < obligations.length; index++) {
      const obligation = obligations[index] as Obligation
      if (obligation.version !== versions[index] && !refused.includes(index))
        obligation.noteEarlier(target, versions[index] as number)
      // An ack for an older version must not complete the obligation, or the view would keep the older row.
      if (!obligation.isPendingFor(target, versions[index])) continue
      if (refused.length > 0 && refused.includes(index)) queue.retryLater(obligation)
      else if (obligation.acknowledge(target)) this.#complete(obligation)
    }
    if (queue.isWaiting) this.#pumpSoon()
  }

  /** Allocates a batch number for a backfill batch, which bypasses the outbox. The outbox ignores its ack. */
  nextNumber(target: number): number {
    return this.#queue(target).nextNumber()
  }

  /** Resumes sending when a node comes up. */
  nodeUp(_target: number): void {
    this.#pumpSoon()
  }

  /**
   * Applies a metadata change to the open obligations. New replicas of a view key are added, former replicas are
   * removed, and the obligations of dropped views are completed (docs/internals/views.md, section 8). It must be called
   * before anything is sent under the new epoch.
   */
  metadataChanged(next: Snapshot, previous: Snapshot): void {
    if (next.schema === previous.schema && haveEqualOwners(next, previous)) return
    for (const obligation of this.#byName.values()) {
      const view = next.schema.tableById(viewOf(obligation.bytes))
      if (view === null) this.#complete(obligation)
      else if (!obligation.isUnresolved) this.#correctTargets(obligation, view, next)
    }
    for (const target of this.#queues.keys()) if (!next.nodes.has(target)) this.#queues.delete(target)
    this.overflow.ownersChanged()
  }

  #correctTargets(obligation: Obligation, view: TableSchema, snapshot: Snapshot): void {
    const { write } = snapshot.placement(view.keyspace, tokenHighOf(obligation.bytes), tokenLowOf(obligation.bytes))
    const corrected = obligation.missing.filter((target) => write.includes(target))
    for (const owner of write) {
      if (obligation.owners.includes(owner)) continue
      corrected.push(owner)
      this.#queue(owner).wait(obligation)
    }
    if (corrected.length === 0) {
      this.#complete(obligation)
      return
    }
    obligation.changeOwners(write, corrected)
    this.#pumpSoon()
  }

  /**
   * Creates or renews the obligation, and queues it to be resolved. `partial` is the write's partial entry, if it has
   * one (partial-entries.ts).
   */
  #upsert(name: string, bytes: Buffer, partial: Buffer | null = null): Obligation {
    const version = ++this.#lastVersion
    let obligation = this.#byName.get(name)
    const before = obligation?.version ?? 0
    const isListed = obligation?.isUnresolved === true
    this.#bytes += bytes.length - (obligation?.bytes.length ?? 0)
    if (obligation === undefined) this.#byName.set(name, (obligation = new Obligation(name, bytes, version)))
    else obligation.renew(bytes, version)
    this.byRow.add(obligation)
    if (partial === null) this.#partials.forget(obligation)
    else this.#partials.add(obligation, before, partial, this.#options.current().epoch)
    if (isListed) return obligation
    this.#ready.push(obligation)
    this.#pumpSoon()
    return obligation
  }

  #pumpSoon(): void {
    if (this.#pumpIsSet || this.#stopped || !this.#mayBuild) return
    this.#pumpIsSet = true
    this.#options.clock.atTurnEnd(() => {
      this.#pumpIsSet = false
      if (!this.#stopped) this.#pump()
    })
  }

  /**
   * Whether to build entries now. While a log sync is awaited, building is postponed so that repeated changes to a row
   * are sent once, unless a large backlog has built up.
   */
  get #mayBuild(): boolean {
    if (this.#sender.isIdle) return true
    return this.#sender.mayWaitMore && this.#ready.length - this.#firstReady >= this.#sizes.viewEntriesPerTurn
  }

  /**
   * Builds entries for the unresolved obligations, then for those queued for replicas whose flow-control window has
   * room. It builds a bounded number per event loop iteration and reschedules itself for the rest. Finally it seals and
   * sends the batches.
   */
  #pump(): void {
    this.#sender.newRound()
    let left = this.#sizes.viewEntriesPerTurn
    const ready = this.#ready
    while (left > 0 && this.#firstReady < ready.length) {
      this.#resolve(ready[this.#firstReady++] as Obligation)
      left--
    }
    if (this.#firstReady === ready.length || this.#firstReady > MAX_TAKEN) {
      this.#ready = ready.slice(this.#firstReady)
      this.#firstReady = 0
    }
    for (const queue of this.#queues.values()) {
      while (left > 0 && this.#canSend(queue)) {
        const obligation = queue.take()
        if (obligation === null) break
        if (!obligation.isPendingFor(queue.target)) continue
        this.#sender.build(obligation, [queue])
        left--
      }
    }
    if (this.#load > this.#maxOpen / 4) this.#park(this.#maxOpen / 4)
    if (left <= 0 && !this.#sender.hasSealed) this.#pumpSoon()
    else this.#sender.send(this.#queues.values())
  }

  #canSend(queue: TargetQueue): boolean {
    return queue.hasRoom && this.#isUp(queue.target)
  }

  #isUp(target: number): boolean {
    return target === this.#options.self || this.#options.liveness.isAlive(target)
  }

  /**
   * Looks up the replicas of the view key. It builds the entry for those that can take it now, and queues it for the
   * others.
   */
  #resolve(obligation: Obligation): void {
    // The obligation was completed while it was queued, because its view was dropped.
    if (!obligation.isUnresolved) return
    const { self, current } = this.#options
    const { bytes } = obligation
    const view = current().schema.tableById(viewOf(bytes))
    if (view === null) {
      this.#complete(obligation)
      return
    }
    const owners = current().placement(view.keyspace, tokenHighOf(bytes), tokenLowOf(bytes)).write
    const missing: number[] = []
    for (const target of owners) if (target !== self || !isSelfWritten(bytes)) missing.push(target)
    if (missing.length === 0) {
      this.#complete(obligation)
      return
    }
    obligation.resolve(owners, missing)
    const now: TargetQueue[] = []
    for (const target of missing) {
      const queue = this.#queue(target)
      if (!queue.isWaiting && this.#canSend(queue)) now.push(queue)
      else queue.wait(obligation)
    }
    if (now.length > 0) this.#sender.build(obligation, now)
  }

  #queue(target: number): TargetQueue {
    let queue = this.#queues.get(target)
    if (queue === undefined) {
      queue = new TargetQueue(target, MAX_IN_FLIGHT_ENTRIES, this.#sizes.viewWindowBytes)
      this.#queues.set(target, queue)
    }
    return queue
  }

  #complete(obligation: Obligation): void {
    obligation.complete()
    this.#forget(obligation)
    obligation.onDone?.()
  }

  /** Removes the obligation from memory and releases its log segment. */
  #forget(obligation: Obligation): void {
    const wasKept = this.#byName.delete(obligation.name)
    assert(wasKept && !obligation.isOpen, "an obligation leaves the outbox once, when it is completed or parked")
    this.byRow.remove(obligation)
    this.#bytes -= obligation.bytes.length
    assert(this.#bytes > 0 === this.#byName.size > 0, "the bytes are those of the obligations in memory")
    this.#partials.forget(obligation)
    for (const target of obligation.waitsFor) this.#queues.get(target)?.noteEnded()
    this.#holds.releaseFor(obligation)
  }

  /**
   * Periodic maintenance: it bounds the retained log, reads overflowed obligations back, and requeues entries that
   * timed out or were rejected.
   */
  #sweep(): void {
    this.#boundLog()
    this.#readBackOverflow()
    const nowMs = this.#options.clock.monotonicMs()
    for (const queue of this.#queues.values()) {
      queue.readmit()
      for (const { obligations, versions, target } of queue.expire(nowMs - RESEND_AFTER_MS, nowMs - FORGET_AFTER_MS)) {
        for (let index = 0; index < obligations.length; index++) {
          const obligation = obligations[index] as Obligation
          if (obligation.isPendingFor(target, versions[index])) queue.wait(obligation)
        }
      }
    }
    this.#pumpSoon()
  }

  /**
   * Asserts, for simulations, that no obligation has been lost: each is queued or in flight for every replica that
   * still needs it. Returns the number of obligations checked.
   */
  check(): number {
    if (this.#byName.size === 0) return 0
    // These sets are built lazily, because simulations spend a tenth of their time in this method.
    let listed: Set<Obligation> | undefined
    const expected: (Set<Obligation> | undefined)[] = []
    for (const obligation of this.#byName.values()) {
      obligation.check()
      if (obligation.isUnresolved)
        assert(
          (listed ??= new Set(this.#ready.slice(this.#firstReady))).has(obligation),
          "every unresolved obligation is in the ready queue",
        )
      for (const target of obligation.missing)
        assert(
          (expected[target] ??= this.#queues.get(target)?.expected())?.has(obligation) === true,
          "an obligation is queued or in flight for every missing replica",
        )
    }
    return this.#byName.size
  }
}

/**
 * Whether range ownership is the same in both snapshots for every keyspace. A placement's `since` is the epoch of the
 * keyspace's last ownership change.
 */
function haveEqualOwners(next: Snapshot, previous: Snapshot): boolean {
  for (const name of next.schema.keyspaces.keys())
    if (next.ownersEpoch(name) !== previous.ownersEpoch(name)) return false
  return true
}
