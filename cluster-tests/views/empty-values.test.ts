// gocql writes Go's zero time as an empty value. view-compiler/empty-values.slow.test.ts covers all kinds of view.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { NOTHING_FOUND, ViewSession } from "../simulated/view-session.ts"

const EMPTY = "blob_as_int(0x)"
const BY_A = "SELECT * FROM k.t WHERE a IS NOT NULL AND b IS NOT NULL PRIMARY KEY (a, b, p)"

async function start(query: string): Promise<ViewSession> {
  const session = await ViewSession.start(3, { warned: () => undefined })
  await session.run(`CREATE MATERIALIZED VIEW k.v AS ${query}`)
  await session.run("WAIT FOR VIEW k.v")
  return session
}

async function after(session: ViewSession, write: string, read: string): Promise<unknown[]> {
  await session.run(write)
  await session.run("WAIT FOR VIEW k.v")
  expect(await session.one("REPAIR MATERIALIZED VIEW k.v DRY RUN")).toMatchObject(NOTHING_FOUND)
  return (await session.rows(read)).map((row) => Object.values(row).map(String).join(" ")).sort()
}

test("a row moves to the null group and back", async () => {
  const session = await start("SELECT a, count(*) AS n FROM k.t GROUP BY a")
  const read = "SELECT a, n FROM k.v"
  expect(await after(session, `UPDATE k.t SET a = ${EMPTY} WHERE p = 1`, read)).toEqual(["0 1", "2 1", "null 1"])
  expect(await after(session, "UPDATE k.t SET a = null WHERE p = 2", read)).toEqual(["0 1", "null 2"])
  expect(await after(session, "UPDATE k.t SET a = 0 WHERE p = 1", read)).toEqual(["0 2", "null 1"])
})

test("an empty value is null in expressions, and keeps its row alive", async () => {
  const session = await start("SELECT p, a < 1 AS small, a IS NULL AS absent FROM k.t WHERE p > 2")
  expect(await after(session, `UPDATE k.t SET a = ${EMPTY} WHERE p = 3`, "SELECT * FROM k.v")).toEqual(["3 null true"])
})

test("a view that answers for its table keeps the table's empty values", async () => {
  const session = await start(BY_A)
  expect(await after(session, `UPDATE k.t SET b = ${EMPTY} WHERE p = 1`, "SELECT p FROM k.v")).toEqual(["0", "2"])
  const read = "SELECT p FROM k.v"
  expect(await after(session, "ALTER MATERIALIZED VIEW k.v WITH query_rewrite = true", read)).toEqual(["0", "1", "2"])
  const rows = await session.rows("SELECT p FROM k.t WHERE a = 1 AND b < 5", { consistency: CONSISTENCY.one })
  expect(rows).toEqual([{ p: 1 }])
})

test("IS NOT NULL applies over a stage whose expressions can fail", async () => {
  const session = await start(
    "SELECT p, count(*) AS n FROM (SELECT p, abs(b) AS x FROM k.t) WHERE x IS NOT NULL GROUP BY p",
  )
  expect(await after(session, "DELETE b FROM k.t WHERE p = 1", "SELECT p FROM k.v")).toEqual(["0", "2"])
})
