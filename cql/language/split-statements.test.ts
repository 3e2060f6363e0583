import { expect, test } from "vitest"
import { splitStatements } from "./split-statements.ts"

test.each([
  ["SELECT 1; SELECT 2", ["SELECT 1"], "SELECT 2"],
  [
    "INSERT INTO t (a) VALUES ('x;''y'); SELECT \"a;b\" FROM t;",
    ["INSERT INTO t (a) VALUES ('x;''y')", 'SELECT "a;b" FROM t'],
    "",
  ],
  ["-- a; comment\nSELECT 1; // another;\n/* one; more */ SELECT 2;", ["SELECT 1", "SELECT 2"], ""],
  [
    "CREATE FUNCTION f () LANGUAGE java AS $$ return 1; $$; SELECT 1;",
    ["CREATE FUNCTION f () LANGUAGE java AS $$ return 1; $$", "SELECT 1"],
    "",
  ],
  [
    "BEGIN UNLOGGED BATCH INSERT INTO t (a) VALUES (1); DELETE FROM t WHERE a = 2; APPLY BATCH; SELECT 1;",
    ["BEGIN UNLOGGED BATCH INSERT INTO t (a) VALUES (1); DELETE FROM t WHERE a = 2; APPLY BATCH", "SELECT 1"],
    "",
  ],
  ["CONSISTENCY QUORUM\nSELECT 1;\n", ["CONSISTENCY QUORUM", "SELECT 1"], ""],
  ["DESCRIBE TABLES\nSELECT a FROM t ORDER BY a\nDESC\n;", ["DESCRIBE TABLES", "SELECT a FROM t ORDER BY a\nDESC"], ""],
  ["SELECT a - 1 / 2 FROM t;;\n;", ["SELECT a - 1 / 2 FROM t"], ""],
  ["SELECT 'not closed; ", [], "SELECT 'not closed;"],
])("%s", (script, statements, rest) => {
  expect(splitStatements(script)).toEqual({ statements, rest })
})
