// PostgreSQL has no counterpart for JSON in a text column, for sets, or for maps.
import { expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { CREATE_KEYSPACE } from "../view-compiler/sample-schema.ts"
import { Session } from "./harness/session.ts"

test("a text is read as JSON, which stays JSON in further views, and a malformed one fails only reads", async () => {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1, configure: () => ({ hasViewExtensions: true }) })
  const session = new Session(cluster)
  const readAfter = async (statements: string[]): Promise<unknown> => {
    await cluster.wait(session.run([...statements, "WAIT FOR VIEW c"]))
    return cluster.wait(session.rows("SELECT * FROM c"))
  }
  const views = Object.entries({
    a: `SELECT doc -> 'a' AS part, tags[2] AS tag, m FROM t WHERE doc = '{"a":[1.0],"b":2}'::jsonb`,
    b: "SELECT jsonb_agg(jsonb_build_array(part, tag, m)) AS parts FROM a",
    c: "SELECT jsonb_build_object('all', parts) AS doc FROM b",
  }).map(([name, query]) => `CREATE MATERIALIZED VIEW ${name} AS ${query}`)
  const rows = await readAfter([
    CREATE_KEYSPACE,
    "CREATE TABLE t (id int PRIMARY KEY, doc text, tags frozen<set<text>>, m frozen<map<int, text>>)",
    `INSERT INTO t (id, doc, tags, m) VALUES (1, '{"b":2,"a":[ 1 ]}', {'y', 'x'}, {7: 'z'})`,
    ...views,
  ])
  expect(rows).toEqual([{ doc: '{"all": [[[1], "y", {"7": "z"}]]}' }])
  await expect(readAfter(["INSERT INTO t (id, doc) VALUES (2, '{')"])).rejects.toThrow(
    "invalid input syntax for type json",
  )
  expect(await readAfter(["DELETE FROM t WHERE id = 2"])).toEqual(rows)
})
