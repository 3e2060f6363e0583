// The counters workload: several clients increment a few counters.
//
// Invariant: a counter is at least the sum of its acknowledged increments, and at most that sum plus the increments of
// unknown outcome.
import type { Random } from "../../runtime/random.ts"
import type { Rows, Session, Verdict, Workload } from "./workload.ts"

const COUNTERS = 8

export class Counters implements Workload {
  readonly name = "counters"
  readonly clients = 3
  readonly schema = ["CREATE TABLE ks.counters (id int PRIMARY KEY, n counter)"]
  steps = 0
  unknown = 0
  readonly #acknowledged = new Array<number>(COUNTERS).fill(0)
  readonly #uncertain = new Array<number>(COUNTERS).fill(0)

  async step(_client: number, session: Session, random: Random): Promise<void> {
    const id = random.below(COUNTERS)
    const added = 1 + random.below(5)
    const { kind } = await session.ask(`UPDATE ks.counters SET n = n + ${added} WHERE id = ${id}`)
    this.steps++
    if (kind === "done") this.#acknowledged[id] = (this.#acknowledged[id] ?? 0) + added
    else if (kind === "unknown") {
      this.unknown++
      this.#uncertain[id] = (this.#uncertain[id] ?? 0) + added
    }
  }

  reads(): readonly string[] {
    return ["SELECT id, n FROM ks.counters"]
  }

  judge([answer = []]: readonly Rows[]): Verdict {
    const found = new Map(answer.map(([id, n]) => [Number(id), Number(n)]))
    const wrong: string[] = []
    for (let id = 0; id < COUNTERS; id++) {
      const min = this.#acknowledged[id] as number
      const max = min + (this.#uncertain[id] as number)
      const n = found.get(id) ?? 0
      if (n < min || n > max) wrong.push(`counter ${id} is ${n}; ${min} acknowledged, ${max} attempted`)
    }
    return { wrong, unfinished: [] }
  }
}
