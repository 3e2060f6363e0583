// Checks that data written by earlier releases still opens. Each archive in testdata/ holds the directories of two
// nodes. The commit in its name, or the first release of that feature level or format, wrote them through
// write-stored-data.ts, which describes their contents. Never regenerate an archive to make this test pass.
//
// The nodes run in the simulator, where the clock can be set to the time of the archive, so that hints and TTLs do not
// expire.
import { describe, expect, test } from "vitest"
import { readResponse } from "../../coordinator/reads/response-reader.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { type Change, readChanges } from "../../node/cdc/change-reader.ts"
import { readMembership } from "../../node/members/membership.ts"
import { migrateDirectory } from "../../node/migrations/migrate-directory.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { operate, run } from "../simulated/members.ts"
import { NOTHING_FOUND, ViewSession } from "../simulated/view-session.ts"
import { WAIT_FOR_ACCOUNT_VIEWS, accountResults, transfer } from "./accounts.ts"
import { DIALECT_SCHEMAS } from "./dialect-schemas.ts"
import { install, open, startBoth, unpack } from "./open-archive.ts"
import { OUTDATED_RESULTS, UNAFFECTED_VIEWS } from "./outdated-views.ts"
import { SQL_LATER_WRITES, SQL_VIEWS } from "./sql-views.ts"
import { MANY_PARTITIONS, UNSORTED_VECTOR, storedDataOf } from "./stored-data.ts"
import {
  ROWS_FILE,
  SHAPE_LATER_WRITES,
  SHAPE_RELEASES,
  type ShapeRows,
  shapesAddedBy,
  shapesOf,
} from "./view-shapes.ts"
import { rotated } from "../tiers/sample.ts"

const DAY_MS = 86_400_000
/** The expected rows of ks.t, as "k c v". */
const ROWS = ["1 1 1", "1 2 2", "3 1 1", "4 1 4", "5 1 5"]

/**
 * Checks the rows on each node. Reads at ONE do no read repair, so node 2 has the last writes only if the hints and
 * view updates were delivered.
 */
async function expectRows(cluster: SimulatedCluster, rows: readonly string[]): Promise<void> {
  for (const node of [2, 1]) {
    const select = (text: string): Promise<string[]> => run(cluster, node, `SELECT ${text}`, CONSISTENCY.one)
    expect(await select("k, c, v FROM ks.t"), `node ${node}`).toEqual(rows)
    expect(await select("k, c, v FROM ks.by_v"), `node ${node}`).toEqual(rows)
    expect(await select("k, v FROM ks.locks"), `node ${node}`).toEqual(["1 1", "5 5"])
    expect(await select("cast(n AS int) FROM ks.counts"), `node ${node}`).toEqual(["15"])
  }
}

describe.each([
  ["9a3a0e9", { sstable: 2, manifest: 3, identity: 1 }],
  ["2aff1fc", { sstable: 3, manifest: 4, identity: 2 }],
  ["2a2e6b22", { sstable: 3, manifest: 4, identity: 2 }],
])("the directories of %s", (commit, versions) => {
  test("have the formats of that release", () => {
    const files = [...storedDataOf(commit).files]
    const first = (pattern: RegExp): Buffer => files.find(([path]) => pattern.test(path))?.[1] as Buffer
    expect({
      sstable: first(/^node1.*\.sst$/)[4],
      manifest: first(/^node1.*manifest$/).readUInt32BE(4),
      identity: Number(/"formatVersion":(\d+)/.exec(first(/^node1\/identity$/).toString())?.[1]),
      commitLog: first(/^node1.*commitlog/)[4],
      hints: first(/\.hints$/).readUInt16BE(4),
    }).toEqual({ ...versions, commitLog: 2, hints: 1 })
  })

  test("open, deliver their hints and view updates, and accept changes", async () => {
    const cluster = await open(commit, 60_000)
    await expectRows(cluster, ROWS)
    expect(await run(cluster, 2, "UPDATE ks.locks SET v = 9 WHERE k = 1 IF v = 2")).toEqual(["0 1"])
    await run(cluster, 2, "CREATE TABLE ks.more (k int PRIMARY KEY)")
    await run(cluster, 2, "INSERT INTO ks.t (k, c, v) VALUES (6, 1, 6)")
    for (const node of [1, 2]) await operate(cluster, node, "compact")
    for (const node of [1, 2]) cluster.kill(node)
    await startBoth(cluster)
    await expectRows(cluster, [...ROWS, "6 1 6"])

    await run(cluster, 1, "TRUNCATE ks.t")
    for (const node of [1, 2]) await operate(cluster, node, "import", { keyspace: "ks", table: "t", snapshot: "kept" })
    expect(await run(cluster, 1, "SELECT k, c FROM ks.t")).toHaveLength(9)
  })

  test("open after both nodes were off for a year", async () => {
    const cluster = await open(commit, 365 * DAY_MS)
    expect(await run(cluster, 1, "SELECT k, c, v FROM ks.t")).toEqual(ROWS.filter((row) => row !== "4 1 4"))
  })
})

describe("views that 2aff1fc derived under the earlier rules", () => {
  test("stay as they are until the last node is upgraded, and are rebuilt then", async () => {
    const cluster = install("2aff1fc-views", 60_000)
    const expectAnswers = async (when: "before" | "after"): Promise<void> => {
      for (const [query, answers] of Object.entries(OUTDATED_RESULTS)) {
        expect(await run(cluster, 1, query, CONSISTENCY.one), query).toEqual(answers[when])
      }
    }
    await cluster.wait(cluster.startNode(1))
    await cluster.sleep(15_000)
    await expectAnswers("before")
    const idsOf = (): number[] => UNAFFECTED_VIEWS.map((name) => cluster.table("ks", name).id)
    const ids = idsOf()
    await cluster.wait(cluster.startNode(2))
    await cluster.sleep(15_000)
    await expectAnswers("after")
    expect(idsOf()).toEqual(ids)
  })
})

test("the views of feature level 4 open, agree with their tables and follow new writes", async () => {
  const cluster = install("level4-views", 60_000)
  const session = new ViewSession(cluster)
  const expectViews = async (when: "stored" | "later"): Promise<void> => {
    for (const { node } of cluster.running) {
      for (const { name, columns, [when]: expected } of SQL_VIEWS) {
        const rows = await session.rows(`SELECT ${columns} FROM ks.${name}`, { consistency: CONSISTENCY.one }, node)
        expect(rows.map((row) => Object.values(row).map(String).join(" ")).sort(), `${name} on node ${node}`).toEqual(
          expected,
        )
      }
    }
  }
  // Node 1 has all writes. Node 2 needs its hints and view updates.
  for (const node of [1, 2]) {
    await cluster.wait(cluster.startNode(node))
    if (node === 2) await cluster.sleep(15_000)
    await expectViews("stored")
  }
  for (const { name } of SQL_VIEWS)
    expect(await session.one(`REPAIR MATERIALIZED VIEW ks.${name} DRY RUN`), name).toMatchObject(NOTHING_FOUND)
  for (const statement of SQL_LATER_WRITES) await session.run(statement)
  for (const { name } of SQL_VIEWS) await session.run(`WAIT FOR VIEW ks.${name}`)
  await expectViews("later")
})

test.for(SHAPE_RELEASES)("views of every shape of %s return its rows, and follow new writes", async (release) => {
  const archive = `${release}-shapes`
  const stored = JSON.parse(String(storedDataOf(archive).files.get(ROWS_FILE))) as ShapeRows
  const session = new ViewSession(install(archive, 60_000, { hasViewExtensions: true }))
  await startBoth(session.cluster)
  const rowsOf = async (name: string, node: number): Promise<string[]> => {
    const { rows } = await session.run(`SELECT JSON * FROM ks.${name}`, { consistency: CONSISTENCY.one }, node)
    return rows.map(String).sort()
  }
  const names = shapesOf(release).map(([name]) => name)
  for (const name of names) {
    expect(stored[name], name).not.toEqual([])
    for (const node of [1, 2]) expect(await rowsOf(name, node), `${name} on node ${node}`).toEqual(stored[name])
  }
  for (const statement of SHAPE_LATER_WRITES) await session.run(statement)
  // Each view must equal one that the current release builds from its description. The releases share most shapes.
  for (const name of rotated(names, shapesAddedBy(release))) {
    const described = String((await session.one(`DESCRIBE MATERIALIZED VIEW ks.${name}`))["create_statement"])
    await session.run(described.replace(`ks.${name} `, "ks.again "))
    for (const each of [name, "again"]) await session.run(`WAIT FOR VIEW ks.${each}`)
    expect(await rowsOf(name, 1), name).toEqual(await rowsOf("again", 1))
    await session.run("DROP MATERIALIZED VIEW ks.again")
  }
})

test.each(Object.entries(DIALECT_SCHEMAS))("a schema of %s opens in that dialect", async (dialect, { described }) => {
  const cluster = install(`format5-${dialect}`, 60_000, { dialect })
  await startBoth(cluster)
  const { rows } = await cluster.wait(cluster.client(2).query("DESCRIBE KEYSPACE ks"))
  for (const text of described) expect(rows.map((row) => String(row.at(-1))).join("\n")).toContain(text)
  await run(cluster, 2, "INSERT INTO ks.t (k, c, v) VALUES (1, 3, 'abc')")
  expect(await run(cluster, 1, "SELECT c FROM ks.t WHERE k = 1 AND v = 'abc'")).toEqual(["2", "3"])
})

test("a row that 9a3a0e9 stored under an unsorted set in a vector is read, changed and deleted by key", async () => {
  const cluster = await open("9a3a0e9-vectors", 60_000)
  const ask = async (node: number, text: string): Promise<(number | undefined)[]> => {
    const options = { consistency: CONSISTENCY.all, values: [...text.matchAll(/\?/g)].map(() => UNSORTED_VECTOR) }
    return (await cluster.wait(cluster.client(node).query(text, options))).rows.map(([v]) => v?.readInt32BE())
  }
  for (const node of [1, 2]) {
    for (const source of ["t", "t WHERE k = ? AND c = ?", "by_c WHERE c = ?"]) {
      expect(await ask(node, `SELECT v FROM ks.${source}`), `${source} on node ${node}`).toEqual([node])
    }
    await ask(node, "UPDATE ks.t SET v = 2 WHERE k = ? AND c = ?")
    await ask(node, "WAIT FOR VIEW ks.by_c")
    for (const each of [1, 2]) cluster.kill(each)
    await startBoth(cluster)
  }
  await ask(2, "DELETE FROM ks.t WHERE k = ? AND c = ?")
  expect(await ask(1, "SELECT v FROM ks.t")).toEqual([])
})

test("such a table keeps sorting its vectors if a release that sorts them has since run on the directory", async () => {
  const cluster = install("9a3a0e9-vectors", 60_000)
  const { disk } = cluster.simulation.start(1)
  disk.appendFile("node1/metadata.log").close()
  await cluster.wait(migrateDirectory(disk, "node1"))
  const membership = readMembership(disk, "node1")
  const tables = membership?.state.schema.keyspaces.find(({ name }) => name === "ks")?.tables
  expect(tables?.map(({ keepsVectors }) => keepsVectors)).toEqual([undefined, undefined])
})

describe.each(["2aff1fc", "2a2e6b22"])("formats of %s that the first release lacks", (commit) => {
  test("an SSTable with filter blocks is read by range and by key", async () => {
    const cluster = await open(commit, 60_000)
    const keys = await run(cluster, 1, "SELECT k FROM thin.many")
    expect(keys).toHaveLength(MANY_PARTITIONS)
    const some = keys.filter((_, index) => index % 50 === 0)
    expect(await run(cluster, 1, `SELECT k FROM thin.many WHERE k IN (${some.join()})`)).toEqual(some)
  })

  test("the change log is read", async () => {
    const changes: Change[] = []
    for await (const change of readChanges(`${unpack(commit)}/node1`)) changes.push(change)
    expect(changes).toMatchObject([
      { table: "captured", operation: "insert", key: { k: 1 }, cells: [{ column: "v", value: 7 }] },
    ])
  })
})

test.for([60_000, 365 * DAY_MS])("transactions that 2a2e6b22 left in flight end whole after %i ms", async (afterMs) => {
  const archive = "2a2e6b22-transactions"
  expect(String(storedDataOf(archive).files.get("node1/identity"))).toContain('"formatVersion":6')
  const cluster = install(archive, afterMs, { hasViewExtensions: true })
  const session = new ViewSession(cluster)
  const expectBalances = async (...balances: [number, number, number, number]): Promise<void> => {
    for (const statement of WAIT_FOR_ACCOUNT_VIEWS) await session.run(statement)
    for (const [query, expected] of accountResults(balances))
      expect((await session.rows(query)).map((row) => Object.values(row).map(String).join(" ")).sort()).toEqual(
        expected,
      )
  }
  // One node alone cannot recover a transaction, so it shows what the archive holds.
  await cluster.wait(cluster.startNode(1))
  expect(await run(cluster, 1, "SELECT id, balance FROM ks.accounts", CONSISTENCY.one)).toEqual([
    "1 89",
    "2 100",
    "3 100",
    "4 101",
  ])
  const locked = readResponse(await cluster.contents(1, cluster.table("ks", "$intents")))
    .filter(({ rows }) => rows.some(({ live }) => live))
    .map(({ key }) => Buffer.from(key).readInt32BE())
  expect(locked).toEqual(expect.arrayContaining([1, 2, 3, 4]))
  await cluster.wait(cluster.startNode(2))
  await cluster.sleep(60_000)
  await expectBalances(89, 110, 100, 101)
  for (const statement of [transfer(5, 2, 3), transfer(2, 4, 1)]) await session.run(statement)
  await expectBalances(91, 105, 105, 99)
})
