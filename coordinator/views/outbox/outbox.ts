// The obligations of one base replica that are not discharged yet, and their delivery (views.md, section 4).
//
// 1. `add` takes an obligation from a log record (or from the builder). One per (view, base row, view key): a newer one
//    takes the older one's place, with a version of its own and all targets again.
// 2. At the end of the turn an entry is built from the base row as it is then, once, and added to the batch that is gathered
//    for each owner of the view key. While a sync is waited for nothing is built, so that what changes meanwhile is told once.
// 3. When all is built the batches are sealed. They leave when everything that they were built from is durable: the records of
//    their obligations, and whatever else the rows held. One sync serves all of them.
// 4. An owner answers for a whole batch when it has it on its disk. The answer counts for each obligation that still has the
//    version that was sent. With the last owner's the obligation is discharged and its log segment free.
// 5. What is not answered in time, was refused, or could not be sent, is built and sent again; for an owner that is
//    down: when it is up. When ownership changes, new owners are owed everything that is still open.
//
// What state an obligation is in is said in outbox-obligation.ts, and where it is meanwhile in target-queue.ts; 2 and 3 are
// outbox-sender.ts's.
//
// INVARIANT: an obligation is here or in a dirty range, or every owner of its view key acknowledged a state at least as new as the one it
// was made for. INVARIANT: some log segment that is held has a record of every obligation here that has a record, and a durable
// one if one of its records is durable. Order of sending is irrelevant.
//
// Its memory is bounded (overflow.ts). What is owed to nobody but owners that are down stays in the log alone when a quarter of
// MAX_OPEN is taken, until one of them is up; and above MAX_OPEN anything new does. It is read back when half is free.
import { maxOf } from "../../../data/arrays.ts"
import { DEFAULT_SIZES, type InternalSizes } from "../../../data/internal-sizes.ts"
import type { LocalStore, LogPosition } from "../../../data/local-store.ts"
import type { TableId, TableSchema } from "../../../data/schema.ts"
import { tokenOf } from "../../../data/token.ts"
import type { Token } from "../../../data/topology.ts"
import { BEAT_MS, type Clock, type Timer } from "../../../runtime/clock.ts"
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
} from "../entries/obligation.ts"
import { type Backlog, Overflow } from "./overflow.ts"
import { LogHolds } from "./log-holds.ts"
import { Obligation } from "./outbox-obligation.ts"
import { RESEND_AFTER_MS } from "./outbox-batch.ts"
import { type Delivery, OutboxSender } from "./outbox-sender.ts"
import { PartialEntries } from "./partial-entries.ts"
import { TargetQueue } from "./target-queue.ts"
import { VersionTimes } from "./version-times.ts"

/** An answer that comes later than this does not count: receivers refuse what is so old (VIEW_MESSAGE_MAX_AGE_MS). */
const FORGET_AFTER_MS = 90_000
/** Listing more than this would hold up requests: it hashes a key for each. */
const MAX_LISTED = 10_000
/** Parked in one turn. */
const MAX_PARKED_PER_TURN = 1000
/** Obligations in memory, 300 to 400 bytes each; a segment that is read back comes on top. */
export const MAX_OPEN = 200_000
/** An obligation with a longer record counts as several. */
const USUAL_RECORD_BYTES = 256
/** Entries on the way to one owner: more wait here. Some four batches, so that neither side waits for the other's syncs. */
const WINDOW = 8192
/** Resolved ones kept in the list before it is copied. */
const MAX_TAKEN = 10_000

export interface OutboxOptions {
  readonly self: number
  readonly store: () => LocalStore
  readonly current: () => Snapshot
  readonly liveness: Liveness
  readonly clock: Clock
  readonly delivery: Delivery
  /** Obligations kept in memory. */
  readonly maxOpen: number
  readonly backlog: Backlog
  readonly sizes?: InternalSizes
  /** Those that the derivation of writes fills. */
  readonly partials?: PartialEntries
}

/** How much of MAX_OPEN is taken by so many obligations with records of so many bytes. */
export function loadOf(count: number, bytes: number): number {
  return Math.max(count, Math.floor(bytes / USUAL_RECORD_BYTES))
}

export class Outbox {
  readonly times = new VersionTimes()
  readonly #options: OutboxOptions
  readonly #sender: OutboxSender
  readonly #byName = new Map<string, Obligation>()
  /** Of the records in #byName. */
  #bytes = 0
  readonly #sizes: InternalSizes
  readonly #partials: PartialEntries
  #lastVersion = 0
  readonly #holds: LogHolds
  /** Those at [#firstReady, …) are to be resolved. */
  #ready: Obligation[] = []
  #firstReady = 0
  #pumpIsSet = false
  readonly #queues = new Map<number, TargetQueue>()
  readonly #overflow: Overflow
  readonly #maxOpen: number
  #timer: Timer | null = null
  #stopped = false

  constructor(options: OutboxOptions) {
    this.#options = options
    this.#maxOpen = options.maxOpen
    this.#overflow = new Overflow(options.store, options.backlog)
    this.#holds = new LogHolds(options.store, options.clock)
    this.#sizes = options.sizes ?? DEFAULT_SIZES
    this.#partials = options.partials ?? new PartialEntries()
    this.#sender = new OutboxSender(
      { ...options, sizes: this.#sizes, partials: this.#partials },
      { left: () => this.#pumpSoon(), nothingToTell: (obligation) => this.#discharge(obligation) },
    )
  }

  get #load(): number {
    return loadOf(this.#byName.size, this.#bytes)
  }

  /** Obligations not discharged; of those that are in the log alone, how often they were passed over. */
  get size(): number {
    return this.#byName.size + this.#overflow.size
  }

  /** Of these, how many are in memory. */
  get kept(): number {
    return this.#byName.size
  }

  /** Those in memory. */
  get obligations(): Iterable<Obligation> {
    return this.#byName.values()
  }

  /** Every record that is taken gets the next version, from 1 at each start. */
  get lastVersion(): number {
    return this.#lastVersion
  }

  /** What the slowest owner that is up has still to take. */
  get pressing(): number {
    const queued = [...this.#queues.values()]
      .filter(({ target }) => this.#isUp(target))
      .map(({ length, inFlight }) => length + inFlight)
    return maxOf(queued, 0) + this.#ready.length - this.#firstReady + this.#overflow.untold
  }

  /** Tokens of the base table's partitions with rows about which something is owed (F2); "all" when they are not known, or too many to list. */
  owedOf(base: TableId): readonly Token[] | "all" {
    if (this.#overflow.size > 0 || this.#byName.size > MAX_LISTED) return "all"
    const tokens: Token[] = []
    for (const { bytes } of this.#byName.values())
      if (baseOf(bytes) === base) tokens.push(tokenOf(bytes.subarray(keyStart, keyEndOf(bytes))))
    return tokens
  }

  start(): void {
    const { clock } = this.#options
    const noteTime = (): void => this.times.note(this.#lastVersion, clock.monotonicMs(), this.#overflow.size > 0)
    noteTime()
    this.#timer = clock.every(BEAT_MS, () => {
      this.#sweep()
      noteTime()
    })
  }

  stop(): void {
    this.#stopped = true
    this.#sender.stop()
    if (this.#timer !== null) this.#options.clock.cancel(this.#timer)
  }

  /** An obligation of a log record; `bytes` is kept. Null: there was no room, and it is in the log alone. Throws CorruptionError. */
  add(bytes: Uint8Array, position: LogPosition, trace: Trace | null = null): Obligation | null {
    const own = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    checkObligation(own)
    const name = nameOf(own)
    const partial = this.#partials.take(own)
    // One that is known takes no more room.
    if (this.#load >= this.#maxOpen && !this.#byName.has(name)) this.#overflow.pass(position.segment)
    else {
      // An earlier record of the row may be in the log alone: then its owners need the whole entry.
      const obligation = this.#upsert(name, own, this.#overflow.size === 0 ? partial : null)
      this.#holds.keep(obligation, position)
      if (trace !== null) this.#trace(obligation, trace)
      return obligation
    }
    return null
  }

  /** One that is told together with a newer one ends there. */
  #trace(obligation: Obligation, trace: Trace): void {
    obligation.trace?.end()
    obligation.trace = trace.fork()
    obligation.trace?.event("Telling the owners of a view of the changed row")
  }

  /** All obligations of a log segment are owed, but are not read yet. REQUIRES: the segment is there. */
  addSegment(segment: number): void {
    this.#overflow.pass(segment)
  }

  /** One of a segment that is read again. A newer record of it, if there is one, says all that this says. */
  #addAgain(bytes: Uint8Array, position: LogPosition): void {
    const own = bytes as Buffer
    checkObligation(own)
    const name = nameOf(own)
    if (!this.#byName.has(name)) this.#holds.keep(this.#upsert(name, own), position)
    this.times.readBack(this.#lastVersion)
  }

  #makeUseOfRoom(): void {
    if (this.#overflow.size === 0 || this.#stopped || this.#load > this.#maxOpen / 2) return
    const { liveness } = this.#options
    this.#overflow.readNext(
      (node) => liveness.isAlive(node),
      (bytes, position) => this.#addAgain(bytes, position),
      () => this.#makeUseOfRoom(),
    )
  }

  /** Owners that are down cost a bounded part of the log. */
  #boundLog(): void {
    if (this.#stopped || this.size === 0 || !this.#overflow.isOverLimit(this.#holds.segments)) return
    this.#park(0)
    this.#overflow.collapseNext(
      (node) => this.#isUp(node),
      () => this.#boundLog(),
    )
  }

  /** Lets go of what waits for nobody but owners that are down, while more than `kept` are in memory. */
  #park(kept: number): void {
    let left = MAX_PARKED_PER_TURN
    for (const queue of this.#queues.values()) {
      if (this.#isUp(queue.target)) continue
      for (let tries = queue.length; tries > 0 && left > 0 && this.#load > kept; tries--, left--) {
        const obligation = queue.take()
        if (obligation === null) break
        if (!obligation.isOwedTo(queue.target)) continue
        const { hold, missing } = obligation
        // What a builder waits for stays: it is not in the log, or the builder would not hear of its end.
        if (hold === null || obligation.onDone !== null || missing.some((target) => this.#isUp(target)))
          queue.wait(obligation)
        else {
          // First noted there: the segment is held at every moment.
          this.#overflow.park(hold.segment, missing)
          obligation.park()
          this.#forget(obligation)
        }
      }
    }
  }

  /** An obligation of the view builder: in memory only, since an unfinished build goes on from before it. `onDone` when it is discharged. */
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

  /** `target` has answered a batch: it has made all of it durable but the entries at `refused`, which it wants built again. */
  answered(target: number, number: number, refused: readonly number[]): void {
    const queue = this.#queues.get(target)
    const batch = queue?.answered(number) ?? null
    if (queue === undefined || batch === null) return
    const { obligations, versions } = batch
    for (let index = 0; index < obligations.length; index++) {
      const obligation = obligations[index] as Obligation
      if (obligation.version !== versions[index] && !refused.includes(index))
        obligation.noteEarlier(target, versions[index] as number)
      // An answer to an older entry says nothing of what the row is now.
      if (!obligation.isOwedTo(target, versions[index])) continue
      if (refused.length > 0 && refused.includes(index)) queue.waitLonger(obligation)
      else if (obligation.acknowledge(target)) this.#discharge(obligation)
    }
    if (queue.isWaiting) this.#pumpSoon()
  }

  /** For a batch that is sent past the outbox: its answer means nothing here. */
  nextNumber(target: number): number {
    return this.#queue(target).nextNumber()
  }

  /** A target is up (again). */
  nodeUp(_target: number): void {
    this.#pumpSoon()
  }

  /**
   * The metadata has changed. New owners of a view key are owed what is open, who owns it no more is owed nothing, and
   * nothing is owed to views that are dropped (views.md, section 8). Called before anything is sent under the new epoch.
   */
  metadataChanged(next: Snapshot, previous: Snapshot): void {
    if (next.schema === previous.schema && haveEqualOwners(next, previous)) return
    for (const obligation of this.#byName.values()) {
      const view = next.schema.tableById(viewOf(obligation.bytes))
      if (view === null) this.#discharge(obligation)
      else if (!obligation.isUnresolved) this.#correctTargets(obligation, view, next)
    }
    for (const target of this.#queues.keys()) if (!next.nodes.has(target)) this.#queues.delete(target)
    this.#overflow.ownersChanged()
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
      this.#discharge(obligation)
      return
    }
    obligation.changeOwners(write, corrected)
    this.#pumpSoon()
  }

  /** `partial`: see partial-entries.ts. */
  #upsert(name: string, bytes: Buffer, partial: Buffer | null = null): Obligation {
    const version = ++this.#lastVersion
    let obligation = this.#byName.get(name)
    const before = obligation?.version ?? 0
    const isListed = obligation?.isUnresolved === true
    this.#bytes += bytes.length - (obligation?.bytes.length ?? 0)
    if (obligation === undefined) this.#byName.set(name, (obligation = new Obligation(name, bytes, version)))
    else obligation.renew(bytes, version)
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

  /** What changes while a sync is waited for is better told afterwards, once; but not when that would hold up much. */
  get #mayBuild(): boolean {
    if (this.#sender.isIdle) return true
    return this.#sender.mayWaitMore && this.#ready.length - this.#firstReady >= this.#sizes.viewEntriesPerTurn
  }

  /** Builds what is ready and what waits for an owner with room, up to a turn's measure; comes back for the rest, then seals. */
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
        if (!obligation.isOwedTo(queue.target)) continue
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

  /** Finds the owners now, sends to those that have room, lets it wait for the others. */
  #resolve(obligation: Obligation): void {
    // Discharged since it was listed: its view was dropped.
    if (!obligation.isUnresolved) return
    const { self, current } = this.#options
    const { bytes } = obligation
    const view = current().schema.tableById(viewOf(bytes))
    if (view === null) {
      this.#discharge(obligation)
      return
    }
    const owners = current().placement(view.keyspace, tokenHighOf(bytes), tokenLowOf(bytes)).write
    const missing: number[] = []
    for (const target of owners) if (target !== self || !isSelfWritten(bytes)) missing.push(target)
    if (missing.length === 0) {
      this.#discharge(obligation)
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
      queue = new TargetQueue(target, WINDOW, this.#sizes.viewWindowBytes)
      this.#queues.set(target, queue)
    }
    return queue
  }

  #discharge(obligation: Obligation): void {
    obligation.discharge()
    this.#forget(obligation)
    obligation.onDone?.()
  }

  /** REQUIRES: it has ended. */
  #forget(obligation: Obligation): void {
    this.#byName.delete(obligation.name)
    this.#bytes -= obligation.bytes.length
    this.#partials.forget(obligation)
    for (const target of obligation.waitsFor) this.#queues.get(target)?.gone()
    this.#holds.letGo(obligation)
  }

  /** Entries that were not answered in time, or were refused, wait for their owner again. */
  #sweep(): void {
    this.#boundLog()
    this.#makeUseOfRoom()
    const nowMs = this.#options.clock.monotonicMs()
    for (const queue of this.#queues.values()) {
      queue.readmit()
      for (const { obligations, versions, target } of queue.expire(nowMs - RESEND_AFTER_MS, nowMs - FORGET_AFTER_MS)) {
        for (let index = 0; index < obligations.length; index++) {
          const obligation = obligations[index] as Obligation
          if (obligation.isOwedTo(target, versions[index])) queue.wait(obligation)
        }
      }
    }
    this.#pumpSoon()
  }

  /** What holds between any two events, for simulations: nobody who must hear of a row is forgotten. Returns how many it looked at. */
  check(): number {
    if (this.#byName.size === 0) return 0
    // Made when first asked for: simulations spend a tenth of their time here.
    let listed: Set<Obligation> | undefined
    const expected: (Set<Obligation> | undefined)[] = []
    for (const obligation of this.#byName.values()) {
      obligation.check()
      if (obligation.isUnresolved)
        assert(
          (listed ??= new Set(this.#ready.slice(this.#firstReady))).has(obligation),
          "what is unresolved is listed",
        )
      for (const target of obligation.missing)
        assert(
          (expected[target] ??= this.#queues.get(target)?.expected())?.has(obligation) === true,
          "who is missing will hear of it",
        )
    }
    return this.#byName.size
  }
}

/** Every keyspace of both has the same owners everywhere: placements say when they changed last. */
function haveEqualOwners(next: Snapshot, previous: Snapshot): boolean {
  for (const name of next.schema.keyspaces.keys())
    if (next.placement(name, 0, 0).since !== previous.placement(name, 0, 0).since) return false
  return true
}
