// What clients were told, and therefore what a quorum may answer. The model knows nothing of the database's state.
//
// Every table has the columns (k, c, v), and every written value is unique in the run, so a row that appears in the
// wrong table or under the wrong key is recognized. At most one statement runs on a row at a time (counters aside).
//
// A row is exempt once the operator has done something that may legitimately lose it; these are all the reasons:
//   - as many of its replicas' disks were lost as a quorum has, before the cluster had restored its redundancy;
//   - all disks were restored from copies that are older than its last write;
//   - a statement on it was coordinated by a node with a wrong clock.
// An exempt row may be absent, or hold any value that was ever written to it, but no other.
import { maxOf } from "../../data/arrays.ts"

/** Null: the row is absent. */
export type Value = number | null
export type Outcome = "done" | "unknown" | "refused"

export interface Write {
  readonly value: Value
  readonly isConditional?: boolean
  readonly ttlMs?: number
}

interface Version extends Write {
  readonly begunMs: number
  endedMs: number
  outcome: Outcome
}

/** Expiry is stored in whole seconds. */
const TTL_ROUNDING_MS = 2000
const GC_GRACE_MS = 864_000_000

export class RowModel {
  readonly table: string
  readonly k: number
  readonly c: number
  isBusy = false
  /** Why the row may have lost writes; null: it must not. */
  exemption: string | null = null
  /** The host ids of its replicas whose disks were lost since the cluster last had full redundancy. */
  readonly lostCopies = new Set<string>()
  readonly #isCounter: boolean
  readonly #versions: Version[] = []

  constructor(table: string, k: number, c: number) {
    this.table = table
    this.k = k
    this.c = c
    this.#isCounter = table === "counters"
  }

  get lastWrittenMs(): number {
    return maxOf(
      this.#versions.map(({ endedMs }) => endedMs),
      -Infinity,
    )
  }
  /** The value of the last acknowledged write. */
  get acknowledged(): Value {
    return this.#versions.findLast(({ outcome }) => outcome === "done")?.value ?? null
  }
  get isInDoubt(): boolean {
    return this.#candidates().some(({ outcome }) => outcome === "unknown")
  }

  /** For a counter the value is an increment. Returns the function that records the outcome. */
  begin(write: Write, nowMs: number): (outcome: Outcome, endedMs: number) => void {
    const version: Version = { ...write, begunMs: nowMs, endedMs: Infinity, outcome: "unknown" }
    this.#versions.push(version)
    return (outcome, endedMs) => void Object.assign(version, { outcome, endedMs })
  }

  /** `clockErrorMs`: how far a replica's clock has been wrong, which moves the moment of expiry by as much. */
  allows(value: Value, nowMs: number, clockErrorMs: number): boolean {
    if (this.#isCounter) {
      const least = this.exemption === null ? this.#sum(["done"]) : 0
      return least <= (value ?? 0) && (value ?? 0) <= this.#sum(["done", "unknown"])
    }
    if (this.exemption !== null) return value === null || this.#versions.some((each) => each.value === value)
    const candidates = this.#candidates()
    if (value === null && !candidates.some(({ outcome }) => outcome === "done")) return true
    const marginMs = clockErrorMs + TTL_ROUNDING_MS
    return candidates.some(
      ({ value: written, begunMs, endedMs, ttlMs = Infinity }) =>
        (written === value && nowMs <= endedMs + ttlMs + marginMs) ||
        (value === null && nowMs >= begunMs + ttlMs - marginMs),
    )
  }

  /** Its last writes, for a failure message. */
  describe(timeText: (ms: number) => string): string {
    const writes = this.#versions
      .filter(({ outcome }) => outcome !== "refused")
      .slice(-6)
      .map((version) => {
        const { value, isConditional, ttlMs, outcome, begunMs } = version
        const how = isConditional === true ? " conditionally" : ttlMs === undefined ? "" : ` with TTL ${ttlMs / 1000}`
        const what = value === null ? "deleted" : `${this.#isCounter ? "added" : "wrote"} ${value}`
        return `\n  ${timeText(begunMs)} ${what}${how}: ${outcome === "done" ? "acknowledged" : "outcome unknown"}`
      })
    const bounds = this.#isCounter ? ` (${this.#sum(["done"])} acknowledged in all)` : ""
    return `its last writes${bounds}:${writes.join("")}`
  }

  /**
   * The last acknowledged write and all later ones of unknown outcome. A conditional update of unknown outcome can be
   * completed by any later Paxos round, so only an acknowledged conditional update rules it out.
   */
  #candidates(): Version[] {
    const last = this.#versions.findLastIndex(({ outcome }) => outcome === "done")
    const lastRound = this.#versions.findLastIndex(({ outcome, isConditional }) => outcome === "done" && isConditional)
    return this.#versions.filter(
      ({ outcome, isConditional }, index) =>
        index === last || (outcome === "unknown" && index > (isConditional === true ? lastRound : last)),
    )
  }

  #sum(outcomes: readonly Outcome[]): number {
    return this.#versions.reduce((sum, { value, outcome }) => sum + (outcomes.includes(outcome) ? (value ?? 0) : 0), 0)
  }
}

export class Model {
  /** The largest error that any clock has had. */
  clockErrorMs = 0
  /** Tables that were created during the run: whether each must exist, must not, or may. */
  readonly extraTables = new Map<string, "present" | "absent" | "unknown">()
  /** Batches of unknown outcome, by their first row, whose batch log may have been lost or have expired. */
  readonly unloggedBatches = new Set<RowModel>()
  readonly #tables = new Map<string, Map<string, RowModel>>()
  #lastValue = 0

  get rows(): RowModel[] {
    return [...this.#tables.values()].flatMap((rows) => [...rows.values()])
  }

  rowsOf(table: string): RowModel[] {
    return [...(this.#tables.get(table)?.values() ?? [])]
  }

  find(table: string, k: number, c: number): RowModel | null {
    return this.#tables.get(table)?.get(`${k}:${c}`) ?? null
  }

  row(table: string, k: number, c = 0): RowModel {
    const row = this.find(table, k, c) ?? new RowModel(table, k, c)
    this.#tables.set(table, (this.#tables.get(table) ?? new Map<string, RowModel>()).set(`${k}:${c}`, row))
    return row
  }

  nextValue(): number {
    return ++this.#lastValue
  }

  /** A disk is gone. `quorum`: the fewest replicas that have acknowledged a write since redundancy was last full. */
  loseDisk(hostId: string, isReplica: (row: RowModel) => boolean, quorum: number): void {
    for (const row of this.rows) {
      if (row.table === "batches" && row.isInDoubt) this.unloggedBatches.add(row)
      if (!isReplica(row)) continue
      if (row.lostCopies.add(hostId).size >= quorum) row.exemption ??= "a quorum of its disks was lost"
    }
  }

  /** Some replica cannot be written now. The batch log keeps what it lacks for gc_grace_seconds, and no longer. */
  expireBatches(nowMs: number): void {
    for (const row of this.rowsOf("batches")) {
      if (row.isInDoubt && nowMs - row.lastWrittenMs >= GC_GRACE_MS) this.unloggedBatches.add(row)
    }
  }

  /** Every range has all its replicas again, and each has streamed its data. */
  redundancyRestored(): void {
    for (const row of this.rows) row.lostCopies.clear()
  }

  /** All disks are copies now, of which the oldest was taken at this time. */
  restoreAll(oldestCopyMs: number): void {
    for (const row of this.rows) {
      if (row.lastWrittenMs >= oldestCopyMs) row.exemption ??= "it was written after the backup"
    }
  }
}
