// Starts the current version on a data directory written before the first release. The fixture,
// storage/testdata/node-directory-1.json.gz, maps each path to its content in base64 or to the file that it is a hard
// link of. The node was the first of two, and was killed while the other was down. The directory contains:
//
// - Five tables, each with a different compression, with the key (k, c), a static column, a set, a map, a frozen type
//   and a column `gone`. They hold rows c = 0 to 11 with k = c % 3; deletions of a row, a range, a set, a static value
//   and a partition; and a value that expires in 2045. Table lz4 has two SSTables; its column `gone` was dropped and
//   `later` was added.
// - A table of people with a view by city and an index on name; counters; and a snapshot of everything.
// - Only in the commit log: more writes of each kind, including a batch, with hints for the other node and pending view
//   updates.
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { gunzipSync } from "node:zlib"
import { types } from "cassandra-driver"
import { afterAll, beforeAll, expect, test } from "vitest"
import { LocalCluster } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS, TestCluster } from "../processes/cluster.ts"

const FILES = JSON.parse(
  gunzipSync(readFileSync(new URL("../../storage/testdata/node-directory-1.json.gz", import.meta.url))).toString(),
) as Record<string, string | { sameAs: string }>
let cluster: TestCluster

function contentOf(path: string): Buffer {
  const file = FILES[path] as string | { sameAs: string }
  return typeof file === "string" ? Buffer.from(file, "base64") : contentOf(file.sameAs)
}

beforeAll(async () => {
  const directory = mkdtempSync(join(tmpdir(), "belvedere-"))
  const local = await LocalCluster.create({
    nodes: 2,
    directory,
    firstAddress: FIRST_ADDRESS,
    nodeArguments: ["--commitlog-segment-size", "1"],
  })
  for (const path of Object.keys(FILES)) {
    const target = join(local.node(1).dataDirectory, path)
    mkdirSync(dirname(target), { recursive: true })
    writeFileSync(target, contentOf(path))
  }
  cluster = new TestCluster(local, directory)
  await local.startNode(1)
})
afterAll(() => cluster?.stop())

/** The rows as JSON, sorted. */
async function select(what: string): Promise<string[]> {
  const client = await cluster.client(1)
  const { rows } = await client.execute(`SELECT JSON ${what}`, [], { consistency: types.consistencies.one })
  return rows.map((row) => row["[json]"] as string).toSorted()
}

async function checkAll(): Promise<void> {
  for (const table of ["lz4", "snappy", "deflate", "zstd", "plain"]) {
    const row = (
      k: number,
      c: number,
      s: string | null,
      v = `first ${table} ${c}`,
      tags: string[] | null = ["a", `b${c}`],
      p: object | null = { x: c, y: "y" },
    ): object => ({ k, c, s, v, tags, p })
    const wanted = [
      row(0, 0, "s0"),
      row(0, 6, "s0", undefined, null),
      row(0, 9, "s0"),
      row(0, 100, "s0", "in the log", null, null),
      row(1, 4, "s1"),
      row(2, 2, null, "expires late"),
      row(2, 5, null),
      row(2, 8, null),
      row(2, 11, null),
    ]
    const found = await select(`k, c, s, v, tags, p FROM old.${table} WHERE c < 101 ALLOW FILTERING`)
    expect(
      found.map((text) => JSON.parse(text) as object),
      table,
    ).toEqual(expect.arrayContaining(wanted))
    expect(found.length, table).toBe(wanted.length)
  }
  expect(await select("later FROM old.lz4 WHERE k = 0 AND c = 101")).toEqual(['{"later": "a new column"}'])
  expect(await select("gone FROM old.zstd WHERE k = 0 AND c = 9")).toEqual(['{"gone": "dropped"}'])
  expect(await select("* FROM old.counts")).toEqual(['{"k": 0, "hits": 109}', '{"k": 1, "hits": 6}'])
  const people = [
    [0, "city0"],
    [1, "moved"],
    [20, "batch"],
    [21, "batch"],
    [3, "city0"],
    [4, "city1"],
    [5, "city2"],
    [6, "city0"],
    [7, "city1"],
  ]
  expect(await select("id, city FROM old.people")).toEqual(
    people.map(([id, city]) => `{"id": ${id}, "city": "${city}"}`),
  )
  expect(await select("id, city FROM old.by_city")).toEqual(
    people.map(([id, city]) => `{"id": ${id}, "city": "${city}"}`),
  )
  expect((await select("id FROM old.people WHERE name = 'name1'")).length).toBe(5)
}

test("the node starts, serves the old rows, deletions, counters and views, and accepts new writes", async () => {
  await checkAll()
  const hints = await (await cluster.client(1)).execute("SELECT * FROM system_views.pending_hints")
  expect(hints.rows.length).toBe(1)
  const client = await cluster.client(1)
  await client.execute("INSERT INTO old.plain (k, c, v) VALUES (500, 101, 'today')", [], {
    consistency: types.consistencies.one,
  })
  await cluster.kill(1)
  await cluster.restart(1)
  await checkAll()
  expect(await select("v FROM old.plain WHERE k = 500")).toEqual(['{"v": "today"}'])
})
