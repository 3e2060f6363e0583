// Repairs tables of a keyspace: all ranges that this node has, or those of which it is the first replica, one after the other.
//
// An incremental repair first asks the replicas how many writes each has had in the range. If that is what they said before its last
// repair by this node, nothing is read. The counts are in memory: after a restart of any of them the range is compared in full.
//
// What it does not do: repair views. Whoever gets a row of their table tells them (coordinator/views/), and two replicas of a view may differ in
// what nobody sees.
import type { LocalStore } from "../../data/local-store.ts"
import type { TableSchema } from "../../data/schema.ts"
import { toBigInt } from "../../data/timestamp.ts"
import { FULL_RANGE } from "../../data/token.ts"
import type { TokenRange } from "../../data/topology.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { Snapshot } from "../cluster/cluster-metadata.ts"
import { ringPieces } from "../cluster/ring-pieces.ts"
import type { DigestAnswer } from "./digest-exchange.ts"
import { rangeText } from "./repair-history.ts"
import type { RepairRecords } from "./repair-records.ts"
import { type RangeRepairOptions, type RepairSession, notAlive, repairRange } from "./range-repair.ts"
import { splitRange } from "./token-tree.ts"

/** A table's part of a range is compared in one go up to this size. */
const BYTES_PER_SESSION = 64 << 20
const MOST_SESSIONS = 4096
/** Sessions get other bounds as their table grows, and what was remembered of the old ones is of no use. */
const MOST_REMEMBERED = 100_000

export interface RepairsOptions extends RangeRepairOptions {
  readonly store: LocalStore
  readonly records: RepairRecords
}

export interface RepairScope {
  readonly tables: readonly TableSchema[]
  /** Only ranges of which this node is the first replica: done on every node, that is the whole ring once. */
  readonly isPrimary: boolean
  /** Null: the whole ring. */
  readonly range: TokenRange | null
  /** The replicas that take part; absent: all. */
  readonly among?: readonly NodeId[] | undefined
}

export class Repairs {
  readonly #options: RepairsOptions
  /** By table and range: what its replicas had been written before the last repair. */
  readonly #writes = new Map<string, string>()
  #isStopped = false

  constructor(options: RepairsOptions) {
    this.#options = options
  }

  stop(): void {
    this.#isStopped = true
  }

  /** The keyspace is to have several copies. */
  hasCopies(keyspace: string): boolean {
    return this.#options.metadata.current().replication(keyspace).factor > 1
  }

  /** What there is to do, in the order of the ring. Where only one replica is there is nothing. */
  sessions({ tables, isPrimary, range, among }: RepairScope): RepairSession[] {
    const { self, metadata } = this.#options
    const snapshot = metadata.current()
    const sessions: RepairSession[] = []
    const piecesOf = new Map<string, ReturnType<typeof ownPieces>>()
    for (const table of tables) {
      const pieces = piecesOf.get(table.keyspace) ?? ownPieces(snapshot, table.keyspace, self, isPrimary, range)
      piecesOf.set(table.keyspace, pieces)
      const width = pieces.reduce((sum, piece) => sum + widthOf(piece.range), 0)
      const { memtableBytes, diskBytes } = this.#options.store.stats(table.id)
      for (const piece of pieces) {
        const replicas = piece.placement.read.filter((node) => among?.includes(node) !== false)
        if (replicas.length < 2) continue
        const isPartial = replicas.length < piece.placement.read.length
        const bytes = ((memtableBytes + diskBytes) * widthOf(piece.range)) / width
        const parts = Math.min(MOST_SESSIONS, Math.max(1, Math.ceil(bytes / BYTES_PER_SESSION)))
        for (const part of splitRange(piece.range, parts)) sessions.push({ table, range: part, replicas, isPartial })
      }
    }
    return sessions
  }

  /** Says which replica is needed and down; null: none. */
  downReplica(sessions: readonly RepairSession[]): string | null {
    const { self, liveness, metadata } = this.#options
    const down = sessions.flatMap(({ replicas }) => replicas).find((node) => node !== self && !liveness.isAlive(node))
    return down === undefined ? null : notAlive(metadata.current(), down)
  }

  /** Resolves with the number of mutations that replicas got. Rejects with RepairError. */
  async repair(
    session: RepairSession,
    { isFull, isSlow }: { readonly isFull: boolean; readonly isSlow: boolean },
  ): Promise<number> {
    const { self, clock, digests, records } = this.#options
    const { table, range, replicas } = session
    const name = `${table.id} ${rangeText(range)} ${replicas.join()}`
    const at = Math.floor(clock.nowMicros() / 1e6)
    // Before the rows are read: a write that the repair does not see makes the count differ the next time.
    const answers = await digests.askAll(replicas, { table, range, leaves: 0, isSlow })
    const counts = answers.map((answer) => (answer.kind === "digests" ? answer.writes : null))
    // A clock that is ahead treats live data as expired, and would record a time in the future.
    const isClockAhead = answers.every((answer, index) => replicas[index] === self || isAhead(answer))
    if (isClockAhead) return this.run({ ...session, isPartial: true }, isSlow)
    if (!isFull && this.#writes.get(name) === counts.join()) {
      if (session.isPartial !== true) records.repaired(session, at)
      return 0
    }
    const mutations = await this.run(session, isSlow)
    if (this.#writes.size >= MOST_REMEMBERED) this.#writes.clear()
    if (!counts.includes(null)) this.#writes.set(name, counts.join())
    return mutations
  }

  /** As `repair`, and compares whatever the counts say. */
  async run(session: RepairSession, isSlow: boolean): Promise<number> {
    const at = Math.floor(this.#options.clock.nowMicros() / 1e6)
    const mutations = await repairRange(this.#options, { ...session, isSlow, goesOn: () => !this.#isStopped })
    if (session.isPartial !== true) this.#options.records.repaired(session, at)
    return mutations
  }
}

function isAhead(answer: DigestAnswer): boolean {
  return answer.kind === "digests" && answer.isAskerAhead === true
}

function ownPieces(
  snapshot: Snapshot,
  keyspace: string,
  self: NodeId,
  isPrimary: boolean,
  range: TokenRange | null,
): ReturnType<typeof ringPieces> {
  const own = snapshot
    .ranges(keyspace)
    .filter(({ placement: { read } }) => read.length > 1 && (isPrimary ? read[0] === self : read.includes(self)))
  return ringPieces({ target: { kind: "range", range: range ?? FULL_RANGE }, after: null }, own, () => true)
}

function widthOf({ start, end }: TokenRange): number {
  return Number(toBigInt(end.high, end.low) - toBigInt(start.high, start.low))
}
