import { expect, test } from "vitest"
import { type SecuredNode, securedNode } from "../simulated/secured-node.ts"

async function start(): Promise<SecuredNode> {
  const node = await securedNode({}, { hasColumnMasks: true, hasViewExtensions: true })
  await node.prepareWith(
    "CREATE TABLE ks.t (id int PRIMARY KEY, n int, s text MASKED WITH DEFAULT, at timestamp MASKED WITH DEFAULT, tags set<text> MASKED WITH DEFAULT)",
    "CREATE TABLE ks.o (id int PRIMARY KEY, word text)",
    "CREATE TABLE ks.k (s text MASKED WITH DEFAULT PRIMARY KEY, n int)",
    "CREATE MATERIALIZED VIEW ks.loud AS SELECT id, upper(s) AS s FROM ks.t",
    "CREATE MATERIALIZED VIEW ks.most AS SELECT n, max(s) AS s FROM ks.t GROUP BY n",
    "INSERT INTO ks.t (id, n, s) VALUES (1, 1, 'secret')",
    "INSERT INTO ks.o (id, word) VALUES (1, 'plain')",
    "WAIT FOR VIEW ks.most",
  )
  return node
}

const COPIES = [
  "SELECT * FROM ks.t WHERE n > 0",
  "SELECT s AS x FROM ks.t ORDER BY n LIMIT 3",
  "SELECT s, word FROM ks.o LEFT JOIN t ON t.n = o.id",
  "SELECT x FROM (SELECT s AS x, n FROM ks.t) q JOIN o ON o.id = n",
  "SELECT word FROM ks.o UNION ALL SELECT s FROM t",
  "SELECT s FROM ks.loud",
  "SELECT s FROM ks.most",
]

const USES = [
  "SELECT id FROM ks.t WHERE s = 'secret'",
  "SELECT id FROM ks.t WHERE s IS NOT NULL",
  "SELECT id FROM ks.t WHERE s > 'a' AND id IS NOT NULL PRIMARY KEY (id)",
  "SELECT id FROM ks.t WHERE s LIKE 's%' OR n = 2",
  "SELECT id FROM ks.t WHERE at < now()",
  "SELECT length(s) FROM ks.t",
  "SELECT id FROM ks.t ORDER BY s LIMIT 1",
  "SELECT id, s FROM ks.t PRIMARY KEY (s, id)",
  "SELECT DISTINCT s FROM ks.t",
  "SELECT count(DISTINCT s) FROM ks.t",
  "SELECT count(*) FILTER (WHERE s > 'm') FROM ks.t",
  "SELECT max(writetime(s)) FROM ks.t",
  "SELECT n FROM ks.t GROUP BY n HAVING max(s) > 'm'",
  "SELECT array_agg(id ORDER BY s) FROM ks.t",
  "SELECT lag(s) OVER (ORDER BY id) FROM ks.t",
  "SELECT id FROM ks.t, UNNEST(tags) AS tag",
  "SELECT word FROM ks.o JOIN t ON s = word",
  "SELECT word FROM ks.o JOIN k ON s = word",
  "SELECT n FROM ks.o LEFT JOIN t ON t.id = o.id AND s > 'm'",
  "SELECT n FROM ks.o JOIN t ON t.id = o.id WHERE s > word",
  "SELECT id FROM ks.o WHERE word IN (SELECT s FROM t)",
  "SELECT word FROM ks.o EXCEPT SELECT s FROM t",
  "SELECT id FROM ks.o UNION ALL SELECT id FROM t WHERE s > 'm'",
  "SELECT id FROM (SELECT id, word FROM ks.o UNION ALL SELECT id, s FROM t) q WHERE word > 'm'",
  "SELECT id FROM (SELECT id, s AS x FROM ks.t ORDER BY id LIMIT 5) q WHERE x > 'm'",
  "SELECT id FROM ks.loud WHERE s > 'M'",
  "SELECT n FROM ks.most WHERE s > 'm'",
  "SELECT n FROM ks.k",
]
const SQL_USES = ["SELECT id, s FROM ks.t ORDER BY 2", "SELECT to_json(q) FROM (SELECT s FROM ks.t) q"]

test("PREVIEW needs SELECT on every table behind the query", async () => {
  const node = await start()
  await node.prepareWith("GRANT SELECT ON ks.o TO u")
  expect((await node.ask("u", "PREVIEW SELECT * FROM ks.o")).rows).toHaveLength(1)
  for (const query of ["SELECT n FROM ks.most", "SELECT id FROM ks.o WHERE EXISTS (SELECT 1 FROM t)"])
    await expect(node.ask("u", `PREVIEW ${query}`)).rejects.toThrow("no SELECT permission on <table ks.t>")
})

test("without UNMASK, PREVIEW can only copy masked columns", async () => {
  const node = await start()
  const preview = (query: string): Promise<string> =>
    node.ask("u", `PREVIEW ${query}`).then(({ rows }) => `rows ${rows.join()}`, String)
  const uses = [...USES, ...SQL_USES]
  await node.prepareWith("GRANT SELECT ON KEYSPACE ks TO u")
  for (const query of COPIES) expect.soft(await preview(query), query).toMatch(/^rows (?!.*secret)/is)
  for (const query of uses) expect.soft(await preview(query), query).toMatch("has no UNMASK permission")
  await node.prepareWith("GRANT UNMASK ON KEYSPACE ks TO u")
  for (const query of COPIES) expect.soft(await preview(query), query).toMatch(/secret/i)
  for (const query of uses) expect.soft(await preview(query), query).toMatch(/^rows/)
})

test("a computed SELECT has the same rules, in each execution", async () => {
  const node = await start()
  const client = node.client("u")
  const prepare = async (text) => {
    const { id } = (await node.cluster.wait(client.prepare(text))).prepared
    return () => node.cluster.wait(client.execute(id)).then(({ rows }) => `rows ${rows.join()}`, String)
  }
  const copy = await prepare("SELECT word, s FROM ks.o JOIN loud USING (id)")
  const use = await prepare("SELECT word FROM ks.o JOIN loud USING (id) ORDER BY s LIMIT 1")
  await node.prepareWith("GRANT SELECT ON KEYSPACE ks TO u", "GRANT UNMASK ON KEYSPACE ks TO u")
  expect([await copy(), await use()]).toEqual(["rows plain,SECRET", "rows plain"])
  await node.prepareWith("REVOKE UNMASK ON KEYSPACE ks FROM u")
  expect(await copy()).toMatch(/^rows plain,(?!.*secret)/i)
  expect(await use()).toMatch("has no UNMASK permission")
  await node.prepareWith("REVOKE SELECT ON KEYSPACE ks FROM u", "GRANT SELECT ON ks.o TO u")
  expect(await copy()).toMatch("no SELECT permission on <table ks.t>")
})
