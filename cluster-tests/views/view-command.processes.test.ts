import { expect, onTestFinished, test } from "vitest"
import { connectTo } from "../../bench/cql-connection.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"

test("belvedere view verify prints the rows that differ, and exits with 1 if there are any", async () => {
  const directory = temporaryDirectory()
  const data = ["--data", directory.path]
  const launched = await launch("belvedere start", directory.path)
  onTestFinished(async () => {
    launched.process.kill("SIGTERM")
    await launched.exit
    directory.remove()
  })
  const connection = await connectTo(FIRST_ADDRESS, 9042)
  for (const statement of [
    "CREATE KEYSPACE verified WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}",
    "CREATE TABLE verified.t (p int PRIMARY KEY, a text)",
    "CREATE MATERIALIZED VIEW verified.v AS SELECT * FROM verified.t PRIMARY KEY (a, p) WITH refresh = 'on_demand'",
    "WAIT FOR VIEW verified.v",
    "INSERT INTO verified.t (p, a) VALUES (1, 'x') USING TIMESTAMP 7",
  ])
    await connection.query(statement)
  const { code, out } = await belvedere("view", "verify", "verified.v", ...data)
  const missing = {
    mismatch: "missing",
    replica: expect.stringMatching(/^127\./),
    key: { a: "x", p: 1 },
    writetimes: { view: null, base: 7 },
  }
  expect([
    code,
    out
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line)),
  ]).toMatchObject([1, [missing, missing]])
  await connection.query("REFRESH MATERIALIZED VIEW verified.v")
  expect(await belvedere("view", "verify", "verified.v", "--host", FIRST_ADDRESS)).toMatchObject({ code: 0, out: "" })
  expect(await belvedere("view", "verify", "verified.t", ...data)).toMatchObject({ code: 2, out: "" })
  expect(await belvedere("view", "status", "--port", "1", ...data)).toMatchObject({
    code: 2,
    error: expect.stringContaining("127.0.0.1:1"),
  })
  await connection.query("DROP KEYSPACE verified")
  connection.close()
})
