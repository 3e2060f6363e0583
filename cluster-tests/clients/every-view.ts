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
  computed: { nr: 7, digit: 3, twice: 46 },
  grouped: { digit: 3, sum: 46 },
  joined: { name: "Ann" },
  nested: { nr: 7, twice: 46 },
  whole: { sum: 23 },
}

/** The columns in drivers' metadata. The key comes first, even if the view does not select it. */
export const COLUMNS_OF_VIEW: Readonly<Record<string, readonly string[]>> = {
  computed: ["digit", "nr", "twice"],
  grouped: ["digit", "sum"],
  joined: ["customer", "id", "name"],
  nested: ["twice", "nr"],
  whole: ["scope", "sum"],
}
