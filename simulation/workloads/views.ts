// The views workload: all clients modify the same few rows at ONE and QUORUM, with tied and out-of-order timestamps.
// The table has four kinds of view.
//
// Invariant: each view eventually equals its query, evaluated on the base table.
import { CONSISTENCY } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import { rowDifferences } from "./same-rows.ts"
import { FIRST_TIMESTAMP, type Rows, type Session, type Verdict, type Workload, counted } from "./workload.ts"

const COLUMNS = "p, c, a, b"
/** The views. `has` returns whether a base row with these values of a and b, as text, belongs in the view. */
const VIEWS: readonly { name: string; where: string; key: string; has: (a: string, b: string) => boolean }[] = [
  { name: "by_a", where: "AND a IS NOT NULL", key: "a, p, c", has: (a) => a !== "null" },
  { name: "by_c", where: "", key: "c, p", has: () => true },
  {
    name: "by_a_and_b",
    where: "AND a IS NOT NULL AND b IS NOT NULL",
    key: "a, b, p, c",
    has: (a, b) => a !== "null" && b !== "null",
  },
  { name: "with_b", where: "AND a IS NOT NULL AND b = 1", key: "a, p, c", has: (a, b) => a !== "null" && b === "1" },
]

export class Views implements Workload {
  readonly name = "views"
  readonly clients = 4
  readonly schema = [
    "CREATE TABLE ks.base (p int, c int, a int, b int, unselected int, PRIMARY KEY (p, c))",
    ...VIEWS.map(
      ({ name, where, key }) =>
        `CREATE MATERIALIZED VIEW ks.base_${name} AS SELECT ${COLUMNS} FROM ks.base ` +
        `WHERE p IS NOT NULL AND c IS NOT NULL ${where} PRIMARY KEY (${key})`,
    ),
  ]
  steps = 0
  unknown = 0

  async step(_client: number, session: Session, random: Random): Promise<void> {
    const [p, c] = [random.below(4), random.below(3)]
    const value = (): string => (random.below(6) === 0 ? "null" : String(random.below(3)))
    const at = `USING TIMESTAMP ${FIRST_TIMESTAMP + (this.steps >> 3) + random.below(4)}`
    const using = random.below(8) === 0 ? `${at} AND TTL ${1 + random.below(5)}` : at
    const how = random.below(20)
    const text =
      how < 3
        ? `DELETE FROM ks.base ${at} WHERE p = ${p}${["", ` AND c = ${c}`, ` AND c >= ${c}`][how]}`
        : how < 8
          ? `INSERT INTO ks.base (${COLUMNS}) VALUES (${p}, ${c}, ${value()}, ${value()}) ${using}`
          : `UPDATE ks.base ${using} SET ${["a", "b", "unselected"][how % 3]} = ${value()} WHERE p = ${p} AND c = ${c}`
    counted(this, await session.ask(text, random.below(2) === 0 ? CONSISTENCY.one : CONSISTENCY.quorum))
  }

  reads(): readonly string[] {
    return ["base", ...VIEWS.map(({ name }) => `base_${name}`)].map((table) => `SELECT ${COLUMNS} FROM ks.${table}`)
  }

  judge([base = [], ...views]: readonly Rows[]): Verdict {
    const unfinished = VIEWS.flatMap(({ name, has }, index) => {
      const expected = base.filter(([, , a = "", b = ""]) => has(a, b))
      return rowDifferences(expected, views[index] ?? []).map((difference) => `base_${name}: ${difference}`)
    })
    return { wrong: [], unfinished }
  }
}
