// Shows that notifications, not polling, deliver changes to SUBSCRIBE. Times are simulated.
import { expect, test } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { ViewSession, valuesOf } from "../simulated/view-session.ts"

const view = (select: string): string => `CREATE MATERIALIZED VIEW k.v AS ${select}`
const JOIN = view("SELECT t.a, t.p, u.n FROM k.t JOIN k.u ON t.a = u.a PRIMARY KEY (a, p)")
const CHAIN = view("SELECT t.p, y.n FROM k.t LEFT JOIN k.u x ON x.n = t.a LEFT JOIN k.u y ON y.a - 1 = t.a")
const SUM = view("SELECT a, max(b) AS n FROM k.t GROUP BY a")
const WRITE = "UPDATE k.t SET b = 1000 WHERE p = 1"

test.each([
  ["a row", null, "SELECT b AS n FROM k.t WHERE p = 1", WRITE],
  ["a scan", null, "SELECT p, b AS n FROM k.t", WRITE],
  ["an index", "CREATE INDEX ON k.t (b)", "SELECT p, b AS n FROM k.t WHERE b = 1000", WRITE],
  ["a view", view("SELECT * FROM k.t PRIMARY KEY (a, p)"), "SELECT p, b AS n FROM k.v WHERE a = 1", WRITE],
  ["a large group", SUM, "SELECT n FROM k.v WHERE a = 1", WRITE],
  ["all groups", SUM, "SELECT a, n FROM k.v", WRITE],
  ["a chain of joins", CHAIN, "SELECT * FROM k.v WHERE a = 1", "UPDATE k.u SET n = 1000 WHERE a = 2"],
  ["a join", JOIN, "SELECT p, n FROM k.v WHERE a = 1", "UPDATE k.u SET n = 1000 WHERE a = 1"],
])("a subscription to %s reads nothing while idle, and gets a change within 100 ms", async (_, ddl, query, write) => {
  const session = await ViewSession.start(100, {}, 1)
  const { cluster } = session
  await session.run("CREATE TABLE k.u (a int PRIMARY KEY, n int)")
  if (ddl !== null) await session.run(ddl)
  await cluster.sleep(10_000)
  const text = `SUBSCRIBE TO (${query}) WITH heartbeat = 1m`
  const { pagingState } = await session.run(text, { pageSize: 100 })
  const pages = [1, 2, 3].map((node) => session.send(text, { pageSize: 100, pagingState }, node))
  await cluster.sleep(500)
  let reads = 0
  for (const { network } of cluster.running.map(({ parts }) => parts)) {
    const send = network.send.bind(network)
    network.send = (to, lane, bytes) => {
      if (bytes[0] === VERB.read) reads++
      return send(to, lane, bytes)
    }
  }
  await cluster.sleep(4300)
  expect(reads).toBe(0)
  const begunMs = cluster.simulation.clock.monotonicMs()
  await session.run(write)
  for (const page of await cluster.wait(Promise.all(pages)))
    expect(valuesOf(page)).toContainEqual(expect.objectContaining({ op: "upsert", n: 1000 }))
  expect(cluster.simulation.clock.monotonicMs() - begunMs).toBeLessThan(100)
})
