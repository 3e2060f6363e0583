// Under 'sql', letters beyond ASCII have a case, and floor() accepts times before 1970.
import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

async function viewOf(type: string, value: string, query: string): Promise<ViewSession> {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run(`CREATE TABLE k.u (id int PRIMARY KEY, v ${type})`)
  await session.run(`INSERT INTO k.u (id, v) VALUES (1, '${value}')`)
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`)
  await session.run("WAIT FOR VIEW k.v")
  return session
}

test.for([
  ["lower(v)", "text", "Émile ΣΩ", "émile σω"],
  ["upper(v)", "text", "émile straße", "ÉMILE STRAßE"],
  ["initcap(v)", "text", "éMILE straße-ñu 1ère 東a e\u0301a", "Émile Straße-Ñu 1ère 東a E\u0301a"],
  ["(v ILIKE 'é%Ñ')::text", "text", "Éañ", "true"],
  ["floor(v, 1y)", "date", "1969-12-31", "1969-01-01"],
  ["floor(v, 10y)", "date", "1950-01-01", "1950-01-01"],
  ["floor(v, 3mo)", "date", "1901-06-30", "1901-04-01"],
  ["floor(v, 1mo1d)", "date", "1969-11-29", "1969-10-30"],
  ["floor(v, 7d)", "date", "1969-12-31", "1969-12-25"],
  ["floor(v, 1y)", "date", "1971-02-03", "1971-01-01"],
  ["floor(v, 1h)", "timestamp", "1969-12-31 23:59:59.999Z", "1969-12-31 23:00Z"],
  ["floor(v, 1h)", "timestamp", "1969-12-31 22:00Z", "1969-12-31 22:00Z"],
])("a key of %s finds the %s %s", async ([key, type, value, wanted]) => {
  const session = await viewOf(type as string, value as string, `SELECT ${key} AS x, id FROM k.u PRIMARY KEY (x, id)`)
  expect(await session.rows(`SELECT id FROM k.v WHERE x = '${wanted}'`)).toEqual([{ id: 1 }])
})
