// The registers workload: clients overwrite and delete rows of a table with a view whose key changes on every write.
//
// Invariant 1: a row holds its last acknowledged write, or a later write of unknown outcome.
// Invariant 2: the view has exactly one row for each base row, and no others.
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
  /**
   * The allowed contents of each row, by id: the last acknowledged write, followed by later writes of unknown outcome.
   */
  readonly #possible = new Map<number, string[]>()
  readonly #isStamped: boolean

  /**
   * If `isStamped` is set, writes carry explicit timestamps. Invariant 1 requires that when the nodes' clocks differ.
   */
  constructor(isStamped = false) {
    this.#isStamped = isStamped
  }

  async step(client: number, session: Session, random: Random): Promise<void> {
    // Each client has its own rows, so the writes to one row are sequential.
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
    const wrong = found.size === base.length ? [] : ["a row was returned twice"]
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
        ...(viewRows.size === view.length ? [] : ["a view row was returned twice"]),
      ],
    }
  }
}
