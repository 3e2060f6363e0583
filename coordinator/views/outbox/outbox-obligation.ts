// An obligation as the outbox keeps it. Its states, and the one method that leads to each:
//
//   unresolved   it has a new record (`renew`); who owns the view key is looked up at the end of the turn
//   owed         the owners in `missing` have not acknowledged `version` (`resolve`, `changeOwners`)
//   discharged   every owner has what was told, or there is nothing to tell (`discharge`)
//   parked       who is missing is down, and the log alone remembers it: overflow.ts (`park`)
//
// The last two are the end: it is in the outbox no more, though queues and batches may still name it. One that is owed is, for
// each missing owner, in one place of that owner's queue: target-queue.ts lists these.
import { minOf } from "../../../data/arrays.ts"
import type { SegmentHold } from "../../../data/local-store.ts"
import { type Buffer, assert } from "../../../runtime/pure.ts"
import type { TracePart } from "../../requests/trace.ts"

/** One log segment's hold, shared by the obligations in it. */
export interface SharedHold {
  readonly segment: number
  readonly hold: SegmentHold
  users: number
}

const STATE = { unresolved: 0, owed: 1, discharged: 2, parked: 3 } as const
type State = (typeof STATE)[keyof typeof STATE]

/** Nobody adds to it. */
const NOBODY: number[] = []

export class Obligation {
  /** See nameOf in obligation.ts. */
  readonly name: string
  /** Its newest record, as obligation.ts lays it out. */
  bytes: Buffer
  /** Different for each record. An acknowledgement counts for the version that was sent. */
  version: number
  /** Who owned the view key when `missing` was made or last corrected. */
  owners: readonly number[] = NOBODY
  /** Owners that have not acknowledged `version`; nobody unless it is owed. */
  missing: number[] = NOBODY
  /** Targets in whose queues it waits. */
  readonly waitsFor: number[] = []
  /** Of the segment of its newest durable record, or of its first. Null: it is in no log, since a view builder made it. */
  hold: SharedHold | null = null
  /** Of the write that it is from, if that is traced: ends with it. */
  trace: TracePart | null = null
  /** The view builder's, who waits for its end. */
  onDone: (() => void) | null = null
  #state: State = STATE.unresolved
  readonly #firstVersion: number
  /** By owner, the newest earlier version that it has acknowledged: a row that changes all the time is never discharged, and yet told. */
  #earlier: Map<number, number> | null = null

  constructor(name: string, bytes: Buffer, version: number) {
    this.name = name
    this.bytes = bytes
    this.version = version
    this.#firstVersion = version
  }

  /** The newest version that the target is known to have; 0: none. */
  versionAt(target: number): number {
    const isAcknowledged = this.#state === STATE.owed && this.owners.includes(target) && !this.missing.includes(target)
    return isAcknowledged || this.#state === STATE.discharged ? this.version : (this.#earlier?.get(target) ?? 0)
  }
  /** Every owner has all versions below this one. */
  get oldestUntold(): number {
    if (this.#earlier === null) return this.#firstVersion
    return Math.max(this.#firstVersion, 1 + minOf(this.owners.map((owner) => this.versionAt(owner))))
  }
  /** The target has acknowledged a version that is not the newest: that discharges nothing. */
  noteEarlier(target: number, version: number): void {
    if (version > (this.#earlier?.get(target) ?? 0)) (this.#earlier ??= new Map()).set(target, version)
  }

  get isUnresolved(): boolean {
    return this.#state === STATE.unresolved
  }
  /** Neither discharged nor parked. */
  get isOpen(): boolean {
    return this.#state <= STATE.owed
  }
  /** Somebody has still to acknowledge this version. */
  isOwed(version: number): boolean {
    return this.#state === STATE.owed && this.version === version
  }
  /** Whether the target has still to acknowledge this version. */
  isOwedTo(target: number, version = this.version): boolean {
    return this.isOwed(version) && this.missing.includes(target)
  }

  /** A newer record: all owners must hear of the row again. */
  renew(bytes: Buffer, version: number): void {
    assert(this.isOpen, "an obligation that ended is not renewed: there is a new one")
    if (this.#state === STATE.owed)
      for (const owner of this.owners) if (!this.missing.includes(owner)) this.noteEarlier(owner, this.version)
    this.bytes = bytes
    this.version = version
    this.missing = NOBODY
    this.#state = STATE.unresolved
  }
  /** Its owners are known, and these of them have not heard of it. */
  resolve(owners: readonly number[], missing: number[]): void {
    assert(this.isUnresolved && missing.length > 0, "owners are looked up once for each record")
    this.owners = owners
    this.missing = missing
    this.#state = STATE.owed
  }
  /** Others own the view key now. */
  changeOwners(owners: readonly number[], missing: number[]): void {
    assert(this.#state === STATE.owed, "only what is owed has owners to change")
    this.owners = owners
    this.missing = missing
  }
  /** REQUIRES: isOwedTo the target. True when nobody is missing any more: it must be discharged. */
  acknowledge(target: number): boolean {
    this.missing.splice(this.missing.indexOf(target), 1)
    return this.missing.length === 0
  }
  discharge(): void {
    this.#end(STATE.discharged)
  }
  park(): void {
    assert(
      this.#state === STATE.owed && this.hold !== null && this.onDone === null,
      "only what is in the log, and waited for by nobody, is parked",
    )
    this.#end(STATE.parked)
  }

  #end(state: State): void {
    assert(this.isOpen, "an obligation ends once")
    this.trace?.end()
    this.#state = state
    this.missing = NOBODY
  }

  /** What holds between any two events. */
  check(): void {
    assert(this.isOpen, "what is in the outbox is open")
    assert(this.missing.length > 0 === (this.#state === STATE.owed), "somebody is missing exactly when it is owed")
    for (const target of this.missing) assert(this.owners.includes(target), "only owners are missing")
    assert(this.hold !== null || this.onDone !== null, "it is in the log, or a builder waits for it")
  }
}
