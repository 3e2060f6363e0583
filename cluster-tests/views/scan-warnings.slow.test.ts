// A read that scans a large view names a cure, and the read no longer scans once that is applied.
import { beforeAll, expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

const HISTORY = "SELECT m.channel, m.id, p.name FROM k.messages m JOIN k.people p ON p.id = m.author"
const COUNTS = "SELECT author, channel, count(*) AS n FROM k.messages GROUP BY 1, 2"
let session: ViewSession
let views = 0

beforeAll(async () => {
  session = await ViewSession.start(20, { warned: () => undefined }, 2)
  await session.run("CREATE TABLE k.messages (channel int, id int, author int, PRIMARY KEY (channel, id))")
  await session.run("CREATE TABLE k.people (id int PRIMARY KEY, name text)")
  for (let channel = 0; channel < 3; channel++) {
    const inserts = Array.from(
      { length: 450 },
      (_, id) => `INSERT INTO k.messages (channel, id, author) VALUES (${channel}, ${id}, ${id});`,
    )
    await session.run(`BEGIN BATCH ${inserts.join(" ")} APPLY BATCH`)
  }
  for (const id of [1, 2]) await session.run(`INSERT INTO k.people (id, name) VALUES (${id}, 'p')`)
})

async function create(query: string): Promise<string> {
  const view = `k.v${views++}`
  await session.run(`CREATE MATERIALIZED VIEW ${view} AS ${query}`)
  await session.run(`WAIT FOR VIEW ${view}`)
  return view
}

test.for([
  [HISTORY, "channel = 1 ORDER BY id DESC LIMIT 10", "PRIMARY KEY (channel, id)"],
  [HISTORY, "name IS NULL", "PRIMARY KEY (name, channel, id)"],
  [COUNTS, "channel IN (1, 2) AND author < 3 ORDER BY author, channel", "PRIMARY KEY (channel, author)"],
  [
    "SELECT m.channel, p.id, count(*) AS n FROM k.messages m JOIN k.people p ON p.id = m.author GROUP BY 1, 2",
    "channel = 1 ORDER BY id",
    "PRIMARY KEY (channel, id)",
  ],
  ["SELECT author, max(id) AS top FROM k.messages GROUP BY 1", "top = 7", "CREATE INDEX ON $ (top)"],
] as const)("%s WHERE %s", async ([query, where, written]) => {
  const view = await create(query)
  const [read, cure] = [`SELECT * FROM ${view} WHERE ${where}`, written.replace("$", view)]
  const { warnings, rows } = await session.run(read)
  expect(warnings).toEqual([expect.stringContaining(cure)])
  const advice = (await session.rows(`EXPLAIN ${read}`)).filter(({ item }) => item === "advice")
  expect(advice.map(({ detail }) => detail)).toEqual(warnings)
  expect((await session.run(read)).warnings).toEqual([])
  await session.cluster.sleep(60_000)
  expect((await session.run(read)).warnings).toEqual(warnings)

  const isIndex = cure.startsWith("CREATE")
  if (isIndex) for (const text of [cure, `WAIT FOR VIEW ${view}`]) await session.run(text)
  const cured = isIndex ? read : read.replace(view, await create(`${query} ${cure}`))
  expect(await session.run(cured, {}, 2)).toMatchObject({ warnings: [], rows })
  expect(JSON.stringify(await session.rows(`EXPLAIN ${cured}`))).not.toContain("scan")
})

test.for([
  [COUNTS, ["", "WHERE channel > 1", "WHERE author = 1 AND n > 0"]],
  ["SELECT channel, count(*) AS n FROM k.messages GROUP BY 1", ["WHERE n = 5"]],
  ["SELECT p, a + 1 AS n FROM k.t", ["WHERE n = 5"]],
] as const)("%s has no warning for %j", async ([query, clauses]) => {
  const view = await create(query)
  for (const clause of clauses) expect((await session.run(`SELECT * FROM ${view} ${clause}`)).warnings).toEqual([])
})

test("CREATE names the key of a join, unless it is written", async () => {
  const warningsOf = async (key: string): Promise<unknown> =>
    (await session.run(`CREATE MATERIALIZED VIEW k.v${views++} AS ${HISTORY} ${key}`)).warnings
  expect(await warningsOf("")).toEqual([expect.stringContaining("has PRIMARY KEY (author, channel, id)")])
  expect(await warningsOf("PRIMARY KEY (channel, id)")).toEqual([])
})
