// What each archive in testdata/ needs in order to open, and the rows that it then serves.
import type { NodeConfig } from "../../node/settings/config.ts"
import { accountResults } from "./accounts.ts"
import { BACKUPS_ARCHIVE, BACKUPS_DIALECT, DIALECT_FORMAT, resultsUpTo } from "./backup-formats.ts"
import { VALUES_ARCHIVE, VALUES_RESULTS } from "./encoded-values.ts"
import { filledResults } from "./filled-tables.ts"
import { maintainedResults } from "./maintained-tables.ts"
import { OUTDATED_RESULTS } from "./outdated-views.ts"
import { SQL_VIEWS } from "./sql-views.ts"
import { storedDataOf } from "./stored-data.ts"
import { BATCH_RESULTS, RESULTS_AFTER_KILL, type Results, movedResults } from "./three-nodes.ts"
import { CENTRES_ARCHIVE, CENTRES_RESULTS, dataCenterOf } from "./two-centres.ts"
import { ORDER_RESULTS } from "./unfinished-work.ts"
import { ROWS_FILE, type ShapeRows } from "./view-shapes.ts"

export interface ArchiveContents {
  /** The results once every node has caught up. */
  readonly results: Results
  /** A member whose files the results do not depend on. The default is the last node. */
  readonly lost?: number
  readonly configure?: (node: number) => Partial<NodeConfig>
}

const BASIC_ROWS = ["1 1 1", "1 2 2", "3 1 1", "4 1 4", "5 1 5"]
const BASIC_RESULTS: Results = {
  "SELECT k, c, v FROM ks.t": BASIC_ROWS,
  "SELECT k, c, v FROM ks.by_v": BASIC_ROWS,
  "SELECT k, v FROM ks.locks": ["1 1", "5 5"],
  "SELECT n FROM ks.counts": ["15"],
}
const DIALECT_RESULTS: Results = { "SELECT k, c FROM ks.t WHERE k = 1 AND v = 'abc'": ["1 2"] }
const DAMAGED_RESULTS: Results = { "SELECT k FROM ks.damaged": ["1"] }

/** By the name of the archive, or by its suffix if several releases wrote that kind. */
const CONTENTS: Readonly<Record<string, ArchiveContents>> = {
  "9a3a0e9": { results: BASIC_RESULTS },
  "2aff1fc": { results: BASIC_RESULTS },
  "2a2e6b22": { results: BASIC_RESULTS },
  "9a3a0e9-vectors": { results: { "SELECT v FROM ks.t": ["1"], "SELECT v FROM ks.by_c": ["1"] } },
  "2aff1fc-views": { results: laterResults(OUTDATED_RESULTS) },
  "2aff1fc-absent": {
    results: RESULTS_AFTER_KILL,
    configure: (node) => (node === 3 ? { onStaleData: "keep" } : {}),
  },
  "level4-views": {
    results: Object.fromEntries(
      SQL_VIEWS.map(({ name, columns, stored }) => [`SELECT ${columns} FROM ks.${name}`, stored]),
    ),
  },
  "format5-cassandra-6": { results: DIALECT_RESULTS, configure: () => ({ dialect: "cassandra-6" }) },
  "format5-scylla": { results: DIALECT_RESULTS, configure: () => ({ dialect: "scylla" }) },
  [BACKUPS_ARCHIVE]: { results: resultsUpTo(DIALECT_FORMAT), configure: () => ({ dialect: BACKUPS_DIALECT }) },
  "2a2e6b22-transactions": { results: Object.fromEntries(accountResults([89, 110, 100, 101])) },
  "e67343f4-unfinished": {
    // The replacement of ks.large stays paused, so the view keeps its first definition.
    results: { ...laterResults(ORDER_RESULTS), ...DAMAGED_RESULTS, "SELECT id FROM ks.large": ["2", "3", "5"] },
  },
  "d7e03db3-maintained": { results: { ...Object.fromEntries(maintainedResults(true)), ...DAMAGED_RESULTS } },
  "ad4e9042-filled": { results: Object.fromEntries(filledResults(true)) },
  "ad4e9042-stopped": { results: { "SELECT k, v FROM ks.t": ["1 1"], "SELECT k FROM ks.t WHERE v = 1": ["1"] } },
  [CENTRES_ARCHIVE]: { results: CENTRES_RESULTS, configure: (node) => ({ dataCenter: dataCenterOf(node) }) },
  [VALUES_ARCHIVE]: { results: VALUES_RESULTS },
  altering: { results: { ...RESULTS_AFTER_KILL, ...BATCH_RESULTS, ...movedResults("before") } },
  // A node that has not joined cannot be replaced. three-nodes.slow.test.ts removes it.
  joining: { results: movedResults("after"), lost: 2 },
}

/** Throws for an archive that this file does not describe. */
export function contentsOf(archive: string): ArchiveContents {
  const kind = archive.split("-").at(-1)!
  if (kind === "shapes") return { results: shapeResults(archive) }
  const contents = CONTENTS[archive] ?? CONTENTS[kind]
  if (contents === undefined) throw new Error(`Describe the archive ${archive} in archive-contents.ts`)
  return contents
}

function laterResults(results: Readonly<Record<string, { readonly after: readonly string[] }>>): Results {
  return Object.fromEntries(Object.entries(results).map(([query, { after }]) => [query, after]))
}

function shapeResults(archive: string): Results {
  const stored = JSON.parse(String(storedDataOf(archive).files.get(ROWS_FILE))) as ShapeRows
  return Object.fromEntries(Object.entries(stored).map(([name, rows]) => [`SELECT JSON * FROM ks.${name}`, rows]))
}
