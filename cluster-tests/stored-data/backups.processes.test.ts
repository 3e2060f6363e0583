// Restores the backups of earlier releases, which are in the archives of stored-data.slow.test.ts, into a real node.
import type { Client } from "cassandra-driver"
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest"
import { FIRST_ADDRESS, type TestCluster, startCluster } from "../processes/cluster.ts"
import { belvedere } from "../processes/launcher.ts"
import { S3Server } from "../s3/server.ts"
import { WAIT_FOR_ACCOUNT_VIEWS, accountResults, transfer } from "./accounts.ts"
import { LAST_READING, WAIT_FOR_READING_VIEWS, filledResults } from "./filled-tables.ts"
import { EXPIRING_ORDER, STRATEGIES, WAIT_FOR_SHOP_VIEWS, maintainedResults } from "./maintained-tables.ts"
import { unpack } from "./open-archive.ts"
import { REFRESHED_RESULTS } from "./outdated-views.ts"
import { storedDataOf } from "./stored-data.ts"
import { LAST_ORDER, ORDER_RESULTS, WAIT_FOR_ORDER_VIEWS } from "./unfinished-work.ts"

const RESTORE = ["restore", "-h", FIRST_ADDRESS, "--replication-factor", "1"]
const SUCCESS = { code: 0, error: "" }

let cluster: TestCluster
let client: Client
beforeEach(async () => {
  cluster = await startCluster({ nodes: 1 })
  client = await cluster.client(1)
})
afterEach(() => cluster.stop())

async function rowsOf(query: string): Promise<string[]> {
  return (await client.execute(query)).rows.map((row) => row.values().map(String).join(" ")).sort()
}

async function expectWorkingAccounts(): Promise<void> {
  for (const [query, rows] of accountResults([99, 100, 100, 101])) expect(await rowsOf(query), query).toEqual(rows)
  for (const statement of [transfer(5, 2, 3), ...WAIT_FOR_ACCOUNT_VIEWS]) await client.execute(statement)
  for (const [query, rows] of accountResults([99, 95, 105, 101])) expect(await rowsOf(query), query).toEqual(rows)
}

test.for(["2aff1fc", "2a2e6b22"])("the backup of %s is restored", async (commit) => {
  expect(await belvedere(...RESTORE, `${unpack(commit)}/backup`)).toMatchObject({
    ...SUCCESS,
    out: expect.stringContaining("Built and verified ks.by_v"),
  })
  expect(await rowsOf("SELECT k, c, v FROM ks.by_v")).toEqual(["1 1 1", "1 2 1", "1 3 1", "3 1 1"])
  expect(await rowsOf("SELECT n FROM ks.counts")).toEqual(["5"])
})

test("views that 2aff1fc derived under the earlier rules are restored under the current rules", async () => {
  expect(await belvedere(...RESTORE, `${unpack("2aff1fc-views")}/backup`)).toMatchObject(SUCCESS)
  await client.execute("WAIT FOR VIEW ks.sent_per_shop")
  for (const [query, { after }] of Object.entries(REFRESHED_RESULTS)) expect(await rowsOf(query), query).toEqual(after)
})

test("a transactional table and a staged view of 2a2e6b22 are restored from a directory", async () => {
  expect(await belvedere(...RESTORE, `${unpack("2a2e6b22-transactions")}/backup`)).toMatchObject(SUCCESS)
  await expectWorkingAccounts()
})

test("null keys, a stage, an index and a pending replacement of e67343f4 are restored", async () => {
  expect(await belvedere(...RESTORE, `${unpack("e67343f4-unfinished")}/backup`)).toMatchObject(SUCCESS)
  for (const [query, { before }] of Object.entries(ORDER_RESULTS)) expect(await rowsOf(query), query).toEqual(before)
  for (const statement of [LAST_ORDER, ...WAIT_FOR_ORDER_VIEWS]) await client.execute(statement)
  for (const [query, { after }] of Object.entries(ORDER_RESULTS)) expect(await rowsOf(query), query).toEqual(after)
})

test.for([
  ["backup", ["1", "2"]],
  ["damaged-backup", ["1"]],
] as const)("totals, expired rows and compaction strategies of d7e03db3 are restored from %s", async ([name, keys]) => {
  const { code, error } = await belvedere(...RESTORE, `${unpack("d7e03db3-maintained")}/${name}`)
  expect(code, error).toBe(0)
  expect(await rowsOf("SELECT k FROM ks.damaged")).toEqual(keys)
  for (const [table, strategy] of Object.entries(STRATEGIES))
    expect(String(await rowsOf(`DESCRIBE TABLE ks.${table}`))).toContain(strategy)
  for (const [query, rows] of maintainedResults(false)) expect(await rowsOf(query), query).toEqual(rows)
  for (const statement of [EXPIRING_ORDER, ...WAIT_FOR_SHOP_VIEWS]) await client.execute(statement)
  for (const [query, rows] of maintainedResults(true)) expect(await rowsOf(query), query).toEqual(rows)
})

test("filled tables and SSTables of version 4 of ad4e9042 are restored, and the views go on filling", async () => {
  const { code, error } = await belvedere(...RESTORE, `${unpack("ad4e9042-filled")}/backup`)
  expect(code, error).toBe(0)
  for (const [query, rows] of filledResults(false)) expect(await rowsOf(query), query).toEqual(rows)
  for (const statement of [LAST_READING, ...WAIT_FOR_READING_VIEWS]) await client.execute(statement)
  for (const [query, rows] of filledResults(true)) expect(await rowsOf(query), query).toEqual(rows)
})

test("the backup that 2a2e6b22 wrote to S3 is verified and restored", async () => {
  const url = "s3://test/stored"
  const server = new S3Server()
  onTestFinished(() => server.stop())
  await server.start()
  const store = await server.store(url)
  for (const [path, bytes] of storedDataOf("2a2e6b22-transactions").files)
    if (path.startsWith("s3/")) await store.put(path.slice("s3/".length), bytes)
  expect(await server.run(["backups", "verify", url])).toMatchObject(SUCCESS)
  expect(await server.run([...RESTORE, url])).toMatchObject(SUCCESS)
  await expectWorkingAccounts()
})
