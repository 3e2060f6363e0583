// The rows of the sample tables, and changes to them. Each column has few values, so that rows often join, tie and fall
// into the same group. Changing them changes the recording of results.
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { RandomTerms } from "./random-terms.ts"
import { type Relation, TABLES } from "./sample-schema.ts"

const ROW_COUNTS: Readonly<Record<string, number>> = { o: 10, p: 5, c: 5, e: 8, m: 6, r: 3 }

const VALUES: Readonly<Record<string, readonly string[]>> = {
  int: ["0", "1", "1", "2", "2", "3", "4"],
  bigint: ["0", "1", "2", "3", "5"],
  double: ["-1.5", "0.25", "1.5", "2.0", "3.0"],
  decimal: ["-0.50", "0.25", "1.50", "2.00", "3.00"],
  text: ["'a'", "'a'", "'b'", "'c'", "'Ab'"],
  timestamp: [0, 1, 2, 3, 5, 6].map((second) => `'2024-01-01 00:00:0${second}+0000'`),
  boolean: ["true", "false"],
  static: ["1", "2"],
  "frozen<set<int>>": ["{}", "{1}", "{1, 2}", "{0, 2, 3}"],
  "set<text>": ["{'a'}", "{'a', 'b'}", "{'b', 'c'}"],
  "list<int>": ["[1]", "[2, 1]", "[2, 2, 3]"],
  "map<text,int>": ["{'a': 1}", "{'a': 2, 'b': 2}", "{'b': 0, 'c': 3}"],
  "frozen<list<int>>": ["[]", "[1]", "[2, 1]", "[3, 1, 3]"],
}

export interface SampleRows {
  readonly inserts: readonly string[]
  /** For each table: a new row, a replaced row, a changed cell, a deleted cell and a deleted row. */
  readonly changes: readonly string[]
}

export const { inserts: INSERTS, changes: CHANGES } = sampleRows(() => "null")

/** `absent` returns what is written for a null of a type. */
export function sampleRows(absent: (type: string) => string): SampleRows {
  const terms = new RandomTerms(new SimulatedRandom("sample rows"))
  const valueOf = (type: string): string => (terms.chance(0.1) ? absent(type) : terms.pick(VALUES[type]!))
  const inserts = TABLES.flatMap((table) =>
    Array.from({ length: ROW_COUNTS[table.name]! }, (_, row) => insert(table, row, valueOf)),
  )
  const changes = TABLES.flatMap((table) => {
    const [first, second] = table.columns.filter(({ name, type }) => !table.key.includes(name) && type !== "static")
    const where = (row: number): string =>
      keyOf(table, row)
        .map((value, at) => `${table.key[at]} = ${value}`)
        .join(" AND ")
    return [
      insert(table, ROW_COUNTS[table.name]!, valueOf),
      insert(table, 1, valueOf),
      `UPDATE ${table.name} SET ${first!.name} = ${VALUES[first!.type]!.at(-2)} WHERE ${where(3)}`,
      `UPDATE ${table.name} SET ${second!.name} = ${absent(second!.type)} WHERE ${where(0)}`,
      `DELETE FROM ${table.name} WHERE ${where(2)}`,
    ]
  })
  return { inserts, changes }
}

function keyOf({ name }: Relation, row: number): (string | number)[] {
  if (name === "e") return [row % 4, Math.floor(row / 4) + (row % 2)]
  return name === "m" ? [row % 3, row < 4 ? "'a'" : "'b'", row % 4] : [name === "r" ? VALUES["decimal"]![row]! : row]
}

/** The key's columns come first in every table. */
function insert(table: Relation, row: number, valueOf: (type: string) => string): string {
  const key = keyOf(table, row)
  const values = table.columns.map(({ type }, at) => key[at] ?? valueOf(type))
  return `INSERT INTO ${table.name} (${table.columns.map(({ name }) => name).join(", ")}) VALUES (${values.join(", ")})`
}
