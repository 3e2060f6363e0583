// The conditional-updates workload: clients increment a shared value with UPDATE ... IF, and each update appends a
// unique mark to a list.
//
// Invariant 1: the mark of an update reported as applied is in the list exactly once, that of an update of unknown
// outcome at most once, and that of any other update never.
// Invariant 2: the value equals the number of marks in the list (including those of unknown outcome), so no two updates
// started from the same value.
import { CONSISTENCY } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import type { Rows, Session, Verdict, Workload } from "./workload.ts"

/** After this many applied updates the clients switch to a new row, so that the lists stay short. */
const MARKS_PER_ROW = 50
/** The number of rows in use at a time. Two clients share each row; more would mostly wait for each other. */
const LANES = 2

interface Row {
  readonly id: number
  readonly applied: number[]
  readonly uncertain: number[]
}

export class Increments implements Workload {
  readonly name = "conditional updates"
  readonly clients = 4
  readonly schema = ["CREATE TABLE ks.increments (id int PRIMARY KEY, v int, marks list<int>)"]
  steps = 0
  unknown = 0
  #lastMark = 0
  readonly #rows: Row[] = []
  /** The current row of each lane. */
  readonly #current = Array.from({ length: LANES }, () => this.#newRow())
  /** For each client, its row and the value that it expects there. */
  readonly #expectedByClient = new Map<number, { readonly row: Row; readonly value: string }>()

  async step(client: number, session: Session, random: Random): Promise<void> {
    const lane = client % LANES
    const row = this.#current[lane] as Row
    const known = this.#expectedByClient.get(client)
    // Occasionally refresh the expected value with a serial read, which must see every earlier applied update.
    const value = known?.row === row && random.below(5) > 0 ? known.value : await this.#read(row, session)
    if (value === null) return
    const mark = ++this.#lastMark
    const next = value === "null" ? 1 : Number(value) + 1
    const { kind, rows } = await session.ask(
      `UPDATE ks.increments SET v = ${next}, marks = marks + [${mark}] WHERE id = ${row.id} IF v = ${value}`,
    )
    this.steps++
    if (kind === "unknown") {
      this.unknown++
      row.uncertain.push(mark)
      this.#expectedByClient.delete(client)
    } else if (kind === "done") {
      const [applied, current = "null"] = rows[0] ?? []
      if (applied === "true") row.applied.push(mark)
      this.#expectedByClient.set(client, { row, value: applied === "true" ? String(next) : current })
    }
    if (row.applied.length >= MARKS_PER_ROW && row === this.#current[lane]) this.#current[lane] = this.#newRow()
  }

  #newRow(): Row {
    const row: Row = { id: this.#rows.length, applied: [], uncertain: [] }
    this.#rows.push(row)
    return row
  }

  /** Reads the row's value at SERIAL. Returns null if the read fails. */
  async #read(row: Row, session: Session): Promise<string | null> {
    const atLeast = row.applied.length
    const { kind, rows } = await session.ask(`SELECT v FROM ks.increments WHERE id = ${row.id}`, CONSISTENCY.serial)
    if (kind !== "done") return null
    const value = rows[0]?.[0] ?? "null"
    if (Number(value === "null" ? 0 : value) < atLeast)
      throw new Error(`a serial read of row ${row.id} gave ${value} after ${atLeast} updates had been applied`)
    return value
  }

  reads(): readonly string[] {
    return ["SELECT id, v, marks FROM ks.increments"]
  }

  judge([answer = []]: readonly Rows[]): Verdict {
    const found = new Map(
      answer.map(([id, v, marks = "null"]) => [
        Number(id),
        { v: Number(v), marks: [...marks.matchAll(/\d+/g)].map(([mark]) => Number(mark)) },
      ]),
    )
    const wrong: string[] = []
    for (const { id, applied, uncertain } of this.#rows) {
      const { v, marks } = found.get(id) ?? { v: 0, marks: [] }
      const counts = new Map<number, number>()
      for (const mark of marks) counts.set(mark, (counts.get(mark) ?? 0) + 1)
      for (const mark of applied)
        if (!counts.has(mark)) wrong.push(`update ${mark} of row ${id} was applied and is not there`)
      for (const [mark, count] of counts) {
        if (count > 1) wrong.push(`update ${mark} of row ${id} is there ${count} times`)
        if (!applied.includes(mark) && !uncertain.includes(mark))
          wrong.push(`update ${mark} of row ${id} is there but was reported as not applied`)
      }
      if (v !== marks.length) wrong.push(`row ${id} counts ${v} with ${marks.length} updates`)
    }
    return { wrong, unfinished: [] }
  }
}
