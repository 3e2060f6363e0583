import { beforeEach, expect, test } from "vitest"
import type { KeyspaceDescriptor } from "../../data/schema/schema.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { keyspaceElements, tableAndAllViews } from "../describe/describe-elements.ts"
import { SchemaSandbox } from "../schema/testing-schema.ts"
import { successorOf, withLatestVersions, withRefresh, withSwitched } from "./stored/versions.ts"

let box: SchemaSandbox

function sandbox(): SchemaSandbox {
  const created = new SchemaSandbox()
  created.functions = { ...created.functions, hasViewExtensions: true, hasColumnMasks: true }
  return created
}
const view = (name: string, query: string): unknown => box.run(`CREATE MATERIALIZED VIEW ${name} AS ${query}`)
const keyspace = (): KeyspaceDescriptor => box.descriptor.keyspaces[0]!
const names = (): string[] => keyspace().tables.map(({ name }) => name)
const described = ({ schema }: SchemaSandbox): string[] =>
  keyspaceElements(schema.keyspaces.get("ks")!).map((each) => each.text(false))
const masks = (name: string): string[] =>
  shownTable(box.schema.table("ks", name)!).columns.flatMap((column) =>
    column.mask === undefined ? [] : `${column.name} ${column.mask.name}`,
  )

beforeEach(() => {
  box = sandbox()
  box.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  box.run("CREATE TABLE t (a int, b int, c int, v int, l list<int>, PRIMARY KEY (a, b, c))")
  box.run("CREATE TABLE u (id int PRIMARY KEY, w int)")
  view("sums", "SELECT a, b, sum(v) AS s, count(*) AS n FROM t GROUP BY a, b")
})

test("views share a result table, which is dropped with the last of them", () => {
  view("x", "SELECT * FROM sums")
  view("y", "SELECT * FROM u JOIN sums ON id = a")
  expect(() => box.run("DROP MATERIALIZED VIEW sums")).toThrow("depend on it (x, y)")
  box.run("DROP MATERIALIZED VIEW x")
  expect(names()).toEqual(["sums", "sums$result", "t", "u", "y"])
  box.run("DROP MATERIALIZED VIEW y")
  expect(names()).toEqual(["sums", "t", "u"])
})

test("DESCRIBE KEYSPACE recreates a chain", () => {
  view("r", "SELECT a, max(s) AS m FROM sums WHERE b > 0 GROUP BY a")
  view("q", "SELECT id, r.m, w FROM u JOIN r ON id = r.a")
  view("p", "SELECT * FROM q ORDER BY m DESC LIMIT 3")
  view("o", "SELECT id, w FROM u UNION ALL SELECT a, m FROM r")
  view("n", "SELECT * FROM sums PRIMARY KEY (s, a, b)")
  view("m", "SELECT a, b FROM n WHERE a > 1")
  const texts = described(box)
  const { schema } = box
  const ofTable = tableAndAllViews(schema.keyspaces.get("ks")!, schema.table("ks", "t")!)
  expect(ofTable.map(({ name }) => name)).toEqual(["t", "sums", "r", "n", "m"])
  const copy = sandbox()
  for (const text of texts) copy.run(text)
  expect(described(copy)).toEqual(texts)
  expect(copy.descriptor.nextTableId).toBe(box.descriptor.nextTableId)
  expect(withLatestVersions(box.descriptor)).toEqual(box.descriptor)
})

test.each([
  ["SELECT a, max(s) AS x, max(n) AS y FROM sums GROUP BY a", "x mask_null"],
  ["SELECT a, count(DISTINCT v + 1) AS x, count(*) AS y FROM t GROUP BY a", "x mask_null"],
  ["SELECT a, count(*) FILTER (WHERE v > 1) AS x FROM t GROUP BY a", "x mask_null"],
  ["SELECT v AS x, count(*) AS y FROM t WHERE v IS NOT NULL GROUP BY v", "x mask_default"],
  ["SELECT v AS x, count(*) AS y FROM t GROUP BY v", "x$key mask_null, x mask_null"],
  ["SELECT v + 1 AS x, count(*) AS y FROM t GROUP BY x", "x$key mask_null, x mask_null"],
  ["SELECT id, v AS x FROM u JOIN t ON id = a", "x mask_default"],
  ["SELECT id, sum(v * w) AS x FROM u JOIN t ON id = a GROUP BY id", "x mask_null"],
  ["SELECT DISTINCT ON (a) a, v AS x FROM t ORDER BY a, b", "x mask_default"],
  ["SELECT id, sum(w) AS x FROM (SELECT id, w FROM u UNION ALL SELECT a, v FROM t) GROUP BY id", "x mask_null"],
])("a mask reaches the views on %s", (query, expected) => {
  view("first", query)
  view("early", "SELECT * FROM first")
  box.run("ALTER TABLE t ALTER v MASKED WITH DEFAULT")
  view("second", query)
  view("late", "SELECT * FROM second")
  expect([masks("early"), masks("late")]).toEqual([expected.split(", "), expected.split(", ")])
  box.run("ALTER TABLE t ALTER v DROP MASKED")
  expect([masks("early"), masks("late")]).toEqual([[], []])
})

test("the length of a chain is limited", () => {
  const extend = (at: number): unknown =>
    view(`v${at}`, `SELECT a, count(*) AS n FROM ${at === 1 ? "sums" : `v${at - 1}`} GROUP BY a`)
  for (let at = 1; at <= 100; at++) extend(at)
  expect(() => extend(101)).toThrow("more than 100 stages")
})

test("a result table follows its source to a rebuilt copy", () => {
  view("x", "SELECT * FROM sums")
  const [pending] = withRefresh(box.descriptor, box.table("sums"), 0).keyspaces
  const successor = successorOf(pending!, box.table("sums"))!
  const { tables } = withSwitched(pending!, successor)
  expect(tables.flatMap(({ stage }) => stage ?? [])).toEqual([{ source: successor.id }])
})
