import { expect, test } from "vitest"
import { type SecuredNode, securedNode } from "../simulated/secured-node.ts"

const DEFINER = "WITH security = 'definer'"
const TOTALS = "SELECT g, sum(x) AS total FROM ks.t GROUP BY g"
const NO_TABLE = "no SELECT permission on <table ks.t>"

/** The role `u` has SELECT on the given views only. */
async function start(views: Record<string, string>, tableOptions = ""): Promise<SecuredNode> {
  const node = await securedNode({}, { hasColumnMasks: true, hasViewExtensions: true })
  await node.prepareWith(
    `CREATE TABLE ks.t (id text PRIMARY KEY, g int, x int, s text) ${tableOptions}`,
    ...[1, 2, 3].map((n) => `INSERT INTO ks.t (id, g, x, s) VALUES ('secret${n}', ${n}, ${n}, 'secret')`),
    ...Object.entries(views).flatMap(([name, query]) => [
      `CREATE MATERIALIZED VIEW ks.${name} AS ${query}`,
      `GRANT SELECT ON ks.${name} TO u`,
    ]),
    "WAIT FOR ALL VIEWS IN KEYSPACE ks",
  )
  return node
}

function outcome(node: SecuredNode, statement: string): Promise<string> {
  return node.ask("u", statement, { pageSize: 100 }).then(({ rows }) => `ok ${rows.join()}`, String)
}

test("only Cassandra's kind of view needs grants from the table's writers", async () => {
  const node = await start({ v: TOTALS, j: "SELECT a.x FROM ks.t a JOIN t b ON a.g = b.x" })
  const write = "UPDATE ks.t SET x = 1 WHERE id = 'a'"
  await node.prepareWith("GRANT MODIFY ON ks.t TO u")
  await node.ask("u", write)
  await node.prepareWith("CREATE MATERIALIZED VIEW ks.c AS SELECT * FROM ks.t WHERE id IS NOT NULL PRIMARY KEY (id)")
  expect(await outcome(node, write)).toMatch(NO_TABLE)
  await node.prepareWith("GRANT SELECT ON ks.t TO u")
  expect(await outcome(node, write)).toMatch("no MODIFY permission on <table ks.c>")
})

test("a grant on a definer view covers its result and nothing else", async () => {
  const node = await start({
    v: `${TOTALS} HAVING sum(x) > 1 ${DEFINER} AND query_rewrite = true`,
    p: `SELECT g, x FROM ks.t ${DEFINER}`,
    failing: `SELECT blob_as_int(text_as_blob(s)) AS n FROM ks.t ${DEFINER}`,
    invoker: TOTALS,
    above: "SELECT g FROM ks.p",
  })
  await node.prepareWith("CREATE INDEX ON ks.p (x)")
  for (const statement of [
    "WAIT FOR VIEW ks.v, ks.p",
    "SELECT total * 2 FROM ks.v WHERE g = 2 OR total > 2 ORDER BY total",
    "SELECT sum(total) FROM ks.v WHERE token(g) > 0",
    "SELECT 1 / (g - 1) FROM ks.v ORDER BY 2 / (g - 1)",
    "SELECT * FROM ks.p WHERE x = 1",
    "SELECT JSON * FROM ks.p WHERE x + 1 > 0",
    "SUBSCRIBE TO (SELECT * FROM ks.p)",
    "EXPLAIN SELECT * FROM ks.v",
    "SELECT *, to_json(p) FROM ks.p JOIN v USING (g)",
    "SELECT * FROM (SELECT * FROM ks.p) q",
  ])
    expect.soft(await outcome(node, statement), statement).toMatch(/^ok (?!.*secret)/s)
  for (const statement of [
    ...["id", "p.id", "token(id)", "writetime(x)", "count(*) FILTER (WHERE id > 's')"].map(
      (each) => `SELECT ${each} FROM ks.p`,
    ),
    ...[
      "WHERE id = 'a'",
      "WHERE token(id) > 0",
      "WHERE id LIKE 's%' OR x = 1",
      "ORDER BY id",
      "ORDER BY length(id)",
      "GROUP BY id",
      "PER PARTITION LIMIT 1",
      "WITH CHECK",
    ].map((each) => `SELECT x FROM ks.p ${each}`),
    "SELECT g FROM ks.v HAVING g <> 1 OR 1 / 0 > 0",
    "SELECT 1 / (g - 1) AS q FROM ks.v HAVING q > 0",
    "SELECT * FROM ks.invoker",
    "SELECT * FROM ks.above",
    `${TOTALS} HAVING sum(x) > 1`,
    "PREVIEW SELECT * FROM ks.p",
    "SELECT g FROM ks.p WHERE EXISTS (SELECT 1 FROM t)",
    "SELECT g FROM ks.p JOIN invoker USING (g)",
    "REPAIR MATERIALIZED VIEW ks.p DRY RUN",
    "WAIT FOR VIEW ks.p WITH REPAIR",
  ])
    expect.soft(await outcome(node, statement), statement).toMatch(NO_TABLE)
  for (const each of ["id", "p.id", "max(writetime(x))"])
    expect.soft(await outcome(node, `SELECT ${each} FROM ks.p JOIN v USING (g)`)).toMatch(/Undefined column|writetime/)
  expect(await outcome(node, "SELECT * FROM ks.failing")).toMatch(/^(?!.*secret).*data_exception/)
  await expect(node.ask("u", "SELECT * FROM ks.v", { traced: true })).rejects.toThrow("does not cover tracing")
  await node.prepareWith("ALTER MATERIALIZED VIEW ks.v WITH security = 'invoker'", "REVOKE SELECT ON ks.p FROM u")
  expect(await outcome(node, "SELECT * FROM ks.v")).toMatch(NO_TABLE)
  expect(await outcome(node, "SELECT * FROM ks.p")).toMatch("no SELECT permission on <table ks.p>")
})

test.for([
  `${TOTALS} HAVING sum(x) > 1 ${DEFINER}`,
  `SELECT g FROM ks.t WHERE g IS NOT NULL GROUP BY g HAVING sum(x) > 1 ${DEFINER}`,
  `SELECT g FROM ks.t GROUP BY g HAVING sum(x) > 1 WITH security = 'definer' AND aggregation = 'totals'`,
  `SELECT a.g FROM ks.t a JOIN t b ON a.g = b.g GROUP BY a.g HAVING sum(a.x) > 1 ${DEFINER}`,
  `SELECT g FROM ks.t ORDER BY g DESC LIMIT 2 ${DEFINER}`,
])("no condition fails for a row that is hidden by %s", async (v) => {
  const node = await start({ v })
  for (const condition of ["g <> 1 OR 1 / 0 > 0", "2 / (g - 1) > 0"])
    for (const from of ["ks.v", "(SELECT g FROM ks.v) q"])
      expect((await node.ask("u", `SELECT g FROM ${from} WHERE ${condition}`)).rows).toHaveLength(2)
})

test.for(["SELECT * FROM ks.p", "SELECT * FROM (SELECT s FROM ks.p) q"])(
  "paging states are sealed, and masks apply: %s",
  async (query) => {
    const node = await start({ p: `SELECT s FROM ks.t ${DEFINER}` })
    const page = (role: string, pagingState: Buffer | null = null): ReturnType<SecuredNode["ask"]> =>
      node.ask(role, query, { pageSize: 2, pagingState })
    const [own, plain] = [(await page("u")).pagingState, (await page("cassandra")).pagingState]
    expect([own?.includes("secret"), plain?.includes("secret")]).toEqual([false, query === "SELECT * FROM ks.p"])
    expect((await page("u", own)).rows).toHaveLength(1)
    await expect(page("u", plain)).rejects.toThrow("paging state")
    await node.prepareWith("ALTER TABLE ks.t ALTER s MASKED WITH DEFAULT")
    expect(await outcome(node, query)).toBe("ok ****,****,****")
  },
)

test("a transaction has the same limits", async () => {
  const view = `SELECT g, x FROM ks.t ${DEFINER} AND synchronous_updates = true`
  const node = await start({ p: view }, "WITH transactional_mode = 'full' AND serial_scans = true")
  const run = (body: string): Promise<string> => outcome(node, `BEGIN TRANSACTION ${body}; COMMIT TRANSACTION`)
  expect(await run("SELECT * FROM ks.p")).toMatch(/^ok (?!.*secret)/s)
  expect(await run("LET a = (SELECT id FROM ks.p WHERE x = 1 LIMIT 1); SELECT a.id")).toMatch(NO_TABLE)
})

test("deciding what a definer view shows needs SELECT and AUTHORIZE on its tables", async () => {
  const node = await start({ below: "SELECT g, x FROM ks.t", v: `SELECT g FROM ks.below ${DEFINER}`, other: TOTALS })
  const withoutOption = "CREATE OR REPLACE MATERIALIZED VIEW ks.v AS SELECT g FROM ks.t"
  await expect(node.prepareWith(withoutOption)).rejects.toThrow("or repeat security = 'definer'")
  const changes = [
    `CREATE MATERIALIZED VIEW ks.added AS ${TOTALS} ${DEFINER}`,
    "ALTER MATERIALIZED VIEW ks.other WITH security = 'definer'",
    "CREATE OR REPLACE MATERIALIZED VIEW ks.below AS SELECT x AS g FROM ks.t",
  ]
  await node.prepareWith("GRANT ALTER ON ks.t TO u")
  await node.ask("u", "ALTER MATERIALIZED VIEW ks.v WITH comment = 'harmless'")
  for (const permission of ["SELECT", "AUTHORIZE"]) {
    for (const change of [...changes, withoutOption])
      expect.soft(await outcome(node, change), change).toMatch(`no ${permission} permission on <table ks.t>`)
    await node.prepareWith(`GRANT ${permission} ON ks.t TO u`)
  }
  for (const change of [...changes, "WAIT FOR VIEW ks.below"]) await node.ask("u", change)
  expect(await outcome(node, "DESCRIBE MATERIALIZED VIEW ks.v")).toMatch("security = 'definer'")
})

test("the order of a computed SELECT does not follow a key that the view hides", async () => {
  const node = await start({ p: `SELECT g, x FROM ks.t ${DEFINER}` })
  const { prepared } = await node.cluster.wait(node.client("u").prepare("SELECT x FROM ks.p UNION ALL SELECT g FROM p"))
  const columns = prepared.plan.tables.flatMap(({ descriptor }) => descriptor.columns)
  expect(columns.filter(({ type }) => type.name === "text")).toEqual([])
  expect((await node.ask("u", prepared.text)).rows).toHaveLength(6)
})
