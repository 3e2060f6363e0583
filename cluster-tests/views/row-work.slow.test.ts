import { expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { Session } from "../sql-views/harness/session.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"
import { MAX_NESTED_ROWS, maxNestedElements } from "../../data/entries/frozen-elements.ts"

async function start(doc: string, views: Record<string, string>): Promise<Session["send"]> {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const send: Session["send"] = (...args) => cluster.wait(new Session(cluster).send(...args))
  await send(CREATE_KEYSPACE)
  await send("CREATE TABLE t (id int PRIMARY KEY, n int, doc text)")
  for (const [name, query] of Object.entries(views)) await send(`CREATE MATERIALIZED VIEW ${name} AS ${query}`)
  await send("INSERT INTO t (id, n, doc) VALUES (1, 10000, ?)", { values: [Buffer.from(doc)] })
  await send("WAIT FOR ALL VIEWS")
  return send
}

function repeated(count: number, text: (at: number) => string): string {
  return Array.from({ length: count }, (_, at) => text(at)).join()
}

test("the expressions of a row share its parsed documents, and a limit", async () => {
  // Parsing this for each of 100 columns would exceed the limit.
  const doc = JSON.stringify(Array.from({ length: 200_000 }, () => 1))
  const parts = `concat(${repeated(320, () => "doc ->> 0")})`
  const send = await start(doc, {
    fields: `SELECT ${repeated(100, (at) => `doc${at % 2 === 0 ? "" : "::jsonb"} ->> ${at} AS c${at}`)} FROM t`,
    sums: `SELECT ${repeated(100, (at) => `max(doc ->> ${at}) AS c${at}`)} FROM t`,
    costly: `SELECT ${parts} AS c FROM t`,
    keyed: `SELECT count(*) FROM t WHERE doc IS NOT NULL GROUP BY ${parts}`,
  })
  expect((await send("SELECT * FROM fields")).rows.join()).toBe(repeated(100, () => "1"))
  expect((await send("SELECT * FROM sums")).rows).toHaveLength(1)
  for (const view of ["costly", "keyed"])
    await expect(send(`SELECT * FROM ${view}`)).rejects.toThrow("cannot take more than 4000000 steps")
})

test.for([2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 100])("%i nested lists have at most a million rows", (levels) => {
  const rowsWithin = (product: number, left: number): number => {
    if (left === 0 || product === 1) return 1
    let rows = 0
    for (let at = 1; at <= Math.min(product, 10_000); at++) rows += rowsWithin(Math.floor(product / at), left - 1)
    return rows
  }
  const first = Array.from({ length: levels - 1 }, () => Buffer.of(0, 0, 0, 1))
  expect(rowsWithin(maxNestedElements(first), levels)).toBeLessThanOrEqual(MAX_NESTED_ROWS)
})

test("a list is omitted if it exceeds the share of its row's position", async () => {
  const last = "(SELECT n, doc, a FROM t, generate_series(1, n) a WHERE a > 9998) q"
  const send = await start("", {
    within: `SELECT a, b FROM ${last}, generate_series(1, n / 769) b`,
    beyond: `SELECT a, b FROM ${last}, generate_series(1, n) b`,
    split: `SELECT a, b FROM ${last}, unnest(string_to_array(doc || repeat('a,', 13), ',')) b`,
  })
  expect((await send("SELECT * FROM within")).rows).toHaveLength(26)
  for (const view of ["beyond", "split"])
    await expect(send(`SELECT * FROM ${view}`)).rejects.toThrow("a collection is too large for UNNEST")
})

test("comparisons with other rows do not count for a row", async () => {
  const doc = JSON.stringify(Array.from({ length: 400_000 }, () => ""))
  const send = await start(doc, {
    lists: "SELECT cardinality(array_agg(id ORDER BY doc::jsonb)) AS n FROM t",
    docs: "SELECT id, doc::jsonb AS j FROM t",
  })
  await send("INSERT INTO t (id, doc) VALUES (2, ?)", { values: [Buffer.from(doc.replace('""', "1"))] })
  await send("WAIT FOR ALL VIEWS")
  const count = (query: string): Promise<unknown> => send(query).then(({ rows }) => rows.length, String)
  expect([await count("SELECT n FROM lists"), await count("SELECT id FROM docs ORDER BY j")]).toEqual([1, 2])
})
