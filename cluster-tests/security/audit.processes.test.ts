// The audit log of a real node: the outcome, type and scope of each request, and the filters.
import { readFileSync, truncateSync } from "node:fs"
import { Client, auth } from "cassandra-driver"
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest"
import { runNodetool } from "../../cli/nodetool/nodetool.ts"
import { FIRST_ADDRESS, type TestCluster, startCluster } from "../processes/cluster.ts"

const OPTIONS = `--authenticator PasswordAuthenticator --authorizer CassandraAuthorizer --default-superuser
  --audit-log all --audit-excluded-keyspaces system,system_schema,system_virtual_schema`
const [admin, clerk] = [driver("cassandra"), driver("clerk")]
let cluster: TestCluster
let path: string

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, nodeArguments: OPTIONS.split(/\s+/) })
  path = `${cluster.local.node(1).dataDirectory}/audit.log`
  for (const name of ["pay", "own"]) {
    await admin.execute(
      `CREATE KEYSPACE ${name} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}`,
    )
    await admin.execute(`CREATE TABLE ${name}.t (k int PRIMARY KEY, v int)`)
    await admin.execute(`CREATE TABLE ${name}.x (k int PRIMARY KEY, v int) WITH transactional_mode = 'full'`)
  }
  await admin.execute("CREATE ROLE clerk WITH PASSWORD = 'clerk' AND LOGIN = true")
  await admin.execute("GRANT ALL ON KEYSPACE own TO clerk")
  await clerk.execute("USE own")
  // The driver repeats USE before its next request.
  await clerk.execute("SELECT * FROM t")
  expect(readFileSync(path, "utf8")).toMatch(/^user:clerk\|.*\|type:LOGIN_SUCCESS\|category:AUTH\|/m)
})
beforeEach(() => enable())
afterAll(async () => {
  await Promise.all([admin.shutdown(), clerk.shutdown()])
  await cluster.stop()
})

function driver(role: string): Client {
  return new Client({
    contactPoints: [FIRST_ADDRESS],
    localDataCenter: "datacenter1",
    authProvider: new auth.PlainTextAuthProvider(role, role),
    queryOptions: { consistency: 1 },
  })
}

async function enable(...options: string[]): Promise<void> {
  await runNodetool(["-h", FIRST_ADDRESS, "enableauditlog", ...options])
}

/** Returns the type, category, keyspace and scope of each line that the request adds. */
async function logged(client: Client, request: string | string[], options = {}): Promise<string[]> {
  truncateSync(path)
  await Promise.allSettled([Array.isArray(request) ? client.batch(request) : client.execute(request, [], options)])
  const lines = readFileSync(path, "utf8").split("\n").slice(0, -1)
  return lines.map((line) => /\|type:(.*?)\|operation:/.exec(line)![1]!.replaceAll(/\|\w+:/g, " "))
}

test.each([
  ["SELECT * FROM pay.t", "SELECT QUERY", " pay t"],
  ["INSERT INTO pay.t (k) VALUES (1) IF NOT EXISTS", "UPDATE DML", " pay t"],
  ["DELETE FROM pay.t WHERE k = 1", "DELETE DML", " pay t"],
  ["BEGIN TRANSACTION SELECT v FROM pay.x WHERE k = 1; COMMIT TRANSACTION", "TRANSACTION QUERY", " pay x"],
  ["BEGIN TRANSACTION DELETE FROM pay.x WHERE k = 1; COMMIT TRANSACTION", "TRANSACTION DML", " pay x"],
  ["TRUNCATE pay.t", "TRUNCATE DDL", " pay t"],
  ["ALTER KEYSPACE pay WITH durable_writes = true", "ALTER_KEYSPACE DDL", " pay"],
  ["CREATE TYPE pay.u (a int)", "CREATE_TYPE DDL", " pay u"],
  ["CREATE INDEX i ON pay.t (v)", "CREATE_INDEX DDL", " pay i"],
  ["PREVIEW SELECT count(*) FROM pay.t", "PREVIEW QUERY", " pay t"],
  ["EXPLAIN DELETE FROM pay.t WHERE k = 1", "EXPLAIN OTHER", " pay t"],
  ["EXPLAIN CREATE MATERIALIZED VIEW pay.v AS SELECT k FROM pay.t", "EXPLAIN OTHER", " pay v"],
  ["CREATE MATERIALIZED VIEW pay.v AS SELECT k FROM pay.t", "CREATE_VIEW DDL", " pay v"],
  ["CREATE ROLE guest", "CREATE_ROLE DCL", ""],
  ["GRANT DROP ON pay.t TO clerk", "GRANT DCL", " pay t"],
])("%s, denied and permitted", async (statement, type, target) => {
  expect(await logged(clerk, statement)).toEqual([`UNAUTHORIZED_ATTEMPT AUTH${target}`])
  expect(readFileSync(path, "utf8")).toContain(`|operation:${statement}; User clerk `)
  expect(await logged(admin, statement)).toEqual([type + target])
})

test("prepared statements, and failures before and during execution", async () => {
  expect(await logged(clerk, "SELECT v FROM t", { prepare: true })).toEqual([
    "PREPARE_STATEMENT PREPARE own t",
    "SELECT QUERY own t",
  ])
  expect(await logged(clerk, "SELECT v FROM pay.missing")).toEqual(["REQUEST_FAILURE ERROR"])
  expect(await logged(clerk, "DROP TABLE missing")).toEqual(["REQUEST_FAILURE ERROR own missing"])
  expect(await logged(clerk, "DELETE FROM t WHERE k = null")).toEqual([
    "DELETE DML own t",
    "REQUEST_FAILURE ERROR own t",
  ])
})

test("an error neither reveals a password nor adds a line", async () => {
  expect(await logged(clerk, ["DELETE FROM t WHERE k = 1", "ALTER ROLE a WITH PASSWORD 'hunter2'"])).toHaveLength(2)
  expect(readFileSync(path, "utf8")).not.toContain("hunter2")
  expect(await logged(clerk, 'SELECT "a\nuser:b" FROM t')).toEqual(["REQUEST_FAILURE ERROR"])
})

test("an error reveals no bound value or comment", async () => {
  await logged(clerk, "SELECT * /* hunter2 */ t")
  await expect(clerk.execute("INSERT INTO t JSON ?", ['{"hunter2'], { prepare: true })).rejects.toThrow("hunter2")
  expect(readFileSync(path, "utf8").match(/hunter2|REQUEST_FAILURE/g)).toEqual(["REQUEST_FAILURE", "REQUEST_FAILURE"])
})

test("a batch names each keyspace, and no part of a denied one looks permitted", async () => {
  const parts = ["own", "pay"].map((name) => `DELETE FROM ${name}.t WHERE k = 1`)
  const text = `BEGIN BATCH ${parts.join("; ")} APPLY BATCH`
  for (const batch of [parts, text])
    expect(await logged(clerk, batch)).toEqual(["UNAUTHORIZED_ATTEMPT AUTH own t", "UNAUTHORIZED_ATTEMPT AUTH pay t"])
  expect(await logged(admin, parts)).toEqual(["DELETE DML own t", "DELETE DML pay t"])
  await enable("--included-keyspaces", "own, pay", "--excluded-keyspaces", "own")
  expect(await logged(admin, text)).toEqual(["BATCH DML pay t"])
  expect(await logged(admin, "LIST ROLES")).toEqual([])
})

test.each([
  ["--included-users clerk", 1, 0],
  ["--excluded-users clerk", 0, 1],
  ["--included-categories auth", 1, 0],
  ["--included-categories query", 1, 1],
  ["--included-categories ddl,error", 0, 0],
])("%s selects %i denied and %i permitted reads", async (options, denied, permitted) => {
  await enable(...options.split(" "))
  expect(await logged(clerk, "SELECT * FROM pay.t")).toHaveLength(denied)
  expect(await logged(admin, "SELECT * FROM pay.t")).toHaveLength(permitted)
  expect(await logged(admin, "SELECT * FROM system.local"), "the configured list still applies").toEqual([])
})
