// A top N of totals turns only its best groups into rows, and answers as a view with entries does.
import { beforeAll, expect, onTestFinished, test, vi } from "vitest"
import { GroupTable } from "../../coordinator/views/computed/group-table.ts"
import { ViewSession, valuesOf } from "../simulated/view-session.ts"

const GROUPS = 30
/** The selected aggregate, what follows GROUP BY, and the groups that become rows. */
const VIEWS: readonly (readonly [string, string, number])[] = [
  ["sum(id)", "ORDER BY x DESC, g LIMIT 4", 4],
  ["avg(id)", "ORDER BY x, g LIMIT 4", 4],
  ["sum(CAST(id AS double))", "ORDER BY x DESC, g LIMIT 3 OFFSET 2", 5],
  // Three groups have each sum, and three have none.
  ["sum(tied)", "ORDER BY x DESC, g DESC LIMIT 4", 9],
  ["sum(tied)", "ORDER BY x NULLS LAST, g LIMIT 4", 9],
  ["sum(tied)", "ORDER BY x, g LIMIT 28", GROUPS],
  ["sum(id)", "HAVING sum(id) < 70 ORDER BY x DESC, g LIMIT 4", GROUPS],
  ["day, sum(id)", ", day HAVING day < current_date ORDER BY x DESC, g LIMIT 4", GROUPS],
  ["sum(id)", "ORDER BY g DESC LIMIT 4", GROUPS],
  // In these two, only a group that ranks last fails.
  ["sum(id + 0 / id)", "ORDER BY x DESC, g LIMIT 4", GROUPS],
  ["sum(id) AS y, 1 / (sum(id) - 30)", "ORDER BY y DESC, g LIMIT 4", GROUPS],
]

let session: ViewSession

beforeAll(async () => {
  session = await ViewSession.start(0, { nodes: 1 }, 1)
  await session.run("CREATE TABLE k.items (id int PRIMARY KEY, g int, tied int, day date)")
  for (let id = 0; id < 2 * GROUPS; id++)
    await session.run(
      `INSERT INTO k.items (id, g, tied, day)
       VALUES (${id}, ${id % GROUPS}, ${id % 10 || null}, '${2000 + 100 * (id % GROUPS)}-01-01')`,
    )
})

test.each(VIEWS)("%s %s", async (aggregate, rest, kept) => {
  const fills = vi.spyOn(GroupTable.prototype, "fill")
  onTestFinished(() => fills.mockRestore())
  const answers = []
  for (const form of ["entries", "totals"]) {
    await session.run(
      `CREATE MATERIALIZED VIEW k.v AS SELECT g, ${aggregate} AS x FROM items GROUP BY g ${rest}
       WITH aggregation = '${form}'`,
    )
    await session.run("WAIT FOR VIEW k.v")
    answers.push(await session.run("SELECT * FROM k.v").then(valuesOf, String))
    await session.run("DROP MATERIALIZED VIEW k.v")
  }
  expect(answers[1]).toEqual(answers[0])
  expect(fills.mock.lastCall?.[0].groups.size).toBe(kept)
})
