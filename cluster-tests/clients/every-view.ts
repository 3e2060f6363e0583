// Statements that create one view of every kind, for drivers and cqlsh to describe and read. driver_tests.py runs the
// same CQL file.
import { readFileSync } from "node:fs"

export function everyView(keyspace: string): string[] {
  const text = readFileSync(new URL("testdata/every-view.cql", import.meta.url), "utf8")
  return text
    .replaceAll(/(TABLE|VIEW|INTO) /g, `$1 ${keyspace}.`)
    .trim()
    .split("\n")
}

/** The single row that each view holds, with its columns in the order of SELECT *. */
export const ROW_OF_VIEW = {
  computed: { digit: 3, nr: 7, twice: 46 },
  grouped: { digit: 3, sum: 46 },
  joined: { customer: 1, id: 7, name: "Ann" },
  nested: { twice: 46, nr: 7 },
  whole: { scope: "all", sum: 23 },
}
