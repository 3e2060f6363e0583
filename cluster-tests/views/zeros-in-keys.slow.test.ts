// A view that keeps its table's key stores 0.0 and -0.0 apart. Under 'sql' its reads treat them as equal.
import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

const ROWS = ["-0.0, 0.0, 9", "0.0, 0.0, 1", "-0.0, -0.0, 3", "0.0, -0.0, 5", "1, 1, 2", "-1, 1, 7"]

test.for<[string, Record<string, string>]>([
  ["(p, x), c", {}],
  [
    "p, x, c",
    {
      "(x, c) > (0, 5)": "9,2",
      "(x, c) >= (0, 5)": "9,5,2",
      "(x, c) > (0, 5) LIMIT 1": "9",
      "(x, c) < (0, 5) AND x > -1": "3,1",
      "x < 1 ORDER BY x, c": "7,1,3,5,9",
      "(x) = (0) ORDER BY c": "1,3,5,9",
    },
  ],
  ["p, x, y, c", { "(x, y) IN ((0, 0))": "3,9,5,1", "(x, y, c) <= (0, 0, 3)": "7,3,1", "(x, y) > (0, 0)": "2" }],
])("both zeros in the key (%s)", async ([key, conditions]) => {
  const session = await ViewSession.start(1, { nodes: 1 }, 1)
  await session.run(`CREATE TABLE k.z (p int, x double, y double, c int, PRIMARY KEY (${key}))`)
  for (const row of ROWS) await session.run(`INSERT INTO k.z (p, x, y, c) VALUES (1, ${row})`)
  await session.run("CREATE MATERIALIZED VIEW k.v AS SELECT * FROM k.z")
  await session.run("WAIT FOR VIEW k.v")
  const read = (rest: string): Promise<string> =>
    session.rows(`SELECT c FROM k.v WHERE p = 1 AND ${rest}`).then((rows) => rows.map(({ c }) => c).join(), String)
  const common = { "x = 0 ORDER BY c LIMIT 3": "1,3,5", "x = 1 AND y = 1 GROUP BY c": "2" }
  for (const [rest, expected] of Object.entries({ ...common, ...conditions }))
    expect.soft(await read(rest), rest).toBe(expected)
  expect(await read("x = 0 AND y = 0 GROUP BY c")).toMatch("cannot merge -0.0 with 0.0")
})
