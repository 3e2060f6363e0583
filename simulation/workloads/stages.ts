// The stages workload: each step inserts a row, waits at QUORUM for a view with a stage, and reads the view.
//
// Invariant 1: after the wait, the view counts every row that was acknowledged before it.
// Invariant 2: the view eventually counts exactly the rows of the table.
import { type Rows, type Session, type Verdict, type Workload, counted } from "./workload.ts"

const GROUPS = 5
const READ = "SELECT n FROM ks.staged_total"

export class Stages implements Workload {
  readonly name = "stages"
  readonly clients = 1
  readonly schema = [
    "CREATE TABLE ks.staged (id int PRIMARY KEY, g int)",
    "CREATE MATERIALIZED VIEW ks.staged_groups AS SELECT g, count(*) AS n FROM ks.staged GROUP BY g",
    "CREATE MATERIALIZED VIEW ks.staged_total AS SELECT sum(n)::int AS n FROM ks.staged_groups",
    "WAIT FOR VIEW ks.staged_total",
  ]
  steps = 0
  unknown = 0
  #last = 0
  #acknowledged = 0

  async step(_client: number, session: Session): Promise<void> {
    const id = ++this.#last
    const written = counted(this, await session.ask(`INSERT INTO ks.staged (id, g) VALUES (${id}, ${id % GROUPS})`))
    if (written.kind !== "done") return
    this.#acknowledged++
    const waited = await session.ask("WAIT FOR VIEW ks.staged_total USING CONSISTENCY QUORUM AND TIMEOUT 10s")
    if (waited.kind !== "done") return
    const { kind, rows } = await session.ask(READ)
    if (kind === "done" && countIn(rows) < this.#acknowledged)
      throw new Error(`stages: after a wait, the view counts ${countIn(rows)} of ${this.#acknowledged} rows`)
  }

  reads(): readonly string[] {
    return ["SELECT id FROM ks.staged", READ]
  }

  judge([base = [], view = []]: readonly Rows[]): Verdict {
    return {
      wrong: base.length < this.#acknowledged ? [`the table has ${base.length} of ${this.#acknowledged} rows`] : [],
      unfinished: countIn(view) === base.length ? [] : [`the view counts ${countIn(view)} of ${base.length} rows`],
    }
  }
}

/** The sum of no rows is null. */
function countIn(rows: Rows): number {
  return Number(rows[0]?.[0]) || 0
}
