import { expect, test } from "vitest"
import { ExampleSession } from "./example-session.ts"

const SCHEMA = `
  CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
  CREATE TABLE ks.t (id int PRIMARY KEY, a int, b int);`
const QUIET = "SELECT a FROM ks.t WHERE id = 1;"
const WARNING = `CREATE MATERIALIZED VIEW ks.v AS SELECT * FROM ks.t
  WHERE a IS NOT NULL AND id IS NOT NULL AND b IS NOT NULL PRIMARY KEY (a, id);`
const FAILING = "SELECT missing FROM ks.t;"

async function run(script: string): Promise<string> {
  const session = await ExampleSession.start(1)
  await session.run(SCHEMA)
  return session.run(script)
}

test("an example may warn or fail where it is marked", async () => {
  expect(await run(`${WARNING} -- warns\n${FAILING} -- fails\n`)).toMatch(/^Warning: [^]*^Error: /m)
})

test.for([
  [WARNING, "-- warns"],
  [`${QUIET} -- warns\n`, "-- warns"],
  [FAILING, "-- fails"],
  [`${QUIET} -- fails\n`, "-- fails"],
] as const)("the example %j is rejected", async ([script, mark]) => {
  await expect(run(script)).rejects.toThrow(`with "${mark}"`)
})
