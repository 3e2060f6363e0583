// The content of the archives format5-cassandra-6 and format5-scylla: a schema that uses the dialect's features.

const KEYSPACE = "CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 2}"
const ROW = "INSERT INTO ks.t (k, c, v) VALUES (1, 2, 'abc')"

export const DIALECT_SCHEMAS = {
  "cassandra-6": {
    statements: [
      KEYSPACE,
      "CREATE TYPE ks.u (a int, b int)",
      `CREATE TABLE ks.t (k int, c int CHECK c > 0, v text CHECK REGEXP() = 'a.*' AND LENGTH() < 9 AND NOT NULL,
        PRIMARY KEY (k, c)) WITH auto_repair = {'priority': 2} AND fast_path = 'simple'`,
      "CREATE INDEX ON ks.t (v)",
      "COMMENT ON COLUMN ks.t.v IS 'value'",
      "SECURITY LABEL ON FIELD ks.u.b IS 'secret'",
      ROW,
    ],
    described: [
      "c int CHECK c > 0",
      "v text CHECK REGEXP() = 'a.*' AND LENGTH() < 9 AND NOT NULL",
      "'priority': '2'",
      "COMMENT ON COLUMN ks.t.v IS 'value'",
      "SECURITY LABEL ON FIELD ks.u.b IS 'secret'",
    ],
  },
  scylla: {
    statements: [
      `${KEYSPACE} AND tablets = {'enabled': false}`,
      "CREATE TABLE ks.t (k int, c int, v text, PRIMARY KEY (k, c)) WITH tombstone_gc = {'mode': 'disabled'}",
      "CREATE INDEX ON ks.t ((k), v)",
      ROW,
    ],
    described: ["tablets = ", "tombstone_gc = {'mode': 'disabled'}", "((k), v)"],
  },
}
