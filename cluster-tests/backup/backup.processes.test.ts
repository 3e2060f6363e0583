// Checks that a backup taken under load is a consistent point in time, and restores it into a cluster of another size.
// BACKUP_SIZES gives the number of nodes before and after, such as "2,1".
import { globSync, readFileSync, writeFileSync } from "node:fs"
import type { Client } from "cassandra-driver"
import { expect, onTestFinished, test } from "vitest"
import { restoreBackup } from "../../cli/backup/restore-backup.ts"
import { adminEndpoints } from "../../cli/load/routes.ts"
import { takeBackup } from "../../cli/backup/take-backup.ts"
import { askNode } from "../../node/admin/admin-client.ts"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { belvedere, temporaryDirectory } from "../processes/launcher.ts"
import { FIRST_USER_TABLE } from "../../data/schema/schema.ts"
import { restoreBody } from "../simulated/restore-body.ts"
import { readManifest } from "../../node/admin/backup-manifest.ts"

const [BEFORE, AFTER] = (process.env["BACKUP_SIZES"] ?? "2,3").split(",").map(Number) as [number, number]
const FIRST = { host: FIRST_ADDRESS, port: "7199" }

async function rowsOf(client: Client, selection: string): Promise<string[]> {
  return (await client.execute(`SELECT JSON ${selection}`, [], { fetchSize: 1e6 })).rows
    .map((row) => row["[json]"] as string)
    .sort()
}

function stableRows(client: Client): Promise<string[][]> {
  const selections = [
    "k, c, v, s, writetime(v) FROM wide.t",
    "* FROM wide.by_v",
    "* FROM wide.sums",
    "* FROM wide.named",
    "* FROM wide.staged",
    "* FROM wide.timed",
    "* FROM wide.n",
    "* FROM system_schema.tables WHERE keyspace_name = 'wide'",
  ]
  return Promise.all(selections.map((selection) => rowsOf(client, selection)))
}

test("backup and restore", async () => {
  const { path, remove } = temporaryDirectory()
  let cluster = await startCluster({ nodes: BEFORE })
  onTestFinished(() => cluster.stop().finally(remove))
  let client = await cluster.client(1)
  for (const statement of [
    "CREATE KEYSPACE thin WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE thin.chain (n int PRIMARY KEY)",
    "CREATE KEYSPACE wide WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 2}",
    "CREATE TABLE wide.t (k int, c int, gone int, v int, s set<int>, PRIMARY KEY (k, c)) WITH cdc = true",
    "CREATE TABLE wide.n (k int PRIMARY KEY, n counter)",
    "UPDATE wide.t SET gone = 1, v = 2, s = {3} WHERE k IN (1, 2, 3) AND c IN (1, 2, 3)",
    "ALTER TABLE wide.t DROP gone",
    "DELETE FROM wide.t WHERE k = 2 AND c > 1",
    "UPDATE wide.n SET n += 5 WHERE k = 1",
    "CREATE MATERIALIZED VIEW wide.by_v AS SELECT * FROM wide.t WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c)",
    "CREATE MATERIALIZED VIEW wide.sums AS SELECT count(*) AS n FROM wide.t GROUP BY v WITH refresh = 'on_demand'",
    "CREATE TABLE wide.names (id int PRIMARY KEY, name text)",
    "INSERT INTO wide.names (id, name) VALUES (2, 'two')",
    "CREATE MATERIALIZED VIEW wide.named AS SELECT t.k, t.c, n.name FROM wide.t t JOIN wide.names n ON t.v = n.id PRIMARY KEY (t.v, t.k, t.c)",
    "CREATE MATERIALIZED VIEW wide.staged AS SELECT name, count(*) AS n FROM wide.named GROUP BY name",
    "CREATE MATERIALIZED VIEW wide.timed AS SELECT id, now() > '2020-01-01' AS is_due FROM wide.names",
    "WAIT FOR VIEW wide.staged",
    "WAIT FOR VIEW wide.timed",
  ])
    await client.execute(statement)
  await expect(takeBackup([FIRST], path)).rejects.toThrow(`must name each of the ${BEFORE} nodes`)

  // Each pair (n, -n) is written after the previous pair is acknowledged, and its rows may land on any nodes. A
  // point-in-time backup therefore holds exactly 1 to n and -1 to -n.
  let written = 0
  let isDone = false
  const backup = belvedere("backup", "-h", FIRST_ADDRESS, path).finally(() => (isDone = true))
  for (; !isDone; written++) {
    await client.batch(
      [written + 1, -written - 1].map((n) => ({ query: "INSERT INTO thin.chain (n) VALUES (?)", params: [n] })),
      { prepare: true },
    )
  }
  expect(await backup).toMatchObject({ code: 0, error: "" })
  expect(await askNode(FIRST, "listsnapshots", [])).toEqual({ snapshots: [] })
  const stable = await cluster.until(
    "built",
    () => stableRows(client),
    (rows) => rows[1]!.length === 7 && String(rows[2]).includes("7") && rows[3]!.length === 7,
  )
  await cluster.stop()

  cluster = await startCluster({ nodes: AFTER })
  client = await cluster.client(1)
  const factor = String(Math.min(AFTER, 2))
  await expect(restoreBackup(FIRST, path, "9")).rejects.toThrow("choose a --replication-factor")
  // The first table has only one replica.
  const file = globSync(`${path}/*/${FIRST_USER_TABLE}/*.sst`).at(-1)!
  const whole = readFileSync(file)
  writeFileSync(file, whole.with(20, whole[20]! ^ 1))
  await expect(restoreBackup(FIRST, path, factor)).rejects.toThrow(file)
  writeFileSync(file, whole)
  expect((await adminEndpoints(FIRST, null)).size).toBe(AFTER)
  expect([...(await adminEndpoints(FIRST, [FIRST])).values()]).toEqual([FIRST])
  // Create the state that an interrupted restore leaves behind.
  await askNode(FIRST, "restoretables", [["replication-factor", factor]], restoreBody(readManifest(path)))
  const command = ["restore", "-h", FIRST_ADDRESS, "--replication-factor", factor, path]
  for (const [hosts, reason] of [
    [`${FIRST_ADDRESS},`, "--hosts has an empty address"],
    [`${FIRST_ADDRESS}:7198`, "7198"],
  ]) {
    const { code, error } = await belvedere(...command, "--hosts", hosts)
    expect(code).not.toBe(0)
    expect(error).toContain(reason)
  }
  const restore = await belvedere(...command)
  expect(restore).toMatchObject({
    code: 0,
    error: "",
    out: expect.stringContaining("Built and verified wide.by_v") as string,
  })
  await expect.poll(() => stableRows(client), { timeout: 20_000 }).toEqual(stable)
  const chain = await rowsOf(client, "n FROM thin.chain")
  expect(chain.length).toBeGreaterThan(0)
  // Each counts once: seven rows and a range tombstone in wide.t, a counter and a name.
  expect(restore.out).toContain(`: ${chain.length + 10} rows\n`)
  expect(chain).toEqual(
    Array.from({ length: chain.length / 2 }, (_, n) => [`{"n": ${n + 1}}`, `{"n": ${-n - 1}}`])
      .flat()
      .sort(),
  )
  await expect(restoreBackup(FIRST, path, factor)).rejects.toThrow("restored into a new cluster")
})
