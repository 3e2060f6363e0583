// Rows that are overwritten and deleted, under a view whose key changes with every write.
//
// Law 1: a row is what was acknowledged last, or something written after that whose outcome nobody knows.
// Law 2: a view row for every row of the base, and no other.
import type { Random } from "../../runtime/random.ts"
import { FIRST_TIMESTAMP, type Rows, type Session, type Verdict, type Workload, differing } from "./workload.ts"

const ROWS_PER_CLIENT = 40
const DELETED = "deleted"

export class Registers implements Workload {
  readonly name = "rows"
  readonly clients = 4
  readonly schema = [
    "CREATE TABLE ks.registers (id int PRIMARY KEY, a int, b text)",
    "CREATE MATERIALIZED VIEW ks.registers_by_a AS SELECT * FROM ks.registers WHERE a IS NOT NULL AND id IS NOT NULL PRIMARY KEY (a, id)",
  ]
  steps = 0
  unknown = 0
  #last = 0
  /** By id: the last acknowledged content, and after it those of unknown outcome. */
  readonly #possible = new Map<number, string[]>()
  readonly #isStamped: boolean

  /** `isStamped`: writes carry timestamps of their own. Law 1 needs them where the nodes' clocks differ. */
  constructor(isStamped = false) {
    this.#isStamped = isStamped
  }

  async step(client: number, session: Session, random: Random): Promise<void> {
    // Each client has rows of its own: writes of one row follow each other.
    const id = client + this.clients * random.below(ROWS_PER_CLIENT)
    const value = ++this.#last
    const how = random.below(8)
    const using = this.#isStamped ? ` USING TIMESTAMP ${FIRST_TIMESTAMP + value}` : ""
    const text =
      how === 0
        ? `DELETE FROM ks.registers${using} WHERE id = ${id}`
        : how < 4
          ? `UPDATE ks.registers${using} SET a = ${value}, b = 'b${value}' WHERE id = ${id}`
          : `INSERT INTO ks.registers (id, a, b) VALUES (${id}, ${value}, 'b${value}')${using}`
    const content = how === 0 ? DELETED : `${value} | 'b${value}'`
    const { kind } = await session.ask(text)
    this.steps++
    if (kind === "done") this.#possible.set(id, [content])
    else if (kind === "unknown") {
      this.unknown++
      this.#possible.set(id, [...(this.#possible.get(id) ?? [DELETED]), content])
    }
  }

  reads(): readonly string[] {
    return ["SELECT id, a, b FROM ks.registers", "SELECT id, a, b FROM ks.registers_by_a"]
  }

  judge([base = [], view = []]: readonly Rows[]): Verdict {
    const found = new Map(base.map(([id, ...others]) => [Number(id), others.join(" | ")]))
    const wrong = found.size === base.length ? [] : ["a row came twice"]
    for (const [id, possible] of this.#possible) {
      const content = found.get(id) ?? DELETED
      if (!possible.includes(content))
        wrong.push(`row ${id} is ${content}; acknowledged last: ${possible.join(", then perhaps ")}`)
    }
    const rows = new Set(base.map((row) => row.join(" | ")))
    const viewRows = new Set(view.map((row) => row.join(" | ")))
    return {
      wrong,
      unfinished: [
        ...differing(rows, viewRows).map((row) => `${rows.has(row) ? "missing" : "ghost"} in the view: ${row}`),
        ...(viewRows.size === view.length ? [] : ["a view row came twice"]),
      ],
    }
  }
}
