// The content of the archive 94ba2146-backups: the backups of formats 2 to 5, in the folders backup-FORMAT. Release
// 0.3.0 writes the lowest format that fits the schema, so each step adds what needs the next format.
import { type Results, replication } from "./three-nodes.ts"

export interface BackupStep {
  readonly format: number
  readonly statements: readonly string[]
  /** These hold for every later step too. */
  readonly results: Results
}

export const BACKUPS_ARCHIVE = "94ba2146-backups"
export const BACKUPS_DIALECT = "cassandra-6"
/** Node 3 is down during the backup of this format. */
export const PARTIAL_FORMAT = 2
export const DIALECT_FORMAT = 5

export const BACKUP_STEPS: readonly BackupStep[] = [
  {
    format: PARTIAL_FORMAT,
    statements: [
      `CREATE KEYSPACE ks ${replication(3)}`,
      "CREATE TABLE ks.t (k int PRIMARY KEY, v int, w int)",
      "INSERT INTO ks.t (k, v, w) VALUES (1, 1, 1)",
      "INSERT INTO ks.t (k, v) VALUES (2, 1)",
      "INSERT INTO ks.t (k, v, w) VALUES (3, 2, 1)",
    ],
    results: { "SELECT k, v FROM ks.t": ["1 1", "2 1", "3 2"] },
  },
  {
    format: 3,
    statements: [
      "CREATE MATERIALIZED VIEW ks.per_v AS SELECT v, count(*) AS n FROM ks.t WHERE w IS NOT NULL GROUP BY v",
      "WAIT FOR VIEW ks.per_v",
    ],
    results: { "SELECT v, cast(n AS int) FROM ks.per_v": ["1 1", "2 1"] },
  },
  {
    format: 4,
    statements: [
      "CREATE MATERIALIZED VIEW ks.variety AS SELECT v, count(DISTINCT w) AS n FROM ks.t GROUP BY v",
      "WAIT FOR VIEW ks.variety",
    ],
    results: { "SELECT v, cast(n AS int) FROM ks.variety": ["1 1", "2 1"] },
  },
  {
    format: DIALECT_FORMAT,
    statements: [
      "CREATE TABLE ks.checked (k int PRIMARY KEY, v int CHECK v > 0)",
      "INSERT INTO ks.checked (k, v) VALUES (1, 1)",
    ],
    results: { "SELECT k, v FROM ks.checked": ["1 1"] },
  },
]

export function resultsUpTo(format: number): Results {
  const steps = BACKUP_STEPS.filter((step) => step.format <= format)
  return Object.fromEntries(steps.flatMap(({ results }) => Object.entries(results)))
}
