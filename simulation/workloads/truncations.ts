// A table under a view that is truncated again and again while rows come in. Ids are never used twice.
//
// Law 1: an insert that had ended, however it ended, when a TRUNCATE was asked for is not there after that was
// answered.
// Law 2: an insert that was begun after the answer and acknowledged is there until the next TRUNCATE is asked for.
// Law 3: a view row for every row of the base, and no other.
//
// A TRUNCATE of unknown outcome may happen at any later time: from then on law 2 says nothing, and the next round has a
// new table.
import { CONSISTENCY } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import { pushAll } from "../../data/arrays.ts"
import { type Rows, type Session, type Verdict, type Workload, differing } from "./workload.ts"

/** Nobody heard from the node that orders changes: the TRUNCATE may have happened, or still happen. */
const UNANSWERED =
  /^error server: (The node that orders schema and topology changes did not answer in time|Metadata epoch \d+ did not arrive in time)$/

/** Steps of client 0 between two truncations, at most. */
const MAX_PAUSE = 60

interface Insert {
  readonly id: number
  /** Moments are counted, not timed: a smaller one was before. */
  readonly begun: number
  ended: number
  isAcknowledged: boolean
}

export class Truncations implements Workload {
  readonly name = "truncated rows"
  readonly clients = 4
  readonly schema: readonly string[] = []
  steps = 0
  unknown = 0
  #table = 0
  #lastId = 0
  #now = 0
  #pause = 10
  #isSpoiled = true
  /** When the last TRUNCATE was asked for that was answered, and when that was. */
  #truncated = { asked: 0, answered: 0 }
  #inserts: Insert[] = []

  async step(client: number, session: Session, random: Random): Promise<void> {
    if (client === 0 && this.#pause-- === 0) {
      this.#pause = 5 + random.below(MAX_PAUSE)
      return this.#truncate(session)
    }
    const insert: Insert = { id: ++this.#lastId, begun: ++this.#now, ended: Infinity, isAcknowledged: false }
    this.#inserts.push(insert)
    const { kind } = await session.ask(
      `INSERT INTO ks.truncated_${this.#table} (id, a) VALUES (${insert.id}, ${insert.id % 10})`,
    )
    insert.ended = ++this.#now
    insert.isAcknowledged = kind === "done"
    this.steps++
    if (kind === "unknown") this.unknown++
  }

  async #truncate(session: Session): Promise<void> {
    const asked = ++this.#now
    const { kind } = await session.ask(`TRUNCATE ks.truncated_${this.#table}`, CONSISTENCY.quorum, UNANSWERED)
    // One that was refused must have removed nothing: law 2 goes on.
    if (kind === "unknown") this.#isSpoiled = true
    if (kind !== "done") return
    this.#truncated = { asked, answered: ++this.#now }
    // Whoever looks at once sees it too.
    const { kind: read, rows } = await session.ask(`SELECT id FROM ks.truncated_${this.#table}`)
    if (read !== "done") return
    const back = this.#back(new Set(rows.map(([id]) => Number(id))))
    if (back.length > 0) throw new Error(`right after TRUNCATE: ${back.slice(0, 5).join("; ")} (${back.length} in all)`)
  }

  #back(found: ReadonlySet<number>): string[] {
    const { asked } = this.#truncated
    return this.#inserts
      .filter(({ id, ended }) => ended < asked && found.has(id))
      .map(
        ({ id, isAcknowledged }) =>
          `row ${id}, ${isAcknowledged ? "acknowledged" : "without an answer"} before TRUNCATE was asked for, is back`,
      )
  }

  reads(): readonly string[] {
    return [`SELECT id, a FROM ks.truncated_${this.#table}`, `SELECT id, a FROM ks.truncated_${this.#table}_by_a`]
  }

  judge([base = [], view = []]: readonly Rows[]): Verdict {
    const found = new Set(base.map(([id]) => Number(id)))
    const wrong = this.#back(found)
    const lost = this.#inserts.filter(
      ({ id, begun, isAcknowledged }) => begun > this.#truncated.answered && isAcknowledged && !found.has(id),
    )
    if (!this.#isSpoiled)
      pushAll(
        wrong,
        lost.map(({ id }) => `row ${id}, begun after TRUNCATE had been answered, is missing`),
      )
    const rows = new Set(base.map((row) => row.join(" | ")))
    const viewRows = new Set(view.map((row) => row.join(" | ")))
    return {
      wrong,
      unfinished: differing(rows, viewRows).map((row) => `only in the ${rows.has(row) ? "base" : "view"}: ${row}`),
    }
  }

  async renew(session: Session): Promise<void> {
    if (!this.#isSpoiled) return
    const name = `ks.truncated_${++this.#table}`
    for (const text of [
      `CREATE TABLE ${name} (id int PRIMARY KEY, a int)`,
      `CREATE MATERIALIZED VIEW ${name}_by_a AS SELECT * FROM ${name} WHERE a IS NOT NULL AND id IS NOT NULL PRIMARY KEY (a, id)`,
    ]) {
      const { kind } = await session.ask(text)
      if (kind !== "done") throw new Error(`without any fault: ${text}`)
    }
    this.#isSpoiled = false
    this.#inserts = []
    this.#truncated = { asked: 0, answered: 0 }
  }
}
