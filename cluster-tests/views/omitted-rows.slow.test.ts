import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { NOTHING_FOUND, ViewSession, scrub } from "../simulated/view-session.ts"

const LONG = "x".repeat(70_000)
const BY_LENGTH = "SELECT count(DISTINCT repeat('x', b)) AS n FROM k.t"

async function withView(query: string, factor = 2): Promise<ViewSession> {
  const session = await ViewSession.start(3, {}, factor)
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`)
  await session.run("WAIT FOR VIEW k.v")
  return session
}

async function expectOmitted(session: ViewSession, rows: number, waits = true): Promise<void> {
  if (waits) await session.run("WAIT FOR VIEW k.v")
  for (const { parts } of session.cluster.running) {
    const { warnings } = await session.run("SELECT * FROM k.v", { consistency: CONSISTENCY.one }, parts.self)
    expect(warnings.flatMap((text) => /omits (\d+) row/.exec(text)?.[1] ?? [])).toEqual(rows === 0 ? [] : [`${rows}`])
  }
  expect(await session.status()).toMatchObject({ omitted_rows: rows })
}

test.for([
  BY_LENGTH,
  "SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY repeat('x', b)) AS m FROM k.t",
  "SELECT p FROM k.t ORDER BY repeat('x', b) DESC LIMIT 1",
  "SELECT count(*) AS n FROM (SELECT DISTINCT a, repeat('x', b) AS s FROM k.t) d",
  "SELECT count(*) AS n FROM k.t, unnest(string_to_array(repeat('x,', b), ',')) AS word",
  "SELECT count(*) AS n FROM k.t, unnest(string_to_array((b * b)::text, ',')) AS word",
  "SELECT x.p FROM k.t x JOIN k.t y ON x.b * x.b + 1 = y.a + 1",
  "SELECT g.p FROM (SELECT p, max(b) * max(b) + 1 AS m FROM k.t GROUP BY p) g JOIN k.t y ON g.m = y.a + 5",
])("omitted rows are reported until they are gone: %s", async (query) => {
  const session = await withView(query)
  await expectOmitted(session, 0)
  for (const p of [7, 8, 9, 9]) await session.run(`INSERT INTO k.t (p, b) VALUES (${p}, 70000)`)
  await expectOmitted(session, 3)
  expect(await scrub(session.cluster, "v", false)).toMatchObject({ ...NOTHING_FOUND, omitted: 3 })
  await session.run("DELETE FROM k.t WHERE p = 7")
  await session.run("UPDATE k.t SET b = 1 WHERE p = 8")
  await expectOmitted(session, 1)
  await session.run("TRUNCATE k.t")
  await expectOmitted(session, 0)
})

test("a build reports the existing rows of a plain view, until they expire or are deleted", async () => {
  const session = await ViewSession.start(0)
  await session.run("CREATE TABLE k.u (p int PRIMARY KEY, s text)")
  await session.run(`INSERT INTO k.u (p, s) VALUES (1, '${LONG}') USING TTL 20`)
  await session.run(`INSERT INTO k.u (p, s) VALUES (2, '${LONG}')`)
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.u PRIMARY KEY (s, p)")
  await expectOmitted(session, 2)
  await session.cluster.sleep(21_000)
  await expectOmitted(session, 1)
  await session.run("UPDATE k.u SET s = 'short' WHERE p = 2")
  await expectOmitted(session, 0)
})

test("the count survives restarts, and a replica that is down does not keep it up", async () => {
  const session = await withView(BY_LENGTH, 3)
  const { cluster } = session
  await session.run("INSERT INTO k.t (p, b) VALUES (7, 70000)")
  await expectOmitted(session, 1)
  for (const node of [1, 2, 3]) cluster.kill(node)
  await cluster.wait(Promise.all([1, 2, 3].map((node) => cluster.startNode(node))))
  await expectOmitted(session, 1, false)
  await expectOmitted(session, 1)
  cluster.kill(3)
  await session.run("DELETE FROM k.t WHERE p = 7", { consistency: CONSISTENCY.quorum })
  await cluster.sleep(30_000)
  await expectOmitted(session, 0, false)
})

test("a verification finds the rows that no write has reported, except those that WHERE excludes", async () => {
  const session = await withView(`${BY_LENGTH} WHERE a = 1`)
  for (const a of [1, 2]) await session.writeBypassingViews(`INSERT INTO k.t (p, a, b) VALUES (${7 + a}, ${a}, 70000)`)
  expect(await scrub(session.cluster, "v", false)).toMatchObject({ omitted: 1 })
})

test("a stage's list of several thousand elements is kept", async () => {
  const list = "SELECT string_to_array(repeat('0123456789,', 1826 * max(b)), ',') AS l FROM k.t"
  const session = await withView(`SELECT count(*) AS n FROM (${list}) s, unnest(l) AS word`)
  expect(await session.one("SELECT n FROM k.v")).toEqual({ n: 3653 })
  await expectOmitted(session, 0)
})

test.for([
  "SELECT p FROM k.t y WHERE p > 0 AND NOT EXISTS (SELECT 1 FROM k.t x WHERE x.b * x.b = y.p)",
  "SELECT y.p FROM k.t y JOIN (SELECT b * b AS m FROM k.t WHERE b * b IS NOT NULL GROUP BY 1) g ON g.m = y.p + 1",
  "SELECT p FROM k.t y WHERE p > 0 AND NOT EXISTS (SELECT 1 FROM (SELECT max(b) * max(b) AS m FROM k.t) x WHERE m = y.p)",
])("a failed key is reported although the stage's result is keyed for the join: %s", async (query) => {
  const session = await withView(query)
  await session.run("INSERT INTO k.t (p, b) VALUES (7, 70000)")
  await expectOmitted(session, 1)
  await session.run("DELETE FROM k.t WHERE p = 7")
  await expectOmitted(session, 0)
})
