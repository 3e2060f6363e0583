// The content of the archives of three nodes, which write-three-nodes.ts creates.
//
//   COMMIT-altering  A role, a snapshot and a backup. Node 3 was then killed, so it lacks MISSED_CHANGES. Nodes 1 and 2
//                    also hold STALLED_BATCH, STALLED_PROPOSAL and the copy step of ALTER_KEYSPACE.
//   COMMIT-joining   Node 3 is in the switch step of its join. SWITCH_WRITES were written during that step.
//   2aff1fc-absent   Nodes 1 and 2 have counted ABSENCE_SECONDS for node 3, which lacks MISSED_CHANGES.

/** Releases 0.2.0, 0.4.0, 0.7.0, 0.8.0 and 0.9.0. */
export const THREE_NODE_RELEASES = ["2aff1fc", "2a2e6b22", "ad4e9042", "e9f755d5", "73487bfe"]

/** The options of a node with logins and permissions. */
export const LOGINS =
  "--authenticator PasswordAuthenticator --authorizer CassandraAuthorizer --default-superuser".split(" ")
export const ROLE = { name: "reader", password: "kept secret" }
export const ABSENCE_SECONDS = 10 * 86_400
/** The partition keys that stall-work.ts never writes. */
export const STALLED_KEYS = [901, 902, 903]

const MOVED_KEYS = Array.from({ length: 40 }, (_, k) => k)

export function replication(factor: number): string {
  return `WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${factor}}`
}

function tableWithView(keyspace: string): string[] {
  return [
    `CREATE TABLE ${keyspace}.t (k int PRIMARY KEY, v int)`,
    `CREATE MATERIALIZED VIEW ${keyspace}.by_v AS SELECT * FROM ${keyspace}.t WHERE v IS NOT NULL AND k IS NOT NULL
      PRIMARY KEY (v, k)`,
  ]
}

/** The keyspace whose replicas the range movements change. */
export const MOVED_KEYSPACE = [
  `CREATE KEYSPACE moved ${replication(2)}`,
  ...tableWithView("moved"),
  ...MOVED_KEYS.map((k) => `INSERT INTO moved.t (k, v) VALUES (${k}, ${k + 100})`),
]
export const ALTER_KEYSPACE = `ALTER KEYSPACE moved ${replication(3)}`
export const SWITCH_WRITES = [
  ...MOVED_KEYS.slice(0, 5).map((k) => `DELETE FROM moved.t WHERE k = ${k}`),
  ...MOVED_KEYS.slice(5, 10).map((k) => `UPDATE moved.t SET v = ${k + 200} WHERE k = ${k}`),
]
/** The sorted rows of moved.t as "k v", before and after SWITCH_WRITES. */
export const MOVED_ROWS = {
  before: MOVED_KEYS.map((k) => `${k} ${k + 100}`).sort(),
  after: MOVED_KEYS.slice(5)
    .map((k) => `${k} ${k + (k < 10 ? 200 : 100)}`)
    .sort(),
}

/** The keyspace of which every node has a replica. */
export const FULL_KEYSPACE = [
  `CREATE KEYSPACE ks ${replication(3)}`,
  ...tableWithView("ks"),
  "CREATE MATERIALIZED VIEW ks.per_v AS SELECT v, count(*) AS n FROM ks.t GROUP BY v",
  "CREATE TABLE ks.batched (k int PRIMARY KEY, v int)",
  "CREATE TABLE ks.locks (k int PRIMARY KEY, v int)",
  "UPDATE ks.t SET v = 1 WHERE k IN (1, 2, 3)",
]
export const WAIT_FOR_VIEWS = ["WAIT FOR VIEW ks.by_v", "WAIT FOR VIEW ks.per_v"]
export const CREATE_ROLE = [
  `CREATE ROLE ${ROLE.name} WITH PASSWORD = '${ROLE.password}' AND LOGIN = true`,
  `GRANT SELECT ON ks.t TO ${ROLE.name}`,
]
export const MISSED_CHANGES = [
  "UPDATE ks.t SET v = 2 WHERE k = 2",
  "DELETE FROM ks.t WHERE k = 3",
  "INSERT INTO ks.t (k, v) VALUES (4, 2)",
  "CREATE TABLE ks.later (k int PRIMARY KEY)",
  "INSERT INTO ks.later (k) VALUES (1)",
]
export const STALLED_BATCH = `BEGIN BATCH INSERT INTO ks.batched (k, v) VALUES (901, 1);
  INSERT INTO ks.batched (k, v) VALUES (902, 2); APPLY BATCH`
export const STALLED_PROPOSAL = "INSERT INTO ks.locks (k, v) VALUES (903, 3) IF NOT EXISTS"

/** Queries, and their rows as sorted lines. */
export type Results = Readonly<Record<string, readonly string[]>>

export const RESULTS_BEFORE_KILL: Results = {
  "SELECT k, v FROM ks.t": ["1 1", "2 1", "3 1"],
  "SELECT k, v FROM ks.by_v": ["1 1", "2 1", "3 1"],
  "SELECT v, cast(n AS int) FROM ks.per_v": ["1 3"],
}
export const RESULTS_AFTER_KILL: Results = {
  "SELECT k, v FROM ks.t": ["1 1", "2 2", "4 2"],
  "SELECT k, v FROM ks.by_v": ["1 1", "2 2", "4 2"],
  "SELECT v, cast(n AS int) FROM ks.per_v": ["1 1", "2 2"],
  "SELECT k FROM ks.later": ["1"],
}
export const BATCH_RESULTS: Results = { "SELECT k, v FROM ks.batched": ["901 1", "902 2"] }

export function movedResults(when: keyof typeof MOVED_ROWS): Results {
  return { "SELECT k, v FROM moved.t": MOVED_ROWS[when], "SELECT k, v FROM moved.by_v": MOVED_ROWS[when] }
}
