// Starts a node with a cassandra.yaml and queries it through `belvedere shell`, the built-in substitute for cqlsh.
import { execFile } from "node:child_process"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { promisify } from "node:util"
import { gzipSync } from "node:zlib"
import { afterAll, beforeAll, expect, test } from "vitest"
import { outputOf, spawnShell } from "./built-in-shell.ts"
import { type TestCluster, startCluster } from "../processes/cluster.ts"

const LAUNCHER = resolve(import.meta.dirname, "../../node/launch.mjs")
const folder = mkdtempSync(join(tmpdir(), "belvedere-shell-"))
let cluster: TestCluster

beforeAll(async () => {
  const config = join(folder, "cassandra.yaml")
  writeFileSync(config, "num_tokens: 4\nread_request_timeout: 7s\nconcurrent_compactors: 1\nkey_cache_size: 3MiB\n")
  writeFileSync(join(folder, "cassandra-rackdc.properties"), "dc=datacenter1\nrack=yaml\n")
  cluster = await startCluster({
    nodes: 1,
    hasDefaultTimeouts: true,
    nodeArguments: ["--config", config, "--concurrent-compactors", "3"],
  })
})
afterAll(async () => {
  await cluster?.stop()
  rmSync(folder, { recursive: true, force: true })
})

async function shell(...args: string[]): Promise<{ code: number; out: string; error: string }> {
  const { address, nativePort } = cluster.local.node(1)
  try {
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [
      LAUNCHER,
      "shell",
      address,
      String(nativePort),
      ...args,
    ])
    return { code: 0, out: stdout, error: stderr }
  } catch (error) {
    const { code, stdout, stderr } = error as { code: number; stdout: string; stderr: string }
    return { code, out: stdout, error: stderr }
  }
}

test("settings in the file take effect, and command-line options override them", async () => {
  const value = async (name: string): Promise<string | undefined> =>
    /^ *(\S+)$/m.exec(
      (await shell("-e", `SELECT value FROM system_views.settings WHERE name = '${name}'`)).out
        .split("\n")
        .slice(3)
        .join("\n"),
    )?.[1]
  expect(await value("read_request_timeout")).toBe("7000ms")
  expect(await value("concurrent_compactors")).toBe("3")
  expect(await value("num_tokens")).toBe("4")
  expect((await shell("-e", "SELECT rack FROM system.local")).out).toBe("\n rack\n------\n yaml\n\n(1 rows)\n")
})

test("an inherited property is not a consistency level", async () => {
  expect((await shell("-e", "CONSISTENCY constructor")).error).toContain("unknown consistency level CONSTRUCTOR")
})

test("runs a gzipped script with a batch; an error does not stop a script, but sets the exit code", async () => {
  const script = join(folder, "script.cql.gz")
  writeFileSync(
    script,
    gzipSync(
      [
        "-- tables; and more",
        "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};",
        "USE ks;",
        "CREATE TABLE t (k int PRIMARY KEY, m map<text, int>, s set<text>, b blob, at timestamp, u frozen<tuple<int, text>>);",
        "BEGIN BATCH INSERT INTO t (k, m, s) VALUES (1, {'a;b': 1}, {'it''s'}); INSERT INTO t (k, b, u) VALUES (2, 0xcafe, (1, 'z')); APPLY BATCH;",
        "UPDATE t SET at = '2026-01-02 03:04:05.678+0000' WHERE k = 2;",
      ].join("\n"),
    ),
  )
  expect(await shell("-f", script)).toEqual({ code: 0, out: "", error: "" })
  expect(
    (await shell("-k", "ks", "-e", "SELECT k, m, s, b, at, u FROM t WHERE k IN (1, 2)")).out
      .split("\n")
      .map((line) => line.trim()),
  ).toEqual([
    "",
    "k | m          | s         | b      | at                              | u",
    "---+------------+-----------+--------+---------------------------------+----------",
    "1 | {'a;b': 1} | {'it''s'} |   null |                            null |     null",
    "2 |       null |      null | 0xcafe | 2026-01-02 03:04:05.678000+0000 | (1, 'z')",
    "",
    "(2 rows)",
    "",
  ])
  expect(await shell("-e", "SELECT nothing FROM ks.t; SELECT k FROM ks.t WHERE k = 1")).toEqual({
    code: 2,
    out: "\n k\n---\n 1\n\n(1 rows)\n",
    error:
      '<stdin>:1:InvalidRequest: Error from server: code=2200 [Invalid query] message="Undefined column name nothing in table ks.t"\n',
  })
  expect((await shell("-e", "DESCRIBE KEYSPACE ks")).out).toContain("CREATE TABLE ks.t (")
})

test("a script that sources itself ends with an error", async () => {
  const file = join(folder, "endless.cql")
  writeFileSync(file, `SOURCE '${file}';\n`)
  const { code, error } = await shell("-f", file)
  expect(code).toBe(2)
  expect(error).toContain("is nested more than 100 levels deep")
})

test("a user name without a password does not consume a piped statement if the node needs no login", async () => {
  const { address, nativePort } = cluster.local.node(1)
  const child = spawnShell(["-u", "app", address, String(nativePort)], { HOME: folder })
  const output = await outputOf(child, "SELECT rack FROM system.local;\n")
  expect(output).toEqual({ code: 0, stdout: expect.stringContaining("(1 rows)"), stderr: "" })
})

test("an encoding that only Python knows does not stop a UTF-8 script, and other bytes are refused", async () => {
  const file = join(folder, "cp850.cql")
  writeFileSync(file, "SELECT rack FROM system.local;\n")
  expect(await shell("--encoding", "cp850", "-f", file)).toMatchObject({
    code: 0,
    error: expect.stringContaining("cp850"),
  })
  writeFileSync(file, Buffer.from("-- Zo\x89\n", "latin1"))
  expect(await shell("--encoding", "cp850", "-f", file)).toMatchObject({
    code: 1,
    error: expect.stringContaining("cp850.cql:1:"),
  })
})

test("the shell lists views, and shows their columns and key", async () => {
  const script = `CREATE KEYSPACE listed WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
    USE listed; CREATE TABLE t (id int PRIMARY KEY, g text, x int);
    CREATE MATERIALIZED VIEW totals AS SELECT g, sum(x) AS total FROM t GROUP BY g;
    SHOW TABLES; SHOW VIEWS; DESCRIBE VIEWS; DESCRIBE totals; HELP WAIT FOR VIEW; BEGIN; COMMIT;`
  const { out, error } = await shell("-e", script)
  expect(out).toMatch(/^\s*t\s+totals\s+totals\s+CREATE MATERIALIZED VIEW/)
  expect(out).toContain("--     g text,\n--     total bigint,\n--     PRIMARY KEY ((g))\n\nWAIT FOR")
  expect(error).toContain("write BEGIN TRANSACTION")
})

test("HELP lists the statements on views, and explains their definition", async () => {
  const { out, error } = await shell("-e", "HELP; HELP CREATE MATERIALIZED VIEW;")
  expect(out).toMatch(
    /PRUNE\s+REFRESH\s+REPAIR\s+TRANSACTION\s+VIEWS\s+WAIT[^]*CREATE \[OR REPLACE\] MATERIALIZED VIEW/,
  )
  expect(error).toBe("")
})
