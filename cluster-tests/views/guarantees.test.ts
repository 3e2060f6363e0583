import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { ViewSession } from "../simulated/view-session.ts"

const SUMS = "SELECT a, sum(b) AS n FROM k.w GROUP BY a"
const MIXED = "SELECT t.a, w.b FROM k.t JOIN k.w ON t.a = w.p"
const DISTINCT = "SELECT a, count(DISTINCT b) AS n FROM k.w GROUP BY a"

async function start(): Promise<ViewSession> {
  const session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("CREATE TABLE k.w (p int PRIMARY KEY, a int, b int, s set<int>) WITH transactional_mode = 'full'")
  return session
}

function reasonsIn({ warnings }: { readonly warnings: readonly string[] }): string[] {
  return warnings.flatMap((text) => /not atomic, because (.*?):/.exec(text)?.[1] ?? [])
}

test.for<[string, string, ...string[]]>([
  [`AS ${SUMS}`, "asynchronous"],
  [`REFRESH ON DEMAND AS ${SUMS}`, "refreshed"],
  [`REFRESH ON COMMIT AS ${SUMS}`, "atomic"],
  [`BUILD DEFERRED REFRESH ON COMMIT AS ${SUMS}`, "atomic"],
  [`REFRESH ON COMMIT AS ${DISTINCT.replace("k.w", "k.t")}`, "synchronous"],
  [`REFRESH ON COMMIT AS ${DISTINCT}`, "atomic"],
  [`REFRESH ON COMMIT AS ${MIXED}`, "synchronous", "its table t lacks transactional_mode = 'full'"],
  [
    "REFRESH ON COMMIT AS SELECT a, p, a2 FROM k.w, unnest(s) AS a2 WHERE a IS NOT NULL PRIMARY KEY (a, p, a2)",
    "atomic",
  ],
  ["REFRESH ON COMMIT AS SELECT DISTINCT ON (a) a, b FROM k.w ORDER BY a, b", "atomic"],
])("%s is %s", async ([definition, guarantee, ...reasons]) => {
  const session = await start()
  const create = `CREATE MATERIALIZED VIEW k.v ${definition}`
  const explained = (await session.rows(`EXPLAIN ${create}`)).filter(({ item }) => item === "guarantee")
  expect(explained).toMatchObject([{ target: "k.v", detail: expect.stringMatching(`^${guarantee}: `) }])
  expect(reasonsIn(await session.run(create))).toEqual(reasons)
  expect(await session.status()).toMatchObject({ guarantee })
  if (definition.includes("DEFERRED")) await session.run("REFRESH MATERIALIZED VIEW k.v")
  await session.run("WAIT FOR VIEW k.v")
  const read = session.run("SELECT * FROM k.v WHERE a = 1", { consistency: CONSISTENCY.serial })
  await (guarantee === "atomic" ? read : expect(read).rejects.toThrow("SERIAL"))
})

test("ALTER warns when it makes a view synchronous but not atomic", async () => {
  const session = await start()
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${MIXED}`)
  expect(reasonsIn(await session.run("ALTER MATERIALIZED VIEW k.v WITH synchronous_updates = true"))).toHaveLength(1)
  expect(reasonsIn(await session.run("ALTER MATERIALIZED VIEW k.v WITH comment = 'x'"))).toEqual([])
})

test("the error for max_staleness names ON COMMIT", async () => {
  const session = await start()
  const create = `CREATE MATERIALIZED VIEW k.v REFRESH ON COMMIT AS ${SUMS} WITH max_staleness = '1h'`
  await expect(session.run(create)).rejects.toThrow("ON COMMIT")
})

test("the first refusal of a serial read lists all that it needs", async () => {
  const session = await start()
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${MIXED}`)
  const read = (): Promise<unknown> => session.run("SELECT * FROM k.v", { consistency: CONSISTENCY.serial })
  await expect(read()).rejects.toThrow(
    "because it lacks REFRESH ON COMMIT, and its table t lacks transactional_mode = 'full', and a scan needs the table option serial_scans = true on k.t, k.w",
  )
  await session.run("ALTER MATERIALIZED VIEW k.v WITH synchronous_updates = true")
  for (const name of ["t", "w"])
    await session.run(`ALTER TABLE k.${name} WITH transactional_mode = 'full' AND serial_scans = true`)
  await session.run("WAIT FOR VIEW k.v")
  await read()
})
